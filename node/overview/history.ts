/** What a node remembers of its own samples: recent traffic, each drive's growth and healing, and since when links are down. Pure. */
import { counterOf } from '../admin/heal.ts';
import type { DriveStatus, EngineStatus } from '../engine/addon.ts';
import type { DriveReport, Interval } from './report.ts';
import { HISTORY_MS, intervalBetween, sum, type Totals, totalsOf } from './traffic.ts';

const USAGE_EVERY_MS = 60_000;
const USAGE_HISTORY_MS = 86_400_000;
const MINIMUM_GROWTH_WINDOW_MS = 300_000;
/** A silent connection is reopened after five seconds. */
const LOST_AFTER_MS = 6_000;

type Usage = { readonly atMs: number; readonly bytes: number };
type DriveHistory = { generation: number; usage: Usage[]; growth: DriveReport['growth']; healedBeforeBytes: number };

export type Sampled = Pick<EngineStatus, 'operations' | 'latencies'> & {
  readonly peers: readonly Pick<EngineStatus['peers'][number], 'node' | 'connected'>[];
  readonly drives: readonly Pick<DriveStatus, 'index' | 'generation' | 'state' | 'healState' | 'counters'>[];
};

export class History {
  #totals: Totals | undefined;
  #traffic: Interval[] = [];
  #downSinceMs = new Map<number, number>();
  #wasMoving = false;
  readonly #drives = new Map<number, DriveHistory>();

  /** `nowMs` is of a monotonic clock. `isMoving`: objects move between pools. */
  add(status: Sampled, nowMs: number, { isMoving = false }: { readonly isMoving?: boolean } = {}): void {
    // A move fills its targets much faster than clients do, and would distort the forecast for a day.
    if (this.#wasMoving && !isMoving) for (const known of this.#drives.values()) Object.assign(known, { usage: [], growth: undefined });
    this.#wasMoving = isMoving;
    const totals = totalsOf(status, nowMs);
    if (this.#totals !== undefined) this.#traffic = [...this.trafficAfter(nowMs - HISTORY_MS), intervalBetween(this.#totals, totals)];
    this.#totals = totals;
    const down = status.peers.filter(({ connected }) => !connected);
    this.#downSinceMs = new Map(down.map(({ node }) => [node, this.#downSinceMs.get(node) ?? nowMs]));
    for (const drive of status.drives) this.#addDrive(drive, nowMs);
  }

  #addDrive(drive: Sampled['drives'][number], nowMs: number): void {
    const { index, generation, state, healState } = drive;
    const known = this.#drives.get(index) ?? { generation, usage: [], growth: undefined, healedBeforeBytes: 0 };
    this.#drives.set(index, known);
    // A replacement fills much faster than the cluster does.
    if (generation !== known.generation || healState === 'dirty') Object.assign(known, { generation, usage: [], growth: undefined });
    if (healState !== 'whole' || state === 'Failed' || state === 'Rebuilding') return;
    known.healedBeforeBytes = counterOf(drive, 'heal_bytes_total');
    if (nowMs - (known.usage.at(-1)?.atMs ?? -Infinity) < USAGE_EVERY_MS) return;
    const kept = known.usage.filter(({ atMs }) => nowMs - atMs <= USAGE_HISTORY_MS);
    known.usage = [...kept, { atMs: nowMs, bytes: counterOf(drive, 'used_bytes') }];
    known.growth = growthOf(known.usage);
  }

  trafficAfter(afterMs: number): Interval[] {
    return this.#traffic.filter(({ endMs }) => endMs > afterMs);
  }

  lostPeers(nowMs: number): number[] {
    return [...this.#downSinceMs].flatMap(([node, sinceMs]) => (nowMs - sinceMs >= LOST_AFTER_MS ? [node] : []));
  }

  growth(index: number): DriveReport['growth'] {
    return this.#drives.get(index)?.growth;
  }

  /** Since the drive was last fully redundant. */
  healedBytes(drive: Pick<DriveStatus, 'index' | 'counters'>): number {
    return Math.max(0, counterOf(drive, 'heal_bytes_total') - (this.#drives.get(drive.index)?.healedBeforeBytes ?? 0));
  }
}

/** The least-squares slope, because checkpoints that are written and deleted make the difference of two samples arbitrary. */
function growthOf(usage: readonly Usage[]): DriveReport['growth'] {
  const windowMs = (usage.at(-1)?.atMs ?? 0) - (usage[0]?.atMs ?? 0);
  if (windowMs < MINIMUM_GROWTH_WINDOW_MS) return undefined;
  const meanMs = sum(usage, ({ atMs }) => atMs) / usage.length;
  const meanBytes = sum(usage, ({ bytes }) => bytes) / usage.length;
  const covariance = sum(usage, ({ atMs, bytes }) => (atMs - meanMs) * (bytes - meanBytes));
  return {
    bytesPerSecond: (1000 * covariance) / sum(usage, ({ atMs }) => (atMs - meanMs) ** 2),
    windowSeconds: Math.round(windowMs / 1000),
  };
}
