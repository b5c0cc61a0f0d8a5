/** Who can assume a role, and the content and limits of temporary credentials. The data plane evaluates the policies. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findRole } from '../../../node/iam/find.ts';
import { findNamed, withEntity } from '../../../node/identity/identities.ts';
import { signSession } from '../../../node/identity/session-token.ts';
import { readSource } from '../../architecture/sources.ts';
import { tokenMaker } from '../identity/web-token-maker.ts';
import { ACCOUNT, type MemoryIam, memoryIam, OWNER_SECRET, type Result, type Sender } from './iam-fixture.ts';

const arn = (rest: string): string => `arn:aws:iam::${ACCOUNT}:${rest}`;
const TAKE = { RoleArn: arn('role/ci'), RoleSessionName: 'build-7' };
const OWN_POLICY = 'allow\naction sts:assumerole\nresource *\n';

const sender = (principal: string, rules = '', more: Partial<Sender> = {}): Sender => {
  const contextEntries = ['aws:sourceip', '192.0.2.1', 'aws:principalarn', arn(principal.replace(' ', '/'))];
  return { principal, terms: { identity: rules, principal, contextEntries }, accessKey: 'AKIAALICE', ...more };
};
const trust = (Principal: object, fields: object = {}): object => ({ Effect: 'Allow', Principal, Action: 'sts:AssumeRole', ...fields });

async function trusting(iam: MemoryIam, ...Statement: readonly object[]): Promise<void> {
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await iam.call('UpdateAssumeRolePolicy', { RoleName: 'ci', PolicyDocument });
}

async function iamWithRole(fetchKeys?: Parameters<typeof memoryIam>[0]): Promise<MemoryIam> {
  const iam = memoryIam(fetchKeys);
  for (const UserName of ['alice', 'bob']) await iam.call('CreateUser', { UserName });
  const AssumeRolePolicyDocument = JSON.stringify({ Statement: trust({ AWS: arn('user/alice') }) });
  await iam.call('CreateRole', { RoleName: 'ci', AssumeRolePolicyDocument, MaxSessionDuration: '7200' });
  return iam;
}

/** What a token says, if its keys belong together. */
function textOf(credentials: Result): string {
  const token = String(credentials['SessionToken']);
  const text = Buffer.from(token.split('.')[0] ?? '', 'base64').toString();
  const [record = '', , untilSeconds] = text.split('\n').map((line) => line.replace(/^\w+ /, ''));
  const id = /^id (.*)$/m.exec(text)?.[1];
  const source = /^source (.*)$/m.exec(text)?.[1];
  const limits = /\nlimited\n(.*)$/s.exec(text)?.[1];
  const session = { record, id, untilSeconds: Number(untilSeconds), name: /^name (.*)$/m.exec(text)?.[1], source, limits };
  const keys = signSession(session, String(credentials['AccessKeyId']), OWNER_SECRET);
  assert.deepEqual([keys.token, keys.secretKey], [token, credentials['SecretAccessKey']]);
  assert.equal(Date.parse(String(credentials['Expiration'])), Number(untilSeconds) * 1000);
  return text
    .replace(/^key .*$/m, '')
    .replace(/^source .*\n/m, '')
    .replace(/^until .*$/m, `for ${Math.round((Number(untilSeconds) - Date.now() / 1000) / 60)} minutes`);
}

test('a user whom the role trusts gets keys of it', async () => {
  const { call, refusal } = await iamWithRole();
  const { AssumedRoleUser: user, Credentials: keys } = await call('AssumeRole', TAKE, sender('user alice'));
  const { RoleId: id } = (await call('GetRole', { RoleName: 'ci' }))['Role'] as Result;
  const ownArn = `arn:aws:sts::${ACCOUNT}:assumed-role/ci/build-7`;
  assert.deepEqual(user, { AssumedRoleId: `${id}:build-7`, Arn: ownArn });
  assert.equal(textOf(keys as Result), `record role.ci\n\nfor 60 minutes\nid ${id}\nname build-7\n`);

  const identity = await call('GetCallerIdentity', {}, sender('role ci', '', { session: 'build-7' }));
  assert.deepEqual(identity, { Arn: ownArn, UserId: `${id}:build-7`, Account: ACCOUNT });
  const reason = `is not authorized to perform: sts:AssumeRole on resource: ${TAKE.RoleArn}`;
  assert.equal(await refusal('AssumeRole', TAKE, sender('user bob', OWN_POLICY)), `403 AccessDenied: User: ${arn('user/bob')} ${reason}`);
  assert.match(await refusal('AssumeRole', { ...TAKE, RoleArn: arn('role/none') }, sender('user alice')), /^403 AccessDenied/);
  assert.equal(await refusal('AssumeRole', TAKE), '403 AccessDenied: Roles may not be assumed by root accounts.');
});

