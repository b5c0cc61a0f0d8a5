/**
 * Decides the next layout of a cluster whose pools are added and decommissioned (rebalancing.md, "Operator and nodes"). Kubernetes, local
 * clusters and hosts all call it. The caller stores the result durably before any node sees it.
 *
 *     Pending -> Joining -> Filling -> Active -> Decommissioning -> Decommissioned
 *
 * Each epoch takes the first possible step: remove finished moves, join, grow, decommission, remove sets.
 */
import { fullestTarget, type Space, spaceOf, storedIn, weightsOfAdded, whyNoRoom } from './capacity.ts';
import type { ErasureSet } from './layout.ts';
import { MAX_MOVES, newSets, nextSetId, placementsOf, setsInUse, sourcesOf, withMove, withoutMoves, withSets } from './moves.ts';
import { isComplete, type NodeReport, newestProgress } from './progress.ts';
import type { Layout } from './succession.ts';

export const POOL_STATES = ['Pending', 'Joining', 'Filling', 'Active', 'Decommissioning', 'Decommissioned'] as const;
export type PoolState = (typeof POOL_STATES)[number];

/** A pool as the user wants it. A pool of the layout that has no wish stays as it is. */
export type PoolWish = {
  readonly name: string;
  /** Relative to the weights of the other pools, per usable byte. */
  readonly weight: number;
  readonly decommission: boolean;
  /** The sets of a pool that is not in the layout, once its members are known. Their IDs and weights are ignored. */
  readonly sets?: readonly ErasureSet[] | undefined;
  /** From the previous call. Only `Filling` matters: it lets the pool's move begin. */
  readonly state?: PoolState | undefined;
};

export type HoldReason = 'WaitingForNodes' | 'InsufficientCapacity' | 'LastPool' | 'DecommissionQueued';

/** `reason` and `message` tell why the pool does not advance, if that is so. */
export type PoolProgress = { readonly name: string; readonly state: PoolState; readonly reason?: HoldReason; readonly message: string };

export type LayoutDecision = {
  /** The same object if nothing changes. */
  readonly layout: Layout;
  /** One for each wish, in the returned layout. */
  readonly pools: readonly PoolProgress[];
};

type Hold = { readonly reason: HoldReason; readonly message: string };
type Situation = {
  readonly layout: Layout;
  readonly wishes: readonly PoolWish[];
  readonly reports: readonly NodeReport[];
  readonly space: Space;
  /** The pools in this state that are, or are not, to be decommissioned. */
  readonly pools: (state: PoolState, decommission: boolean) => PoolWish[];
};
/** What a step would do for which pools. A step without `outcome` has nothing to do yet. */
type Step = { readonly pools: readonly PoolWish[]; readonly outcome?: Layout | Hold };

/** `reports` has the response of every node that is reachable. */
export function nextLayout(layout: Layout, wishes: readonly PoolWish[], reports: readonly NodeReport[]): LayoutDecision {
  const members = new Set(layout.sets.flatMap(({ slots }) => slots.map(({ node }) => node)));
  const own = reports.filter(({ node }) => members.has(node));
  const states = new Map(wishes.map((wish) => [wish, poolState(layout, wish)]));
  const situation: Situation = {
    layout,
    wishes,
    reports: own,
    space: spaceOf(own.flatMap(({ drives }) => drives)),
    pools: (state, decommission) => wishes.filter((wish) => states.get(wish) === state && wish.decommission === decommission),
  };
  const unsettled = whyUnsettled(situation);
  const holds = new Map<PoolWish, Hold>();
  let next = layout;
  for (const { pools, outcome } of [finish, join, grow, drain, remove].map((step) => step(situation))) {
    if (outcome === undefined) continue;
    const result = 'hash' in outcome ? (unsettled ?? outcome) : outcome;
    if (!('hash' in result)) for (const pool of pools) holds.set(pool, result);
    else if (next === layout) next = result;
  }
  const pools = wishes.map((wish): PoolProgress => {
    const state = poolState(next, wish);
    if (state !== 'Joining' || states.get(wish) !== 'Joining') return { name: wish.name, state, message: '', ...holds.get(wish) };
    const missing = whyNotServing(situation, wish);
    return { name: wish.name, state: missing === undefined ? 'Filling' : 'Joining', message: '', ...missing };
  });
  return { layout: next, pools };
}

