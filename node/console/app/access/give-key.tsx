/** "Give someone a key": creates a user, grants access, and creates the key. */

import { Alert, Autocomplete, Group, MultiSelect, NativeSelect, Text, TextInput } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { type JSX, useState } from 'react';
import type { BucketUsage } from '../../../cluster-api/contract.ts';
import { messageOf } from '../../../text/message-of.ts';
import type { Api } from '../api/api.ts';
import { bucketListQuery } from '../buckets/usage.ts';
import { bucketStatements, policyOf } from '../policy/templates.ts';
import { useConsole } from '../session/context.ts';
import { readFolder, readLocation, splitLocation } from '../ui/typed-paths.ts';
import { UserText } from '../ui/user-text.tsx';
import { type Call, KINDS, useMay } from './iam.ts';
import { CreatedKey, createKey, type Key, useLifetime } from './new-key.tsx';
import { DialogForm, isName, NameInput } from './parts.tsx';
import { MAX_OPTIONS, useOptions } from './relations.tsx';

type Step = { readonly call: Call; readonly undo: Call };

const ACCESS_LEVELS = ['Read', 'Read and write'] as const;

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

export function useBuckets(): readonly BucketUsage[] {
  return useQuery(bucketListQuery(useConsole().api)).data?.buckets ?? [];
}

function Choices({
  kind,
  onChange,
}: {
  readonly kind: 'group' | 'policy';
  readonly onChange: (values: string[]) => void;
}): JSX.Element | null {
  const anyUser = `arn:aws:iam::${useConsole().session.identity.account}:user/*`;
  const { options } = useOptions({ target: kind, add: kind === 'group' ? 'AddUserToGroup' : 'AttachUserPolicy' }, anyUser);
  return options.length === 0 ? null : (
    <MultiSelect label={KINDS[kind].title} searchable limit={MAX_OPTIONS} data={options} onChange={onChange} />
  );
}

export function GiveKeyForm({ close }: { readonly close: () => void }): JSX.Element {
  const { api, session } = useConsole();
  const iam = `arn:aws:iam::${session.identity.account}`;
  const [name, setName] = useState('');
  const [bucketText, setBucket] = useState('');
  const [prefix, setPrefix] = useState('');
  const [level, setLevel] = useState<string>(ACCESS_LEVELS[0]);
  const [groups, setGroups] = useState<readonly string[]>([]);
  const [policies, setPolicies] = useState<readonly string[]>([]);
  const [lifetime, expirySelect] = useLifetime();
  const [key, setKey] = useState<Key>();
  const buckets = useBuckets();
  const mayPut = useMay('PutUserPolicy', `${iam}:user/*`);
  if (key !== undefined) return <CreatedKey accessKey={key} close={close} />;

  const { bucket, path } = splitLocation(bucketText);
  const bucketProblem = bucketText.trim() === '' ? undefined : readLocation(bucket).problem;
  const { folder = '', problem } = readFolder(prefix, bucket);
  const folderProblem = bucket === '' ? undefined : problem;
  const isValid = bucketProblem === undefined && path === '' && folderProblem === undefined;
  const isGranted = bucket !== '' && isValid;
  const known = buckets.find((one) => one.name === bucket);
  const user = { UserName: name };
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
    <DialogForm label="Create user and key" isReady={isName(name) && isValid} run={run} close={close} onDone={() => undefined}>
      <NameInput value={name} onChange={setName} />
      {mayPut && (
        <Group grow align="flex-start" gap="xs">
          <Autocomplete
            label="Bucket"
            placeholder="None"
            limit={MAX_OPTIONS}
            data={buckets.map((one) => one.name)}
            value={bucketText}
            onChange={setBucket}
            error={bucketText.length > 2 && (bucketProblem ?? (path !== '' && 'Enter the folder in its own field.'))}
          />
          <NativeSelect label="Access" data={ACCESS_LEVELS} value={level} onChange={(event) => setLevel(event.target.value)} />
        </Group>
      )}
      {bucket !== '' && (
        <TextInput
          label="Folder"
          placeholder="The whole bucket"
          value={prefix}
          error={folderProblem}
          onChange={(event) => setPrefix(event.target.value)}
        />
      )}
      {isGranted && (
        <Text size="sm" c="dimmed" role="status">
          <UserText>{known !== undefined ? grant : `${grant} (not one of the buckets that you can see)`}</UserText>
        </Text>
      )}
      {isGranted && /[*?]/.test(folder) && (
        <Text size="sm" c="var(--warning-text)">
          In the folder, * and ? are not wildcards but part of its name.
        </Text>
      )}
      {known !== undefined && known.isCache && (
        <Alert color="yellow" role="note" p="sm">
          This is a cache bucket: any object can disappear at any time.
        </Alert>
      )}
      <Choices kind="group" onChange={setGroups} />
      <Choices kind="policy" onChange={setPolicies} />
      {expirySelect}
      {steps.length === 1 && (
        <Text size="sm" c="dimmed">
          Without a bucket, group or policy, the user has no permissions of their own.
        </Text>
      )}
    </DialogForm>
  );
}
