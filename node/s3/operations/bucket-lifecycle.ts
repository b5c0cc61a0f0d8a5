/** The lifecycle rules of a bucket: what goes by itself, and when. The data plane carries them out (docs/operating/lifecycle.md). */
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { documentReply, emptyReply } from '../service.ts';
import { settingRemoval } from '../setting-removal.ts';
import { rulesDocument, rulesText, TRANSITION_MINIMUM } from '../settings/lifecycle.ts';

const SETTING = 'lifecycle';
const selector = { name: SETTING, value: '' } as const;

export const bucketLifecycle = [
  {
    name: 'GetBucketLifecycleConfiguration',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      const settings = await primitives.readBucketSettings(bucket, SETTING);
      if (settings === undefined) throw new S3Error('NoSuchLifecycleConfiguration');
      const { document, minimum } = rulesDocument(settings.text);
      return documentReply(document, { [TRANSITION_MINIMUM]: minimum });
    },
  },
  {
    name: 'PutBucketLifecycleConfiguration',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    needsDigest: true,
    handler: async ({ bucket, body, headers }, { primitives }) => {
      const text = rulesText(parseDocument(body, 'LifecycleConfiguration'), headers.get(TRANSITION_MINIMUM));
      await primitives.writeBucketSettings(bucket, SETTING, text);
      return emptyReply(200, { [TRANSITION_MINIMUM]: rulesDocument(text).minimum });
    },
  },
  settingRemoval('DeleteBucketLifecycle', selector, SETTING),
] as const satisfies readonly Operation[];
