/**
 * A storage node's life: start, join, serve, take changed configurations, end.
 *
 *     starting -> joining -> serving -> draining -> stopped
 *
 * main.ts drives it. The admin port answers from the beginning, so that whoever waits can read what for.
 */

import type { Server } from 'node:net';
import { availableParallelism } from 'node:os';
import type { FastifyInstance } from 'fastify';
import type { ConfigState, NodeState } from '../admin/node-state.ts';
import { createAdminServer } from '../admin/server.ts';
import { describeProblem, splitEndpoint } from '../config/check.ts';
import { configHash } from '../config/hash.ts';
import type { NodeFiles } from '../config/node-files.ts';
import { compareConfigs, takeLiveKeys } from '../config/reload.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { Notice } from '../engine/addon.ts';
import { every, later, monotonicMs, wallMs, within } from '../engine/clock.ts';
import { type Engine, startEngine } from '../engine/engine.ts';
import { engineConfig, liveConfig } from '../engine/engine-config.ts';
import { addIamRoutes, type IamAdmin } from '../iam/admin-routes.ts';
import type { IamService } from '../iam/calls.ts';
import { ControlCounters } from '../metrics/control-counters.ts';
import { withDevices } from '../rdma/device-names.ts';
import { messageOf } from '../text/message-of.ts';
import { type Certificates, certificateSamples, changedCertificates, warnOfExpired } from './certificates.ts';
import { controlRouter } from './control-router.ts';
import { driveWatch } from './drive-watch.ts';
import type { FirstFiles } from './first-files.ts';
import type { HostCluster, Opening } from './host-cluster.ts';
import { maintainIdentities } from './identity-maintenance.ts';
import { type GoodFiles, judgeFiles } from './judge-files.ts';
import type { Log } from './log.ts';
import { openLoopback } from './loopback.ts';
import { restartDelayMs } from './lost-core.ts';
import { nodeTables } from './node-tables.ts';
import { checkPortIsFree } from './ports.ts';
import { processorWatch } from './processor-watch.ts';
import { rdmaLinks, readCards } from './rdma-links.ts';
import { rdmaWatch } from './rdma-watch.ts';

/** Time for the drives to write what they hold once no request comes in any more. */
const STOP_TIMEOUT_MS = 10_000;
/** A drive that fell ill is in the log after this time. */
const DRIVES_EVERY_MS = 2_000;

const waitingFor = {
  starting: 'starting: opening drives',
  joining: 'joining',
  serving: '',
  draining: 'draining: finishing requests before the process ends',
  stopped: 'stopped',
} as const;

export type NodeOptions = {
  readonly first: FirstFiles;
  readonly version: string;
  readonly log: Log;
  /** S3 and the admin API answer at 127.0.0.1 too. */
  readonly loopback: boolean;
  /** Called with what was put in force, so that a restart finds it again. Rejects when that is impossible. */
  readonly keep: (files: NodeFiles) => Promise<void>;
  /** Called when the node cannot go on, with the reason. */
  readonly onFatal: (reason: string) => void;
  /** Called when the node still serves, but only a new process brings back what it lost. */
  readonly onWorn: () => void;
  /** Called when the admin API asks for the end. */
  readonly onDrain: () => void;
  /** Only in a cluster without an operator: says what blank disks are. */
  readonly hosts?: HostCluster | undefined;
};

export class StorageNode {
  readonly #options: NodeOptions;
  readonly #startMs = monotonicMs();
  readonly #counters = new ControlCounters();
  /** The configuration in force: what the process started with, and what was changed live since. */
  #config: NodeConfig;
  /** What it was made of; undefined while that is what was kept from an earlier run. */
  #files: NodeFiles | undefined;
  #certificates: Certificates;
  #configState: ConfigState;
  #phase: keyof typeof waitingFor = 'starting';
  #tablesVersion = 1;
  #engine: Engine | undefined;
  #iam: IamService | undefined;
  #admin: FastifyInstance | undefined;
  #adminLoopback: Server | undefined;
  #stopping: Promise<void> | undefined;
  /** Resolves when the last configuration was kept, or could not be. */
  #kept: Promise<void> = Promise.resolve();
  #watch: Disposable | undefined;
  /** Ends the time in which an unready node still takes connections. */
  readonly #hurry = Promise.withResolvers<void>();

