/** Creates a bucket with its first settings, or finishes an interrupted attempt at that (protocol.md, "Creating a bucket"). */
import { createHash } from 'node:crypto';
import type { RawCache } from '../../engine/addon.ts';
import type { PendingCreation } from '../../engine/creations.ts';
import { EngineError, unless } from '../../engine/errors.ts';
import type { Primitives } from '../../engine/primitives.ts';
import { bucketNameProblem } from '../../names/bucket-name.ts';
import { CREATOR_SETTING } from '../access/access-log-bucket.ts';
import { S3Error } from '../errors.ts';

export type Creation = {
  readonly name: string;
  /** `root`, `user NAME`, `role NAME` or `namespace NAME`. */
  readonly creator: string;
  /** Undefined for a durable bucket. */
  readonly cache: RawCache | undefined;
  /** `asked` tells a retry from another request. `write` must be idempotent. */
  readonly settings: { readonly asked: unknown; readonly write: (pending: PendingCreation) => Promise<unknown> } | undefined;
};
/** `resumed`: an earlier attempt created the bucket, and this one has finished it. `exists`: the bucket was left as it is. */
type Result = 'created' | 'resumed' | 'exists';

export function checkBucketName(name: string): void {
  const problem = bucketNameProblem(name);
  if (problem !== undefined) throw new S3Error('InvalidBucketName', `The bucket name "${name}" is not valid: ${problem}.`);
}

export async function makeBucket(creation: Creation, primitives: Primitives): Promise<Result> {
  const { name, creator, cache, settings } = creation;
  const isOneWrite = creator === 'root' && settings === undefined;
  if (isOneWrite) return (await isCreatedBy(primitives.createBucket(name, cache))) ? 'created' : 'exists';

  const pending = { bucket: name, token: tokenOf(creation) };
  const isNew = await isCreatedBy(primitives.beginCreation(pending, cache));
  if (!isNew && !((await primitives.hasCreationToken(pending)) && (await isEmpty(creation, primitives)))) return 'exists';
  const isFinished = await afterCreation(() => finish(creation, pending, primitives));
  if (!isFinished) return 'exists';
  return isNew ? 'created' : 'resumed';
}

/** The same for each attempt, on any node. */
function tokenOf({ creator, cache, settings }: Creation): string {
  const request = JSON.stringify([creator, cache !== undefined, settings?.asked]);
  return createHash('sha256').update(request).digest('hex').slice(0, 32);
}

/** False if the name is taken. */
async function isCreatedBy(write: Promise<void>): Promise<boolean> {
  const isCreated = write.then(() => true);
  return (await unless(['PreconditionFailed'], isCreated)) ?? false;
}

/** False if the bucket has lost its token meanwhile. */
async function finish({ creator, settings }: Creation, pending: PendingCreation, primitives: Primitives): Promise<boolean> {
  // A bucket without a recorded creator is the root user's.
  if (creator !== 'root' && !(await primitives.addCreationSetting(pending, CREATOR_SETTING, creator))) return false;
  await settings?.write(pending);
  await primitives.endCreation(pending);
  return true;
}

/** A client that found the bucket may have stored objects in it, which a late retry must neither get nor expose. */
async function isEmpty({ name, cache }: Creation, primitives: Primitives): Promise<boolean> {
  const query = { bucket: name, prefix: '', delimiter: '', after: Buffer.alloc(0), afterVersion: undefined, limit: 1 };
  const { rows, next } = await (cache === undefined ? primitives.listVersions(query) : primitives.listObjects(query));
  return rows.length === 0 && next === undefined;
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
