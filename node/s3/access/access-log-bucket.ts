/**
 * Which bucket may receive the cluster's access log, which shows the requests of all users. The data plane asks before each delivery
 * (`native/http/src/server/log_delivery.rs`).
 *
 * A target, `BUCKET/PREFIX`, is bound to the first bucket of its name that receives lines. That is never one of a user, or of
 * another namespace than the cluster's own.
 */
import type { LogTarget } from '../../engine/addon.ts';
import { pause } from '../../engine/clock.ts';
import { EngineError, LOST_RACE } from '../../engine/errors.ts';
import type { BucketSettings, Condition, Primitives } from '../../engine/primitives.ts';
import type { ControlReply } from '../../engine/requests.ts';
import { NAMESPACE_SETTING } from '../namespace/setting-authors.ts';
import { findCache } from '../settings/cache.ts';

/** Who created a bucket: `user NAME`, `role NAME` or `namespace NAME`. Absent: the root user, or an earlier release. */
export const CREATOR_SETTING = 'creator';

/** `namespace`: the one whose buckets are the administrator's. */
type Cluster = { readonly primitives: Primitives; readonly namespace: string | undefined };

/** A hidden bucket whose setting has a line `ID TARGET` for each of the latest targets. */
const BINDINGS = { bucket: '.openlake.access-log', setting: 'targets', limit: 100 } as const;
/** A bucket's creator is recorded just after its creation. An unbound bucket is checked again after this time. */
const SETTLE_MS = 2000;
/** An attempt fails if another node binds at the same time. */
const ATTEMPTS = 4;

/** The body is the id of the bucket; or why it gets no lines, for good (403) or for now (503). */
export async function answerLogTarget({ bucket, prefix }: LogTarget, cluster: Cluster): Promise<ControlReply> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await verify(bucket, `${bucket}/${encodeURI(prefix)}`, cluster);
    } catch (error) {
      if (!(error instanceof EngineError)) throw error;
      if (!LOST_RACE.includes(error.code) || attempt === ATTEMPTS) return { status: 503, headers: {}, body: error.message };
    }
  }
}

async function verify(bucket: string, target: string, { primitives, namespace }: Cluster): Promise<ControlReply> {
  const id = await primitives.headBucket(bucket);
  const bindings = await readBindings(primitives);
  const lines = bindings?.text.split('\n') ?? [];
  const bound = lines.find((line) => line.endsWith(` ${target}`));
  if (bound === undefined) await pause(SETTLE_MS);
  const [creator, owner] = await Promise.all(
    [CREATOR_SETTING, NAMESPACE_SETTING].map((name) => primitives.readBucketSettings(bucket, name)),
  );
  const administrators = [undefined, `namespace ${namespace ?? ''}`];
  const isOthers = !administrators.includes(creator?.text) || (owner !== undefined && owner.text !== namespace);
  if (isOthers) {
    return refuse('a user or another namespace created it or owns it; create the bucket as the root user');
  }
  if (bound === undefined) {
    if ((await findCache(bucket, primitives)) !== undefined) return refuse('it is a cache bucket, which would evict the log');
    const text = [...lines, `${id} ${target}`].slice(-BINDINGS.limit).join('\n');
    const unchanged: Condition = bindings === undefined ? { kind: 'absent' } : { kind: 'matches', etag: bindings.etag };
    await primitives.writeBucketSettings(BINDINGS.bucket, BINDINGS.setting, text, unchanged);
  } else if (bound !== `${id} ${target}`) {
    return refuse('it is not the bucket that received the access log before; change the prefix in log.access_log_bucket to use it');
  }
  return { status: 200, headers: {}, body: id };
}

function refuse(reason: string): ControlReply {
  return { status: 403, headers: {}, body: reason };
}

async function readBindings(primitives: Primitives): Promise<BucketSettings | undefined> {
  try {
    return await primitives.readBucketSettings(BINDINGS.bucket, BINDINGS.setting);
  } catch (error) {
    if (!(error instanceof EngineError) || error.code !== 'NoSuchBucket') throw error;
    await primitives.createBucket(BINDINGS.bucket);
    return undefined;
  }
}
