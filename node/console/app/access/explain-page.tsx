/** "Check access": what the cluster's evaluator decides about a request, and why. The question is in the URL, so it can be shared. */
import { Alert, Autocomplete, Button, Group, SimpleGrid, Stack, Text } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { type JSX, useState } from 'react';
import { useLocation, useSearchParams } from 'react-router';
import { type PermissionQuery, type PermissionResult } from '../../../cluster-api/contract.ts';
import { policyOf, prefixCondition } from '../policy/templates.ts';
import { ACTION_NAMES, warningsOf } from '../policy/warnings.ts';
import { useConsole } from '../session/context.ts';
import { bucketArn, objectArn } from '../session/permissions.ts';
import { StatusBadge } from '../ui/badges.tsx';
import { CodeBlock } from '../ui/copy.tsx';
import { Page, Section } from '../ui/page.tsx';
import { ErrorAlert, Loading } from '../ui/states.tsx';
import { splitLocation } from '../ui/typed-paths.ts';
import { UserText } from '../ui/user-text.tsx';
import { useBuckets } from './give-key.tsx';
import { fieldOf, listCall, useListing, useMay } from './iam.ts';
import { Note, Row, Rows } from './parts.tsx';
import { MAX_OPTIONS } from './relations.tsx';

const COMMON_ACTIONS = ['GetObject', 'PutObject', 'DeleteObject', 'ListBucket', 'ListAllMyBuckets', 'CreateBucket'].map(
  (name) => `s3:${name}`,
);
const ACTIONS = [...new Set([...COMMON_ACTIONS, ...ACTION_NAMES])];
const VERDICTS = {
  allow: { tone: 'good', overall: 'Allowed', alone: 'Allows' },
  'explicit-deny': { tone: 'critical', overall: 'Explicitly denied', alone: 'Denies' },
  'implicit-deny': { tone: 'neutral', overall: 'Not allowed', alone: 'No matching statement' },
} as const satisfies Record<PermissionResult['outcome'], object>;

/** `principal` is an ARN, or empty for the signed-in user. */
type Question = { readonly action: string; readonly resource: string; readonly principal: string };

function arnOf(typed: string): string {
  const resource = typed.trim();
  if (resource === '' || resource === '*') return '*';
  if (resource.startsWith('arn:')) return typed.trimStart();
  const { bucket, path } = splitLocation(typed);
  return path === '' && !resource.endsWith('/') ? bucketArn(bucket) : objectArn(bucket, path);
}

/** A listing is authorized on the bucket, with the folder as a condition key. The delimiter is that of the console and `aws s3 ls`. */
function permissionOf({ action, resource }: Question): PermissionQuery {
  const [, bucket, prefix] = /^(arn:aws:s3:::[^/]+)\/(.*)$/s.exec(resource) ?? [];
  if (bucket === undefined || prefix === undefined || !/^s3:ListBucket(Versions)?$/i.test(action)) return { action, resource };
  return { action, resource: bucket, context: { 's3:prefix': prefix, 's3:delimiter': '/' } };
}

/** A folder stands for the objects in it. A key is no variable, whatever it contains. */
function statementFor({ action, resource, context }: PermissionQuery): object {
  const Resource = resource.replace(/\$(?=\{)/g, () => `\${$}`).replace(/^arn:aws:s3:::.*\/$/s, '$&*');
  return { Effect: 'Allow', Action: action, Resource, ...prefixCondition(context?.['s3:prefix'] ?? '') };
}

export function ExplainPage(): JSX.Element {
  const [parameters, setParameters] = useSearchParams();
  const { key, search } = useLocation();
  const [action = '', resource = '', principal = ''] = ['action', 'resource', 'principal'].map((name) => parameters.get(name) ?? '');
  return (
    <Page title="Check access" description="Find out whether a request is allowed, and which policy decides it.">
      <QuestionForm key={search} initial={{ action, resource, principal }} onAsk={setParameters} />
      {action !== '' && <Answer question={{ action, resource: arnOf(resource), principal }} attempt={key} />}
    </Page>
  );
}

function QuestionForm({ initial, onAsk }: { readonly initial: Question; readonly onAsk: (question: Question) => void }): JSX.Element {
  const iam = `arn:aws:iam::${useConsole().session.identity.account}:`;
  const [action, setAction] = useState(initial.action);
  const [resource, setResource] = useState(initial.resource);
  const [principal, setPrincipal] = useState(initial.principal.replace(iam, ''));
  const buckets = useBuckets().map(({ name }) => name);
  const maySimulate = useMay('SimulatePrincipalPolicy', `${iam}user/*`);
  const who = principal.trim();
  const principalArn = who === '' || who.startsWith('arn:') ? who : `${iam}${who.includes('/') ? '' : 'user/'}${who}`;
  return (
    <Section>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          onAsk({ action: action.trim(), resource, principal: principalArn });
        }}
      >
        <SimpleGrid cols={{ base: 1, md: maySimulate ? 3 : 2 }}>
          <Autocomplete
            label="Action"
            description="As policies name it"
            placeholder="s3:GetObject"
            data={ACTIONS}
            value={action}
            onChange={setAction}
          />
          <Autocomplete
            label="Resource"
            description="A bucket, bucket/key, bucket/folder/, or an ARN"
            placeholder="*"
            limit={MAX_OPTIONS}
            data={buckets}
            value={resource}
            onChange={setResource}
          />
          {(maySimulate || initial.principal !== '') && <PrincipalInput iam={iam} value={principal} onChange={setPrincipal} />}
        </SimpleGrid>
        <Button type="submit" mt="md" disabled={action.trim() === ''}>
          Check
        </Button>
      </form>
    </Section>
  );
}

