/** The settings of a bucket that the user may read, and its deletion. */
import { DeleteBucketCommand } from '@aws-sdk/client-s3';
import { Alert, Button, Stack } from '@mantine/core';
import { useQueryClient } from '@tanstack/react-query';
import { Lock, Ship } from 'lucide-react';
import type { JSX } from 'react';
import { useNavigate } from 'react-router';
import type { BucketUsage } from '../../../../cluster-api/contract.ts';
import { useConsole } from '../../session/context.ts';
import { bucketArn, usePermissions } from '../../session/permissions.ts';
import { confirmDeletion, notifySuccess } from '../../ui/dialogs.tsx';
import { countOf } from '../../ui/format.ts';
import { Section } from '../../ui/page.tsx';
import { EmptyState, Loading } from '../../ui/states.tsx';
import { bucketListQuery } from '../usage.ts';
import { cors, policy, publicAccess } from './access.tsx';
import { lifecycle } from './lifecycle.ts';
import { cacheLimits, etagAlgorithm, quota } from './limits.ts';
import { encryption, objectLock, versioning } from './protection.ts';
import { SettingFrame } from './setting.tsx';
import { tags } from './tags.ts';

const DELETE_ACTION = 's3:DeleteBucket';
const GROUPS = Object.entries({
  Storage: [cacheLimits, quota, lifecycle],
  'Data protection': [versioning, objectLock, encryption],
  Access: [publicAccess, policy, cors],
  Metadata: [tags, etagAlgorithm],
});
const ACTIONS = [
  DELETE_ACTION,
  ...GROUPS.flatMap(([, settings]) => settings.flatMap(({ getAction, putAction }) => [getAction, putAction])),
];

export function SettingsTab({ bucket }: { readonly bucket: BucketUsage }): JSX.Element {
  const may = usePermissions<string>(Object.fromEntries(ACTIONS.map((action) => [action, { action, resource: bucketArn(bucket.name) }])));
  if (may.isPending) return <Loading />;
  const kind = bucket.isCache ? 'cache' : 'durable';
  // A setting that cannot be read is not offered: saving it would overwrite what the user has not seen.
  const groups = GROUPS.map(([group, settings]) => ({
    group,
    settings: settings.filter(({ onlyFor = kind, getAction }) => onlyFor === kind && may[getAction]),
  })).filter(({ settings }) => settings.length > 0);
  return (
    <Stack gap="md">
      {bucket.namespace !== null && (
        <Alert role="note" icon={<Ship size={18} aria-hidden />} title="Kubernetes manages this bucket">
          The operator reverts changes to the settings that its OpenLakeBucket in the namespace {bucket.namespace} specifies. Change those
          in the resource.
        </Alert>
      )}
      {groups.length === 0 && (
        <Section isFlush>
          <EmptyState icon={Lock} title="No settings to show">
            Your policies do not allow reading the settings of this bucket.
          </EmptyState>
        </Section>
      )}
      {groups.map(({ group, settings }) => (
        <Section key={group} title={group} isFlush>
          {settings.map(({ title, putAction, Form }) => (
            <Form key={title} bucket={bucket} isReadOnly={may[putAction] !== true} />
          ))}
        </Section>
      ))}
      {may[DELETE_ACTION] && <Deletion bucket={bucket} />}
    </Stack>
  );
}

function Deletion({ bucket: { name, usage, namespace } }: { readonly bucket: BucketUsage }): JSX.Element {
  const [{ api }, client, navigate] = [useConsole(), useQueryClient(), useNavigate()];
  const run = async (): Promise<void> => {
    await api.s3.send(new DeleteBucketCommand({ Bucket: name }));
    client.removeQueries({ queryKey: bucketListQuery(api).queryKey });
    notifySuccess(`Deleted the bucket ${name}`);
    await navigate('/buckets');
  };
  const { objects = 0, noncurrentVersions = 0 } = usage ?? {};
  const contents = `${countOf(objects, 'object')} and ${countOf(noncurrentVersions, 'noncurrent version')}`;
  const description = [
    'The bucket and its settings are deleted permanently.',
    ...(objects + noncurrentVersions > 0 ? [`It must be empty, but had ${contents} at the last count.`] : []),
    ...(namespace === null ? [] : ['The operator creates it again while its OpenLakeBucket exists.']),
  ].join(' ');
  const confirm = (): void => confirmDeletion({ title: 'Delete this bucket?', names: [name], description, typedConfirmation: name, run });
  return (
    <Section isFlush>
      <SettingFrame title="Deletion" description="Only an empty bucket can be deleted. Its name then becomes available to others.">
        <Button variant="default" c="var(--critical-text)" onClick={confirm}>
          Delete bucket
        </Button>
      </SettingFrame>
    </Section>
  );
}
