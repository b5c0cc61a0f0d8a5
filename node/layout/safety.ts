/**
 * The safety rule: whether the erasure sets of a node can spare its drives, for a restart or for good. The operator, local clusters and
 * hosts all ask it.
 *
 * | The node | Each of its sets must keep, without it |
 * |---|---|
 * | restarts | k shards of every version, and the write or read quorum on fully redundant slots |
 * | is replaced while it serves | the same, with the write quorum |
 * | is replaced while it is down | k fully redundant slots, from which its shards are rebuilt, and members that fence it |
 * | is replaced automatically | also the write quorum; without it, the return of the old node is the better outcome |
 * | is replaced before its platform removes it | also all other slots fully redundant, because its drives may still be needed otherwise |
 * | is replaced in a stopped cluster | k shards of every version, whichever slots missed it, and members that fence it |
 * | is confirmed to be powered off | k slots with data, and enough members that are up or are replaced with it |
 */
import { acceptsWrites, assessSet, fewestShards, hasData, isRedundant, isSlow, isVoting, type SetFacts, type SlotFacts } from './health.ts';
import { maximumPerNode, type PlacedCoding } from './layout.ts';
import { defaultWriteQuorum, quorums, slotsToRebuild } from './quorum.ts';

export type Keep = 'Writable' | 'Readable';

/**
 * How many slots of a set must stay. What a smaller write quorum tolerates beyond the default is reserved for failures, unless no node could
 * ever stop without it (docs/internals/decisions/0008).
 */
export function neededSlots(set: PlacedCoding, keep: Keep): number {
  const { size, write, read } = quorums(set);
  return keep === 'Writable' ? Math.max(write, Math.min(defaultWriteQuorum(set), size - maximumPerNode(set.slots))) : read;
}

type Target = {
  readonly node: number;
  readonly name: string;
  /** Why the slots of other nodes must not be relied on although they serve, as before a drain. By node ID. */
  readonly unavailable?: ReadonlyMap<number, string> | undefined;
};

export type Restart = Target & {
  readonly keep: Keep;
  /** An administrator approved a restart that the layout does not tolerate. It proceeds only while nothing else is unavailable. */
  readonly approved?: boolean | undefined;
};

export type Refusal = { readonly reason: 'TooFewSpareShards' | 'SetsWouldLoseWrites' | 'LayoutCannotSpareNode'; readonly message: string };

/** The sets in which a node has a slot. Failures in others do not concern it. */
export function setsOf<Set extends SetFacts>(sets: readonly Set[], node: number): Set[] {
  return sets.filter(({ slots }) => slots.some((slot) => slot.node === node));
}

/** Why the node must keep running for now; undefined if it may stop. */
export function whyNotStopped(sets: readonly SetFacts[], restart: Restart): Refusal | undefined {
  const own = setsOf(sets, restart.node).map((set) => withoutOwnSlowness(set, restart.node));
  const refusals = [...own.map((set) => lacksShards(set, restart)), ...own.map((set) => lacksQuorum(set, restart))];
  return refusals.find((refusal) => refusal !== undefined);
}

/**
 * A node does not wait for its own slowness, which a restart may end. The writes that it misses are on the other slots, and only those are
 * counted. The hints are taken to be for it, as they are for a node that is down.
 */
function withoutOwnSlowness(set: SetFacts, node: number): SetFacts {
  const isOwn = (slot: SlotFacts): boolean => slot.node === node && isSlow(slot) && hasData(slot);
  if (!set.slots.some(isOwn)) return set;
  const slots = set.slots.map((slot): SlotFacts => (isOwn(slot) ? { ...slot, condition: 'Redundant', slow: false } : slot));
  return { ...set, slots, missedWrites: 0 };
}

/** The slots of a set without a node. `left` are the fully redundant ones, and `missing` describes the others. */
function remainderOf({ slots }: SetFacts, { node, unavailable }: Target) {
  const others = slots.filter((slot) => slot.node !== node);
  const missing = [...Map.groupBy(others, (slot) => slot.node)].flatMap(([id, its]) => {
    const why = unavailable?.get(id);
    if (why !== undefined) return [`member ${id}, whose node ${why}`];
    const lacking = its.filter((slot) => !isRedundant(slot)).length;
    return lacking === 0 ? [] : [`${lacking} of ${its.length} drives of member ${id}${its.some(isSlow) ? ' (slow)' : ''}`];
  });
  return { others, missing, left: others.filter((slot) => isRedundant(slot) && unavailable?.has(slot.node) !== true) };
}