test('trust in the account lets those in whose own policies allow it', async () => {
  const iam = await iamWithRole();
  const may = async (who: Sender, words = {}): Promise<boolean> =>
    await iam.call('AssumeRole', { ...TAKE, ...words }, who).then(
      () => true,
      () => false,
    );
  for (const AWS of [arn('root'), ACCOUNT]) {
    await trusting(iam, trust({ AWS }));
    assert.deepEqual([await may(sender('user bob')), await may(sender('user bob', OWN_POLICY))], [false, true], AWS);
  }
  await trusting(iam, trust({ AWS: '*' }));
  assert.ok(await may(sender('user bob')));
  assert.ok(!(await may(sender('user bob', OWN_POLICY.replace('allow', 'deny')))), 'their own policy denies it');
  const limited = sender('user bob');
  assert.ok(!(await may({ ...limited, terms: { ...limited.terms, session: 'allow\naction s3:*\nresource *\n' } as never })));
  await trusting(iam, trust({ AWS: '*' }), trust({ AWS: arn('root') }, { Effect: 'Deny' }));
  assert.ok(!(await may(sender('user bob', OWN_POLICY))), 'the role denies it to the account');
  await trusting(iam, trust({ AWS: arn('role/ci') }));
  assert.deepEqual([await may(sender('role ci')), await may(sender('user bob', OWN_POLICY))], [true, false]);

  const Condition = {
    StringEquals: { 'sts:ExternalId': 'x1' },
    IpAddress: { 'aws:SourceIp': '192.0.2.0/24' },
    ArnLike: { 'aws:PrincipalArn': 'arn:aws:iam::*:user/b*' },
  };
  await trusting(iam, trust({ AWS: '*' }, { Condition }));
  assert.ok(await may(sender('user bob'), { ExternalId: 'x1' }));
  assert.ok(!(await may(sender('user bob'), { ExternalId: 'x2' })));
  assert.ok(!(await may(sender('user bob'))));
  assert.ok(!(await may(sender('user alice'), { ExternalId: 'x1' })));
});

const sessionOf = (role: string): string => `arn:aws:sts::${ACCOUNT}:assumed-role/${role}`;

test('a trust policy can name only principals that exist', async () => {
  const { call, refusal } = await iamWithRole();
  const update = (AWS: string) => ({
    RoleName: 'ci',
    PolicyDocument: JSON.stringify({ Statement: trust({ AWS: [arn('user/bob'), AWS] }) }),
  });
  const wrong = ['user/carol', 'user/staff/alice', 'user/Alice', 'user/*', 'role/none', 'group/team'].map(arn);
  for (const name of [...wrong, sessionOf('none/job'), sessionOf('ci/*'), 'arn:aws:iam::111111111111:root', 'alice', 'constructor']) {
    const expected = `400 MalformedPolicyDocument: Invalid principal in policy: "AWS":"${name}"`;
    assert.equal(await refusal('UpdateAssumeRolePolicy', update(name)), expected);
  }
  await call('UpdateAssumeRolePolicy', update(sessionOf('ci/job')));
  await call('AssumeRole', TAKE, sender('role ci', '', { session: 'job' }));
  assert.match(await refusal('AssumeRole', TAKE, sender('role ci', '', { session: 'other' })), /^403 AccessDenied/);
});

for (const isBound of [true, false]) {
  test(`a trust policy ${isBound ? 'with' : 'of a release without'} bindings follows its user, and not the name`, async () => {
    const { call, refusal, identities } = memoryIam();
    const { UserId: id } = (await call('CreateUser', { UserName: 'alice' }))['User'] as Result;
    await call('CreateRole', {
      RoleName: 'ci',
      AssumeRolePolicyDocument: JSON.stringify({ Statement: trust({ AWS: arn('user/alice') }) }),
    });
    await identities.change((known) => {
      const { trustBindings: _, ...unbound } = findRole(known, 'ci');
      const { legacyName: _name, ...alice } = findNamed(known.users, 'alice') ?? assert.fail();
      return { identities: isBound ? known : withEntity(withEntity(known, 'users', alice), 'roles', unbound) };
    });
    const trusted = async (): Promise<string> => {
      const { AssumeRolePolicyDocument: document } = (await call('GetRole', { RoleName: 'ci' }))['Role'] as Result;
      return JSON.parse(decodeURIComponent(String(document))).Statement.Principal.AWS;
    };
    await call('UpdateUser', { UserName: 'alice', NewUserName: 'ann' });
    await call('UpdateUser', { UserName: 'ann', NewPath: '/staff/' });
    await call('CreateUser', { UserName: 'alice' });
    await call('AssumeRole', TAKE, sender('user ann'));
    assert.match(await refusal('AssumeRole', TAKE, sender('user alice')), /^403 AccessDenied/);
    assert.equal(await trusted(), arn('user/staff/ann'));
    await call('DeleteUser', { UserName: 'ann' });
    assert.match(await refusal('AssumeRole', TAKE, sender('user alice')), /^403 AccessDenied/);
    assert.equal(await trusted(), isBound ? id : 'AIDA00000000000000000');
  });
}

