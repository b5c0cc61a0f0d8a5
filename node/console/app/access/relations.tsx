/** The links between entities: a holder's attached policies, a user's groups, and a group's members. */
import { Button, Select, TextInput } from '@mantine/core';
import { type JSX, useState } from 'react';
import type { PermissionQuery } from '../../../cluster-api/contract.ts';
import { useConsole } from '../session/context.ts';
import { usePermissions } from '../session/permissions.ts';
import { confirmDeletion, openDialog } from '../ui/dialogs.tsx';
import { Section } from '../ui/page.tsx';
import {
  type Call,
  type Entity,
  entityOf,
  isBuiltIn,
  KINDS,
  type Kind,
  type Listing,
  listCall,
  named,
  useListing,
  useMay,
  useRefresh,
} from './iam.ts';
import { DialogForm, EntityTable, Listed, SMALL_BUTTON } from './parts.tsx';

export const MAX_OPTIONS = 50;
const ANY_POLICY = { 'iam:PolicyARN': '*' };

export type Relation = {
  readonly title: string;
  readonly target: Kind;
  readonly list: string;
  readonly add: string;
  readonly remove: string;
  readonly addLabel: string;
  readonly removeLabel: string;
  readonly empty: string;
};

const MEMBERSHIP = { add: 'AddUserToGroup', remove: 'RemoveUserFromGroup', removeLabel: 'Remove' };

export function relationsOf(kind: Kind): readonly Relation[] {
  if (kind === 'policy') return [];
  const { word } = KINDS[kind];
  const actions = { list: `ListAttached${word}Policies`, add: `Attach${word}Policy`, remove: `Detach${word}Policy` };
  const labels = { title: 'Attached policies', addLabel: 'Attach policy', removeLabel: 'Detach', empty: 'No policy is attached.' };
  const attached: Relation = { target: 'policy', ...actions, ...labels };
  if (kind === 'role') return [attached];
  const membership: Relation =
    kind === 'user'
      ? {
          ...MEMBERSHIP,
          target: 'group',
          list: 'ListGroupsForUser',
          title: 'Groups',
          addLabel: 'Add to group',
          empty: 'The user is in no group.',
        }
      : { ...MEMBERSHIP, target: 'user', list: 'GetGroup', title: 'Members', addLabel: 'Add member', empty: 'The group has no members.' };
  return [membership, attached];
}

type Props = { readonly owner: Entity; readonly relation: Relation };

export function RelationSection({ owner, relation }: Props): JSX.Element {
  const { title, target, list, add, addLabel, empty } = relation;
  const { account } = useConsole().session.identity;
  const listing = useListing([list, named(owner)], owner.arn);
  // IAM authorizes membership on the group.
  const mayAdd = useMay(add, target === 'group' ? `arn:aws:iam::${account}:group/*` : owner.arn, target === 'policy' ? ANY_POLICY : {});
  const entities = listing.items.map((item) => entityOf(target, item));
  const open = (): void => openDialog(addLabel, (close) => <AddForm owner={owner} relation={relation} present={entities} close={close} />);
  return (
    <Section
      title={title}
      isFlush
      actions={
        mayAdd && (
          <Button {...SMALL_BUTTON} onClick={open}>
            {addLabel}
          </Button>
        )
      }
    >
      <Listed listing={listing} empty={empty}>
        <EntityTable
          entities={entities}
          noun={title.toLowerCase()}
          aside={(other) => <RemoveButton owner={owner} relation={relation} other={other} />}
        />
      </Listed>
    </Section>
  );
}

function RemoveButton({ owner, relation, other }: Props & { readonly other: Entity }): JSX.Element | null {
  const { api } = useConsole();
  const refresh = useRefresh();
  const { remove, removeLabel } = relation;
  const isPolicy = other.kind === 'policy';
  const may = useMay(remove, other.kind === 'group' ? other.arn : owner.arn, isPolicy ? { 'iam:PolicyARN': other.arn } : undefined);
  const [user, group] = owner.kind === 'user' ? [owner, other] : [other, owner];
  const ask = (): void =>
    confirmDeletion({
      title: isPolicy ? `Detach this policy from ${owner.name}?` : `Remove this user from ${group.name}?`,
      names: [isPolicy ? other.name : user.name],
      description: isPolicy ? `The policy no longer applies to the ${owner.kind}.` : "The group's policies no longer apply to the user.",
      confirmLabel: removeLabel,
      run: () => api.iamQuery(remove, { ...named(owner), ...named(other) }).then(() => void refresh()),
    });
  return may ? (
    <Button {...SMALL_BUTTON} aria-label={`${removeLabel} ${other.name}`} onClick={ask}>
      {removeLabel}
    </Button>
  ) : null;
}

/** The value is what requests name the entity by. The label tells a built-in policy from another one of the same name. */
function optionOf(entity: Entity): { readonly value: string; readonly label: string } {
  const { kind, name, arn } = entity;
  return { value: kind === 'policy' ? arn : name, label: isBuiltIn(entity) ? `${name} (built in)` : name };
}

type Options = { readonly listing: Listing; readonly options: readonly ReturnType<typeof optionOf>[] };

/** The entities of the kind `target` that the user may link by the action `add`. `ownerArn` may end with `*`, for any name. */
export function useOptions({ target, add }: Pick<Relation, 'target' | 'add'>, ownerArn: string): Options {
  const listing = useListing(listCall(target));
  const entities = listing.items.map((item) => entityOf(target, item));
  const questionOf = ({ arn }: Entity): PermissionQuery =>
    target === 'group'
      ? { action: `iam:${add}`, resource: arn }
      : { action: `iam:${add}`, resource: ownerArn, context: { 'iam:PolicyARN': arn }, hasWildcards: ownerArn.endsWith('*') };
  // The permission to add members is the same for all users.
  const asked = target === 'user' ? [] : entities;
  const may = usePermissions<string>(Object.fromEntries(asked.map((entity) => [entity.arn, questionOf(entity)])));
  return {
    listing: { ...listing, isPending: listing.isPending || may.isPending },
    options: entities.filter(({ arn }) => may[arn] !== false).map(optionOf),
  };
}

function AddForm({
  owner,
  relation,
  present,
  close,
}: Props & { readonly present: readonly Entity[]; readonly close: () => void }): JSX.Element {
  const { api } = useConsole();
  const { target, add, addLabel } = relation;
  const { word } = KINDS[target];
  const { listing, options: allowed } = useOptions(relation, owner.arn);
  const [value, setValue] = useState('');
  const taken = new Set(present.map((entity) => optionOf(entity).value));
  const options = allowed.filter((option) => !taken.has(option.value));
  const call: Call = [add, { ...named(owner), ...named({ kind: target, name: value, arn: value }) }];
  return (
    <DialogForm label={addLabel} isReady={value !== ''} run={() => api.iamQuery(...call)} close={close}>
      {listing.isPending || (listing.isAllowed && listing.error === null) ? (
        <Select
          label={word}
          searchable
          limit={MAX_OPTIONS}
          data={options}
          nothingFoundMessage={listing.isPending ? 'Loading' : 'Nothing found'}
          onChange={(chosen) => setValue(chosen ?? '')}
        />
      ) : (
        <TextInput label={target === 'policy' ? 'Policy ARN' : `${word} name`} onChange={(event) => setValue(event.target.value.trim())} />
      )}
    </DialogForm>
  );
}
