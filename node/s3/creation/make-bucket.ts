/**
 * Creates a bucket with its first settings, or finishes an interrupted attempt at that (protocol.md, "Creating a bucket").
 *
 * A bucket's record does not say who wrote it. So a creation that makes several writes claims the name first, and its retry recognizes the
 * bucket by that claim.
 */
import type { RawCache } from '../../engine/addon.ts';
import { wallMs } from '../../engine/clock.ts';
import { EngineError, unless } from '../../engine/errors.ts';
import type { Primitives } from '../../engine/primitives.ts';
import { bucketNameProblem } from '../../names/bucket-name.ts';
import { CREATOR_SETTING } from '../access/access-log-bucket.ts';
import { S3Error } from '../errors.ts';
import { NAMESPACE_SETTING } from '../namespace/setting-authors.ts';
import type { S3Service } from '../service.ts';
import { requireSameKind } from '../settings/cache.ts';
import { writeIfUnchanged } from '../settings/setting.ts';
import { type BucketClaims, type StoredClaim, sha256 } from './claims.ts';
import { excludes, nextStep, type Ownership } from './next-step.ts';

export type Creation = {
  readonly name: string;
  readonly creator: string;
  /** Undefined for a durable bucket. */
  readonly cache: RawCache | undefined;
  /** `asked` tells a retry from another request. `write` must be idempotent. */
  readonly settings: { readonly asked: unknown; readonly write: () => Promise<void> } | undefined;
};
/** `resumed`: an earlier attempt created the bucket, and this one has finished it. `exists`: the bucket was left as it is. */
type Result = 'created' | 'resumed' | 'exists';
type Store = { readonly primitives: Primitives; readonly claims: BucketClaims };

/** A creation takes four steps at most. Each further one means that another request has changed the claim. */
const MAX_STEPS = 20;

export function checkBucketName(name: string): void {
  const problem = bucketNameProblem(name);
  if (problem !== undefined) throw new S3Error('InvalidBucketName', `The bucket name "${name}" is not valid: ${problem}.`);
}

export async function makeBucket(creation: Creation, { primitives, bucketClaims: claims }: S3Service): Promise<Result> {
  if (claims === undefined)
    return (await create(creation, primitives)) && (await finish(creation, primitives, { isContested: false })) ? 'created' : 'exists';
  // A claim takes a quorum in every erasure set, which a single write does not need.
  const isOneWrite = creation.creator === 'root' && creation.settings === undefined;
  return await (isOneWrite ? makeUnclaimed : makeClaimed)(creation, { primitives, claims });
}

async function makeClaimed(creation: Creation, store: Store): Promise<Result> {
  const [{ name, creator, cache, settings }, { primitives, claims }] = [creation, store];
  const claimant = { creator, request: sha256(JSON.stringify([cache !== undefined, settings?.asked])) };
  let [isContested, isFirstAttempt] = [false, false];
  for (let count = 0; count < MAX_STEPS; count += 1) {
    const clusterVersion = await primitives.clusterVersion();
    const claim = await claims.read(name);
    const bucket = await readOwnership(name, primitives);
    const step = nextStep(claimant, { claim, bucket, clusterVersion, nowMs: wallMs() });
    if (step.kind === 'claim') {
      isContested ||= claim !== undefined && claim.creator !== creator;
      isFirstAttempt ||= claim?.creator !== creator;
      await claims.replace(name, claim, step.claim);
      continue;
    }
    if (step.kind === 'wait') break;
    if (step.kind === 'taken') return 'exists';
    const isNew = step.kind === 'create' && (await create(creation, primitives));
    // The write of an earlier attempt may have arrived just now.
    if (step.kind === 'create' && !isNew && !isFirstAttempt) continue;
    // Without an earlier attempt, a bucket that names no creator is the root user's.
    const mayResume = step.kind === 'resume' && (!isFirstAttempt || bucket?.creator === creator);
    const isOwn = isNew || (mayResume && (await isUnused(creation, primitives)));
    const isFinished = isOwn && (await finish(creation, primitives, { isContested }));
    await release(name, claims, claim);
    if (!isFinished) return 'exists';
    return isNew ? 'created' : 'resumed';
  }
  throw creationInProgress();
}

