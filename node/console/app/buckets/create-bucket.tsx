/** The dialog that creates a durable bucket or a cache bucket. */
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { Button, Group, Radio, Stack, TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { Plus } from 'lucide-react';
import { type JSX, useState } from 'react';
import { useNavigate } from 'react-router';
import { bucketNameProblem } from '../../../names/bucket-name.ts';
import { CACHE_AGE_TAG, CACHE_SIZE_TAG } from '../../../text/cache-limits.ts';
import { messageOf } from '../../../text/message-of.ts';
import type { Api } from '../api/api.ts';
import { areValid, type Field, Fields, isChecked, type Values } from '../forms/fields.tsx';
import { useConsole } from '../session/context.ts';
import { bucketArn, type Permissions, useIsDenied, usePermissions } from '../session/permissions.ts';
import { notifyError, notifySuccess, openDialog } from '../ui/dialogs.tsx';
import { ErrorAlert } from '../ui/states.tsx';
import { CACHE_AGE, CACHE_SIZE } from './quantities.ts';
import { CACHE_FIELDS, QUOTA_FIELDS, writeQuota } from './settings/limits.ts';
import { writeVersioning } from './settings/protection.ts';
import { bucketListQuery, bucketPath } from './usage.ts';

type Allowed = Permissions<'create' | 'version' | 'lock' | 'quota'>;

const TYPING_PAUSE_MS = 300;
const TAKEN = 'A bucket with this name exists.';
const HIDDEN =
  'A bucket with this name now exists, but you have no access to it, and it may have existed before. No quota or versioning was set.';
const CACHE_DENIED = 'A policy denies you s3:PutBucketCacheConfiguration for this name.';
const VERSIONING: Field = {
  name: 'versioning',
  kind: 'checkbox',
  label: 'Versioning',
  description: 'Keeps overwritten and deleted objects as noncurrent versions.',
  isShown: (values) => !isChecked(values['lock']),
};
const LOCK: Field = {
  name: 'lock',
  kind: 'checkbox',
  label: 'Object Lock',
  description: 'Lets you protect versions from deletion. It enables versioning, and neither can be turned off later.',
};

/** `name` is proposed in the dialog. */
export function CreateBucketButton({ name }: { readonly name?: string }): JSX.Element | null {
  const target = { resource: bucketArn(name ?? '*'), hasWildcards: name === undefined };
  const may = usePermissions({
    create: { action: 's3:CreateBucket', ...target },
    version: { action: 's3:PutBucketVersioning', ...target },
    lock: { action: 's3:PutBucketObjectLockConfiguration', ...target },
    quota: { action: 's3:PutBucketQuota', ...target },
  });
  if (!may.create || (name !== undefined && bucketNameProblem(name) !== undefined)) return null;
  const open = (): void => openDialog('Create a bucket', (close) => <CreateForm initialName={name ?? ''} may={may} close={close} />, 500);
  return (
    <Button leftSection={<Plus size={15} aria-hidden />} onClick={open}>
      Create {name ?? 'bucket'}
    </Button>
  );
}

async function createCache(api: Api, Bucket: string, values: Values): Promise<void> {
  const limits = { [CACHE_SIZE_TAG]: CACHE_SIZE.read(values['cacheSize']), [CACHE_AGE_TAG]: CACHE_AGE.read(values['cacheAge']) };
  const Tags = Object.entries(limits).flatMap(([Key, limit]) => (limit === undefined ? [] : [{ Key, Value: String(limit) }]));
  await api.s3.send(new CreateBucketCommand({ Bucket, CreateBucketConfiguration: { Tags } }));
}

async function createDurable(api: Api, Bucket: string, values: Values): Promise<void> {
  await api.s3.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: isChecked(values['lock']) || undefined }));
}

/** S3's message says that the request succeeded and that the user owns the bucket, also if it is another team's. */
function rethrowAsTaken(error: unknown): never {
  throw error instanceof Error && error.name === 'BucketAlreadyOwnedByYou' ? new Error(TAKEN, { cause: error }) : error;
}

