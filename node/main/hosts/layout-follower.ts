/**
 * Keeps the layout of a host without an operator current.
 *
 * One host decides each epoch (layout-decision.ts) and records it before any other can see it. The others copy it, from that host or from
 * any other. A write-off depends only on the layout that its confirmation names, so each host computes it itself.
 */
import type { ConfigView } from '../../admin/schemas.ts';
import { describeProblem } from '../../config/check.ts';
import { type HostWishes, layoutHostOf, membersOf } from '../../config/host/pools.ts';
import { type HostRecord, withLayout } from '../../config/host/record.ts';
import { layoutOf } from '../../config/layout-record.ts';
import { parseNodeConfig } from '../../config/load.ts';
import type { NodeConfig } from '../../config/schema.ts';
import { later } from '../../engine/clock.ts';
import { poolState } from '../../layout/next-layout.ts';
import { whyNotLost } from '../../layout/safety.ts';
import { type Layout, whyNotSuccessor } from '../../layout/succession.ts';
import { whyNotWrittenOff, writeOff, writeOffConfirmation, writtenOffSets } from '../../layout/write-off.ts';
import { messageOf } from '../../text/message-of.ts';
import type { Log } from '../log.ts';
import { decideLayout } from './layout-decision.ts';
import { askHost, askHostsForSets, askRoute, knownHosts } from './other-hosts.ts';

const LOOK_EVERY_MS = 2_000;

/** The storage node, as a host's cluster logic sees it. */
export type HostedNode = {
  /** The applied configuration. */
  readonly config: () => NodeConfig;
  /** The last valid file. */
  readonly file: () => { readonly text: string; readonly wishes: HostWishes };
  readonly isWanted: () => boolean;
  /** Applies a configuration that differs only in its layout, members and cluster ID. */
  readonly setLayout: (next: NodeConfig) => void;
};

/** Those of a file in the full form. */
export const NO_WISHES: HostWishes = { hosts: [], pools: [], layoutHost: undefined, writeOff: undefined, poweredOff: [] };

type Endings = { readonly log: Log; readonly onDrain: () => void; readonly onRestartNeeded: () => void };

/** Ends a process that cannot apply this layout while it runs: for good if its pool has left, otherwise to start again. */
export function endForLayout({ sets, node, layout }: NodeConfig, { log, onDrain, onRestartNeeded }: Endings): void {
  const isMember = membersOf(sets).has(node.id);
  const event = isMember ? 'the new layout needs a restart' : 'the pool of this host is decommissioned: its drives may be wiped';
  log.info(event, { epoch: layout.epoch });
  (isMember ? onRestartNeeded : onDrain)();
}

type Records = { readonly read: () => HostRecord | undefined; readonly save: (record: HostRecord) => void };

export class LayoutFollower {
  readonly #node: HostedNode;
  readonly #records: Records;
  readonly #log: Log;
  #turn = 0;
  #waiting = '';

  constructor(node: HostedNode, records: Records, log: Log) {
    this.#node = node;
    this.#records = records;
    this.#log = log;
  }