/** The root user's bucket must not pass for the result of another creator's interrupted attempt. */
async function makeUnclaimed(creation: Creation, { primitives, claims }: Store): Promise<Result> {
  const { name, creator } = creation;
  const earlier = await claims.read(name);
  if (earlier !== undefined) {
    if ((await readOwnership(name, primitives)) !== undefined) return 'exists';
    if (excludes(earlier, creator, wallMs()) || !(await claims.remove(name, earlier))) throw creationInProgress();
  }
  if (!(await create(creation, primitives))) return 'exists';
  return await afterCreation(async () => {
    // A claim may have been confirmed since it was read. It is released only after its creator is recorded.
    const isContested = [earlier, await claims.read(name)].some((claim) => claim !== undefined && claim.creator !== creator);
    if (isContested) return (await recordCreator(creation, primitives)) ? 'created' : 'exists';
    return ((await readOwnership(name, primitives))?.creator ?? creator) === creator ? 'created' : 'exists';
  });
}

/** False if the name is taken. */
async function create({ name, cache }: Creation, primitives: Primitives): Promise<boolean> {
  const isCreated = primitives.createBucket(name, cache).then(() => true);
  return (await unless(['PreconditionFailed'], isCreated)) ?? false;
}

/** False if another creator was recorded first. Earlier releases take any recorded creator for a tenant, so root is recorded only if needed. */
async function finish(creation: Creation, primitives: Primitives, { isContested }: { readonly isContested: boolean }): Promise<boolean> {
  return await afterCreation(async () => {
    if ((creation.creator !== 'root' || isContested) && !(await recordCreator(creation, primitives))) return false;
    await creation.settings?.write();
    return true;
  });
}

async function recordCreator({ name, creator }: Creation, primitives: Primitives): Promise<boolean> {
  if (await writeIfUnchanged(name, primitives, { setting: CREATOR_SETTING, found: undefined, text: creator })) return true;
  const recorded = await primitives.readBucketSettings(name, CREATOR_SETTING);
  if (recorded === undefined) throw creationInProgress();
  return recorded.text === creator;
}

/** A claim that stays is harmless, and the request has its result already. */
async function release(name: string, claims: BucketClaims, claim: StoredClaim | undefined): Promise<void> {
  if (claim !== undefined) await unless('any', claims.remove(name, claim));
}

/** Undefined if the bucket does not exist. Unlike `headBucket`, this reads by quorum. */
async function readOwnership(name: string, primitives: Primitives): Promise<Ownership | undefined> {
  const read = async (setting: string): Promise<string | undefined> => (await primitives.readBucketSettings(name, setting))?.text;
  const settings = await unless(['NoSuchBucket'], Promise.all([read(CREATOR_SETTING), read(NAMESPACE_SETTING)]));
  return settings && { creator: settings[0], namespace: settings[1] };
}

/** A client that found the bucket may have stored objects in it, which a late retry must neither get nor expose. */
async function isUnused({ name, cache }: Creation, primitives: Primitives): Promise<boolean> {
  await requireSameKind(name, primitives, cache);
  const query = { bucket: name, prefix: '', delimiter: '', after: Buffer.alloc(0), afterVersion: undefined, limit: 1 };
  const { rows, next } = await (cache === undefined ? primitives.listVersions(query) : primitives.listObjects(query));
  return rows.length === 0 && next === undefined;
}

/** A 503, because clients repeat those. */
function creationInProgress(): S3Error {
  return new S3Error('ServiceUnavailable', 'Another request is creating a bucket of this name. Try again.');
}

/** The bucket exists now, so any failure must be reported as an unknown outcome. */
export async function afterCreation<Value>(work: () => Promise<Value>): Promise<Value> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof EngineError) || error.code !== 'ServiceUnavailable') throw error;
    throw new S3Error(
      'ServiceUnavailable',
      `The outcome is unknown: the bucket exists, but some of the requested settings may be missing. ${error.text}`,
    );
  }
}
