/** Which conditions keep the strangers of an OpenID provider out of a role, and what happens to stored roles without one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createAdminServer } from '../../../node/admin/server.ts';
import { findRole } from '../../../node/iam/find.ts';
import { withEntity } from '../../../node/identity/identities.ts';
import { unrestrictedRoles } from '../../../node/identity/unrestricted-roles.ts';
import { assess } from '../../../node/overview/assess.ts';
import { readNewTrustPolicy } from '../../../node/policy/federated-trust.ts';
import { nodeState, TOKEN } from '../admin/node-fixture.ts';
import { memoryIam } from '../iam/iam-fixture.ts';
import { healthyCluster, withReport } from '../overview/observations.ts';

const arnOf = (provider: string): string => `arn:aws:iam::123456789012:oidc-provider/${provider}`;
const ALLOW = { Effect: 'Allow', Principal: { Federated: arnOf('id.example.com/a') }, Action: 'sts:AssumeRoleWithWebIdentity' };
const policyOf = (...Statement: readonly object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });
const on = (operator: string, claim: string, value: unknown): object => ({ [operator]: { [`id.example.com/a:${claim}`]: value } });
const RESTRICTED = { ...ALLOW, Condition: on('StringEquals', 'sub', 'ada') };
const REFUSAL = /needs a condition on a claim that identifies the caller/;

test('a condition that strangers can meet is refused', () => {
  const anyone = ['*', '?*', '*:*', 'repo:*', 'repo*', 'repo:*/*', 'repo:*:ref:refs/heads/main', '*:ref:refs/heads/main', 'project_path:*'];
  const conditions = [
    {},
    ...['aud', 'AUD', 'oaud', 'azp', 'iss', 'email_verified'].map((claim) => on('StringEquals', claim, 'openlake')),
    ...[...anyone, 'system:serviceaccount:*', 'system:*', ['repo:ml/train:*', '*']].map((value) => on('StringLike', 'sub', value)),
    ...['StringNotEquals', 'StringNotLike', 'ForAnyValue:StringNotEquals'].map((operator) => on(operator, 'sub', 'eve')),
    ...['StringEqualsIfExists', 'ForAllValues:StringEquals', 'ForAnyValue:StringLikeIfExists'].map((operator) =>
      on(operator, 'team', 'ml'),
    ),
    { ...on('ForAllValues:StringEquals', 'groups', 'ml'), ...on('Null', 'groups', 'true') },
    { ...on('StringEqualsIfExists', 'team', 'ml'), ...on('Null', 'sub', 'false') },
    on('StringLike', 'email', '*@*.*'),
    on('StringEquals', 'sub', `\${aws:UserAgent}`),
    on('Null', 'sub', 'false'),
    on('Bool', 'email_verified', 'true'),
    on('NumericGreaterThan', 'repository_id', 0),
    { StringEquals: { 'sts:RoleSessionName': 'job', 'other.example.com:sub': 'ada' } },
  ];
  for (const Condition of conditions)
    assert.throws(() => readNewTrustPolicy(policyOf({ ...ALLOW, Condition })), REFUSAL, JSON.stringify(Condition));
});

test('every statement that lets a token in needs its own condition, for each provider', () => {
  const open = [
    ALLOW,
    { ...ALLOW, Action: 'sts:*' },
    { ...ALLOW, Action: undefined, NotAction: 'sts:TagSession' },
    { ...RESTRICTED, Principal: { Federated: [arnOf('id.example.com/a'), arnOf('other.example.com')] } },
  ];
  for (const statement of open)
    assert.throws(() => readNewTrustPolicy(policyOf(RESTRICTED, statement)), { message: REFUSAL, detail: /^Statement 2 / });
  assert.equal(readNewTrustPolicy(policyOf({ ...ALLOW, Effect: 'Deny' }, { ...ALLOW, Action: 'sts:TagSession' })).length, 2);
});

test('a condition that names the callers is accepted', () => {
  const subjects = ['repo:ml/*', 'project_path:ml/train:*', 'system:serviceaccount:ml:*', 'system:serviceaccount:*:trainer', 'repo', 'ada'];
  const conditions = [
    ...subjects.map((value) => on('StringLike', 'sub', value)),
    on('StringEquals', 'Sub', '*'),
    on('StringLike', 'email', '*@example.com'),
    on('ForAnyValue:StringEquals', 'groups', ['ml', 'vision']),
    on('NumericEquals', 'repository_owner_id', 7),
    { ...on('ForAllValues:StringEquals', 'groups', 'ml'), ...on('Null', 'groups', 'false') },
    { ...on('StringEquals', 'repository_owner', 'ml'), ...on('StringLike', 'sub', '*') },
  ];
  for (const Condition of conditions) assert.equal(readNewTrustPolicy(policyOf({ ...ALLOW, Condition })).length, 1);
});

test('IAM stores no such policy, and the status names a stored one until it has a condition', async () => {
  const { call, refusal, identities } = memoryIam();
  assert.match(await refusal('CreateRole', { RoleName: 'ci', AssumeRolePolicyDocument: policyOf(ALLOW) }), /^400 MalformedPolicyDocument/);
  for (const RoleName of ['ci', 'safe']) await call('CreateRole', { RoleName, AssumeRolePolicyDocument: policyOf(RESTRICTED) });
  assert.match(await refusal('UpdateAssumeRolePolicy', { RoleName: 'ci', PolicyDocument: policyOf(ALLOW) }), REFUSAL);

  await identities.change((known) => ({ identities: withEntity(known, 'roles', { ...findRole(known, 'ci'), trust: policyOf(ALLOW) }) }));
  await call('UpdateRole', { RoleName: 'ci', Description: 'its other settings can change' });
  const names = unrestrictedRoles(await identities.read());
  const server = await createAdminServer(nodeState({ unrestrictedRoles: () => names }));
  const info = await server.inject({ url: '/v1/info', headers: { authorization: `Bearer ${TOKEN}` } });
  assert.deepEqual(info.json().unrestrictedRoles, ['ci']);
  const { problems } = assess(withReport(healthyCluster(4, 1, { data: 2, parity: 2 }), 2, { unrestrictedRoles: [...names] }));
  assert.deepEqual(
    problems.map(({ title }) => title),
    ['Any token of an OpenID provider can assume the role ci'],
  );

  await call('UpdateAssumeRolePolicy', { RoleName: 'ci', PolicyDocument: policyOf(RESTRICTED) });
  assert.deepEqual(unrestrictedRoles(await identities.read()), []);
});
