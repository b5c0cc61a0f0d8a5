/** The settings that protect objects: versioning, Object Lock and default encryption. */
import {
  DeleteBucketEncryptionCommand,
  GetBucketEncryptionCommand,
  GetBucketVersioningCommand,
  GetObjectLockConfigurationCommand,
  PutBucketEncryptionCommand,
  PutBucketVersioningCommand,
  PutObjectLockConfigurationCommand,
} from '@aws-sdk/client-s3';
import type { Api } from '../../api/api.ts';
import { fieldsEditor } from '../../forms/editors.tsx';
import { checked, type Field, isChecked, type Values } from '../../forms/fields.tsx';
import { COUNT } from '../quantities.ts';
import { defineSetting } from './setting.tsx';

export async function writeVersioning(api: Api, Bucket: string, Status: 'Enabled' | 'Suspended'): Promise<void> {
  await api.s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status } }));
}

export const versioning = defineSetting<Values>({
  title: 'Versioning',
  description: 'Keeps overwritten and deleted objects as noncurrent versions. Once enabled, it can only be suspended.',
  getAction: 's3:GetBucketVersioning',
  putAction: 's3:PutBucketVersioning',
  onlyFor: 'durable',
  editor: fieldsEditor([{ name: 'status', label: 'Status' }], (field, { stored, owner: bucket }) => {
    if (bucket.settings?.includes('object-lock'))
      return { ...field, options: { Enabled: 'Enabled' }, description: 'Object Lock requires versioning.' };
    return {
      ...field,
      options: stored['status'] === 'Off' ? { Off: 'Off', Enabled: 'Enabled' } : { Enabled: 'Enabled', Suspended: 'Suspended' },
    };
  }),
  warning: ({ status }) =>
    status === 'Suspended'
      ? 'Existing versions stay. Objects written from now on are lost when they are overwritten or deleted.'
      : undefined,
  read: async ({ s3 }, Bucket) => ({ status: (await s3.send(new GetBucketVersioningCommand({ Bucket }))).Status ?? 'Off' }),
  write: (api, bucket, { status }) => writeVersioning(api, bucket, status === 'Enabled' ? status : 'Suspended'),
});

const hasRetention = ({ status, mode }: Values): boolean => status === 'Enabled' && mode !== '';
const LOCK_FIELDS: readonly Field[] = [
  { name: 'status', label: 'Status', options: { Off: 'Off', Enabled: 'Enabled' } },
  {
    name: 'mode',
    label: 'Default retention',
    options: { '': 'None', GOVERNANCE: 'Governance', COMPLIANCE: 'Compliance' },
    isShown: ({ status }) => status === 'Enabled',
  },
  { name: 'period', label: 'Period', isRequired: true, problem: COUNT.problem, isShown: hasRetention },
  { name: 'unit', label: 'Unit', options: { days: 'Days', years: 'Years' }, isShown: hasRetention },
];

export const objectLock = defineSetting<Values>({
  title: 'Object Lock',
  description:
    'Protects new versions from deletion for a period. Governance mode can be bypassed with a permission; compliance mode cannot.',
  getAction: 's3:GetBucketObjectLockConfiguration',
  putAction: 's3:PutBucketObjectLockConfiguration',
  onlyFor: 'durable',
  absent: { subresource: 'object-lock', draft: { status: 'Off', mode: '', period: '', unit: 'days' } },
  editor: fieldsEditor(LOCK_FIELDS, (field, { stored, owner: bucket }) => {
    if (field.name !== 'status') return field;
    if (stored['status'] === 'Enabled') return { ...field, options: { Enabled: 'Enabled' } };
    return (bucket.versioning ?? 'Enabled') === 'Enabled'
      ? field
      : { ...field, options: { Off: 'Off' }, description: 'Enable versioning first.' };
  }),
  warning: ({ mode, period, unit }, stored) => {
    const sentences = [
      ...(stored['status'] === 'Off' ? ['Object Lock cannot be disabled, and versioning can no longer be suspended.'] : []),
      ...(mode === '' ? ['Without a default retention, a new version is protected only if its upload asks for it.'] : []),
      ...(mode === 'COMPLIANCE' ? [`No one, not even the root user, can delete a new version for ${period} ${unit}.`] : []),
    ];
    return sentences.join(' ') || undefined;
  },
  read: async ({ s3 }, Bucket) => {
    const { ObjectLockConfiguration } = await s3.send(new GetObjectLockConfigurationCommand({ Bucket }));
    const { Mode = '', Days, Years } = ObjectLockConfiguration?.Rule?.DefaultRetention ?? {};
    return { status: 'Enabled', mode: Mode, period: COUNT.write(Days ?? Years), unit: Years === undefined ? 'days' : 'years' };
  },
  write: ({ s3 }, Bucket, { mode, period, unit }) => {
    const length = unit === 'years' ? { Years: COUNT.read(period) } : { Days: COUNT.read(period) };
    const Rule = mode === 'GOVERNANCE' || mode === 'COMPLIANCE' ? ({ DefaultRetention: { Mode: mode, ...length } } as const) : undefined;
    return s3.send(new PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule } }));
  },
});

const usesKms = ({ algorithm }: Values): boolean => algorithm === 'aws:kms';

export const encryption = defineSetting<Values>({
  title: 'Default encryption',
  description: 'Applies to new objects whose request names no encryption. SSE-KMS requires a key management service.',
  getAction: 's3:GetEncryptionConfiguration',
  putAction: 's3:PutEncryptionConfiguration',
  absent: { subresource: 'encryption', draft: { algorithm: '' } },
  editor: fieldsEditor([
    { name: 'algorithm', label: 'Encryption', options: { '': 'None', AES256: 'SSE-S3 (AES256)', 'aws:kms': 'SSE-KMS' } },
    { name: 'key', label: 'KMS key', placeholder: 'The default key', isShown: usesKms },
    { name: 'bucketKey', kind: 'checkbox', label: 'Use a bucket key', isShown: usesKms },
  ]),
  warning: ({ algorithm }) =>
    algorithm === '' ? 'New objects are stored unencrypted, unless their request asks for encryption.' : undefined,
  read: async ({ s3 }, Bucket) => {
    const rule = (await s3.send(new GetBucketEncryptionCommand({ Bucket }))).ServerSideEncryptionConfiguration?.Rules?.[0];
    const { SSEAlgorithm = '', KMSMasterKeyID = '' } = rule?.ApplyServerSideEncryptionByDefault ?? {};
    return { algorithm: SSEAlgorithm, key: KMSMasterKeyID, bucketKey: checked(rule?.BucketKeyEnabled) };
  },
  write: ({ s3 }, Bucket, { algorithm, key, bucketKey }) => {
    if (algorithm !== 'AES256' && algorithm !== 'aws:kms') return s3.send(new DeleteBucketEncryptionCommand({ Bucket }));
    const byDefault = { SSEAlgorithm: algorithm, KMSMasterKeyID: (algorithm === 'aws:kms' && key?.trim()) || undefined } as const;
    const Rules = [{ ApplyServerSideEncryptionByDefault: byDefault, BucketKeyEnabled: isChecked(bucketKey) }];
    return s3.send(new PutBucketEncryptionCommand({ Bucket, ServerSideEncryptionConfiguration: { Rules } }));
  },
});
