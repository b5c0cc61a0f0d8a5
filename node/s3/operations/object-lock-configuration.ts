/** Whether versions of a bucket can be locked, and for how long new ones are. Once they can, that stays. */
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { documentReply, emptyReply } from '../service.ts';
import { LOCK_SETTING, lockDocument, lockText } from '../settings/object-lock.ts';

const selector = { name: 'object-lock', value: '' } as const;

export const objectLockConfiguration = [
  {
    name: 'GetObjectLockConfiguration',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      const settings = await primitives.readBucketSettings(bucket, LOCK_SETTING);
      if (settings === undefined) throw new S3Error('ObjectLockConfigurationNotFoundError');
      return documentReply(lockDocument(settings.text));
    },
  },
  {
    name: 'PutObjectLockConfiguration',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    needsDigest: true,
    handler: async ({ bucket, body }, { primitives }) => {
      if (body.length === 0) throw new S3Error('MissingRequestBodyError');
      await primitives.writeObjectLock(bucket, lockText(parseDocument(body, 'ObjectLockConfiguration')));
      return emptyReply(200);
    },
  },
] as const satisfies readonly Operation[];
