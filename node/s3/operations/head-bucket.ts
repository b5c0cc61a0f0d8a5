/**
 * HeadBucket: existence, region and usage of a bucket. S3 does not report usage, so the headers are those of Ceph RGW, which tools know.
 * Some tools request them with `read-stats`.
 */

import type { BucketUsage } from '../../engine/addon.ts';
import type { Operation } from '../operation.ts';
import { emptyReply } from '../service.ts';

export const headBucket = {
  name: 'HeadBucket',
  method: 'HEAD',
  target: 'bucket',
  parameters: ['read-stats'],
  handler: async (request, service) => {
    const { buckets, missingSets } = await service.primitives.usage(request.bucket);
    const cache = buckets[0]?.cache;
    return emptyReply(200, {
      'x-amz-bucket-region': service.region,
      'content-type': 'application/xml',
      ...(missingSets > 0 ? {} : usageHeaders(buckets[0])),
      ...(cache === undefined ? {} : { 'x-openlake-cache-max-bytes': String(cache.limits.maxBytes) }),
    });
  },
} as const satisfies Operation;

function usageHeaders(usage: BucketUsage | undefined): Readonly<Record<string, string>> {
  if (usage === undefined) return {};
  const { objects, noncurrentVersions, bytes, noncurrentVersionBytes, maxObjects, maxBytes } = usage;
  return {
    'x-rgw-object-count': String(objects + noncurrentVersions),
    'x-rgw-bytes-used': String(bytes + noncurrentVersionBytes),
    // There -1 is no limit.
    'x-rgw-quota-bucket-objects': String(maxObjects ?? -1),
    'x-rgw-quota-bucket-size': String(maxBytes ?? -1),
  };
}
