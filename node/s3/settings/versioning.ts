/** PutBucketVersioning: from now on the bucket keeps the versions of its objects, or no further ones. */
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply } from '../service.ts';

export const putBucketVersioning = {
  name: 'PutBucketVersioning',
  method: 'PUT',
  target: 'bucket',
  selector: { name: 'versioning', value: '' },
  parameters: [],
  handler: async ({ bucket, body }, { primitives }) => {
    const configuration = parseDocument(body, 'VersioningConfiguration');
    const status = configuration.text('Status')?.trim();
    if (status !== 'Enabled' && status !== 'Suspended') {
      throw new S3Error('MalformedXML', `Status is ${JSON.stringify(status ?? '')}, expected Enabled or Suspended.`);
    }
    const mfaDelete = ['MfaDelete', 'MFADelete'].map((name) => configuration.text(name)?.trim() ?? '');
    const other = mfaDelete.find((value) => !['', 'Enabled', 'Disabled'].includes(value));
    if (other !== undefined) throw new S3Error('MalformedXML', `MfaDelete is ${JSON.stringify(other)}, expected Enabled or Disabled.`);
    // Who asks for it relies on it: without a second factor, nobody could delete a version.
    if (mfaDelete.includes('Enabled')) {
      throw new S3Error('NotImplemented', 'MfaDelete is not implemented here. Object Lock protects versions from being deleted.');
    }
    if (configuration.boolean('ExcludeFolders') === true) {
      throw new S3Error('NotImplemented', 'ExcludeFolders is not implemented here: versioning applies to all keys of a bucket.');
    }
    await primitives.writeVersioning(bucket, status);
    return emptyReply(200);
  },
} as const satisfies Operation;