function PrincipalInput({
  iam,
  value,
  onChange,
}: {
  readonly iam: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}): JSX.Element {
  const names = [...useListing(listCall('user')).items, ...useListing(listCall('role')).items].map((item) =>
    fieldOf(item, 'Arn').replace(iam, ''),
  );
  return (
    <Autocomplete
      label="User or role"
      description="Leave empty to check your own access"
      limit={MAX_OPTIONS}
      data={names}
      value={value}
      onChange={onChange}
    />
  );
}

/** `attempt` changes whenever the user asks again. */
function Answer({ question, attempt }: { readonly question: Question; readonly attempt: string }): JSX.Element {
  const { api, session } = useConsole();
  const { action, resource, principal } = question;
  const permission = permissionOf(question);
  const input = { Permissions: [permission], Explain: true, ...(principal === '' ? {} : { PrincipalArn: principal }) };
  const { data, error } = useQuery({
    queryKey: ['explanation', input, attempt],
    gcTime: 0,
    queryFn: () => api.call('GetPermissions', input),
  });
  const result = data?.results[0];
  if (result === undefined) return error === null ? <Loading /> : <ErrorAlert error={error} />;
  const { outcome, reason, policies = [] } = result;
  const allowing = policyOf([statementFor(permission)]);
  // The evaluator also decides about requests that cannot exist.
  const warnings = warningsOf(allowing, session.identity.account).map((warning) => warning.replace(/^Statement 1: /, ''));
  return (
    <>
      {warnings.map((warning) => (
        <Alert key={warning} color="yellow" p="sm">
          <UserText>{warning}</UserText>
        </Alert>
      ))}
      <Section title="Decision">
        <Stack gap="xs" role="status">
          <Group gap="xs">
            <StatusBadge tone={outcome === 'implicit-deny' ? 'warning' : VERDICTS[outcome].tone}>{VERDICTS[outcome].overall}</StatusBadge>
            <Text size="sm" c="dimmed">
              <UserText>{`${action} on ${resource} for ${principal || session.identity.arn}`}</UserText>
            </Text>
          </Group>
          <Text>
            <UserText>{reason}</UserText>
          </Text>
          {outcome === 'explicit-deny' && <Text>No Allow overrides a Deny. The denying statement must be narrowed or removed.</Text>}
        </Stack>
      </Section>
      <Section title="Policies" description="The decision of each policy in isolation." isFlush>
        {policies.length === 0 && <Note>No policy applies.</Note>}
        <Rows>
          {policies.map(({ name, source, outcome: own }) => (
            <Row key={`${source} ${name}`} actions={<StatusBadge tone={VERDICTS[own].tone}>{VERDICTS[own].alone}</StatusBadge>}>
              <Text size="sm" fw={500}>
                <UserText>{name}</UserText>
              </Text>
              <Text size="sm" c="dimmed">
                <UserText>{source}</UserText>
              </Text>
            </Row>
          ))}
        </Rows>
      </Section>
      {outcome === 'implicit-deny' && warnings.length === 0 && (
        <Section
          title="A policy that would allow it"
          description={`An administrator can add it to the user or role as an inline policy.${/[*?]/.test(action + permission.resource) ? ' In a policy, * and ? are wildcards, so it allows every request that matches.' : ''}`}
        >
          <CodeBlock code={allowing} label="policy" />
        </Section>
      )}
    </>
  );
}