function lacksShards(set: SetFacts, restart: Restart): Refusal | undefined {
  const fewest = fewestShards(set);
  const takes = set.slots.filter((slot) => slot.node === restart.node && hasData(slot)).length;
  if (fewest - takes >= set.data) return undefined;
  const { others, missing } = remainderOf(set, restart);
  const never = others.length < set.data;
  if (never && restart.approved === true && missing.length === 0) return undefined;
  const { healing } = assessSet(set);
  const message = `set ${set.id}: an object may have only ${fewest} shards, ${takes} of them on ${restart.name}, and needs ${set.data}`;
  return { reason: never ? 'LayoutCannotSpareNode' : 'TooFewSpareShards', message: healing === '' ? message : `${message} (${healing})` };
}

function lacksQuorum(set: SetFacts, restart: Restart): Refusal | undefined {
  const { others, missing, left } = remainderOf(set, restart);
  const needed = neededSlots(set, restart.keep);
  // A full drive is of no use to writes, but a set that is full already has no writes to lose.
  const full = restart.keep === 'Writable' && !assessSet(set).full ? left.filter((slot) => !acceptsWrites(slot)) : [];
  const remaining = left.length - full.length;
  if (remaining >= needed) return undefined;
  const never = others.length < needed;
  if (never && restart.approved === true && missing.length === 0) return undefined;
  const all = [...missing, ...full.map(({ node, drive }) => `drive ${drive} of member ${node}, which is full`)];
  const also = all.length === 0 ? '' : `; also unavailable: ${all.join(', ')}`;
  const required = `${needed} are required${needed > quorums(set).write ? ' for a planned stop' : ''}`;
  const message = `set ${set.id}: without ${restart.name}, ${remaining} of ${set.slots.length} slots remain and ${required}${also}`;
  return { reason: never ? 'LayoutCannotSpareNode' : 'SetsWouldLoseWrites', message };
}

export type Replacement = Target & {
  /** Its process is ready, even if none of its drives serves. */
  readonly isReady?: boolean | undefined;
  readonly isAutomatic?: boolean | undefined;
  /** It is replaced without a delay, because its platform will remove it. */
  readonly isEarly?: boolean | undefined;
  /** No node runs, so none has compared its drives with the others. */
  readonly isClusterStopped?: boolean | undefined;
  /** The nodes that an administrator has confirmed to be lost and powered off. */
  readonly poweredOff: ReadonlySet<number>;
  /** How to confirm that, such as "with --powered-off". */
  readonly confirmation: string;
  /** Absent on hosts, whose administrator powers off the nodes that the others cannot fence. */
  readonly members?: readonly Member[] | undefined;
};

type Member = { readonly id: number; readonly nodeName: string; readonly backfillPending?: boolean | undefined };

/** `dispute`: why the nodes do not agree on the state of the set. */
export type DisputableSet = SetFacts & { readonly dispute?: string | undefined };

export function isServing(sets: readonly SetFacts[], { node, isReady }: Pick<Replacement, 'node' | 'isReady'>): boolean {
  return isReady === true || sets.some(({ slots }) => slots.some((slot) => slot.node === node && isVoting(slot)));
}

