/** The three operations on S3's "Block Public Access" of a bucket. */
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply, xmlReply } from '../service.ts';
import { settingRemoval } from '../setting-removal.ts';
import { PUBLIC_ACCESS_SETTING, publicAccessContent, publicAccessText } from '../settings/public-access-block.ts';

const ROOT = 'PublicAccessBlockConfiguration';
const selector = { name: 'publicAccessBlock', value: '' } as const;

export const publicAccessBlock = [
  {
    name: 'GetPublicAccessBlock',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      const settings = await primitives.readBucketSettings(bucket, PUBLIC_ACCESS_SETTING);
      if (settings === undefined) throw new S3Error('NoSuchPublicAccessBlockConfiguration');
      return xmlReply(ROOT, publicAccessContent(settings.text));
    },
  },
  {
    name: 'PutPublicAccessBlock',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket, body }, { primitives }) => {
      await primitives.writeBucketSettings(bucket, PUBLIC_ACCESS_SETTING, publicAccessText(parseDocument(body, ROOT)));
      return emptyReply(200);
    },
  },
  settingRemoval('DeletePublicAccessBlock', selector, PUBLIC_ACCESS_SETTING),
] as const satisfies readonly Operation[];
