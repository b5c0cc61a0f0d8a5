/** PutBucketCors: replaces the rules for pages of other sites. The data plane goes by them. */
import { rulesText } from '../cross-origin-rules.ts';
import type { Operation } from '../operation.ts';
import { emptyReply } from '../service.ts';
import { parseDocument } from '../xml-documents.ts';

export const putBucketCors = {
  name: 'PutBucketCors',
  method: 'PUT',
  target: 'bucket',
  selector: { name: 'cors', value: '' },
  parameters: [],
  needsDigest: true,
  bodyLimitBytes: 64 * 1024,
  handler: async ({ bucket, body }, { primitives }) => {
    await primitives.writeBucketSettings(bucket, 'cors', rulesText(parseDocument(body, 'CORSConfiguration')));
    return emptyReply(200);
  },
} as const satisfies Operation;