/** The state of a pool in a layout. A decommission that has begun continues whatever the wish says. */
export function poolState(layout: Layout, { name, decommission, state }: PoolWish): PoolState {
  const own = layout.sets.filter(({ pool }) => pool === name);
  if (own.length === 0) return decommission ? 'Decommissioned' : 'Pending';
  const [first] = placementsOf(layout);
  if (own.some(({ id, weight }) => weight > 0 && first?.has(id) !== true)) return 'Filling';
  if (own.some(({ id }) => layout.retiredSets?.includes(id))) return 'Decommissioning';
  if (decommission && !setsInUse(layout).some(({ pool }) => pool === name)) return 'Decommissioning';
  if (!newSets(layout).some(({ pool }) => pool === name)) return 'Active';
  return state === 'Filling' ? 'Filling' : 'Joining';
}

/** Nodes serve only the epochs next to their own, so none may be left two behind. */
function whyUnsettled({ layout, reports }: Situation): Hold | undefined {
  if (reports.length === 0) return waiting('no node is reachable');
  if (reports.every(({ clusterVersion }) => clusterVersion === 0)) return waiting('no node is ready');
  const behind = reports.find(({ epoch }) => epoch !== layout.epoch);
  return behind && waiting(`node ${behind.node} has layout epoch ${behind.epoch}: expected ${layout.epoch}`);
}

function finish({ layout, wishes, reports }: Situation): Step {
  const progress = newestProgress(reports);
  // A write-off may have left no source. The sets must enter it, or their records would still name an unfinished move.
  const awaited = layout.moves?.at(-1)?.epoch === layout.placementEpoch ? [...sourcesOf(layout)] : setsInUse(layout).map(({ id }) => id);
  const isDone = layout.moves !== undefined && awaited.every((id) => isComplete(layout, progress.get(id)));
  const pools = wishes.filter((wish) => ['Filling', 'Decommissioning'].includes(poolState(layout, wish)));
  return isDone ? { pools, outcome: withoutMoves(layout) } : { pools };
}

function join(situation: Situation): Step {
  const ready = situation.pools('Pending', false).filter(({ sets = [] }) => sets.length > 0);
  if (ready.length === 0) return { pools: [] };
  return { pools: ready, outcome: withPools(situation.layout, ready) };
}

/** The next epoch, in which these pools have joined with weight 0. */
export function withPools(layout: Layout, pools: readonly PoolWish[]): Layout {
  const first = nextSetId(layout);
  const added = pools.flatMap(({ name, sets = [] }) => sets.map((set) => ({ ...set, pool: name, weight: 0 })));
  return withSets(layout, [...layout.sets, ...added.map((set, index) => ({ ...set, id: first + index }))]);
}

function grow(situation: Situation): Step {
  const { layout, wishes, space } = situation;
  const empty = newSets(layout);
  const waitingPools = situation.pools('Filling', false).filter(({ name }) => empty.some(({ pool }) => pool === name));
  const pools = waitingPools.filter((wish) => whyNotServing(situation, wish) === undefined);
  if (pools.length === 0) {
    const missing = waitingPools[0] && whyNotServing(situation, waitingPools[0]);
    return { pools: waitingPools, ...(missing && { outcome: missing }) };
  }
  if ((layout.moves?.length ?? 0) >= MAX_MOVES) return { pools, outcome: waiting(`${MAX_MOVES} earlier moves must finish first`) };
  const unknown = whySpaceIsUnknown(situation);
  if (unknown !== undefined) return { pools, outcome: unknown };
  const added = empty.filter(({ pool }) => pools.some(({ name }) => name === pool));
  const weights = weightsOfAdded(layout, added, { space, pools: wishes });
  if (weights.size === 0) return { pools };
  return { pools, outcome: ifItFits(situation, withMove(layout, weights), ({ id }) => weights.has(id)) };
}

