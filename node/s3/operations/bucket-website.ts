/** Buckets as websites: what visitors get. The data plane serves it to them (docs/operating/websites.md). */
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { documentReply, emptyReply } from '../service.ts';
import { settingRemoval } from '../setting-removal.ts';
import { websiteDocument, websiteText } from '../settings/website.ts';

const SETTING = 'website';
const selector = { name: SETTING, value: '' } as const;

export const bucketWebsite = [
  {
    name: 'GetBucketWebsite',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      const settings = await primitives.readBucketSettings(bucket, SETTING);
      if (settings === undefined) throw new S3Error('NoSuchWebsiteConfiguration');
      return documentReply(websiteDocument(settings.text));
    },
  },
  {
    name: 'PutBucketWebsite',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    bodyLimitBytes: 128 * 1024,
    handler: async ({ bucket, body }, { primitives }) => {
      await primitives.writeBucketSettings(bucket, SETTING, websiteText(parseDocument(body, 'WebsiteConfiguration')));
      return emptyReply(200);
    },
  },
  settingRemoval('DeleteBucketWebsite', selector, SETTING),
] as const satisfies readonly Operation[];