test('a session is as long and as mighty as it was asked for, within what the role allows', async () => {
  const { call, refusal } = await iamWithRole();
  const alice = sender('user alice');
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement: { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' } });
  const limits = { Policy, 'PolicyArns.member.1.arn': 'arn:aws:iam::aws:policy/AmazonS3FullAccess' };
  const { Credentials: keys, PackedPolicySize: size } = await call('AssumeRole', { ...TAKE, ...limits, DurationSeconds: '7200' }, alice);
  assert.match(
    textOf(keys as Result),
    /^record role\.ci\n\nfor 120 minutes\nid AROA\w+\nname build-7\nlimited\nallow\naction s3:getobject\n.*action s3:\*\n/s,
  );
  assert.ok(Number(size) > 0 && Number(size) < 20);

  const tooLong = '400 ValidationError: The requested DurationSeconds exceeds';
  const take = async (words: Readonly<Record<string, string>>, who = alice): Promise<string> =>
    await refusal('AssumeRole', { ...TAKE, ...words }, who);
  assert.equal(await take({ DurationSeconds: '7201' }), `${tooLong} the MaxSessionDuration set for this role.`);
  assert.match(await take({ DurationSeconds: '60' }), /^400 ValidationError: .*greater than or equal to 900/);
  assert.match(await take({ RoleSessionName: 'a b' }), /^400 ValidationError: .*roleSessionName/);
  assert.match(await take({ Policy: '{}' }), /^400 MalformedPolicyDocument/);
  assert.match(await take({ 'Tags.member.1.Key': 'a' }), /^400 InvalidInput: .* Tags.member.1.Key is not implemented here/);
});

test('the root user gets temporary credentials too, for an hour at most', async () => {
  const { call } = await iamWithRole();
  for (const [DurationSeconds, minutes] of [
    ['900', 15],
    ['43200', 60],
  ] as const) {
    const { Credentials: keys } = await call('GetSessionToken', { DurationSeconds });
    assert.equal(textOf(keys as Result), `record root\n\nfor ${minutes} minutes\n`);
  }
});

test('a user gets temporary credentials with their own permissions', async () => {
  const { call, refusal } = await iamWithRole();
  const { Credentials: keys } = await call('GetSessionToken', {}, sender('user alice'));
  assert.equal(textOf(keys as Result), 'record key.AKIAALICE\n\nfor 720 minutes\n');
  const again = await refusal('GetSessionToken', {}, sender('user alice', '', { session: '' }));
  assert.equal(again, '403 AccessDenied: Cannot call GetSessionToken with session credentials');
});

test('only temporary credentials of a role can create access keys', async () => {
  const { call, refusal } = await iamWithRole();
  const [all, words] = ['allow\naction iam:*\nresource *\n', { UserName: 'alice' }];
  for (const principal of ['root', 'user alice']) {
    assert.match(await refusal('CreateAccessKey', words, sender(principal, all, { session: '' })), /^403 InvalidClientTokenId/);
    await call('GetCallerIdentity', {}, sender(principal, all, { session: '' }));
  }
  await call('AssumeRole', TAKE, sender('user alice', '', { session: '' }));
  await call('CreateAccessKey', words, sender('role ci', all, { session: 'today' }));
});

test('the token of an OpenID provider is exchanged for keys of a role that trusts it', async (context) => {
  const issuer = 'https://id.example.com/realms/A';
  const [first, second, foreign] = [await tokenMaker(issuer), await tokenMaker(issuer, 'second'), await tokenMaker(issuer)];
  let keys = first.keys;
  let fetched = 0;
  const iam = await iamWithRole((url) => {
    assert.equal(url, issuer);
    fetched += 1;
    return keys === '' ? Promise.reject(new Error('refused')) : Promise.resolve(keys);
  });
  const nobody = sender('anonymous');
  const take = async (WebIdentityToken: string): Promise<string> =>
    await iam.refusal('AssumeRoleWithWebIdentity', { ...TAKE, WebIdentityToken }, nobody);
  assert.equal(await take(await first.token()), `400 InvalidIdentityToken: No OpenIDConnect provider found in your account for ${issuer}`);
  const { OpenIDConnectProviderArn: provider } = await iam.call('CreateOpenIDConnectProvider', {
    Url: issuer,
    'ClientIDList.member.1': 'openlake',
  });
  const denied = '403 AccessDenied: Not authorized to perform sts:AssumeRoleWithWebIdentity';
  assert.equal(await take(await first.token()), denied);

  const isTrainer = { 'id.example.com/realms/A:sub': 'system:serviceaccount:ml:trainer', 'id.example.com/realms/A:aud': 'openlake' };
  const fields = { Action: 'sts:AssumeRoleWithWebIdentity', Condition: { StringEquals: isTrainer } };
  await trusting(iam, trust({ Federated: String(provider) }, fields));
  const WebIdentityToken = await first.token();
  const { Credentials: credentials, ...rest } = await iam.call('AssumeRoleWithWebIdentity', { ...TAKE, WebIdentityToken }, nobody);
  assert.match(textOf(credentials as Result), /^record role\.ci\n\nfor 60 minutes\nid AROA\w+\nname build-7\n$/);
  assert.equal(rest['SubjectFromWebIdentityToken'], 'system:serviceaccount:ml:trainer');
  assert.deepEqual([rest['Audience'], rest['Provider']], ['openlake', issuer]);

  assert.equal(await take(await first.token({ sub: 'system:serviceaccount:ml:other' })), denied);
  assert.equal(await take(await first.token({ sub: 'other', Sub: 'system:serviceaccount:ml:trainer' })), denied);
  assert.equal(await take(await first.token({ aud: 'other' })), '400 InvalidIdentityToken: Incorrect token audience');
  assert.equal(await take(await first.token({ exp: 1000 })), '400 ExpiredTokenException: Token expired');
  const [head, , signature] = WebIdentityToken.split('.');
  const [, changed] = (await first.token({ sub: 'system:serviceaccount:ml:trainer2' })).split('.');
  const invalid = '400 InvalidIdentityToken: The web identity token that was passed could not be validated';
  for (const token of [await foreign.token(), [head, changed, signature].join('.'), 'none', `${head}.${changed}.`]) {
    assert.equal(await take(token), invalid, token);
  }
  assert.equal(fetched, 1, 'the keys are remembered');
  keys = second.keys;
  assert.equal(await take(await second.token()), invalid, 'fetched a moment ago');
  context.mock.timers.enable({ apis: ['Date'], now: Date.now() + 11_000 });
  await iam.call('AssumeRoleWithWebIdentity', { ...TAKE, WebIdentityToken: await second.token() }, nobody);
  assert.equal(fetched, 2, 'a token with a new key has them fetched again');
  await trusting(iam, trust({ Federated: String(provider) }, fields), trust({ AWS: '*' }, { Effect: 'Deny', Action: 'sts:*' }));
  assert.equal(await take(await second.token()), denied, 'denied to everybody');
  await trusting(iam, trust({ AWS: '*' }, { Action: 'sts:*' }));
  assert.equal(await take(await second.token()), denied, 'allowed to those who have keys');
  keys = '';
  context.mock.timers.setTime(Date.now() + 3_601_000);
  assert.equal(await take(await second.token()), '400 IDPCommunicationError: Error communicating with the identity provider');
});

test("the manual's condition for each provider accepts its ID token, and only that of a member", async () => {
  const email = 'ada@example.com';
  const providers = [
    ['Dex, Keycloak', 'https://dex.example.com', { email, email_verified: true }, { email, email_verified: false }],
    ['Entra ID', 'https://login.microsoftonline.com/0a1b-2c3d/v2.0', { email, ver: '2.0', roles: ['other', 'analyst'] }, { email }],
    ['Okta', 'https://example.okta.com/oauth2/default', { email, ver: 1, groups: ['Everyone', 'analysts'] }, { groups: ['Everyone'] }],
  ] as const;
  const rows = readSource('docs/operating/users.md').split('\n');
  for (const [name, Url, member, outsider] of providers) {
    const maker = await tokenMaker(Url);
    const iam = await iamWithRole(() => Promise.resolve(maker.keys));
    const registered = await iam.call('CreateOpenIDConnectProvider', { Url, 'ClientIDList.member.1': 'openlake' });
    const [, condition = ''] = /`(\{.*\})` \|$/.exec(rows.find((row) => row.startsWith(`| ${name} |`)) ?? '') ?? [];
    const Condition = JSON.parse(condition.replaceAll('ISSUER', Url.replace('https://', ''))) as object;
    const principal = { Federated: String(registered['OpenIDConnectProviderArn']) };
    await trusting(iam, trust(principal, { Action: 'sts:AssumeRoleWithWebIdentity', Condition }));
    const request = async (claims: object) => ({ ...TAKE, WebIdentityToken: await maker.token({ ...claims }) });
    await iam.call('AssumeRoleWithWebIdentity', await request(member), sender('anonymous'));
    assert.match(await iam.refusal('AssumeRoleWithWebIdentity', await request(outsider), sender('anonymous')), /^403 AccessDenied/, name);
  }
});