function drain(situation: Situation): Step {
  const { layout, reports } = situation;
  const pools = [...situation.pools('Active', true), ...situation.pools('Filling', true)];
  if (pools.length === 0) return { pools };
  const queued = (message: string): Step => ({ pools, outcome: { reason: 'DecommissionQueued', message } });
  // Filling a new pool first spares objects a second move.
  const [coming] = (['Pending', 'Joining', 'Filling'] as const).flatMap((state) => situation.pools(state, false));
  if (coming !== undefined) return queued(`pool ${coming.name} is filled first`);
  const isLeaving = ({ pool }: ErasureSet): boolean => pools.some(({ name }) => name === pool);
  const remaining = layout.sets.filter((set) => set.weight > 0 && !isLeaving(set));
  if (remaining.length === 0) return { pools, outcome: { reason: 'LastPool', message: 'no pool would be left: add another pool first' } };
  if (layout.moves !== undefined) return queued('the current move must finish first');
  const progress = newestProgress(reports);
  const unpurged = remaining.find(({ id }) => {
    const set = progress.get(id);
    return layout.placementEpoch !== undefined && (set?.placementEpoch !== layout.placementEpoch || set.needsPurge);
  });
  if (unpurged !== undefined) return queued(`all drives of set ${unpurged.id} must first finish the previous move`);
  const next = withMove(layout, new Map(layout.sets.filter(isLeaving).map(({ id }) => [id, 0])));
  return { pools, outcome: whySpaceIsUnknown(situation) ?? ifItFits(situation, next, () => true) };
}

function remove({ layout, wishes }: Situation): Step {
  // A move needs the weight of a set that was written off during it.
  const [first] = layout.moves === undefined ? [] : placementsOf(layout);
  const used = new Set([...setsInUse(layout), ...layout.sets.filter(({ id }) => first?.has(id))].map(({ pool }) => pool));
  const retired = layout.sets.filter(({ id }) => layout.retiredSets?.includes(id)).map(({ pool }) => pool);
  const leaving = new Set([...retired, ...wishes.filter((wish) => wish.decommission).map(({ name }) => name)]);
  const sets = layout.sets.filter(({ pool }) => used.has(pool) || !leaving.has(pool));
  if (sets.length === layout.sets.length) return { pools: [] };
  return { pools: wishes.filter(({ name }) => leaving.has(name) && !used.has(name)), outcome: withSets(layout, sets) };
}

function ifItFits({ layout, space }: Situation, next: Layout, isTarget: (set: ErasureSet) => boolean): Layout | Hold {
  const message = whyNoRoom(fullestTarget(next, isTarget, { space, stored: storedIn(layout, space) }));
  return message === undefined ? next : { reason: 'InsufficientCapacity', message };
}

function whySpaceIsUnknown({ layout, space }: Situation): Hold | undefined {
  const silent = setsInUse(layout).find(({ id }) => !space.has(id));
  return silent && waiting(`no drive of set ${silent.id} serves`);
}

function whyNotServing({ layout, reports }: Situation, { name }: PoolWish): Hold | undefined {
  const drives = reports.flatMap((report) => report.drives).filter((drive) => drive.serving && drive.capacityBytes > 0);
  const serving = new Set(drives.map(({ setId, slot }) => `${setId}/${slot}`));
  const own = layout.sets.filter(({ pool }) => pool === name);
  const [missing] = own.flatMap(({ id, slots }) => slots.filter((_, slot) => !serving.has(`${id}/${slot}`)));
  return missing && waiting(`drive ${missing.drive} of node ${missing.node} does not serve yet`);
}

function waiting(message: string): Hold {
  return { reason: 'WaitingForNodes', message };
}
