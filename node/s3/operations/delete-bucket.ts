/** DeleteBucket: the bucket must be empty. */
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { emptyReply } from '../service.ts';

export const deleteBucket = {
  name: 'DeleteBucket',
  method: 'DELETE',
  target: 'bucket',
  parameters: [],
  handler: async (request, service) => {
    const { primitives } = service;
    const wasEmpty = await primitives.deleteBucket(request.bucket);
    if (wasEmpty) return emptyReply(204);
    const hasVersions = (await primitives.readVersioning(request.bucket)) !== undefined;
    const message = 'The bucket you tried to delete is not empty. You must delete all versions in the bucket.';
    throw new S3Error('BucketNotEmpty', hasVersions ? message : undefined);
  },
} as const satisfies Operation;
