/**
 * The layout of a cluster: which erasure sets its pools have, and which drive fills which slot.
 *
 * It is computed once for each pool and recorded in the status. Recorded slots are immutable, so another operator release never moves one.
 */
import { storable } from '../../node/config/layout-record.ts';
import { describeSet, describeWorst, type ErasureSet, layoutPool } from '../../node/layout/layout.ts';
import { describeWriteQuorum } from '../../node/layout/losses.ts';
import { withHash } from '../../node/layout/moves.ts';
import { type Coding, chooseCoding, defaultCoding, minimalCoding } from '../../node/layout/quorum.ts';
import type { Keep } from '../../node/layout/safety.ts';
import type { Layout } from '../../node/layout/succession.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { PoolSpec } from '../api/pool.ts';
import { drivesPerNode } from '../api/rules.ts';
import type { LayoutStatus, MemberStatus } from '../api/status.ts';

export type LayoutResult =
  | { readonly kind: 'ok'; readonly layout: LayoutStatus; readonly warnings: readonly string[] }
  | { readonly kind: 'impossible'; readonly pool: string; readonly message: string };

type LayoutInput = {
  readonly pools: readonly PoolSpec[];
  readonly members: readonly MemberStatus[];
  /** The pools adopt drives whose layout is unknown. */
  readonly isAdopting?: boolean;
};

/** The layout for these pools and members. `recorded` is the one in the status, if there is one. */
export function desiredLayout(input: LayoutInput, recorded?: LayoutStatus): LayoutResult {
  const sets: ErasureSet[] = recorded === undefined ? [] : decodeSets(recorded);
  let changed = false;
  for (const pool of input.pools) {
    if (sets.some((set) => set.pool === pool.name)) continue;
    // Only drives that store no layout keep this one.
    const coding = input.isAdopting === true ? earliestCoding(pool) : codingOf(pool);
    if (coding === undefined) {
      return { kind: 'impossible', pool: pool.name, message: noDefault(pool.nodes.count, drivesPerNode(pool)) };
    }
    const nodes = input.members.filter((member) => member.pool === pool.name).map((member) => ({ id: member.id, zone: member.zone }));
    const firstSetId = sets.reduce((next, set) => Math.max(next, set.id + 1), 0);
    sets.push(...layoutPool({ pool: pool.name, nodes, drivesPerNode: drivesPerNode(pool), ...coding, weight: pool.weight, firstSetId }));
    changed = true;
  }
  const epoch = (recorded?.epoch ?? 0) + (changed ? 1 : 0);
  const layout: LayoutStatus = {
    ...encodeLayout(withHash({ ...recorded, epoch, sets })),
    pools: input.pools.map((pool) => describePool(pool.name, sets)),
    ...(recorded?.nextNodeId === undefined ? {} : { nextNodeId: recorded.nextNodeId }),
    ...(recorded?.retiredNodes === undefined ? {} : { retiredNodes: recorded.retiredNodes }),
    ...(recorded?.provisional === true ? { provisional: true } : {}),
  };
  const warnings = [
    ...layout.pools.flatMap(warnPool),
    ...(input.isAdopting === true ? [] : warnWriteQuorums(input.pools, sets)),
    ...warnRestarts(layout),
    ...warnZones(input.members),
  ];
  return { kind: 'ok', layout, warnings };
}

/**
 * The resource with only the pools that have pods: those of the layout. Others are added or gone (plan/pools). A new cluster gets all pools
 * that are not to be decommissioned, unless it adopts drives, which may still hold their objects.
 */
export function withPlacedPools(cluster: OpenLakeCluster, layout: LayoutStatus | undefined): OpenLakeCluster {
  const pools = cluster.spec.pools.filter(({ name, decommission }) =>
    layout === undefined ? decommission !== true || cluster.spec.adopt !== undefined : layout.sets.some(({ pool }) => pool === name),
  );
  return { ...cluster, spec: { ...cluster.spec, pools } };
}

/** A layout as the status has it, without the description of its pools. */
export function encodeLayout(layout: Layout): LayoutStatus {
  const sets = layout.sets.map((set) => ({ ...set, slots: set.slots.map((slot) => `${slot.node}/${slot.drive}`) }));
  return { ...storable({ ...layout, sets: [] }), sets, pools: [] };
}

export function decodeLayout(layout: LayoutStatus): Layout {
  return { ...layout, sets: decodeSets(layout) };
}

/** The sets of a layout, with slots as numbers instead of the compact text in the status. */
export function decodeSets(layout: LayoutStatus): ErasureSet[] {
  return layout.sets.map((set) => ({
    ...set,
    slots: set.slots.map((slot) => {
      const [node, drive] = slot.split('/');
      return { node: Number(node), drive: Number(drive) };
    }),
  }));
}

/** The erasure coding of a pool; undefined if there is no default and the resource must specify one. */
function codingOf(pool: PoolSpec): Coding | undefined {
  if (pool.erasure === undefined) return defaultCoding(pool.nodes.count, drivesPerNode(pool));
  const { setSize, parity, writeQuorum } = pool.erasure;
  return chooseCoding({ data: setSize - parity, parity }, writeQuorum === 'Minimal');
}

