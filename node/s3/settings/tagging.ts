/** PutBucketTagging: replaces all tags of a bucket. */

import { buildTagSet, readTagSet } from '../objects/tag-set.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply } from '../service.ts';

export const putBucketTagging = {
  name: 'PutBucketTagging',
  method: 'PUT',
  target: 'bucket',
  selector: { name: 'tagging', value: '' },
  parameters: [],
  needsDigest: true,
  handler: async ({ bucket, body }, { primitives }) => {
    const tags = readTagSet(parseDocument(body, 'Tagging'), 'bucket');
    // In S3 a bucket with an empty tag set has none.
    await primitives.writeBucketSettings(bucket, 'tagging', tags.length === 0 ? undefined : buildTagSet(tags));
    return emptyReply(204);
  },
} as const satisfies Operation;
