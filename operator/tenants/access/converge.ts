/**
 * Observes, plans and applies the access of a cluster until no step is left.
 *
 * What was observed is kept between passes, so that a pass reads only the buckets that are due. No step is applied before the users and its
 * buckets were read again.
 */
import { AwsError } from '../../../node/client/aws-client.ts';
import { readSetting } from '../bucket/apply-settings.ts';
import { findOwner } from '../bucket/claim-bucket.ts';
import { NoAnswer, type StorageClient } from '../storage-client.ts';
import { type Plan, planAccess } from './plan.ts';
import { applyStep, readIdentities } from './requests.ts';
import type { Holder, Identities, Step, Stored, StoredBucket, Wanted } from './state.ts';

/** More than the longest chain of steps that wait for each other, with refusals in between. */
const MAX_ROUNDS = 20;
/** How long a pass may spend on failing requests. After the first, it skips the holders that have failed before. */
const [RETRIES_MS, FAILURES_MS] = [10_000, 60_000];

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
  /** These are filled during the pass. */
  readonly failures: Map<Holder, unknown>;
  readonly done: Step[];
};

export type Converged = { readonly plan: Plan; readonly stored: Stored; readonly done: readonly Step[] };

/** Applies the steps that `isMeant` selects. Throws if the users cannot be read, or no node responds. */
export async function converge(pass: Convergence, isMeant: (step: Step) => boolean = () => true): Promise<Converged> {
  const { storage, seen, failures, nowMs } = pass;
  const fresh = new Set<Identities | string>();
  let failingMs = 0;
  const attempt = async (holder: Holder, work: () => Promise<unknown>): Promise<void> => {
    const startedMs = nowMs();
    if (failingMs > (seen.failedAtMs.has(holder) ? RETRIES_MS : FAILURES_MS)) {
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
      failingMs += nowMs() - startedMs;
    }
  };
  for (let round = 0; ; round += 1) {
    if (seen.identities === undefined) fresh.add((seen.identities = await readIdentities(storage, pass.accessKey)));
    const { identities } = seen;
    const wanted = await pass.want(identities);
    for (const { name } of wanted.buckets)
      if (!seen.buckets.has(name) && !failures.has(`bucket/${name}`)) {
        fresh.add(name);
        await attempt(`bucket/${name}`, async () => seen.buckets.set(name, await readBucket(storage, name)));
      }
    const stored = { ...identities, buckets: new Map(seen.buckets), refusals: seen.refusals, failures };
    const plan = planAccess(wanted, stored);
    const steps = plan.steps.filter(isMeant);
    if (steps.length === 0 || round === MAX_ROUNDS) return { plan, stored, done: pass.done };

    // Moving a bucket changes its namespace, and then revokes the grants. A write can land after that, so its buckets are read afterwards too.
    const holders = new Set(steps.filter((step) => 'document' in step).map(({ holder }) => holder));
    const ofUsers = wanted.users.filter(({ name }) => holders.has(`user/${name}`)).flatMap(({ buckets }) => buckets);
    const involved = [...wanted.buckets.filter(({ name }) => holders.has(`bucket/${name}`)), ...ofUsers].map(({ name }) => name);
    const stale = involved.filter((name) => !fresh.has(name) && seen.buckets.has(name));
    const isCurrent = stale.length === 0 && fresh.has(identities);
    for (const name of isCurrent ? involved : stale) seen.buckets.delete(name);
    if (!fresh.has(identities) || (isCurrent && steps.some(({ kind }) => kind !== 'bucketPolicy'))) seen.identities = undefined;
    const rankOf = ({ holder }: Step): number => seen.failedAtMs.get(holder) ?? 0;
    for (const step of isCurrent ? steps.toSorted((left, right) => rankOf(left) - rankOf(right)) : []) {
      const client = step.kind === 'bucketPolicy' ? pass.clientOf(step.name, stored.buckets.get(step.name)?.namespace) : storage;
      await attempt(step.holder, () => applyOrRefuse(client, step, pass));
    }
  }
}

async function applyOrRefuse(storage: StorageClient, step: Step, { seen, done }: Convergence): Promise<void> {
  try {
    await applyStep(storage, step);
    done.push(step);
    // A policy that named an earlier user of this name reads differently since they were deleted, and does not apply to the new one.
    if (step.kind === 'createUser')
      for (const [name, { policy }] of seen.buckets) if (policy.includes(step.name)) seen.buckets.delete(name);
  } catch (error) {
    const isRefusal = error instanceof AwsError && (error.status < 500 || error.status === 501) && !TRANSIENT.includes(error.code);
    if (!isRefusal || !('document' in step) || (step.kind === 'userPolicy' && step.document === '')) throw error;
    seen.refusals.set(step.holder, (seen.refusals.get(step.holder) ?? new Map<string, AwsError>()).set(step.document, error));
  }
}

const TRANSIENT = ['NoSuchBucket', 'OperationAborted', 'ConcurrentModification'];

async function readBucket(storage: StorageClient, name: string): Promise<StoredBucket> {
  const namespace = (await findOwner(storage, name))?.namespace;
  return { namespace, policy: namespace === undefined ? '' : await readSetting(storage, name, 'policy') };
}