  /** Runs until the node ends. */
  start(): void {
    if (!this.#node.isWanted()) return;
    void this.#look()
      .catch(messageOf)
      .then((reason) => {
        if (reason !== '' && reason !== this.#waiting) this.#log.warn('the next layout waits', { reason });
        this.#waiting = reason;
        later(LOOK_EVERY_MS, () => this.start());
      });
  }

  /** Stores the record and applies its layout. Throws without a change if the host's file contradicts it. */
  commit(record: HostRecord): void {
    const parsed = parseNodeConfig(this.#node.file().text, record);
    if (parsed.kind === 'invalid') throw new Error(parsed.problems.map(describeProblem).join('; '));
    const isJoining = this.#records.read() === undefined;
    if (record !== this.#records.read()) this.#records.save(record);
    const { moves: _finished, cluster, network: running, ...rest } = this.#node.config();
    const { layout, sets, moves, nodes } = parsed.config;
    // The record decides which RDMA clients are served. A host that joins has not started its data plane.
    const network = isJoining ? parsed.config.network : running;
    this.#node.setLayout({
      ...rest,
      ...(network && { network }),
      cluster: { ...cluster, id: record.cluster },
      layout,
      sets,
      nodes,
      ...(moves && { moves }),
    });
  }

  /** Returns what keeps the layout from changing, if anything. */
  async #look(): Promise<string> {
    const record = this.#records.read();
    if (record === undefined) return '';
    const config = this.#node.config();
    const layout = layoutOf(config);
    if ((record.layout?.epoch ?? 1) > layout.epoch) {
      this.commit(record);
      return '';
    }
    const { wishes } = this.#node.file();
    if (await this.#copy(config, wishes)) return '';
    const lost = wishes.writeOff;
    if (lost?.sets.some((id) => !writtenOffSets(layout.writeOffs).includes(id))) {
      if (lost.confirmation !== writeOffConfirmation(layout.hash, lost.sets))
        return `write_off.confirmation = "${lost.confirmation}": expected the one that \`openlake write-off\` prints for the current layout`;
      const misfit = whyNotWrittenOff(layout, lost.sets) ?? whyNotLost(await askHostsForSets(config), lost.sets);
      return misfit ?? (this.#node.config() === config ? this.#advance(writeOff(layout, lost.sets), config.nodes) : '');
    }
    if (!record.whole || layoutHostOf(layout, wishes) !== config.node.id || isFinal(layout, wishes)) return '';
    const decision = await decideLayout(config, wishes);
    // The file may have changed while the other hosts were asked.
    if (this.#node.config() !== config) return '';
    if (decision.layout.epoch > layout.epoch) return this.#advance(decision.layout, knownHosts(config, wishes));
    const holds = decision.pools.flatMap(({ name, message }) => (message === '' ? [] : [`pool ${name}: ${message}`]));
    return decision.blocker || holds.join('; ');
  }

  /** Asks the deciding host, and one other in turn, because the deciding one may be down or gone. True if one had a later layout. */
  async #copy(config: NodeConfig, wishes: HostWishes): Promise<boolean> {
    const others = knownHosts(config, wishes).filter(({ id }) => id !== config.node.id);
    this.#turn += 1;
    const decider = layoutHostOf(layoutOf(config), wishes);
    const asked = others.filter(({ id }, index) => id === decider || index === (config.node.id + this.#turn) % others.length);
    const newer = await Promise.all(
      asked.map(async (host) => {
        const { status, text } = await askRoute(config, host, '/v1/config');
        if (status !== 200 || (JSON.parse(text) as ConfigView).epoch <= config.layout.epoch) return undefined;
        return (await askHost(config, host, wishes)).view?.formed;
      }),
    );
    const layout = newer.find((formed) => formed?.cluster === config.cluster.id && formed.layout !== undefined)?.layout;
    if (layout === undefined || layout.epoch <= this.#node.config().layout.epoch) return false;
    this.#advance(layout, layout.members);
    return true;
  }

  #advance(next: Layout, hosts: NodeConfig['nodes']): '' {
    const record = this.#records.read();
    if (record === undefined || !this.#node.isWanted()) return '';
    const misfit = whyNotSuccessor(layoutOf(this.#node.config()), next);
    if (misfit !== undefined) throw new Error(`layout epoch ${next.epoch} cannot follow that of this host: ${misfit}`);
    this.commit(withLayout(record, next, hosts));
    this.#log.info('the layout changed', { epoch: next.epoch, sets: next.sets.length, moves: next.moves?.length ?? 0 });
    return '';
  }
}

/** Whether nothing is left to decide, so that the other hosts need not be asked. */
function isFinal(layout: Layout, { pools }: HostWishes): boolean {
  const isDraining = layout.sets.some(({ id }) => layout.retiredSets?.includes(id));
  const isReached = pools.every((pool) => poolState(layout, pool) === (pool.decommission ? 'Decommissioned' : 'Active'));
  return layout.moves === undefined && !isDraining && isReached;
}