  constructor(options: NodeOptions) {
    this.#options = options;
    const { config, files, refusal, later: laterKeys } = options.first;
    this.#config = config;
    this.#certificates = options.first;
    this.#files = refusal === '' ? files : undefined;
    this.#configState = { hash: laterKeys?.ownHash ?? configHash(config), restartKeys: [], refusal, later: laterKeys };
  }

  /** From nothing to serving. Rejects with the reason when that is impossible; waits for peers as long as it takes. */
  async start(): Promise<void> {
    const { log, first, hosts } = this.#options;
    const { listen } = this.#config;
    warnOfExpired(first, { log, nowMs: wallMs() });
    this.#admin = await createAdminServer(this.#state(), (server) => addIamRoutes(server, this.#iamAdmin()));
    const admin = splitEndpoint(listen.admin);
    await this.#admin.listen({ host: admin?.address ?? '', port: admin?.port ?? 0 }).catch((error: unknown) => {
      throw new Error(`Cannot serve the admin API on ${listen.admin}: ${messageOf(error)}`);
    });
    await checkPortIsFree('S3', listen.s3);
    await checkPortIsFree('peers', listen.peer);
    const loopback = this.#options.loopback ? await openLoopback(listen, { admin: this.#admin.server, log }) : undefined;
    this.#adminLoopback = loopback?.admin;
    const opening = await this.#settleHosts();
    if (this.#isEnding()) return;
    const config = this.#config;
    const [certificates, configState] = [this.#certificates, this.#configState];
    const { links, reason } = rdmaLinks(config, readCards());
    log.info(links === undefined ? 'links between nodes without RDMA' : 'links between nodes with RDMA', { reason });
    this.#engine = await startEngine({
      config: engineConfig(
        { ...config, ...opening },
        {
          peerTls: certificates.peerTls.tls,
          s3Tls: certificates.s3Tls.tls,
          listenS3Also: loopback?.s3,
          rdmaDevices: withDevices(config.network?.rdma_devices ?? []),
          rdmaLinks: links,
        },
      ),
      tables: nodeTables(config, this.#tablesVersion),
      handler: (primitives) => {
        const { answer, iam } = controlRouter(
          {
            primitives,
            cluster: config.cluster,
            credentials: () => this.#config.credentials,
            kms: () => this.#config.encryption?.kms,
            logNamespace: () => this.#config.log.access_log_namespace,
            log,
          },
          (outcome, request) => {
            this.#counters.count(outcome);
            if (outcome.fault !== undefined)
              log.error(messageOf(outcome.fault), { operation: outcome.operation, request: request.requestId });
          },
        );
        this.#iam = iam;
        return answer;
      },
      onNotice: (notice) => this.#hear(notice),
      onFault: (request, error) => log.error(messageOf(error), { request: request.requestId }),
    });
    if (this.#isEnding()) return;
    try {
      // What changed while the drives were opened.
      if (this.#config !== config) this.#tellEngine(this.#config, this.#certificates);
      if (this.#files !== undefined) this.#keep(this.#files);
    } catch (error) {
      [this.#config, this.#certificates, this.#configState] = [config, certificates, configState];
      this.refuse(messageOf(error));
    }
    await this.#reportDrives();
    this.#phase = 'joining';
    log.info('joining the cluster', { cluster: config.cluster.name, bootstrap: opening.cluster.bootstrap });
    const watching = hosts?.watchOthers(() => this.#config);
    await this.#engine.join().finally(() => watching?.[Symbol.dispose]());
    if (this.#isEnding()) return;
    this.#engine.open();
    this.#phase = 'serving';
    log.info('ready', { s3: config.listen.s3, admin: config.listen.admin });
    hosts?.watchWhole(() => this.#config);
    if (this.#iam !== undefined) maintainIdentities(this.#iam.identities, () => this.#phase === 'serving', log);
  }

  /** Takes what the data plane tells unasked. */
  #hear({ kind, message }: Notice): void {
    const { log, onFatal, onWorn } = this.#options;
    if (kind === 'Fact') return log.info(message);
    log.error(message);
    if (kind === 'Fatal') return onFatal(message);
    const waitMs = restartDelayMs(monotonicMs() - this.#startMs);
    if (waitMs > 0) log.warn('the other cores serve on; the node restarts later', { seconds: Math.ceil(waitMs / 1000) });
    later(waitMs, onWorn);
  }

  /** The id of a cluster without an operator is that of its record, whatever its files would give today. */
  async #settleHosts(): Promise<Opening> {
    const { hosts } = this.#options;
    if (hosts === undefined) return this.#config;
    const opening = await hosts.settle(
      () => this.#config,
      () => !this.#isEnding(),
    );
    this.#config = { ...this.#config, cluster: { ...this.#config.cluster, id: opening.cluster.id } };
    return opening;
  }

  /**
   * Puts in force what new content of the files allows to change live: all of it, or nothing. Whatever is wrong with it, the node goes on
   * with what it has, says why, and takes the next one that is right.
   */
  reload(files: NodeFiles): void {
    try {
      const verdict = judgeFiles(files, this.#options.hosts?.record);
      if (verdict.kind === 'invalid') this.refuse(verdict.problems.map(describeProblem).join('; '));
      else this.#take(verdict);
    } catch (error) {
      this.refuse(messageOf(error));
    }
  }

  /** Says why the newest files are not in force. */
  refuse(reason: string): void {
    this.#configState = { ...this.#configState, refusal: reason };
    this.#options.log.error('the changed configuration is not used', { reason });
  }

  /** Throws what is wrong, and has changed nothing then. */
  #take(good: GoodFiles): void {
    const { files, config: next, later: laterKeys } = good;
    const { log } = this.#options;
    const decision = compareConfigs(this.#config, next);
    if (decision.refused.length > 0) throw new Error(`these keys can never change: ${decision.refused.join(', ')}`);
    const live = [...new Set([...decision.live, ...changedCertificates(this.#certificates, good)])];
    const config = takeLiveKeys(this.#config, next, decision.live);
    if (live.length > 0) this.#tellEngine(config, good);
    this.#config = config;
    this.#certificates = good;
    warnOfExpired(good, { log, nowMs: wallMs() });
    const hash = laterKeys?.ownHash ?? configHash(next);
    this.#configState = { hash, restartKeys: decision.restart, refusal: '', later: laterKeys };
    log.setLevel(next.log.level);
    log.info('configuration changed', { live: live.join(' '), restart: decision.restart.join(' ') });
    this.#files = files;
    if (this.#engine !== undefined) this.#keep(files);
  }

  /** One after the other, as the disk has time. A node that cannot keep them serves all the same. */
  #keep(files: NodeFiles): void {
    const event = 'this configuration cannot be kept: should its files be broken at the next start, this node will not start';
    this.#kept = this.#kept
      .then(() => this.#options.keep(files))
      .catch((error: unknown) => this.#options.log.warn(event, { reason: messageOf(error) }));
  }

  /** The data plane takes all of it or throws. One that is still starting is told when it runs. */
  #tellEngine(config: NodeConfig, { peerTls, s3Tls }: Certificates): void {
    if (this.#engine === undefined) return;
    const tables = nodeTables(config, this.#tablesVersion + 1);
    this.#engine.reload(tables, liveConfig(config, { s3Tls: s3Tls.tls, peerTls: peerTls.tls }));
    this.#tablesVersion += 1;
  }

  /**
   * Goes unready, lets clients that follow readiness leave (not in a hurry), lets requests finish, closes the drives. Bounded in time;
   * nothing acknowledged is lost if time runs out.
   */
  stop(options: { readonly hurry: boolean }): Promise<void> {
    if (options.hurry) this.#hurry.resolve();
    this.#stopping ??= this.#end();
    return this.#stopping;
  }

  async #end(): Promise<void> {
    const { log } = this.#options;
    const wasServing = this.#phase === 'serving';
    this.#phase = 'draining';
    this.#watch?.[Symbol.dispose]();
    const engine = this.#engine;
    if (engine !== undefined) {
      log.info('draining');
      if (wasServing) await this.#letClientsLeave(engine);
      const stopped = await within(
        STOP_TIMEOUT_MS,
        engine.stop().catch((error: unknown) => log.error(messageOf(error))),
      );
      if (stopped === 'timeout') log.warn('the drives did not close in time');
    }
    await within(STOP_TIMEOUT_MS, this.#kept);
    this.#phase = 'stopped';
    this.#adminLoopback?.close();
    await this.#admin?.close();
    log.info('stopped');
  }

  /** Requests that come while clients learn that the node is unready are answered; then the port is closed. */
  async #letClientsLeave(engine: Engine): Promise<void> {
    const { drain_delay_ms: delayMs, drain_timeout_ms: timeoutMs } = this.#config.limits;
    engine.leave();
    const hasTime = (await within(delayMs, this.#hurry.promise)) === 'timeout';
    const drained = await within(
      timeoutMs,
      engine.drain(hasTime ? delayMs : 0).catch(() => undefined),
    );
    if (drained === 'timeout') this.#options.log.warn('requests were still running when the time to drain was up');
  }

  #isEnding(): boolean {
    return this.#stopping !== undefined;
  }

  #reason(): string {
    const others = this.#options.hosts?.waiting ?? '';
    if (this.#phase === 'starting' && others !== '') return `starting: waiting for hosts: ${others}`;
    if (this.#phase === 'joining') return ['joining: ', this.#engine?.joinStatus() ?? '', others && `; ${others}`].join('');
    return waitingFor[this.#phase];
  }

  async #reportDrives(): Promise<void> {
    const status = await this.#engine?.status();
    if (status === undefined) return;
    const { log } = this.#options;
    const processors = availableParallelism();
    const { engineKind: engine, engineReason: reason, cores, boot } = status;
    log.info('data plane runs', { engine, reason, cores, processors, boot });
    const watch = driveWatch(log);
    watch(status.drives);
    const watchProcessors = this.#config.io.cores === 'auto' ? processorWatch(log, cores) : () => undefined;
    const watchRdma = rdmaWatch(log);
    const look = async (): Promise<void> => {
      watchProcessors();
      const now = await this.#engine?.status();
      if (now === undefined) return;
      watch(now.drives);
      watchRdma(now.rdma);
    };
    // An engine that is ending answers nothing any more.
    this.#watch = every(DRIVES_EVERY_MS, () => void look().catch(() => undefined), { background: true });
  }

  #iamAdmin(): IamAdmin {
    return {
      service: () => (this.#phase === 'serving' ? this.#iam : undefined),
      observe: (request, fault) => {
        this.#engine?.logAdminRequest(request);
        if (fault !== undefined) this.#options.log.error(messageOf(fault), { operation: request.operation, request: request.requestId });
      },
    };
  }

  #state(): NodeState {
    return {
      version: this.#options.version,
      config: () => this.#config,
      configState: () => this.#configState,
      s3Tls: () => this.#certificates.s3Tls.tls,
      readiness: () => ({ ready: this.#phase === 'serving', reason: this.#reason() }),
      isBootstrapped: () => this.#phase === 'serving' || this.#phase === 'draining',
      uptimeSeconds: () => (monotonicMs() - this.#startMs) / 1000,
      status: async () => {
        if (this.#engine === undefined) throw new Error(waitingFor[this.#phase]);
        return await this.#engine.status();
      },
      usage: async () => {
        if (this.#engine === undefined) throw new Error(waitingFor[this.#phase]);
        return await this.#engine.primitives.usage();
      },
      samples: () => [
        ...this.#counters.samples(),
        ...certificateSamples(this.#certificates),
        { metric: 'configRefused', labels: {}, value: this.#configState.refusal === '' ? 0 : 1 },
      ],
      drain: () => this.#options.onDrain(),
      host: () => this.#options.hosts?.view(this.#config),
    };
  }
}