/** The same in the releases that stored no layout. They defaulted to the minimal coding, and offered no other write quorum. */
function earliestCoding(pool: PoolSpec): Coding | undefined {
  if (pool.erasure === undefined) return minimalCoding(pool.nodes.count, drivesPerNode(pool));
  return { data: pool.erasure.setSize - pool.erasure.parity, parity: pool.erasure.parity };
}

/** The codings that the drives of an existing pool may have. There are two if it has no `erasure` and release 0.1.0 stored another default. */
export function possibleCodings(pool: PoolSpec): Coding[] {
  const current = codingOf(pool);
  if (current === undefined) return [];
  const earlier = earliestCoding(pool);
  return earlier === undefined || earlier.parity === current.parity ? [current] : [current, earlier];
}

/** Lists the possible set sizes. `erasure` is immutable, so the pool must be created with it. */
function noDefault(nodes: number, drives: number): string {
  const sizes = [];
  for (let size = 2; size <= 16; size += 1) if ((nodes * drives) % size === 0) sizes.push(size);
  const what = `${nodes} nodes x ${drives} drives have no default erasure coding that keeps write quorum with one node down`;
  return sizes.length === 0
    ? `${what}, and no set size from 2 to 16 divides ${nodes * drives}: use a different nodes.count`
    : `${what}: create the pool with erasure.setSize (${sizes.join(' or ')}) and erasure.parity`;
}

type PoolStatus = LayoutStatus['pools'][number];

/** The fault tolerance of a pool, which is that of its weakest set. */
function describePool(name: string, sets: readonly ErasureSet[]): PoolStatus {
  const own = sets.filter((set) => set.pool === name);
  const worst = describeWorst(own);
  return {
    name,
    setSize: worst.quorums.size,
    parity: own[0]?.parity ?? 0,
    writeQuorum: worst.quorums.write,
    readQuorum: worst.quorums.read,
    writesLose: worst.tolerance.writesLose,
    readsLose: worst.tolerance.readsLose,
  };
}

/** Which pools lose the quorum `keep` with one node down, so that restarts require approval; undefined if there are none. */
export function cannotSpareNode(layout: LayoutStatus, keep: Keep): string | undefined {
  const worst = new Map<string, string>();
  for (const set of decodeSets(layout)) {
    const { tolerance: losses, drivesPerNode: most } = describeSet(set);
    const coding = `pool ${set.pool} (${set.data}+${set.parity}, ${most} of a set's slots on one node)`;
    const lost = keep === 'Writable' ? losses.writesLose : losses.readsLose;
    if (lost.nodes === 0) worst.set(set.pool, `${coding}: ${keep === 'Writable' ? 'writes' : 'reads'} stop while one node is down`);
  }
  return worst.size === 0 ? undefined : [...worst.values()].join('; ');
}

/** Warnings for a pool that is valid but has low fault tolerance or storage efficiency. */
function warnPool(pool: PoolStatus): string[] {
  const data = pool.setSize - pool.parity;
  return [
    ...(pool.writesLose.nodes === 0 ? [`pool ${pool.name}: writes stop while any one node is down (${data}+${pool.parity})`] : []),
    ...(pool.readsLose.nodes === 0 ? [`pool ${pool.name}: reads stop while any one node is down (${data}+${pool.parity})`] : []),
    ...(pool.parity === 1
      ? [`pool ${pool.name}: with one parity shard, an object written while a drive is down has no redundancy until it is healed`]
      : []),
    ...(pool.parity > data
      ? [`pool ${pool.name}: more parity than data shards (${data}+${pool.parity}), so less than half of the capacity is usable`]
      : []),
  ];
}

/** The pools with a smaller write quorum, and those that ask for one in vain. Adopted sets keep theirs, whatever the resource says. */
export function warnWriteQuorums(pools: readonly PoolSpec[], sets: readonly ErasureSet[]): string[] {
  return pools.flatMap(({ name, erasure }) => {
    const set = sets.find(({ pool }) => pool === name);
    if (set?.writeQuorum !== undefined) return [`pool ${name}: ${describeWriteQuorum(set)}`];
    if (set === undefined || erasure?.writeQuorum !== 'Minimal') return [];
    const isPossible = chooseCoding(set, true).writeQuorum !== undefined;
    const why = isPossible ? 'its sets were created with the default' : `the default of ${set.data}+${set.parity} is already the smallest`;
    return [`pool ${name}: erasure.writeQuorum has no effect: ${why}`];
  });
}

function warnRestarts(layout: LayoutStatus): string[] {
  const why = cannotSpareNode(layout, 'Readable');
  return why === undefined ? [] : [`a rolling restart would need approval: ${why}`];
}

function warnZones(members: readonly MemberStatus[]): string[] {
  const zones = new Set(members.map((member) => member.zone).filter((zone) => zone !== ''));
  return zones.size === 1 && members.length > 1 ? [`all nodes are in one zone, ${[...zones].join('')}`] : [];
}
