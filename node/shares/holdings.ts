/** A node's side of the division: the use of each limit since it was reported, when to report it, and the shares that apply. */
import type { RawDemand, RawRateDemand, RawRateShare } from '../engine/addon.ts';
import { type Claim, type Grant, MAX_CLAIMS } from './messages.ts';

/** More often than reports, so that a client which moves to this node need not wait a second for its share. */
export const SAMPLE_PERIOD_MS = 250;
/** A second, less the tolerance for a timer that fires early. */
const REPORT_PERIOD_MS = 1_000 - SAMPLE_PERIOD_MS / 2;
/** After this time without demand, a limit returns to the idle share, and is no longer reported. */
const IDLE_AFTER_MS = 10_000;
const GRANT_LIFETIME_MS = 3_000;

type Subject = Pick<RawRateDemand, 'kind' | 'name'>;

type Holding = Subject & {
  readonly resource: 'requests' | 'bytes';
  usedSeconds: number;
  isThrottled: boolean;
  /** In the last report. */
  wasThrottled: boolean;
  sinceMs: number;
  demandedMs: number;
  grant: Grant | undefined;
  grantedMs: number;
};

export class Holdings {
  readonly #holdings = new Map<string, Holding>();
  #reportedMs = -Infinity;
  #reportedEarlyMs = -Infinity;

  get isEmpty(): boolean {
    return this.#holdings.size === 0;
  }

  record(demands: readonly RawRateDemand[], nowMs: number): void {
    for (const { kind, name, requests, bytes } of demands) {
      if (requests !== undefined) this.#add({ kind, name, resource: 'requests' }, requests, nowMs);
      if (bytes !== undefined) this.#add({ kind, name, resource: 'bytes' }, bytes, nowMs);
    }
    for (const [limit, { demandedMs }] of this.#holdings) if (nowMs - demandedMs > IDLE_AFTER_MS) this.#holdings.delete(limit);
  }

  /** Empty unless a report is due. Use is reported at most once, so a node that was cut off brings no debt back. */
  takeClaims(nowMs: number): Claim[] {
    if (this.isEmpty) return [];
    if (nowMs - this.#reportedMs < REPORT_PERIOD_MS) {
      const isUrgent = [...this.#holdings.values()].some(({ isThrottled, wasThrottled }) => isThrottled && !wasThrottled);
      if (!isUrgent || nowMs - this.#reportedEarlyMs < REPORT_PERIOD_MS) return [];
      this.#reportedEarlyMs = nowMs;
    }
    this.#reportedMs = nowMs;
    const longestWaiting = [...this.#holdings].toSorted(([, left], [, right]) => left.sinceMs - right.sinceMs).slice(0, MAX_CLAIMS);
    return longestWaiting.map(([limit, holding]) => takeClaim(limit, holding, nowMs));
  }

  accept(claims: readonly Claim[], grants: readonly Grant[], nowMs: number): void {
    for (const [index, { limit }] of claims.entries()) {
      const holding = this.#holdings.get(limit);
      if (holding === undefined) continue;
      holding.grant = grants[index];
      holding.grantedMs = nowMs;
    }
  }

  shares(idleShare: number, nowMs: number): RawRateShare[] {
    const shares = new Map<string, RawRateShare>();
    for (const { kind, name, resource, grant, grantedMs } of this.#holdings.values()) {
      if (grant === undefined) continue;
      // An idle node has the idle share without asking, so one that cannot ask needs no less.
      const share = nowMs - grantedMs <= GRANT_LIFETIME_MS ? grant.share : Math.max(idleShare, grant.fallbackShare);
      const subject = `${kind} ${name}`;
      shares.set(subject, { kind, name, requests: idleShare, bytes: idleShare, ...shares.get(subject), [resource]: share });
    }
    return [...shares.values()];
  }

  #add(of: Subject & Pick<Holding, 'resource'>, { used, limitPerSecond, isThrottled }: RawDemand, nowMs: number): void {
    if (used === 0 && !isThrottled) return;
    const limit = `${of.resource} ${of.kind} ${of.name}`;
    const holding = this.#holdings.get(limit) ?? {
      ...of,
      usedSeconds: 0,
      isThrottled: false,
      wasThrottled: false,
      sinceMs: nowMs - SAMPLE_PERIOD_MS,
      demandedMs: nowMs,
      grant: undefined,
      grantedMs: nowMs,
    };
    holding.usedSeconds += used / limitPerSecond;
    holding.isThrottled ||= isThrottled;
    holding.demandedMs = nowMs;
    this.#holdings.set(limit, holding);
  }
}

function takeClaim(limit: string, holding: Holding, nowMs: number): Claim {
  const { usedSeconds, isThrottled, sinceMs, grant } = holding;
  holding.usedSeconds = 0;
  holding.isThrottled = false;
  holding.wasThrottled = isThrottled;
  holding.sinceMs = nowMs;
  return { limit, usedSeconds, elapsedSeconds: Math.max(1, nowMs - sinceMs) / 1000, isThrottled, held: grant };
}
