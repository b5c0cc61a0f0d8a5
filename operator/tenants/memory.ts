/** What the passes of a cluster remember, above all when each resource is due. All of it can be lost. */
import { Observations } from './access/converge.ts';
import type { NamespaceState } from './namespaces.ts';

const FIRST_BACKOFF_MS = 200;
const LONGEST_BACKOFF_MS = 60_000;
/** Resources whose time has come, as opposed to changed ones. The limit keeps a revocation from waiting for them all. */
const ROUTINE_PER_PASS = 100;

export class Memory {
  /** A resource without an entry is due now. */
  readonly schedule = new Map<string, { readonly atMs: number; readonly backOffMs: number }>();
  namespaces = new Map<string, NamespaceState>();
  seen = new Observations();
  readonly tokens = new Map<string, string>();
  /** By the UID of a bucket's resource, the marks of the policies that it has written since its last status. */
  readonly policyMarks = new Map<string, Set<string>>();
  /** The same for its other settings, by field. */
  readonly settingMarks = new Map<string, Readonly<Record<string, string>>>();
  /** When the users are read again, even if no resource is due. */
  sweepAtMs = 0;
  /** Of the cluster's `spec.rateLimits` with this hash: when all entries are checked again, and the buckets that have got their limit. */
  limits = { hash: '', checkAtMs: 0, buckets: new Set<string>() };
  #verdicts: ReadonlyMap<string, string> = new Map();

  /** After a change of the cluster. */
  reset(): void {
    this.schedule.clear();
    this.seen = new Observations();
  }

  /** The due ones among `keys`. They are scheduled as if they failed, so that a change during the pass, which deletes the entry, shows. */
  pick(keys: readonly string[], nowMs: number): ReadonlySet<string> {
    const timeOf = (key: string): number => this.schedule.get(key)?.atMs ?? Number.POSITIVE_INFINITY;
    const routine = keys.filter((key) => timeOf(key) <= nowMs).toSorted((left, right) => timeOf(left) - timeOf(right));
    const changed = keys.filter((key) => !this.schedule.has(key));
    const picked = new Set([...changed, ...routine.slice(0, ROUTINE_PER_PASS)]);
    for (const key of picked) {
      const lastMs = this.schedule.get(key)?.backOffMs ?? 0;
      const backOffMs = lastMs === 0 ? FIRST_BACKOFF_MS : Math.min(LONGEST_BACKOFF_MS, 2 * lastMs);
      this.schedule.set(key, { atMs: nowMs + backOffMs, backOffMs });
    }
    return picked;
  }

  /** Once the status has them, or the resource is gone. */
  forgetMarks(uid: string): void {
    this.policyMarks.delete(uid);
    this.settingMarks.delete(uid);
  }

  postpone(key: string, atMs: number): void {
    if (this.schedule.has(key)) this.schedule.set(key, { atMs, backOffMs: 0 });
  }

  /** A resource whose verdict is new is due, as its status may change. */
  noteVerdicts(verdicts: ReadonlyMap<string, string>, handled: ReadonlySet<string>): void {
    for (const [key, verdict] of verdicts) {
      const isNew = this.#verdicts.get(key) !== verdict;
      if (isNew && !handled.has(key)) this.schedule.delete(key);
    }
    this.#verdicts = verdicts;
  }

  /** Zero if a resource has changed. */
  nextPassMs(keys: readonly string[]): number {
    const ofResources = keys.map((key) => this.schedule.get(key)?.atMs ?? 0);
    const ofNamespaces = [...this.namespaces.values()].map(({ nextCheckMs }) => nextCheckMs);
    return [...ofResources, ...ofNamespaces].reduce((left, right) => Math.min(left, right), this.sweepAtMs);
  }
}
