/**
 * Observes, plans and applies the access of a cluster until no step is left.
 *
 * What was observed is kept between passes, so that a pass reads only the buckets that are due. No step is applied before the users and its
 * buckets were read again.
 */
import { AwsError } from '../../../node/client/aws-client.ts';
import { readSetting } from '../bucket/apply-settings.ts';
import { findOwner } from '../bucket/claim-bucket.ts';
import { isTransient, NoAnswer, type StorageClient } from '../storage-client.ts';
import { type Plan, planAccess } from './plan.ts';
import { applyStep, readIdentities } from './requests.ts';
import type { Holder, Identities, Step, Stored, StoredBucket, Wanted } from './state.ts';

/** More than the longest chain of steps that wait for each other, with refusals in between. */
const MAX_ROUNDS = 20;
/** Once a pass has spent this long on failing requests, it skips the holders that have failed before. */
const RETRIES_MS = 10_000;
/** After this long, it skips all. */
const FAILURES_MS = 60_000;

export class Observations {
  identities: Identities | undefined;
  readonly buckets = new Map<string, StoredBucket>();
  readonly refusals = new Map<Holder, Map<string, AwsError>>();
  /** When a holder's last step failed. */
  readonly failedAtMs = new Map<Holder, number>();

  forget(kind: 'bucket' | 'user', name: string): void {
    if (kind === 'bucket') this.buckets.delete(name);
    this.refusals.delete(`${kind}/${name}`);
  }
}

export type Convergence = {
  readonly storage: StorageClient;
  readonly accessKey: string;
  readonly seen: Observations;
  readonly nowMs: () => number;
  readonly want: (identities: Identities) => Promise<Wanted>;
  /** The client that acts for the resource of this bucket. */
  readonly clientOf: (name: string, namespace: string | undefined) => StorageClient;
  /** Called before the write of a bucket's policy, because a request that fails may have taken effect. */
  readonly beforePolicy?: (step: Extract<Step, { readonly document: string }>, namespace: string | undefined) => void;
  /** These are filled during the pass. */
  readonly failures: Map<Holder, unknown>;
  readonly done: Step[];
};

export type Converged = { readonly plan: Plan; readonly stored: Stored; readonly done: readonly Step[] };

/** Applies the steps that `isMeant` selects. Throws if the users cannot be read, or no node responds. */
export async function converge(pass: Convergence, isMeant: (step: Step) => boolean = () => true): Promise<Converged> {
  const run: Run = { pass, freshIdentities: new Set(), freshBuckets: new Set(), failingMs: 0 };
  for (let round = 0; ; round += 1) {
    const observed = await observe(run);
    const { wanted, stored } = observed;
    const plan = planAccess(wanted, stored);
    const steps = plan.steps.filter(isMeant);
    if (steps.length === 0 || round === MAX_ROUNDS) return { plan, stored, done: pass.done };

    const involved = bucketsBehind(steps, wanted);
    const wasStale = forgetStale(run, observed, involved);
    if (wasStale) continue;
    forgetAffected(pass.seen, steps, involved);
    await applySteps(run, steps, stored);
  }
}

/** One call of `converge`. What it has read itself is fresh. */
type Run = {
  readonly pass: Convergence;
  readonly freshIdentities: Set<Identities>;
  readonly freshBuckets: Set<string>;
  /** The time that failing requests have taken. */
  failingMs: number;
};

type Observed = { readonly identities: Identities; readonly wanted: Wanted; readonly stored: Stored };

/** Reads what earlier rounds and passes have not left. */
async function observe(run: Run): Promise<Observed> {
  const { storage, accessKey, seen, failures, want } = run.pass;
  if (seen.identities === undefined) {
    seen.identities = await readIdentities(storage, accessKey);
    run.freshIdentities.add(seen.identities);
  }
  const { identities } = seen;
  const wanted = await want(identities);
  for (const { name } of wanted.buckets) {
    if (seen.buckets.has(name) || failures.has(`bucket/${name}`)) continue;
    run.freshBuckets.add(name);
    await attempt(run, `bucket/${name}`, async () => seen.buckets.set(name, await readBucket(storage, name)));
  }
  const stored = { ...identities, buckets: new Map(seen.buckets), refusals: seen.refusals, failures };
  return { identities, wanted, stored };
}

