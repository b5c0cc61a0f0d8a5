/** The page of one user, group, role or policy. */
import { Anchor, Button, Group, Text } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import type { JSX } from 'react';
import { Link, useParams, useSearchParams } from 'react-router';
import { NAMESPACE_TAG } from '../../../names/namespace-protocol.ts';
import { useConsole } from '../session/context.ts';
import { KubernetesBadge, StatusBadge } from '../ui/badges.tsx';
import { CopyIcon } from '../ui/copy.tsx';
import { Page } from '../ui/page.tsx';
import { ErrorAlert, Loading } from '../ui/states.tsx';
import { UserText } from '../ui/user-text.tsx';
import { AccessKeys } from './access-keys.tsx';
import { DeleteButton } from './deletion.tsx';
import { InlinePolicies, TrustPolicy } from './documents.tsx';
import { type Call, type Entity, entityOf, fieldOf, isBuiltIn, KINDS, type Kind, named, readOne, useMay } from './iam.ts';
import { PolicySections } from './policy-sections.tsx';
import { RelationSection, relationsOf } from './relations.tsx';

export function EntityPage({ kind }: { readonly kind: Kind }): JSX.Element {
  const { api, session } = useConsole();
  const { name = '' } = useParams();
  const arn = useSearchParams()[0].get('arn') ?? `arn:aws:iam::${session.identity.account}:${kind}/${name}`;
  const { word, plural, title } = KINDS[kind];
  const call: Call = [`Get${word}`, named({ kind, name, arn })];
  const { data, error } = useQuery({ queryKey: ['iam', 'entity', call], queryFn: () => readOne(api, call, word) });
  const parent = (
    <Anchor component={Link} to={`/access/${plural}`} size="sm">
      {title}
    </Anchor>
  );
  if (data === undefined || error?.name === 'NoSuchEntity') {
    return (
      <Page title={name} parent={parent}>
        {error === null ? <Loading /> : <ErrorAlert error={error} />}
      </Page>
    );
  }
  const entity = entityOf(kind, data);
  const tag = [...data.querySelectorAll('Tags > member')].find((one) => kind === 'user' && fieldOf(one, 'Key') === NAMESPACE_TAG);
  const description = (
    <Group gap={4} wrap="nowrap">
      <Text size="sm" ff="monospace">
        <UserText>{entity.arn}</UserText>
      </Text>
      <CopyIcon text={entity.arn} label="ARN" />
    </Group>
  );
  const badges =
    tag === undefined ? (
      isBuiltIn(entity) && <StatusBadge>Built in</StatusBadge>
    ) : (
      <KubernetesBadge kind="OpenLakeUser" namespace={fieldOf(tag, 'Value')} />
    );
  const actions = (
    <>
      {(kind === 'user' || kind === 'role') && <CheckButton entity={entity} />}
      {!isBuiltIn(entity) && <DeleteButton entity={entity} />}
    </>
  );
  return (
    <Page key={entity.arn} title={entity.name} parent={parent} badges={badges} description={description} actions={actions}>
      {kind === 'user' && <AccessKeys user={entity} />}
      {kind === 'role' && <TrustPolicy role={entity} />}
      {relationsOf(kind).map((relation) => (
        <RelationSection key={relation.title} owner={entity} relation={relation} />
      ))}
      {kind === 'policy' ? <PolicySections policy={entity} /> : <InlinePolicies owner={entity} isManaged={tag !== undefined} />}
    </Page>
  );
}

function CheckButton({ entity: { arn } }: { readonly entity: Entity }): JSX.Element | null {
  if (!useMay('SimulatePrincipalPolicy', arn)) return null;
  return (
    <Button variant="default" component={Link} to={`/access/explain?${new URLSearchParams({ principal: arn })}`}>
      Check access
    </Button>
  );
}
