/** Deletes an entity, after everything that IAM requires to be removed first. */
import { Button, List } from '@mantine/core';
import { useMutation } from '@tanstack/react-query';
import type { JSX } from 'react';
import { useNavigate } from 'react-router';
import { messageOf } from '../../../text/message-of.ts';
import type { Api } from '../api/api.ts';
import { useConsole } from '../session/context.ts';
import { areAllowed } from '../session/permissions.ts';
import { confirmDeletion, notifyError } from '../ui/dialogs.tsx';
import { formatCount } from '../ui/format.ts';
import { UserText } from '../ui/user-text.tsx';
import { type Call, type Entity, entityOf, fieldOf, KINDS, named, readAll, useMay, useRefresh } from './iam.ts';
import { holderOf } from './policy-sections.tsx';
import { relationsOf } from './relations.tsx';

const MAX_NAMED = 10;

/** `resource`: what IAM authorizes the call on; empty if the listing does not tell. */
type Removal = { readonly name: string; readonly call: Call; readonly resource: string };
type Dependents = { readonly title: string; readonly removals: readonly Removal[] };

async function dependentsOf(api: Api, entity: Entity): Promise<readonly Dependents[]> {
  const own = named(entity);
  const { word } = KINDS[entity.kind];
  const removal = (name: string, action: string, parameters: Call[1], resource = entity.arn): readonly Removal[] => [
    { name, call: [action, { ...own, ...parameters }], resource },
  ];
  const find = async (title: string, list: string, removalOf: (member: Element) => readonly Removal[]): Promise<Dependents> => ({
    title,
    removals: (await readAll(api, [list, own])).flatMap(removalOf),
  });
  const byId = (action: string, field: string, member: Element): readonly Removal[] =>
    removal(fieldOf(member, field), action, { [field]: fieldOf(member, field) });
  if (entity.kind === 'policy') {
    return await Promise.all([
      find('Attachments', 'ListEntitiesForPolicy', (member) => {
        const holder = holderOf(member);
        return removal(`${holder.kind} ${holder.name}`, `Detach${KINDS[holder.kind].word}Policy`, named(holder), holder.arn);
      }),
      find('Other versions', 'ListPolicyVersions', (member) =>
        fieldOf(member, 'IsDefaultVersion') === 'true' ? [] : byId('DeletePolicyVersion', 'VersionId', member),
      ),
    ]);
  }
  // Keys go first, so that removing a policy with a Deny cannot widen what they allow.
  return await Promise.all([
    ...(entity.kind === 'user' ? [find('Access keys', 'ListAccessKeys', (member) => byId('DeleteAccessKey', 'AccessKeyId', member))] : []),
    ...relationsOf(entity.kind).map(({ target, list, remove }) =>
      find(target === 'policy' ? 'Policy attachments' : 'Memberships', list, (member) => {
        const other = entityOf(target, member);
        return removal(other.name, remove, named(other), target === 'group' ? other.arn : entity.arn);
      }),
    ),
    find('Inline policies', `List${word}Policies`, ({ textContent }) =>
      removal(textContent ?? '', `Delete${word}Policy`, { PolicyName: textContent ?? '' }),
    ),
  ]);
}

/** Otherwise a user could lose their keys, and then stay because a later step is denied. */
async function requireAllowed(api: Api, all: readonly Dependents[]): Promise<void> {
  const removals = all.flatMap((one) => one.removals).filter(({ resource }) => resource !== '');
  const queries = removals.map(({ call: [action, { PolicyArn }], resource }) => ({
    action: `iam:${action}`,
    resource,
    ...(PolicyArn !== undefined && action.startsWith('Detach') ? { context: { 'iam:PolicyARN': PolicyArn } } : {}),
  }));
  const denied = queries[(await areAllowed(api, queries)).indexOf(false)];
  if (denied !== undefined) throw new Error(`Deleting it also needs ${denied.action} on ${denied.resource}. Nothing was changed.`);
}

function summaryOf({ title, removals }: Dependents): string {
  const more = removals.length > MAX_NAMED ? ` and ${formatCount(removals.length - MAX_NAMED)} more` : '';
  return `${title}: ${removals
    .slice(0, MAX_NAMED)
    .map(({ name }) => name)
    .join(', ')}${more}`;
}

export function DeleteButton({ entity }: { readonly entity: Entity }): JSX.Element | null {
  const { api, session } = useConsole();
  const [navigate, refresh] = [useNavigate(), useRefresh()];
  const { kind, name, arn } = entity;
  const { word, plural } = KINDS[kind];
  const may = useMay(`Delete${word}`, arn);
  const confirm = (all: readonly Dependents[]): void => {
    const dependents = all.filter(({ removals }) => removals.length > 0);
    const calls: Call[] = [...dependents.flatMap(({ removals }) => removals.map(({ call }) => call)), [`Delete${word}`, named(entity)]];
    const total = calls.length;
    const run = async (): Promise<void> => {
      try {
        // A second attempt continues with the call that failed.
        for (let call = calls[0]; call !== undefined; call = calls[0]) {
          await api.iamQuery(...call);
          calls.shift();
        }
      } catch (cause) {
        if (calls.length === total) throw cause;
        const removed = `${formatCount(total - calls.length)} of the ${formatCount(total - 1)} items above`;
        throw new Error(`The ${kind} still exists, but ${removed} are already removed. ${messageOf(cause)}`, { cause });
      } finally {
        void refresh(calls.length === 0 ? 'none' : 'active');
      }
      await navigate(`/access/${plural}`);
    };
    const description = (
      <>
        You cannot undo this. {kind === 'user' && 'The role sessions that this user began also end. '}
        {dependents.length > 0 && 'These are removed with it:'}
        <List size="sm" mt={4}>
          {dependents.map((one) => (
            <List.Item key={one.title}>
              <UserText>{summaryOf(one)}</UserText>
            </List.Item>
          ))}
        </List>
      </>
    );
    confirmDeletion({
      title: `Delete this ${kind}?`,
      names: [name],
      description,
      run,
      ...(dependents.length > 0 ? { typedConfirmation: name } : {}),
    });
  };
  const prepare = useMutation({
    mutationFn: async () => {
      const dependents = await dependentsOf(api, entity);
      if (session.identity.kind !== 'root') await requireAllowed(api, dependents);
      return dependents;
    },
    onSuccess: confirm,
    onError: (error) => notifyError(`The ${kind} was not deleted`, error),
  });
  // Deleting one's own identity would revoke the session halfway.
  if (!may || (session.identity.kind === kind && session.identity.name === name)) return null;
  return (
    <Button variant="default" c="var(--critical-text)" loading={prepare.isPending} onClick={() => prepare.mutate()}>
      Delete {kind}
    </Button>
  );
}