/** Returns what failed. The bucket exists by now, so a failure must not keep the dialog open. */
async function configure(api: Api, Bucket: string, values: Values): Promise<readonly string[]> {
  const failures: string[] = [];
  const note = (what: string) => (error: unknown) => failures.push(`${what}: ${messageOf(error)}`);
  if (isChecked(values['versioning']) && !isChecked(values['lock']))
    await writeVersioning(api, Bucket, 'Enabled').catch(note('Versioning was not enabled'));
  if (QUOTA_FIELDS.some(({ name }) => values[name]?.trim())) await writeQuota(api, Bucket, values).catch(note('The quota was not set'));
  return failures;
}

function CreateForm({
  initialName,
  may,
  close,
}: {
  readonly close: () => void;
  readonly initialName: string;
  readonly may: Allowed;
}): JSX.Element {
  const { api } = useConsole();
  const [client, navigate] = [useQueryClient(), useNavigate()];
  const [name, setName] = useState(initialName);
  const [kind, setKind] = useState('durable');
  const [values, setValues] = useState<Values>({});
  const list = useQuery(bucketListQuery(api));
  const isListed = async (): Promise<boolean> => (await api.call('ListBucketUsage', { BucketName: name })).buckets.length > 0;
  const creation = useMutation({
    mutationFn: async () => {
      // In us-east-1, CreateBucket succeeds for an existing bucket, and would change its settings.
      if (await isListed()) throw new Error(TAKEN);
      await (kind === 'cache' ? createCache : createDurable)(api, name, values).catch(rethrowAsTaken);
      // Only a bucket that has appeared is known to be new.
      if (!(await isListed())) throw new Error(HIDDEN);
      return kind === 'durable' ? await configure(api, name, values) : [];
    },
    onSuccess: (failures) => {
      close();
      if (failures.length === 0) notifySuccess(`Created the bucket ${name}`);
      else notifyError(`The bucket ${name} lacks some of its settings`, failures.join(' '));
      void client.invalidateQueries({ queryKey: ['buckets'] });
      void navigate(bucketPath(name));
    },
  });
  const durableFields = [...(may.quota ? QUOTA_FIELDS : []), ...(may.version ? [VERSIONING, ...(may.lock ? [LOCK] : [])] : [])];
  const fields = kind === 'cache' ? CACHE_FIELDS : durableFields;
  const rule = bucketNameProblem(name);
  const [settledName] = useDebouncedValue(name, TYPING_PAUSE_MS);
  const setLimits = { action: 's3:PutBucketCacheConfiguration', resource: bucketArn(settledName) };
  const isCacheDenied = useIsDenied(bucketNameProblem(settledName) === undefined ? setLimits : undefined);
  const isTaken = !creation.isPending && !creation.isSuccess && list.data?.buckets.some((bucket) => bucket.name === name) === true;
  const problem = rule === undefined ? isTaken && TAKEN : `Invalid name: ${rule}.`;
  const submit = (event: { preventDefault: () => void }): void => {
    event.preventDefault();
    creation.mutate();
  };
  return (
    <form onSubmit={submit}>
      <Stack gap="md">
        <TextInput
          data-autofocus
          label="Name"
          description="3 to 63 lower-case letters, digits, dots and hyphens. It cannot be changed."
          autoComplete="off"
          autoCapitalize="none"
          spellCheck={false}
          value={name}
          error={!/^[a-z0-9]{0,2}$/.test(name) && problem}
          onChange={(event) => {
            if (creation.isError) creation.reset();
            setName(event.target.value.trim());
          }}
        />
        <Radio.Group label="Type" value={kind} onChange={setKind}>
          <Stack gap="xs" mt={6}>
            <Radio value="durable" label="Durable" description="Erasure-coded. Objects stay until they are deleted." />
            <Radio
              value="cache"
              label="Cache"
              disabled={isCacheDenied}
              description={isCacheDenied ? CACHE_DENIED : 'One copy in free space. Any object can disappear at any time.'}
            />
          </Stack>
        </Radio.Group>
        <Fields fields={fields} value={values} onChange={setValues} isReadOnly={false} />
        <ErrorAlert error={problem === TAKEN ? null : creation.error} />
        <Group justify="flex-end" gap="xs">
          <Button variant="default" onClick={close}>
            Cancel
          </Button>
          <Button
            type="submit"
            loading={creation.isPending}
            disabled={problem !== false || (kind === 'cache' && isCacheDenied) || !areValid(fields, values)}
          >
            Create
          </Button>
        </Group>
      </Stack>
    </form>
  );
}
