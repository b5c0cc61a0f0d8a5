/** GetBucketCors: the rules for pages of other sites, as they were put. */

import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { documentReply } from '../service.ts';
import { rulesDocument } from '../settings/cors.ts';

export const getBucketCors = {
  name: 'GetBucketCors',
  method: 'GET',
  target: 'bucket',
  selector: { name: 'cors', value: '' },
  parameters: [],
  handler: async ({ bucket }, { primitives }) => {
    const settings = await primitives.readBucketSettings(bucket, 'cors');
    if (settings === undefined) throw new S3Error('NoSuchCORSConfiguration');
    return documentReply(rulesDocument(settings.text));
  },
} as const satisfies Operation;
