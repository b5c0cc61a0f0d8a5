/** The three operations on how new objects of a bucket are encrypted. Objects that are there stay as they are. */

import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply, xmlReply } from '../service.ts';
import { settingRemoval } from '../setting-removal.ts';
import { ENCRYPTION_SETTING, encryptionContent, encryptionText } from '../settings/encryption.ts';

const ROOT = 'ServerSideEncryptionConfiguration';
const selector = { name: 'encryption', value: '' } as const;

export const bucketEncryption = [
  {
    name: 'GetBucketEncryption',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      const settings = await primitives.readBucketSettings(bucket, ENCRYPTION_SETTING);
      if (settings === undefined) throw new S3Error('ServerSideEncryptionConfigurationNotFoundError');
      return xmlReply(ROOT, encryptionContent(settings.text));
    },
  },
  {
    name: 'PutBucketEncryption',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket, body }, { primitives, hasKeyService }) => {
      const text = encryptionText(parseDocument(body, ROOT), hasKeyService?.() === true);
      await primitives.writeBucketSettings(bucket, ENCRYPTION_SETTING, text);
      return emptyReply(200);
    },
  },
  settingRemoval('DeleteBucketEncryption', selector, ENCRYPTION_SETTING),
] as const satisfies readonly Operation[];
