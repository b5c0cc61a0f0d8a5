/** "Give someone a key": creates a user, grants access, and creates the key. */

import { Autocomplete, Group, MultiSelect, NativeSelect, Text, TextInput } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { type JSX, useState } from 'react';
import { messageOf } from '../../../text/message-of.ts';
import type { Api } from '../api/api.ts';
import { bucketStatements, policyOf } from '../policy/templates.ts';
import { useConsole } from '../session/context.ts';
import { UserText } from '../ui/user-text.tsx';
import { type Call, entityOf, KINDS, listCall, useListing, useMay } from './iam.ts';
import { CreatedKey, createKey, type Key, useLifetime } from './new-key.tsx';
import { DialogForm, isName, NameInput } from './parts.tsx';
import { MAX_OPTIONS, optionOf } from './relations.tsx';

type Step = { readonly call: Call; readonly undo: Call };

const ACCESS_LEVELS = ['Read', 'Read and write'] as const;
const BUCKET_NAME = /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;

const step = (action: string, opposite: string, parameters: Call[1], more: Call[1] = {}): Step => ({
  call: [action, { ...parameters, ...more }],
  undo: [opposite, parameters],
});

/** If a step fails, the earlier ones are undone, so that the form can be corrected and sent again. */
async function provision(api: Api, steps: readonly Step[], finish: () => Promise<Key>): Promise<Key> {
  const undos: Call[] = [];
  try {
    for (const { call, undo } of steps) {
      await api.iamQuery(...call);
      undos.unshift(undo);
    }
    return await finish();
  } catch (error) {
    try {
      for (const undo of undos) await api.iamQuery(...undo);
    } catch (cause) {
      throw new Error(`${messageOf(error)} The user was created and could not be removed again. Continue on the user's page.`, { cause });
    }
    throw error;
  }
}

export function useBucketNames(): readonly string[] {
  const { api } = useConsole();
  const queryFn = async (): Promise<readonly string[]> => (await api.call('ListBucketUsage', {})).buckets.map(({ name }) => name);
  return useQuery({ queryKey: ['access-bucket-names'], queryFn }).data ?? [];
}

function Choices({
  kind,
  onChange,
}: {
  readonly kind: 'group' | 'policy';
  readonly onChange: (values: string[]) => void;
}): JSX.Element | null {
  const options = useListing(listCall(kind)).items.map((item) => optionOf(entityOf(kind, item)));
  return options.length === 0 ? null : (
    <MultiSelect label={KINDS[kind].title} searchable limit={MAX_OPTIONS} data={options} onChange={onChange} />
  );
}

export function GiveKeyForm({ close }: { readonly close: () => void }): JSX.Element {
  const { api, session } = useConsole();
  const iam = `arn:aws:iam::${session.identity.account}`;
  const [name, setName] = useState('');
  const [bucket, setBucket] = useState('');
  const [prefix, setPrefix] = useState('');
  const [level, setLevel] = useState<string>(ACCESS_LEVELS[0]);
  const [groups, setGroups] = useState<readonly string[]>([]);
  const [policies, setPolicies] = useState<readonly string[]>([]);
  const [lifetime, expirySelect] = useLifetime();
  const [key, setKey] = useState<Key>();
  const buckets = useBucketNames();
  const mayPut = useMay('PutUserPolicy', `${iam}:user/*`);
  const mayAttach = useMay('AttachUserPolicy', `${iam}:user/*`);
  const mayJoin = useMay('AddUserToGroup', `${iam}:group/*`);
  if (key !== undefined) return <CreatedKey accessKey={key} close={close} />;

  const isBucketValid = bucket === '' || BUCKET_NAME.test(bucket);
  const user = { UserName: name };
  // Without the slash, the prefix `team` would also grant `team-secrets/`.
  const folder = prefix === '' || prefix.endsWith('/') ? prefix : `${prefix}/`;
  const isWritable = level === ACCESS_LEVELS[1];
  const PolicyDocument = policyOf(bucketStatements({ bucket, prefix: folder, isWritable }));
  const grant = `The user can ${isWritable ? 'list, read, overwrite and delete' : 'list and read'} every object in ${bucket}/${folder}`;
  const steps = [
    step('CreateUser', 'DeleteUser', user),
    ...(bucket === '' ? [] : [step('PutUserPolicy', 'DeleteUserPolicy', { ...user, PolicyName: `bucket-${bucket}` }, { PolicyDocument })]),
    ...groups.map((GroupName) => step('AddUserToGroup', 'RemoveUserFromGroup', { ...user, GroupName })),
    ...policies.map((PolicyArn) => step('AttachUserPolicy', 'DetachUserPolicy', { ...user, PolicyArn })),
  ];
  const run = (): Promise<void> => provision(api, steps, () => createKey(api, name, lifetime)).then(setKey);
  return (
    <DialogForm label="Create user and key" isReady={isName(name) && isBucketValid} run={run} close={close} onDone={() => undefined}>
      <NameInput value={name} onChange={setName} />
      {mayPut && (
        <Group grow align="flex-start" gap="xs">
          <Autocomplete
            label="Bucket"
            placeholder="None"
            limit={MAX_OPTIONS}
            data={buckets}
            value={bucket}
            onChange={setBucket}
            error={!isBucketValid && bucket.length > 2 && 'This is not a bucket name.'}
          />
          <NativeSelect label="Access" data={ACCESS_LEVELS} value={level} onChange={(event) => setLevel(event.target.value)} />
        </Group>
      )}
      {bucket !== '' && (
        <TextInput label="Folder" placeholder="The whole bucket" value={prefix} onChange={(event) => setPrefix(event.target.value)} />
      )}
      {bucket !== '' && isBucketValid && (
        <Text size="sm" c="dimmed" role="status">
          <UserText>{buckets.includes(bucket) ? grant : `${grant} (not one of the buckets that you can see)`}</UserText>
        </Text>
      )}
      {mayJoin && <Choices kind="group" onChange={setGroups} />}
      {mayAttach && <Choices kind="policy" onChange={setPolicies} />}
      {expirySelect}
      {steps.length === 1 && (
        <Text size="sm" c="dimmed">
          Without a bucket, group or policy, the user has no permissions of their own.
        </Text>
      )}
    </DialogForm>
  );
}
