/** The status of the whole cluster, as this node sees it: samples this node, serves its report, and assesses the reports of all. */
import type { FastifyInstance } from 'fastify';
import { Type } from 'typebox';
import { BucketNames } from '../admin/bucket-names.ts';
import type { NodeState } from '../admin/node-state.ts';
import { REPORT_ROUTE } from '../admin/proof.ts';
import { transfersOf } from '../admin/samples.ts';
import { authentication } from '../admin/server.ts';
import { amongMembers, type PeerDrives } from '../admin/sets.ts';
import { consoleOf } from '../config/console.ts';
import { layoutOf } from '../config/layout-record.ts';
import type { EngineStatus, RawLoad } from '../engine/addon.ts';
import { monotonicMs, wallMs } from '../engine/clock.ts';
import type { Sample } from '../metrics/definitions.ts';
import type { TransferCount } from '../text/transfer-summary.ts';
import { type Assessed, assess } from './assess.ts';
import { Certificates } from './certificates.ts';
import { Collector } from './collector.ts';
import { History } from './history.ts';
import { NodeLoad } from './load/node-load.ts';
import { type IdentitySource, withResources } from './load/user-resources.ts';
import { ownReport, type Sources } from './own-report.ts';
import { RecentTransfers } from './recent-transfers.ts';
import type { Observation } from './report.ts';
import { mergeTraffic, STEP_MS } from './traffic.ts';

/** All viewers share a status for this long. */
const SHARED_MS = 500;
/** By then every node has sampled a step. */
const TRAFFIC_DELAY_MS = STEP_MS + 200;

const ReportQuery = Type.Object({ run: Type.Optional(Type.String({ maxLength: 64 })), afterMs: Type.Number({ default: 0 }) });

export class Overview {
  readonly #sources: Sources;
  readonly #collector: Collector;
  readonly #identities: () => IdentitySource | undefined;
  readonly #transfers = new RecentTransfers();
  #sampled: EngineStatus | undefined;
  #shared: { readonly status: Promise<Assessed>; untilMs: number } | undefined;

  constructor(state: NodeState, identities: () => IdentitySource | undefined = () => undefined) {
    this.#identities = identities;
    this.#sources = {
      state,
      history: new History(),
      certificates: new Certificates(state),
      names: new BucketNames(() => state.primitives?.()),
      load: new NodeLoad(() => state.config()),
    };
    this.#collector = new Collector(() => state.config());
  }

  /** Takes the status of the data plane, every two seconds. */
  sample(status: EngineStatus): void {
    const { state, history } = this.#sources;
    this.#sampled = amongMembers(status, state.config());
    history.add(this.#sampled, monotonicMs(), { isMoving: state.config().moves !== undefined });
    this.#transfers.noteDevices(status.rdma);
    this.#transfers.add(transfersOf(status, state.config()), monotonicMs());
    if (state.readiness().ready)
      this.#collector.introduce(new Set(status.peers.flatMap(({ node, connected }) => (connected ? [node] : []))));
  }

  /** Takes the load since the last call. */
  sampleLoad(loads: readonly RawLoad[]): void {
    this.#sources.load.add(loads, monotonicMs());
  }

  loadSamples(): Sample[] {
    return this.#sources.load.samples();
  }

  recentTransfers(status: EngineStatus): TransferCount[] {
    const counts = this.#transfers.within(transfersOf(status, this.#sources.state.config()), monotonicMs());
    return this.#transfers.markEmulated(counts, status.rdma);
  }

  /** Serves this node's report on the admin port. */
  addRoute(server: FastifyInstance): void {
    const options = { schema: { hide: true, querystring: ReportQuery }, onRequest: authentication(this.#sources.state) };
    server.get<{ Querystring: Type.Static<typeof ReportQuery> }>(REPORT_ROUTE, options, (request, reply) => {
      const { run, afterMs } = request.query;
      return reply.send(ownReport(this.#sources, this.#sampled, run === undefined ? undefined : { run, afterMs }));
    });
  }

  /** Needs no stored data, so it works without a quorum. Rejects while the data plane does not run. */
  clusterStatus(): Promise<Assessed> {
    if (this.#shared !== undefined && monotonicMs() < this.#shared.untilMs) return this.#shared.status;
    const status = this.#assess().finally(() => {
      shared.untilMs = monotonicMs() + SHARED_MS;
    });
    const shared = { status, untilMs: Infinity };
    this.#shared = shared;
    return status;
  }

  async peerDrives(): Promise<PeerDrives> {
    await this.#collector.collect();
    const { nodes } = this.#sources.state.config();
    return new Map(
      nodes.flatMap((member) => {
        const { report, isCurrent } = this.#collector.collected(member);
        return report !== undefined && isCurrent ? [[member.id, report.drives]] : [];
      }),
    );
  }

  close(): void {
    this.#collector.close();
  }

  async #assess(): Promise<Assessed> {
    const { state, history } = this.#sources;
    const collectedMs = await this.#collector.collect();
    // Read after the wait, so that a node that has just failed shows at once.
    const status = await state.status();
    const config = state.config();
    const links = new Map(status.peers.map((peer) => [peer.node, peer]));
    const members = config.nodes.map((member): Observation => {
      const { id, address } = member;
      if (id === config.node.id)
        return {
          id,
          address,
          report: ownReport(this.#sources, status),
          isCurrent: true,
          clockOffsetMs: 0,
          traffic: history.trafficAfter(0),
        };
      const link = links.get(id);
      const linkFailure = link?.connected === true ? undefined : link?.reason || 'not connected yet';
      return { id, address, linkFailure, ...this.#collector.collected(member) };
    });
    const nowMs = wallMs();
    // Rounded, so that a point keeps its time from one response to the next.
    const wallOffsetMs = Math.round((nowMs - monotonicMs()) / 100) * 100;
    const intervals = members.flatMap(({ traffic }) => traffic);
    const traffic = mergeTraffic(intervals, { untilMs: collectedMs - TRAFFIC_DELAY_MS, wallOffsetMs });
    const { platform, namespace = '' } = consoleOf(config);
    const site = { platform, namespace, cluster: config.cluster.name };
    const assessed = assess({ nowMs, layout: layoutOf(config), members, traffic, site });
    const identities = this.#identities();
    return identities === undefined ? assessed : { ...assessed, load: await withResources(assessed.load, identities) };
  }
}
