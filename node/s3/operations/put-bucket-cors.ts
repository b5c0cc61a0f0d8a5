/** PutBucketCors: replaces the rules for pages of other sites. The data plane goes by them. */

import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply } from '../service.ts';
import { rulesText } from '../settings/cors.ts';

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
