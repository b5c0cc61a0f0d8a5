/** The list of all users, groups, roles or policies, and the forms that create one. */

import { Button, Text } from '@mantine/core';
import { FileText, KeyRound, Shield, User, Users } from 'lucide-react';
import { type JSX, type ReactNode, useState } from 'react';
import { useNavigate } from 'react-router';
import { useConsole } from '../session/context.ts';
import { KubernetesBadge, StatusBadge } from '../ui/badges.tsx';
import { openDialog } from '../ui/dialogs.tsx';
import { countOf } from '../ui/format.ts';
import { Page, Section } from '../ui/page.tsx';
import { EmptyState } from '../ui/states.tsx';
import { DocumentForm } from './documents.tsx';
import { GiveKeyForm } from './give-key.tsx';
import { type Entity, entityOf, fieldOf, isBuiltIn, KINDS, type Kind, listCall, pathOf, readOne, useListing, useMay } from './iam.ts';
import { DialogForm, EntityTable, isName, Listed, NameInput, timeOf } from './parts.tsx';

const ICONS = { user: User, group: Users, role: Shield, policy: FileText } as const;
const DESCRIPTIONS = {
  user: 'People and applications with access keys of their own.',
  group: "A group's policies apply to all its members.",
  role: 'A role gives temporary credentials to users, pods and OpenID identities that it trusts.',
  policy: 'Permissions that you can attach to users, groups and roles.',
} as const;

const give = (): void => openDialog('Give someone a key', (close) => <GiveKeyForm close={close} />, 'lg');

export function ListPage({ kind }: { readonly kind: Kind }): JSX.Element {
  const { word, plural, title } = KINDS[kind];
  const any = `arn:aws:iam::${useConsole().session.identity.account}:${kind}/*`;
  const listing = useListing(listCall(kind));
  const mayCreate = useMay(`Create${word}`, any);
  const mayGive = useMay('CreateAccessKey', any) && mayCreate && kind === 'user';
  const entities = listing.items.map((item) => entityOf(kind, item));
  const size = kind === 'role' || kind === 'policy' ? 'xl' : 'md';
  const create = (): void => openDialog(`Create ${kind}`, (close) => <CreateForm kind={kind} close={close} />, size);
  const actions = (
    <>
      {mayCreate && (
        <Button variant={mayGive ? 'default' : 'filled'} onClick={create}>
          Create {kind}
        </Button>
      )}
      {mayGive && (
        <Button leftSection={<KeyRound size={15} aria-hidden />} onClick={give}>
          Give someone a key
        </Button>
      )}
    </>
  );
  return (
    <Page title={title} description={DESCRIPTIONS[kind]} actions={actions}>
      <Section isFlush>
        <Listed listing={listing} empty={<EmptyState icon={ICONS[kind]} title={`No ${plural} yet`} />}>
          {kind === 'user' ? (
            <UserTable users={entities} />
          ) : (
            <EntityTable
              entities={entities}
              noun={plural}
              isAlwaysSearchable
              aside={factOf}
              badge={(entity) => isBuiltIn(entity) && <StatusBadge>Built in</StatusBadge>}
            />
          )}
        </Listed>
      </Section>
    </Page>
  );
}

function factOf({ kind, field }: Entity): JSX.Element {
  return (
    <Text size="sm" c="dimmed">
      {kind === 'policy' ? countOf(Number(field('AttachmentCount')), 'attachment') : `Created ${timeOf(field('CreateDate'))}`}
    </Text>
  );
}

function UserTable({ users }: { readonly users: readonly Entity[] }): JSX.Element {
  const namespaces = new Map(
    useListing(['ListNamespaceUsers', {}]).items.map((item) => [fieldOf(item, 'UserName'), fieldOf(item, 'Namespace')]),
  );
  const badge = ({ name }: Entity): ReactNode =>
    namespaces.has(name) && <KubernetesBadge kind="OpenLakeUser" namespace={namespaces.get(name) ?? ''} />;
  return <EntityTable entities={users} noun="users" isAlwaysSearchable aside={factOf} badge={badge} />;
}

function CreateForm({ kind, close }: { readonly kind: Kind; readonly close: () => void }): JSX.Element {
  const { api } = useConsole();
  const navigate = useNavigate();
  const [name, setName] = useState('');
  const { word } = KINDS[kind];
  const create = async (parameters: Readonly<Record<string, string>>): Promise<void> => {
    await navigate(pathOf(entityOf(kind, await readOne(api, [`Create${word}`, parameters], word))));
  };
  if (kind === 'user' || kind === 'group') {
    return (
      <DialogForm label="Create" isReady={isName(name)} run={() => create({ [`${word}Name`]: name })} close={close}>
        <NameInput value={name} onChange={setName} />
      </DialogForm>
    );
  }
  const parameter = kind === 'role' ? 'AssumeRolePolicyDocument' : 'PolicyDocument';
  const save = (text: string, chosen: string): Promise<void> => create({ [`${word}Name`]: chosen, [parameter]: text });
  return <DocumentForm kind={kind === 'role' ? 'trust' : 'user'} takenNames={[]} label="Create" save={save} close={close} />;
}
