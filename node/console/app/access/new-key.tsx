/** Creates an access key and shows it once. The secret is only ever in the state of the dialog. */
import { Alert, Button, Group, NativeSelect, Stack, Text } from '@mantine/core';
import { type JSX, useState } from 'react';
import { formatTimestamp } from '../../../text/time.ts';
import type { Api } from '../api/api.ts';
import { useConsole } from '../session/context.ts';
import { CodeBlock } from '../ui/copy.tsx';
import { fieldOf, readOne } from './iam.ts';
import { DialogForm } from './parts.tsx';

const DAY_MS = 86_400_000;
const NEVER = 'never';
const LIFETIMES = [
  { value: NEVER, label: 'Never' },
  ...[1, 7, 30, 90, 365].map((days) => ({ value: String(days), label: days === 1 ? 'In 1 day' : `In ${days} days` })),
];

export type Key = { readonly id: string; readonly secret: string; readonly token?: string | undefined };

/** `lifetime`: from `useLifetime`. */
export function expirationOf(lifetime: string): string {
  return lifetime === NEVER ? NEVER : formatTimestamp(Date.now() + Number(lifetime) * DAY_MS);
}

export function useLifetime(initial = NEVER): readonly [lifetime: string, select: JSX.Element] {
  const [lifetime, setLifetime] = useState(initial);
  return [
    lifetime,
    <NativeSelect
      key="expiry"
      label="Key expires"
      data={LIFETIMES}
      value={lifetime}
      onChange={(event) => setLifetime(event.target.value)}
    />,
  ];
}

export async function createKey(api: Api, UserName: string, lifetime: string): Promise<Key> {
  const made = await readOne(api, ['CreateAccessKey', { UserName, Expiration: expirationOf(lifetime) }], 'AccessKey');
  return { id: fieldOf(made, 'AccessKeyId'), secret: fieldOf(made, 'SecretAccessKey') };
}

export function KeyDetails({ accessKey: { id, secret, token } }: { readonly accessKey: Key }): JSX.Element {
  const { s3Url, settings } = useConsole();
  const variables = { ENDPOINT_URL: s3Url, REGION: settings.region, ACCESS_KEY_ID: id, SECRET_ACCESS_KEY: secret, SESSION_TOKEN: token };
  const lines = Object.entries(variables).flatMap(([name, value]) => (value === undefined ? [] : [`export AWS_${name}='${value}'`]));
  const parts = [
    ['Access key', id],
    ['Secret key', secret],
    ['Shell environment', lines.join('\n')],
  ] as const;
  return (
    <Stack gap="sm">
      {parts.map(([label, code]) => (
        <Stack key={label} gap={4} role="group" aria-label={label}>
          <Text size="sm" fw={500}>
            {label}
          </Text>
          <CodeBlock code={code} label={label.toLowerCase()} />
        </Stack>
      ))}
    </Stack>
  );
}

export function CreatedKey({ accessKey, close }: { readonly accessKey: Key; readonly close: () => void }): JSX.Element {
  return (
    <Stack gap="sm">
      <Alert color="gray" p="sm">
        Copy the secret key now. It is not shown again.
      </Alert>
      <KeyDetails accessKey={accessKey} />
      <Group justify="flex-end">
        <Button onClick={close} autoFocus>
          Done
        </Button>
      </Group>
    </Stack>
  );
}

export function NewKeyForm({ userName, close }: { readonly userName: string; readonly close: () => void }): JSX.Element {
  const { api } = useConsole();
  const [lifetime, select] = useLifetime();
  const [key, setKey] = useState<Key>();
  if (key !== undefined) return <CreatedKey accessKey={key} close={close} />;
  return (
    <DialogForm
      label="Create key"
      isReady
      run={() => createKey(api, userName, lifetime).then(setKey)}
      close={close}
      onDone={() => undefined}
    >
      {select}
    </DialogForm>
  );
}