/** Why the drives of the node must not be given up for now; undefined if a node with blank ones may replace it. */
export function whyNotReplaced(sets: readonly DisputableSet[], request: Replacement): string | undefined {
  const serves = isServing(sets, request);
  const isOff = !serves && request.poweredOff.has(request.node);
  const powerOff = `if the node is lost for good, power it off, and confirm that ${request.confirmation}`;
  for (const set of setsOf(sets, request.node)) {
    // A lone survivor has no second node to agree with. What it says of its own drives suffices once the others are known to be off.
    if (set.dispute !== undefined && !isOff) return `the state of set ${set.id} is unknown: ${set.dispute}`;
    const gap = request.isEarly === true ? whyNotOtherwiseRedundant(set, request) : undefined;
    if (gap !== undefined) return gap;
    const { others, missing, left } = remainderOf(set, { node: request.node, name: request.name });
    const named = missing.length === 0 || request.isClusterStopped === true ? '' : `; unavailable or healing: ${missing.join(', ')}`;
    const needed = slotsToRebuild(set);
    const withData = others.filter((slot) => hasData(slot) && slot.condition !== 'Unreported').length;
    if (withData < needed) return `set ${set.id} would keep ${withData} slots with data, and needs ${needed}${named}`;
    // After a restart, a drive of a set that has lost many others cannot compare itself with them, and never reports full redundancy.
    if (!isOff && request.isClusterStopped !== true && left.length < needed) {
      const remedy = request.isAutomatic === true || serves ? '' : `; ${powerOff}`;
      return `set ${set.id} would keep ${left.length} fully redundant slots, and needs ${needed}${named}${remedy}`;
    }
    if (!isOff && !isRebuildable(set, (slot) => slot.node === request.node))
      return `an object of set ${set.id} may keep fewer than ${set.data} shards: start the cluster, so that its drives heal; ${powerOff}`;
    if (request.isAutomatic === true && assessSet(set).voting < quorums(set).write) return `set ${set.id} has no write quorum${named}`;
    const unfenced = serves ? undefined : whyUnfenced(set, request, isOff ? undefined : powerOff);
    if (unfenced !== undefined) return unfenced;
  }
  return serves ? whyNotStopped(sets, { ...request, keep: 'Writable' })?.message : undefined;
}

function whyNotOtherwiseRedundant(set: SetFacts, target: Target): string | undefined {
  const { missing } = remainderOf(set, target);
  if (missing.length > 0) return `set ${set.id} is not fully redundant; unavailable or healing: ${missing.join(', ')}`;
  return assessSet(set).unrecoverable > 0 ? `set ${set.id} has unrecoverable objects, whose intact parts would be lost` : undefined;
}

/** Whether the other slots certainly have what blank drives in these slots need. */
export function isRebuildable(set: SetFacts, isLost: (slot: SlotFacts) => boolean): boolean {
  const slots = set.slots.map((slot): SlotFacts => (isLost(slot) ? { ...slot, condition: 'Blank' } : slot));
  return slots.filter(hasData).length >= slotsToRebuild(set) && fewestShards({ ...set, slots }) >= set.data;
}

const isUp = ({ condition }: SlotFacts): boolean => condition !== 'Unreachable' && condition !== 'Unreported';

/**
 * A new drive waits until members with W slots have confirmed its node (protocol.md, "Replaced machines"). New nodes confirm each other,
 * which does not stop their predecessors from serving stale reads together, so only an administrator can rely on those. `remedy` is
 * undefined once an administrator does.
 */
function whyUnfenced(set: SetFacts, { node, members, poweredOff }: Replacement, remedy: string | undefined): string | undefined {
  if (members === undefined) return undefined;
  const { write } = quorums(set);
  const others = set.slots.filter((slot) => slot.node !== node);
  const memberOf = (slot: SlotFacts): Member | undefined => members.find(({ id }) => id === slot.node);
  const old = others.filter((slot) => memberOf(slot)?.backfillPending !== true);
  const established = old.filter(isUp).length;
  if (established >= write) return undefined;
  if (remedy !== undefined)
    return `members with ${established} slots of set ${set.id} can fence the node, and ${write} are needed: ${remedy}`;
  const absent = old.filter((slot) => !isUp(slot) && !poweredOff.has(slot.node));
  const lacking = Math.min(write, others.length) - (others.length - absent.length);
  if (lacking <= 0) return undefined;
  const names = [...new Set(absent.map((slot) => memberOf(slot)?.nodeName))].join(', ');
  return `set ${set.id} needs members with ${lacking} more slots: bring back ${names}, or replace them too with --powered-off`;
}

/** Why the sets with these IDs must not be written off; undefined if they are lost. A set may have returned since that was confirmed. */
export function whyNotLost(sets: readonly SetFacts[], ids: readonly number[]): string | undefined {
  const set = sets.find((candidate) => ids.includes(candidate.id) && assessSet(candidate).state !== 'Offline');
  if (set === undefined) return undefined;
  const found = `${set.slots.filter(hasData).length} of its ${set.slots.length} drives serve`;
  return `set ${set.id} is not lost: ${found}, and reads need ${quorums(set).read}`;
}
