/** A user's access keys. */
import { Button, Group, Stack, Text } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { type JSX, useState } from 'react';
import { QUOTAS } from '../../../iam/quotas.ts';
import { useConsole } from '../session/context.ts';
import { StatusBadge } from '../ui/badges.tsx';
import { confirmDeletion, notifyError, openDialog } from '../ui/dialogs.tsx';
import { Section } from '../ui/page.tsx';
import { type Entity, fieldOf, readAll, readOne, useListing, useMay, useRefresh } from './iam.ts';
import { expirationOf, NewKeyForm, useLifetime } from './new-key.tsx';
import { DialogForm, Listed, Row, Rows, rowButton, SMALL_BUTTON, timeOf } from './parts.tsx';

type Props = { readonly user: Pick<Entity, 'name' | 'arn'> };

export function AccessKeys({ user }: Props): JSX.Element {
  const listing = useListing(['ListAccessKeys', { UserName: user.name }], user.arn);
  const mayCreate = useMay('CreateAccessKey', user.arn);
  const isFull = listing.items.length >= QUOTAS.AccessKeysPerUserQuota;
  const create = (): void =>
    openDialog(`New access key for ${user.name}`, (close) => <NewKeyForm userName={user.name} close={close} />, 'lg');
  return (
    <Section
      title="Access keys"
      isFlush
      description={`A user has at most ${QUOTAS.AccessKeysPerUserQuota} keys. To rotate one, create another, switch your clients to it, and delete the old one.`}
      actions={
        mayCreate && (
          <Button {...SMALL_BUTTON} disabled={isFull} onClick={create}>
            Create access key
          </Button>
        )
      }
    >
      <Listed listing={listing} empty="The user has no access key.">
        <Rows>
          {listing.items.map((item) => (
            <KeyRow key={fieldOf(item, 'AccessKeyId')} user={user} item={item} />
          ))}
        </Rows>
      </Listed>
    </Section>
  );
}

function useLastUse(AccessKeyId: string, arn: string): string | undefined {
  const { api } = useConsole();
  return useQuery({
    // Not under `iam`, because a refresh would ask for a key that was just deleted.
    queryKey: ['key-use', AccessKeyId],
    enabled: useMay('GetAccessKeyLastUsed', arn),
    queryFn: async () => {
      const time = fieldOf(await readOne(api, ['GetAccessKeyLastUsed', { AccessKeyId }], 'AccessKeyLastUsed'), 'LastUsedDate');
      return time === '' ? 'No use recorded' : `Last used ${timeOf(time)}`;
    },
  }).data;
}

function KeyRow({ user, item }: Props & { readonly item: Element }): JSX.Element {
  const { api, session, signOut } = useConsole();
  const refresh = useRefresh();
  const [nowMs] = useState(Date.now);
  const [id, expiration, isActive] = [fieldOf(item, 'AccessKeyId'), fieldOf(item, 'Expiration'), fieldOf(item, 'Status') === 'Active'];
  const hasExpired = !isActive && Date.parse(expiration) <= nowMs;
  const isCurrent = id === session.accessKeyId;
  const mayUpdate = useMay('UpdateAccessKey', user.arn);
  const mayDelete = useMay('DeleteAccessKey', user.arn);
  const expiry = expiration === '' ? 'Never expires' : `${hasExpired ? 'Expired' : 'Expires'} ${timeOf(expiration)}`;
  const facts = [`Created ${timeOf(fieldOf(item, 'CreateDate'))}`, useLastUse(id, user.arn), expiry];
  const key = { UserName: user.name, AccessKeyId: id };
  const update = (parameters: Readonly<Record<string, string>>): Promise<unknown> =>
    api.iamQuery('UpdateAccessKey', { ...key, ...parameters });
  const revoke = (verb: string, run: () => Promise<unknown>): void =>
    confirmDeletion({
      title: `${verb} this access key?`,
      names: [id],
      description: `Clients that use it lose access.${isCurrent ? ' You signed in with this key, so your session ends.' : ''}`,
      confirmLabel: verb,
      run: () => run().then(() => (isCurrent ? signOut() : void refresh())),
    });
  const activate = (): void =>
    void update({ Status: 'Active' }).then(
      () => refresh(),
      (error: unknown) => notifyError('The key was not activated', error),
    );
  const save = async (Expiration: string): Promise<unknown> => {
    // IAM requires a status, and the one on this page would reactivate a key that someone has revoked since.
    const keys = await readAll(api, ['ListAccessKeys', { UserName: user.name }]);
    const isStillActive = keys.some((one) => fieldOf(one, 'AccessKeyId') === id && fieldOf(one, 'Status') === 'Active');
    return await update({ Status: isStillActive || hasExpired ? 'Active' : 'Inactive', Expiration });
  };
  const setExpiry = (): void => {
    openDialog(`Expiry of ${id}`, (close) => <ExpiryForm label={hasExpired ? 'Save and activate' : 'Save'} save={save} close={close} />);
  };
  const actions = (
    <>
      {mayUpdate && rowButton('Set expiry', id, setExpiry)}
      {mayUpdate && isActive && rowButton('Deactivate', id, () => revoke('Deactivate', () => update({ Status: 'Inactive' })))}
      {mayUpdate && !isActive && !hasExpired && rowButton('Activate', id, activate)}
      {mayDelete && rowButton('Delete', id, () => revoke('Delete', () => api.iamQuery('DeleteAccessKey', key)))}
    </>
  );
  return (
    <Row actions={actions}>
      <Stack gap={2}>
        <Group gap="xs">
          <Text size="sm" ff="monospace">
            {id}
          </Text>
          {isActive ? <StatusBadge tone="good">Active</StatusBadge> : <StatusBadge>{hasExpired ? 'Expired' : 'Inactive'}</StatusBadge>}
          {isCurrent && <StatusBadge tone="busy">This session</StatusBadge>}
        </Group>
        <Text size="xs" c="dimmed">
          {facts.filter((fact) => fact !== undefined).join(' · ')}
        </Text>
      </Stack>
    </Row>
  );
}

type ExpiryProps = { readonly label: string; readonly save: (expiration: string) => Promise<unknown>; readonly close: () => void };

function ExpiryForm({ label, save, close }: ExpiryProps): JSX.Element {
  // With the default of a new key, saving would make an expiring key permanent.
  const [lifetime, select] = useLifetime('30');
  return (
    <DialogForm label={label} isReady run={() => save(expirationOf(lifetime))} close={close}>
      {select}
    </DialogForm>
  );
}
