/**
 * The state of each erasure set, and the further failures that it tolerates. Pure.
 *
 * Tolerances are lower bounds: they assume the worst choice of nodes, and count no drive that is healing, Suspect, partitioned or
 * not reported.
 */
import type { ClusterStatus, HealthState, Tolerance } from '../cluster-api/contract.ts';
import type { ErasureSet } from '../layout/layout.ts';
import { quorums } from '../layout/quorum.ts';
import { type Drive, type Member, partitioned } from './members.ts';

export type SetSafety = ClusterStatus['tolerance'] & {
  readonly set: ErasureSet;
  readonly drives: readonly Drive[];
  readonly state: HealthState;
  /** It has a write quorum, but too few drives with free space. */
  readonly isFull: boolean;
  /** The tolerance if the drives that are not reported are all healthy. */
  readonly atBest: ClusterStatus['tolerance'];
};

/** The best first. */
const STATES: readonly HealthState[] = ['Healthy', 'Healing', 'Degraded', 'ReadOnly', 'Offline'];

export function worstState(states: readonly HealthState[]): HealthState {
  return STATES.findLast((state) => states.includes(state)) ?? 'Healthy';
}

export function assessSets(sets: readonly ErasureSet[], members: readonly Member[]): SetSafety[] {
  const bySet = Map.groupBy(
    members.flatMap(({ drives }) => drives),
    ({ status }) => status.setId,
  );
  const cut = new Set(partitioned(members).map(({ status }) => status.id));
  const isSound = ({ node, report }: Drive): boolean => report?.state !== 'Suspect' && !cut.has(node);
  return sets.map((set) => assessSet(set, bySet.get(set.id) ?? [], isSound));
}

const hasRoom = ({ report }: Drive): boolean => report?.isFull !== true;

function assessSet(set: ErasureSet, drives: readonly Drive[], isSound: (drive: Drive) => boolean): SetSafety {
  const { size, write, read } = quorums(set);
  const voting = drives.filter(({ isVoting }) => isVoting);
  const filled = voting.filter(({ report }) => report?.redundancy !== 'Backfilling');
  const complete = voting.filter(({ status }) => status.state !== 'Healing');
  const canRead = voting.length >= read && filled.length >= set.data;
  const canWrite = canRead && voting.filter(hasRoom).length >= write;
  const toleranceWith = (isCounted: (drive: Drive) => boolean): ClusterStatus['tolerance'] => {
    // Unless every drive is known to be complete, an object may have only the shards of its write quorum.
    const isRedundant = complete.filter(isCounted).length === size;
    const readable = complete.filter(isCounted).filter(isSound);
    const shards = isRedundant ? readable.length : Math.min(write, readable.length);
    const writable = filled.filter(hasRoom).filter(isCounted).filter(isSound);
    return {
      writes: canWrite ? toleranceOf(writable, writable.length - write) : null,
      reads: canRead ? toleranceOf(readable, shards - read) : null,
    };
  };
  const state = (): HealthState => {
    if (!canWrite) return canRead ? 'ReadOnly' : 'Offline';
    if (complete.length === size) return 'Healthy';
    return drives.filter(({ isVoting, status }) => isVoting || status.state === 'Healing').length === size ? 'Healing' : 'Degraded';
  };
  return {
    set,
    drives,
    state: state(),
    isFull: canRead && !canWrite && voting.length >= write,
    ...toleranceWith(({ report }) => report !== undefined),
    atBest: toleranceWith(() => true),
  };
}

/** The nodes with the most drives fail first. */
function toleranceOf(drives: readonly Drive[], spare: number): Tolerance {
  const perNode = [...Map.groupBy(drives, ({ node }) => node).values()].map(({ length }) => length).toSorted((left, right) => right - left);
  let [nodes, left] = [0, spare];
  for (const count of perNode) {
    left -= count;
    if (left >= 0) nodes += 1;
  }
  return { nodes, drives: Math.max(0, spare) };
}

/** The cluster tolerates what its weakest set does. */
export function clusterTolerance(sets: readonly SetSafety[], kind: keyof ClusterStatus['tolerance']): Tolerance | null {
  const certain = leastTolerance(sets.map((set) => set[kind]));
  const best = leastTolerance(sets.map(({ atBest }) => atBest[kind]));
  if (certain === null || best === null) return null;
  const lowerBounds = (['nodes', 'drives'] as const).filter((field) => best[field] > certain[field]);
  return lowerBounds.length > 0 ? { ...certain, lowerBounds } : certain;
}

function leastTolerance(tolerances: readonly (Tolerance | null)[]): Tolerance | null {
  const known = tolerances.filter((tolerance) => tolerance !== null);
  if (known.length === 0 || known.length < tolerances.length) return null;
  return { nodes: Math.min(...known.map(({ nodes }) => nodes)), drives: Math.min(...known.map(({ drives }) => drives)) };
}
