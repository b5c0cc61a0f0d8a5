/** The versioning state of a bucket: Enabled, Suspended, or an empty document if versioning was never enabled. */

import type { XmlElement } from '../../xml/reader.ts';
import { S3Error } from '../errors.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { documentReply, emptyReply } from '../service.ts';
import { bucketSetting } from './setting.ts';

/** MinIO's SDKs for Python and Java write MFADelete. ExcludeFolders is an extension of MinIO. */
const DOCUMENT = xmlDocument('VersioningConfiguration', texts('Status', 'MfaDelete', 'MFADelete', 'ExcludeFolders'));

export const versioning = bucketSetting('versioning', {
  GET: {
    name: 'GetBucketVersioning',
    action: 's3:GetBucketVersioning',
    handler: async ({ bucket }, { primitives }) => documentReply(DOCUMENT.build({ Status: await primitives.readVersioning(bucket) })),
  },
  PUT: {
    name: 'PutBucketVersioning',
    action: 's3:PutBucketVersioning',
    handler: async ({ bucket, body }, { primitives }) => {
      await primitives.writeVersioning(bucket, readStatus(DOCUMENT.parse(body)));
      return emptyReply(200);
    },
  },
});

function readStatus(configuration: XmlElement): 'Enabled' | 'Suspended' {
  const status = configuration.text('Status')?.trim();
  if (status !== 'Enabled' && status !== 'Suspended') {
    throw new S3Error('MalformedXML', `Status is ${JSON.stringify(status ?? '')}, expected Enabled or Suspended.`);
  }
  const mfaDelete = ['MfaDelete', 'MFADelete'].map((name) => configuration.text(name)?.trim() ?? '');
  const other = mfaDelete.find((value) => !['', 'Enabled', 'Disabled'].includes(value));
  if (other !== undefined) throw new S3Error('MalformedXML', `MfaDelete is ${JSON.stringify(other)}, expected Enabled or Disabled.`);
  // Not ignored, because the client would rely on deletions requiring a second factor.
  if (mfaDelete.includes('Enabled')) {
    throw new S3Error('NotImplemented', 'MfaDelete is not implemented here. Object Lock protects versions from being deleted.');
  }
  if (configuration.boolean('ExcludeFolders') === true) {
    throw new S3Error('NotImplemented', 'ExcludeFolders is not implemented here: versioning applies to all keys of a bucket.');
  }
  return status;
}
