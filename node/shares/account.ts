/**
 * The allocator's account of one limit: a token bucket for the whole cluster, whose balance decides how much is divided among the nodes.
 *
 * Shares that add up to the limit would miss it, because some go unused and each node's bucket allows a burst. The balance corrects both.
 */
import { type Demand, type Division, divide, HEADROOM, shareOf } from './division.ts';
import type { Claim, Grant } from './messages.ts';

/** Use over any period differs from the limit by the change of the balance, and 3 s would be 10 % of 30 s. */
const MAX_CREDIT_SECONDS = 2.5;
const MAX_DEBT_SECONDS = 2;
/** The time constant of the correction. Use is known about a second late, so a shorter one would oscillate. */
const CORRECTION_SECONDS = 2;
/** Bodies keep moving while a debt is repaid. */
const MIN_TOTAL = 0.05;
const MEAN_SECONDS = 5;
/** Long enough for every node to notice a change of the allocator and to report. */
const TAKEOVER_MS = 4_000;
const OVERDUE_MS = 2_500;
/** How long the share of a silent node stays reserved. */
const RESERVED_MS = 10_000;
/** A division serves the reports of this fraction of its nodes, so that the cost of a report does not grow with the cluster. */
const DIVISIONS_PER_ROUND = 8;

type Entry = Demand & { readonly heardMs: number };
type Divided = { readonly division: Division; readonly total: number };

/** The sum of all shares. Above 1 it is exponential, so that the correction is equally fast however much of the shares goes unused. */
function totalFor(balanceSeconds: number): number {
  const correction = balanceSeconds / CORRECTION_SECONDS;
  return correction > 0 ? Math.exp(correction) : Math.max(MIN_TOTAL, 1 + correction);
}

type Reporter = { readonly node: number; readonly members: number; readonly nowMs: number };

export class Account {
  readonly #entries = new Map<number, Entry>();
  readonly #openedMs: number;
  /** The grants of the previous allocator, by node. */
  readonly #inherited = new Map<number, Grant>();
  #balanceSeconds = 0;
  #updatedMs: number;
  /** What silent nodes are assumed to use. */
  #silentRate = 0;
  #divided: Divided | undefined;
  #reportsSinceDivision = 0;

  constructor(nowMs: number) {
    this.#openedMs = nowMs;
    this.#updatedMs = nowMs;
  }

  isAbandoned(nowMs: number): boolean {
    return nowMs - this.#updatedMs > OVERDUE_MS;
  }

  grant(claim: Claim, { node, members, nowMs }: Reporter): Grant {
    const isNew = nowMs - this.#openedMs < TAKEOVER_MS;
    if (isNew && claim.held !== undefined && !this.#entries.has(node)) {
      if (this.#inherited.size === 0) this.#balanceSeconds = claim.held.balanceSeconds;
      this.#inherited.set(node, claim.held);
    }
    const entry = this.#record(node, claim, nowMs);
    const [first] = this.#inherited.values();
    if (isNew && first !== undefined) {
      // Some nodes have not reported yet. Their shares must not be given away, nor their use be taken for credit.
      this.#charge(claim.usedSeconds, { maxSeconds: first.balanceSeconds, nowMs });
      return this.#inherited.get(node) ?? { share: 1 / members, fallbackShare: 0, balanceSeconds: this.#balanceSeconds };
    }
    this.#charge(claim.usedSeconds, { maxSeconds: MAX_CREDIT_SECONDS, nowMs });
    const { division, total } = this.#currentDivision(nowMs);
    // An equal split is the least, also for a node without demand, whose bucket then fills for a client that comes by.
    const share = Math.max(total / members, shareOf(entry, division));
    const needed = entry.meanRate * (entry.isThrottled ? 1 : HEADROOM);
    return { share, fallbackShare: Math.min(1, share, needed), balanceSeconds: this.#balanceSeconds };
  }

  #charge(usedSeconds: number, { maxSeconds, nowMs }: { readonly maxSeconds: number; readonly nowMs: number }): void {
    const earnedSeconds = ((nowMs - this.#updatedMs) / 1000) * (1 - this.#silentRate);
    this.#balanceSeconds = Math.max(-MAX_DEBT_SECONDS, Math.min(maxSeconds, this.#balanceSeconds + earnedSeconds - usedSeconds));
    this.#updatedMs = nowMs;
  }

  #currentDivision(nowMs: number): Divided {
    this.#reportsSinceDivision += 1;
    if (this.#divided === undefined || this.#reportsSinceDivision * DIVISIONS_PER_ROUND >= this.#entries.size) {
      this.#review(nowMs);
      const total = totalFor(this.#balanceSeconds);
      this.#divided = { total, division: divide([...this.#entries.values()], total) };
      this.#reportsSinceDivision = 0;
    }
    return this.#divided;
  }

  #record(node: number, { usedSeconds, elapsedSeconds, isThrottled }: Claim, nowMs: number): Entry {
    const rate = usedSeconds / elapsedSeconds;
    const before = this.#entries.get(node)?.meanRate ?? 0;
    const meanRate = rate + (before - rate) * Math.exp(-elapsedSeconds / MEAN_SECONDS);
    const entry = { rate, meanRate, isThrottled, heardMs: nowMs };
    this.#entries.set(node, entry);
    return entry;
  }

  /** A node that falls silent with demand is probably cut off and still serving. One whose demand has ended has reported a rate of 0. */
  #review(nowMs: number): void {
    let silentRate = 0;
    for (const [node, { rate, heardMs }] of this.#entries) {
      if (nowMs - heardMs > RESERVED_MS) this.#entries.delete(node);
      else if (nowMs - heardMs > OVERDUE_MS) silentRate += rate;
    }
    this.#silentRate = Math.min(1, silentRate);
  }
}
