/** What the nodes report about rebalancing (GET /v1/rebalance), and what follows from it for the whole cluster. */
import { setsInUse, sourcesOf } from './moves.ts';
import type { Layout } from './succession.ts';

/** Why a set's mover waits, the most serious reason first. */
export const WAITING_REASONS = ['Stuck', 'TargetFull', 'SourceUnavailable', 'TargetDegraded', 'Paused', 'WaitingForNodes'] as const;
export type WaitingReason = (typeof WAITING_REASONS)[number];

export type StuckObject = {
  readonly bucket: string;
  readonly key: string;
  readonly versionId?: string;
  readonly uploadId?: string;
  readonly kind: string;
  readonly reason: string;
};

/** As GET /v1/heal names unrecoverable objects. */
export function stuckName({ bucket, key, versionId, uploadId }: StuckObject): string {
  if (versionId !== undefined) return `${bucket}/${key}?versionId=${versionId}`;
  return uploadId === undefined ? `${bucket}/${key}` : `${bucket}/${key}?uploadId=${uploadId}`;
}

export function describeStuck(object: StuckObject): string {
  return `stuck ${object.kind} ${JSON.stringify(stuckName(object))}: ${object.reason}`;
}

export type SetProgress = {
  readonly id: number;
  readonly sequence: number;
  readonly placementEpoch: number;
  readonly complete: boolean;
  readonly needsPurge: boolean;
  readonly waiting?: WaitingReason | undefined;
  readonly message: string;
  readonly movedBytes: number;
  readonly plannedBytes: number;
  readonly bytesPerSecond: number;
  readonly stuck: readonly StuckObject[];
};

export type DriveReport = {
  readonly setId: number;
  readonly slot: number;
  readonly serving: boolean;
  /** It has its shard of every object. */
  readonly fullyRedundant: boolean;
  readonly capacityBytes: number;
  readonly usedBytes: number;
  /** `usedBytes` without what compaction frees. */
  readonly liveBytes: number;
  /** The part of `liveBytes` that holds keys, metadata and the index, and so does not depend on the number of data shards. */
  readonly recordBytes: number;
};

/** The response of one reachable node. */
export type NodeReport = {
  readonly node: number;
  readonly epoch: number;
  /** 0 until the node is ready. */
  readonly clusterVersion: number;
  readonly sets: readonly SetProgress[];
  readonly drives: readonly DriveReport[];
};

export type RebalanceSummary = {
  readonly state: 'Moving' | 'Purging' | WaitingReason;
  /** What it waits for, if anything. */
  readonly message: string;
  readonly movedBytes: number;
  readonly plannedBytes: number;
  readonly bytesPerSecond: number;
  /** At the current rate; absent while nothing moves, or a set waits. */
  readonly secondsLeft?: number;
  /** The first ten. */
  readonly stuck: readonly StuckObject[];
};

const MAX_STUCK = 10;

/** The newest report of each set, by its ID. Two nodes may both believe that they lead a set. */
export function newestProgress(reports: readonly NodeReport[]): ReadonlyMap<number, SetProgress> {
  const ascending = reports.flatMap(({ sets }) => sets).toSorted((left, right) => left.sequence - right.sequence);
  return new Map(ascending.map((set) => [set.id, set]));
}

/** Whether the set has handed off everything that the layout's moves take from it. */
export function isComplete(layout: Layout, progress: SetProgress | undefined): boolean {
  return progress !== undefined && progress.placementEpoch === layout.placementEpoch && progress.complete;
}

/** The progress of the whole cluster; undefined if nothing is moved or purged. */
export function summarizeRebalance(layout: Layout, reports: readonly NodeReport[]): RebalanceSummary | undefined {
  const progress = newestProgress(reports);
  const used = setsInUse(layout).flatMap(({ id }) => progress.get(id) ?? []);
  if (layout.moves === undefined) {
    const purging = used.filter(({ needsPurge }) => needsPurge).map(({ id }) => id);
    if (purging.length === 0) return undefined;
    const message = `sets that still hold copies of moved objects: ${purging.slice(0, MAX_STUCK).join(', ')}`;
    return { state: 'Purging', message, movedBytes: 0, plannedBytes: 0, bytesPerSecond: 0, stuck: [] };
  }
  const sourceIds = sourcesOf(layout);
  // The counters of an earlier series of moves do not belong to this one.
  const sources = used.filter(({ id, placementEpoch }) => sourceIds.has(id) && placementEpoch >= (layout.moves?.[0]?.epoch ?? 0));
  const sum = (of: (set: SetProgress) => number): number => Math.round(sources.reduce((total, set) => total + of(set), 0));
  const movedBytes = sum((set) => set.movedBytes);
  const plannedBytes = sum((set) => (isComplete(layout, set) ? set.movedBytes : Math.max(set.movedBytes, set.plannedBytes)));
  // A mover reports a mean, which outlasts its last copy.
  const bytesPerSecond = sum((set) => (set.waiting === undefined ? set.bytesPerSecond : 0));
  const state = stateOf(
    used,
    [...sourceIds].find((id) => !progress.has(id)),
  );
  const isMoving = state.state === 'Moving' && bytesPerSecond > 0;
  return {
    ...state,
    movedBytes,
    plannedBytes,
    bytesPerSecond,
    ...(isMoving && { secondsLeft: Math.ceil((plannedBytes - movedBytes) / bytesPerSecond) }),
    stuck: sources.flatMap(({ stuck }) => stuck).slice(0, MAX_STUCK),
  };
}

function stateOf(sets: readonly SetProgress[], silent: number | undefined): Pick<RebalanceSummary, 'state' | 'message'> {
  for (const reason of WAITING_REASONS) {
    const set = sets.find(({ waiting }) => waiting === reason);
    if (set !== undefined) return { state: reason, message: set.message === '' ? '' : `set ${set.id}: ${set.message}` };
  }
  return silent === undefined ? { state: 'Moving', message: '' } : { state: 'WaitingForNodes', message: `no node reports set ${silent}` };
}
