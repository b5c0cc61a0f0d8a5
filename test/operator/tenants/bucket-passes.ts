/** Passes over one OpenLakeBucket without an API server. Its status carries over from pass to pass, and the clock stands still. */
import type { BucketSpec, BucketStatus } from '../../../operator/api/bucket.ts';
import { beginBucket } from '../../../operator/tenants/bucket/bucket.ts';
import type { BucketPass } from '../../../operator/tenants/bucket/bucket-pass.ts';
import { removeBucket } from '../../../operator/tenants/bucket/remove-bucket.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';

export function bucketPasses(name: string, storage: StorageClient, more: Partial<BucketPass> = {}) {
  const tokens = new Map<string, string>();
  let status: BucketStatus = {};
  const passOf = (fields: Partial<BucketSpec>, events: string[] = []): BucketPass => {
    const spec: BucketSpec = { clusterRef: { name: 'lake' }, deletionPolicy: 'Delete', ...fields };
    const bucket = { namespace: 'team', name, uid: name, spec, status };
    return { bucket, name, storage, isHome: false, nowMs: 0, tokens, record: ({ reason }) => events.push(reason), ...more };
  };
  return {
    passOf,
    pass: async (spec: Partial<BucketSpec>) => {
      const events: string[] = [];
      const { ready, isStalled, stalledFor, ...outcome } = await (await beginBucket(passOf(spec, events))).finish();
      status = outcome.status as BucketStatus;
      return { ...ready, isStalled, stalledFor, marks: status.settings, link: status.remote, events };
    },
    /** What the deletion waits for, if anything. */
    remove: async () => {
      const outcome = await removeBucket(passOf({}));
      return outcome && { ...outcome.ready, isStalled: outcome.isStalled };
    },
  };
}