/** The buckets whose policies these steps write, or to which the policies that they write grant access. */
function bucketsBehind(steps: readonly Step[], wanted: Wanted): readonly string[] {
  const holders = new Set(steps.filter((step) => 'document' in step).map(({ holder }) => holder));
  const written = wanted.buckets.filter(({ name }) => holders.has(`bucket/${name}`));
  const granted = wanted.users.filter(({ name }) => holders.has(`user/${name}`)).flatMap(({ buckets }) => buckets);
  return [...written, ...granted].map(({ name }) => name);
}

/** Forgets what the plan took from an earlier pass, so that the next round reads it. Returns whether there was any. */
function forgetStale(
  { pass: { seen }, freshIdentities, freshBuckets }: Run,
  { identities }: Observed,
  involved: readonly string[],
): boolean {
  const staleBuckets = involved.filter((name) => !freshBuckets.has(name) && seen.buckets.has(name));
  for (const name of staleBuckets) seen.buckets.delete(name);
  const hasStaleUsers = !freshIdentities.has(identities);
  if (hasStaleUsers) seen.identities = undefined;
  return hasStaleUsers || staleBuckets.length > 0;
}

/** Moving a bucket changes its namespace, and then revokes the grants. A write can land after that, so its buckets are read afterwards too. */
function forgetAffected(seen: Observations, steps: readonly Step[], involved: readonly string[]): void {
  for (const name of involved) seen.buckets.delete(name);
  if (steps.some(({ kind }) => kind !== 'bucketPolicy')) seen.identities = undefined;
}

/** Holders that have failed come last, so that they cannot use up the time of the others. */
async function applySteps(run: Run, steps: readonly Step[], stored: Stored): Promise<void> {
  const { pass } = run;
  const failedAtMs = ({ holder }: Step): number => pass.seen.failedAtMs.get(holder) ?? 0;
  for (const step of steps.toSorted((left, right) => failedAtMs(left) - failedAtMs(right))) {
    const namespace = stored.buckets.get(step.name)?.namespace;
    if (step.kind === 'bucketPolicy') pass.beforePolicy?.(step, namespace);
    const client = step.kind === 'bucketPolicy' ? pass.clientOf(step.name, namespace) : pass.storage;
    await attempt(run, step.holder, () => applyOrRefuse(client, step, pass));
  }
}

/** Records a failure for the holder instead of throwing it, unless no node responds. */
async function attempt(run: Run, holder: Holder, work: () => Promise<unknown>): Promise<void> {
  const { seen, failures, nowMs } = run.pass;
  const startedMs = nowMs();
  const budgetMs = seen.failedAtMs.has(holder) ? RETRIES_MS : FAILURES_MS;
  if (run.failingMs > budgetMs) {
    failures.set(holder, new AwsError({ status: 503, code: 'SlowDown', message: 'postponed, because many other requests have failed' }));
    return;
  }
  try {
    await work();
    seen.failedAtMs.delete(holder);
  } catch (error) {
    if (error instanceof NoAnswer) throw error;
    failures.set(holder, error);
    seen.failedAtMs.set(holder, startedMs);
    run.failingMs += nowMs() - startedMs;
  }
}

async function applyOrRefuse(storage: StorageClient, step: Step, { seen, done }: Convergence): Promise<void> {
  try {
    await applyStep(storage, step);
    done.push(step);
    if (step.kind === 'createUser') forgetBucketsNaming(seen, step.name);
  } catch (error) {
    if (!isRefusal(error) || !('document' in step)) throw error;
    // The empty document stands for the deletion of any of the user's policies.
    if (step.kind === 'userPolicy' && step.document === '') throw error;
    const refusals = seen.refusals.get(step.holder) ?? new Map<string, AwsError>();
    refusals.set(step.document, error);
    seen.refusals.set(step.holder, refusals);
  }
}

/** A policy that named an earlier user of this name reads differently since they were deleted, and does not apply to the new one. */
function forgetBucketsNaming({ buckets }: Observations, userName: string): void {
  for (const [name, { policy }] of buckets) {
    if (policy.includes(userName)) buckets.delete(name);
  }
}

/** The codes of a request that has met a concurrent change. */
const RACES = ['NoSuchBucket', 'OperationAborted', 'ConcurrentModification'];

/** Whether nodes would reject the same request again. */
function isRefusal(error: unknown): error is AwsError {
  return error instanceof AwsError && !isTransient(error) && !RACES.includes(error.code);
}

async function readBucket(storage: StorageClient, name: string): Promise<StoredBucket> {
  const namespace = (await findOwner(storage, name))?.namespace;
  return { namespace, policy: namespace === undefined ? '' : await readSetting(storage, name, 'policy') };
}
