/** The cluster of `npm run bench:latency`, and the changes that give it background work. */
import { mkdirSync, rmSync } from 'node:fs';
import { DEFAULT_WEIGHT } from '../../node/config/defaults.ts';
import { layoutKeysOf, layoutOf } from '../../node/config/layout-record.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import type { Layout } from '../../node/layout/hash.ts';
import { newSets, withMove } from '../../node/layout/moves.ts';
import { withPools } from '../../node/layout/next-layout.ts';
import type { NodeReport } from '../../node/layout/progress.ts';
import { clusterConfigs, NodeProcess } from '../node/engine/node-process.ts';
import { MIB } from './loads.ts';
import { type Store, settle } from './measure.ts';
import { cancellation, DIES_WITH_PARENT, waitForStart } from './processes.ts';
import { pin, SERVER_PROCESSOR } from './processor-time.ts';
import { clientEnvironment } from './stores.ts';

export const DRIVE_BYTES: number = 8192 * MIB;

/** The nodes of one shape. Disposing of it kills them. */
export class Cluster implements Store, AsyncDisposable {
  readonly name = 'OpenLake';
  readonly endpoints: readonly string[];
  readonly env: Store['env'];
  readonly #folder: string;
  readonly #start: (config: NodeConfig) => NodeProcess;
  readonly #nodes: NodeProcess[];

  constructor(folder: string, configs: readonly NodeConfig[], addon: string | undefined) {
    const under = [...DIES_WITH_PARENT, 'env', ...(addon === undefined ? [] : [`OPENLAKE_DATA_PLANE=${addon}`])];
    const io = { memory_bytes: (2048 * MIB) / configs.length };
    const root = configs[0]?.credentials[0];
    this.endpoints = configs.map(({ listen }) => `http://${listen.s3}`);
    this.env = clientEnvironment(root?.access_key ?? '', root?.secret_key ?? '', undefined);
    this.#folder = folder;
    this.#start = (config) => new NodeProcess(folder, { ...config, io: { ...config.io, ...io } }, { under });
    this.#nodes = configs.map(this.#start);
  }

  get pids(): readonly number[] {
    return this.#nodes.map(({ pid }) => pid);
  }

  async ready(): Promise<void> {
    for (const node of this.#nodes) await node.ready();
    for (const pid of this.pids) pin(pid, SERVER_PROCESSOR);
  }

  async redundant(): Promise<void> {
    const drives = this.#nodes.flatMap(({ config }) => config.drives).length;
    const series = /^openlake_drive_redundancy_state\{.*state="redundant"/;
    await waitForStart('every drive', async () => (await this.metric(series)) === drives);
  }

  /** The sum of all series that match, over all nodes. */
  async metric(series: RegExp): Promise<number> {
    let sum = 0;
    for (const { config } of this.#nodes) {
      const text = await (await fetch(`http://${config.listen.admin}/metrics`, { signal: cancellation.signal })).text();
      for (const line of text.split('\n')) if (series.test(line)) sum += Number(line.slice(line.lastIndexOf(' ') + 1));
    }
    return sum;
  }

  /** Restarts the first node with its first drive erased, which holds a data shard of every object. */
  async replaceDrive(): Promise<void> {
    const [node] = this.#nodes;
    const drive = node?.config.drives[0]?.path;
    if (node === undefined || drive === undefined) throw new Error('the cluster has no drive');
    await node.end('SIGKILL');
    rmSync(drive, { recursive: true });
    mkdirSync(drive);
    // With `bootstrap`, the node would format the drive as a founder of a new cluster.
    const cluster = { ...node.config.cluster, bootstrap: false };
    const drives = node.config.drives.map((each) => ({ ...each, adopt_blank: true }));
    this.#nodes[0] = this.#start({ ...node.config, cluster, drives });
    await this.ready();
  }

  /** Adds a pool of as many nodes, and begins to move half of the objects to it, by the layouts that the operator would publish. */
  async addPool(): Promise<void> {
    const old = this.#nodes.map(({ config }) => config);
    const [first] = old;
    if (first === undefined) throw new Error('the cluster has no node');
    const shape = { nodes: old.length, drivesPerNode: first.drives.length, capacityBytes: DRIVE_BYTES, pool: 'p1', firstId: old.length };
    const added = (await clusterConfigs(this.#folder, shape)).map((config) => ({
      ...config,
      cluster: { ...config.cluster, bootstrap: false },
      node: { ...config.node, joining: true },
    }));
    const nodes = [...first.nodes, ...(added[0]?.nodes ?? [])];
    const joined = withPools(layoutOf(first), [
      { name: 'p1', weight: DEFAULT_WEIGHT, decommission: false, sets: added[0] && layoutOf(added[0]).sets },
    ]);
    const publish = async (layout: Layout): Promise<void> => {
      for (const node of this.#nodes) {
        node.writeConfig({ ...node.config, nodes, ...layoutKeysOf(layout) });
        const hasLayout = async () => ((await node.admin('/v1/rebalance')) as NodeReport).epoch === layout.epoch;
        await waitForStart(`layout ${layout.epoch} of node ${node.config.node.name}`, hasLayout);
      }
    };
    await publish(joined);
    this.#nodes.push(...added.map((config) => this.#start({ ...config, nodes, ...layoutKeysOf(joined) })));
    await this.ready();
    await this.redundant();
    await settle(this, 10_000);
    await publish(withMove(joined, new Map(newSets(joined).map(({ id }) => [id, DEFAULT_WEIGHT]))));
    const isMoving = async () =>
      (await this.metric(/^openlake_rebalance_planned_bytes\{/)) > 0 && (await this.metric(/^openlake_rebalance_waiting\{/)) === 0;
    await waitForStart('the move', isMoving);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.end('SIGKILL')));
  }
}
