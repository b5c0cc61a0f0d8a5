/** ListBuckets: all buckets by name, paginated on request. */

import { invalidArgument } from '../errors.ts';
import { decodeToken, encodeToken } from '../objects/continuation-token.ts';
import type { Operation } from '../operation.ts';
import { isoTime, xmlReply } from '../service.ts';

const BUCKET_LIMIT = 10_000;

export const listBuckets = {
  name: 'ListBuckets',
  method: 'GET',
  target: 'service',
  parameters: ['prefix', 'max-buckets', 'continuation-token', 'bucket-region'],
  handler: async (request, service) => {
    const asked = request.query.get('max-buckets') || String(BUCKET_LIMIT);
    const limit = /^\d{1,5}$/.test(asked) ? Number(asked) : 0;
    if (limit < 1 || limit > BUCKET_LIMIT) {
      throw invalidArgument('max-buckets', asked, `Argument max-buckets must be an integer between 1 and ${BUCKET_LIMIT}.`);
    }
    const prefix = request.query.get('prefix') ?? '';
    const token = request.query.get('continuation-token');
    const after = token === undefined ? '' : decodeToken(token).toString();
    const region = request.query.get('bucket-region');
    const isHere = region === undefined || region === service.region;
    const { buckets, next } = isHere ? await service.primitives.listBuckets({ prefix, after, limit }) : { buckets: [], next: undefined };
    return xmlReply('ListAllMyBucketsResult', {
      Owner: { ID: service.owner.id, DisplayName: service.owner.displayName },
      Buckets: {
        Bucket: buckets.map((bucket) => ({
          Name: bucket.name,
          CreationDate: isoTime(bucket.createdMs),
          BucketRegion: service.region,
        })),
      },
      ContinuationToken: next === undefined ? undefined : encodeToken(Buffer.from(next)),
      Prefix: prefix === '' ? undefined : prefix,
    });
  },
} as const satisfies Operation;
