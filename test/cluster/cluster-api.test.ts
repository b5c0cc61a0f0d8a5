/** The cluster API on real nodes, and the cross-origin requests of the console. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, test } from 'node:test';
import { CLUSTER_API_VERSION, type ClusterApi, type PermissionQuery } from '../../node/cluster-api/contract.ts';
import { accountIdOf } from '../../node/policy/account-id.ts';
import { until } from '../node/engine/node-process.ts';
import { fourNodes } from './four-nodes.ts';
import { policyOf, textIn } from './iam-requests.ts';
import { type Parts, type Reply, rawClient } from './signed-request.ts';
import type { Keys } from './users-page.ts';

type Words = Readonly<Record<string, unknown>>;

const cluster = await fourNodes({ log: { level: 'info', access_log: 'changes', access_log_bucket: 'logs', delivery_seconds: 1 } });
after(() => cluster[Symbol.asyncDispose]());
const { root, config } = cluster;
const iamArn = (name: string): string => `arn:aws:iam::${accountIdOf(config.cluster.id)}:${name}`;
const s3Arn = (name: string): string => `arn:aws:s3:::${name}`;

async function send(keys: Keys, line: string, parts: Parts = {}): Promise<Reply> {
  const [method = '', path = '', query] = line.split(/[ ?]/);
  const token = keys.session_token === undefined ? {} : { 'x-amz-security-token': keys.session_token };
  using client = rawClient(cluster.envOf(keys));
  return await client.send(method, path, { ...parts, ...(query === undefined ? {} : { query }), headers: { ...parts.headers, ...token } });
}

function post(keys: Keys, words: Words, parts: Parts = {}): Promise<Reply> {
  const texts = Object.entries(words).map(([name, value]) => [name, typeof value === 'string' ? value : JSON.stringify(value)]);
  const body = new URLSearchParams(Object.fromEntries(texts)).toString();
  const headers = { 'content-type': 'application/x-www-form-urlencoded', ...parts.headers };
  return send(keys, 'POST /', { service: 'iam', ...parts, body, headers, payload: createHash('sha256').update(body).digest('hex') });
}

const iam = (keys: Keys, Action: string, words: Words = {}): Promise<Reply> => post(keys, { Action, Version: '2010-05-08', ...words });
const sts = (keys: Keys, Action: string, words: Words = {}): Promise<Reply> =>
  post(keys, { Action, Version: '2011-06-15', ...words }, { service: 'sts' });

async function succeeded(request: Promise<Reply>): Promise<string> {
  const { status, body } = await request;
  assert.ok(status < 300, `${status} ${body}`);
  return body.toString();
}

async function call<Name extends keyof ClusterApi>(keys: Keys, Action: Name, input: ClusterApi[Name]['input']) {
  return JSON.parse(await succeeded(post(keys, { Action, Version: CLUSTER_API_VERSION, ...input }))) as ClusterApi[Name]['output'];
}

async function refusal(keys: Keys, Action: string, words: Words = {}, parts: Parts = {}): Promise<string> {
  const { status, body } = await post(keys, { Action, Version: CLUSTER_API_VERSION, ...words }, parts);
  const { code, message } = JSON.parse(body.toString()) as Words;
  return `${status} ${code}: ${message}`;
}

function keysOf(xml: string): Keys {
  const token = textIn(xml, 'SessionToken');
  return { access_key: textIn(xml, 'AccessKeyId'), secret_key: textIn(xml, 'SecretAccessKey'), ...(token ? { session_token: token } : {}) };
}

async function createUser(UserName: string, ...Statement: readonly object[]): Promise<Keys> {
  await succeeded(iam(root, 'CreateUser', { UserName }));
  const PolicyDocument = { Version: '2012-10-17', Statement };
  if (Statement.length > 0) await succeeded(iam(root, 'PutUserPolicy', { UserName, PolicyName: `of-${UserName}`, PolicyDocument }));
  return keysOf(await succeeded(iam(root, 'CreateAccessKey', { UserName })));
}

const allow = (Action: string | readonly string[], Resource: string, more: object = {}) => ({ Effect: 'Allow', Action, Resource, ...more });

for (const bucket of ['logs', 'models', 'shared', 'homes', 'secret']) await succeeded(send(root, `PUT /${bucket}`));
for (const path of ['models/a', 'models/locked', 'shared/a', 'secret/a']) await succeeded(send(root, `PUT /${path}`, { body: 'abc' }));
await succeeded(send(root, 'PUT /shared/tagged', { body: 'abc', headers: { 'x-amz-tagging': 'open=yes' } }));
const alice = await createUser(
  'alice',
  allow('s3:*', s3Arn('models*')),
  allow('s3:ListBucket', s3Arn('homes'), { Condition: { StringLike: { 's3:prefix': `\${aws:username}/*` } } }),
  allow('iam:GetUser', iamArn('user/alice')),
);
const nobody = await createUser('nobody');
const toAlice = { Principal: { AWS: iamArn('user/alice') } };
for (const [bucket, Statement] of Object.entries({
  models: [{ ...allow('s3:GetObject', s3Arn('models/locked')), Effect: 'Deny', Principal: '*' }],
  shared: [
    allow('s3:ListBucket', s3Arn('shared'), toAlice),
    allow('s3:GetObject', s3Arn('shared/*'), { ...toAlice, Condition: { StringEquals: { 's3:ExistingObjectTag/open': 'yes' } } }),
  ],
})) {
  await succeeded(send(root, `PUT /${bucket}?policy`, { body: JSON.stringify({ Version: '2012-10-17', Statement }) }));
}
const AssumeRolePolicyDocument = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', ...toAlice });
await succeeded(iam(root, 'CreateRole', { RoleName: 'trainer', AssumeRolePolicyDocument }));
await succeeded(iam(root, 'AttachRolePolicy', { RoleName: 'trainer', PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' }));
const assume = { RoleArn: iamArn('role/trainer'), RoleSessionName: 'test' };

test('GetClusterStatus needs its permission, which a managed policy grants', async () => {
  assert.equal((await call(root, 'GetClusterStatus', {})).nodes.length, 4);
  assert.match(await refusal(alice, 'GetClusterStatus'), /^403 AccessDenied: .*user\/alice .*openlake:GetClusterStatus/);
  const unsigned: Parts = { tamper: (headers) => delete headers['authorization'] };
  assert.match(await refusal(root, 'ListBucketUsage', {}, unsigned), /^403 MissingAuthenticationToken/);
  const watcher = await createUser('watcher');
  await succeeded(
    iam(root, 'AttachUserPolicy', { UserName: 'watcher', PolicyArn: 'arn:aws:iam::aws:policy/OpenLakeClusterReadOnlyAccess' }),
  );
  assert.equal((await call(watcher, 'GetClusterStatus', {})).nodes.length, 4);
  assert.equal((await call(watcher, 'ListBucketUsage', {})).buckets.filter(({ usage }) => usage !== null).length, 5);
});

const seenBy = async (keys: Keys, input = {}): Promise<string> =>
  (await call(keys, 'ListBucketUsage', input)).buckets.map(({ name, usage }) => (usage === null ? name : `${name}+`)).join(' ');

const named = async (keys: Keys, BucketName: string) => (await call(keys, 'ListBucketUsage', { BucketName })).buckets[0];

test('ListBucketUsage shows sizes, names or nothing, by what the caller may do', async () => {
  assert.equal(await seenBy(alice), 'homes models+ shared+');
  assert.equal(await seenBy(nobody), '');
  assert.equal(await seenBy(await createUser('lister', allow('s3:ListAllMyBuckets', '*'))), 'homes logs models secret shared');
  assert.equal(await seenBy(await createUser('dropper', allow('s3:PutObject', s3Arn('homes/in/*')))), 'homes');
  for (const BucketName of ['secret', 'missing', 'model', '.openlake']) assert.equal(await seenBy(alice, { BucketName }), '');
  const [models, shared, homes] = await Promise.all(['models', 'shared', 'homes'].map((name) => named(alice, name)));
  assert.deepEqual([models?.settings?.includes('policy'), models?.settings?.includes('lifecycle'), shared?.settings], [true, false, []]);
  assert.deepEqual([homes?.usage, homes?.versioning], [null, 'Off']);
  assert.deepEqual([shared?.usage?.objects, shared?.usage?.bytes], [2, 6]);
});

type Case = readonly [PermissionQuery, (keys: Keys) => Promise<Reply>];

const ofS3 = (action: string, name: string, line: string, context = {}): Case => [
  { action, resource: s3Arn(name), context },
  (keys) => send(keys, line),
];

test('GetPermissions agrees with real requests', async () => {
  const Policy = policyOf(allow(['s3:GetObject', 'iam:ListUsers'], '*'));
  const callers = {
    root,
    alice,
    nobody,
    "root's session": keysOf(await succeeded(sts(root, 'GetSessionToken'))),
    "alice's session": keysOf(await succeeded(sts(alice, 'GetSessionToken'))),
    role: keysOf(await succeeded(sts(alice, 'AssumeRole', assume))),
    'limited role': keysOf(await succeeded(sts(alice, 'AssumeRole', { ...assume, Policy }))),
  };
  const cases: readonly Case[] = [
    ...['models/a', 'models/locked', 'shared/a', 'shared/tagged', 'secret/a'].map((path) => ofS3('s3:GetObject', path, `GET /${path}`)),
    ...['shared', 'homes', '.openlake'].map((bucket) => ofS3('s3:ListBucket', bucket, `GET /${bucket}`)),
    ofS3('s3:ListBucket', 'homes', 'GET /homes?prefix=alice%2F', { 's3:prefix': 'alice/' }),
    ofS3('s3:PutObject', 'models/new', 'PUT /models/new'),
    [{ action: 's3:ListAllMyBuckets', resource: '*' }, (keys) => send(keys, 'GET /')],
    [{ action: 'iam:ListUsers', resource: '*' }, (keys) => iam(keys, 'ListUsers')],
    [{ action: 'iam:GetUser', resource: iamArn('user/alice') }, (keys) => iam(keys, 'GetUser', { UserName: 'alice' })],
    [{ action: 'sts:AssumeRole', resource: assume.RoleArn }, (keys) => sts(keys, 'AssumeRole', assume)],
    [{ action: 'sts:GetSessionToken', resource: '*' }, (keys) => sts(keys, 'GetSessionToken')],
    [{ action: 'sts:GetCallerIdentity', resource: '*' }, (keys) => sts(keys, 'GetCallerIdentity')],
    [
      { action: 'openlake:GetClusterStatus', resource: '*' },
      (keys) => post(keys, { Action: 'GetClusterStatus', Version: CLUSTER_API_VERSION }),
    ],
  ];
  const Permissions = cases.map(([query]) => query);
  for (const [name, keys] of Object.entries(callers)) {
    const { results } = await call(keys, 'GetPermissions', { Permissions });
    for (const [index, [query, request]] of cases.entries()) {
      assert.equal((await request(keys)).status, results[index]?.outcome === 'allow' ? 200 : 403, `${name}: ${JSON.stringify(query)}`);
    }
  }
  const simulated = await call(root, 'GetPermissions', { Permissions, PrincipalArn: iamArn('user/alice') });
  assert.deepEqual(simulated, await call(alice, 'GetPermissions', { Permissions }));
});

test('Explain names only the policies that apply, and simulating others needs a permission', async () => {
  const Permissions = ['models/locked', 'shared/a'].map((path) => ({ action: 's3:GetObject', resource: s3Arn(path) }));
  const explained = async (keys: Keys) =>
    (await call(keys, 'GetPermissions', { Permissions, Explain: true })).results.map(({ policies = [] }) =>
      policies.map(({ name, outcome }) => `${name} ${outcome}`),
    );
  assert.deepEqual(await explained(alice), [['of-alice allow', 'models explicit-deny'], ['of-alice implicit-deny']]);
  assert.deepEqual(await explained(nobody), [['models explicit-deny'], []]);
  for (const PrincipalArn of [iamArn('user/alice'), iamArn('user/missing')]) {
    assert.match(
      await refusal(nobody, 'GetPermissions', { Permissions, PrincipalArn }),
      /^403 AccessDenied: .*iam:SimulatePrincipalPolicy/,
    );
  }
  assert.match(await refusal(root, 'GetPermissions', { Permissions, PrincipalArn: iamArn('user/missing') }), /^404 NoSuchEntity/);
});

test('a Deny by tag applies to simulating a principal', async () => {
  await succeeded(iam(root, 'CreateUser', { UserName: 'hidden', 'Tags.member.1.Key': 'tier', 'Tags.member.1.Value': 'admin' }));
  const simulate = allow('iam:SimulatePrincipalPolicy', '*');
  const Condition = { StringEquals: { 'iam:ResourceTag/tier': 'admin' } };
  const auditor = await createUser('auditor', simulate, { ...simulate, Effect: 'Deny', Condition });
  await call(auditor, 'GetPermissions', { Permissions: [], PrincipalArn: iamArn('user/alice') });
  assert.match(await refusal(auditor, 'GetPermissions', { Permissions: [], PrincipalArn: iamArn('user/hidden') }), /^403 .*explicit deny/);
});

test('bad input is refused with the name of the parameter', async () => {
  const one = { action: 's3:GetObject', resource: '*' };
  for (const [words, expected] of [
    [{}, /Permissions is missing/],
    [{ Permissions: [{ ...one, action: 'GetObject' }] }, /Permissions\/0\/action/],
    [{ Permissions: Array.from({ length: 101 }, () => one) }, /up to 100/],
    [{ Permissions: [{ ...one, context: { 'aws:SourceIp': '10.0.0.1' } }] }, /aws:SourceIp/],
    [{ Permissions: [{ ...one, context: { 'aws:MultiFactorAuthPresent': 'true' } }] }, /aws:MultiFactorAuthPresent/],
    [{ Permissions: [{ ...one, context: { 'iam:ResourceTag/team': 'a' } }] }, /iam:ResourceTag/],
    [{ Permissions: [one], Explain: 'yes' }, /Explain is "yes"/],
    [{ Permissions: [one], Other: '1' }, /no parameter Other/],
  ] as const) {
    assert.match(await refusal(alice, 'GetPermissions', words), new RegExp(`^400 ValidationError: .*${expected.source}`));
  }
  assert.match(await refusal(alice, 'toString'), /^400 InvalidAction/);
});

const preflight = (from: string, names: string): Promise<Reply> =>
  send(root, 'OPTIONS /missing/key', {
    headers: { origin: from, 'access-control-request-method': 'PUT', 'access-control-request-headers': names },
  });

test('the console can read every response, and other pages remain subject to the CORS rules', async () => {
  const [origin, mark] = ['http://localhost:9080', 'x-openlake-console'];
  const headers = { origin, [mark]: '1' };
  const wrong = { ...alice, secret_key: 'wrong' };
  for (const [reply, status, allowed] of [
    [await preflight(origin, `authorization,${mark}`), 200, origin],
    [await preflight(origin, 'authorization'), 403, undefined],
    [await preflight('https://example.com', mark), 403, undefined],
    [await send(alice, 'GET /models/a', { headers }), 200, origin],
    [await send(wrong, 'GET /models', { headers }), 403, origin],
    [await post(alice, { Action: 'ListBucketUsage', Version: CLUSTER_API_VERSION }, { headers }), 200, origin],
    [await post(wrong, { Action: 'ListBucketUsage', Version: CLUSTER_API_VERSION }, { headers }), 403, origin],
    [await send(alice, 'GET /models/a', { headers: { origin } }), 200, undefined],
    [await send(alice, 'GET /models/a', { headers: { ...headers, origin: 'https://example.com' } }), 200, undefined],
  ] as const) {
    assert.deepEqual([reply.status, reply.headers['access-control-allow-origin']], [status, allowed], reply.body.toString());
    assert.equal(reply.headers['access-control-allow-credentials'], undefined);
  }
  const anonymous = await fetch(`${cluster.envOf(alice)['AWS_ENDPOINT_URL']}/models/a`, { headers });
  assert.equal(anonymous.headers.get('access-control-allow-origin'), null);
});

test('the audit log has no cluster API calls', async () => {
  await call(root, 'ListBucketUsage', {});
  await succeeded(iam(root, 'CreateGroup', { GroupName: 'last' }));
  let log = '';
  await until(async () => {
    const keys = [...(await succeeded(send(root, 'GET /logs'))).matchAll(/<Key>([^<]+)</g)];
    log = (await Promise.all(keys.map(([, key]) => succeeded(send(root, `GET /logs/${key}`))))).join('');
    return log.includes('CreateGroup');
  }, 'the last line was delivered');
  assert.doesNotMatch(log, /"operation":"(GetClusterStatus|ListBucketUsage|GetPermissions)"/);
});

test('a user who is limited to folders learns them, and that the bucket is a cache', async () => {
  const body =
    '<CreateBucketConfiguration><Tags><Tag><Key>openlake:cache</Key><Value>1MiB</Value></Tag></Tags></CreateBucketConfiguration>';
  await until(async () => (await send(root, 'PUT /scratch', { body })).status === 200, 'all nodes have announced cache buckets');
  const listing = (...prefixes: string[]) =>
    allow('s3:ListBucket', s3Arn('scratch'), { Condition: { StringLike: { 's3:prefix': prefixes } } });
  const limited = await createUser(
    'limited',
    listing(`t\${*}/*`, `home/\${aws:username}/*`, 'open*', 'closed/*'),
    { ...listing('closed/*'), Effect: 'Deny' },
    allow('s3:PutObject', s3Arn('scratch/in/*.csv')),
  );
  const seen = await named(limited, 'scratch');
  assert.deepEqual([seen?.isCache, seen?.usage, seen?.folders], [true, null, ['home/limited/', 'in/', 'open/', 't*/']]);
  assert.equal(await seenBy(await createUser('literal', listing(`t\${*}/*`))), 'scratch');
  const [homes, own] = [await named(alice, 'homes'), await named(root, 'scratch')];
  assert.deepEqual([homes?.isCache, homes?.folders, own?.usage?.cache?.unavailableDrives], [false, ['alice/'], 0]);
});

test('a user who may write only by an ACL learns that the bucket is a cache', async () => {
  const body =
    '<CreateBucketConfiguration><Tags><Tag><Key>openlake:cache</Key><Value>1MiB</Value></Tag></Tags></CreateBucketConfiguration>';
  const headers = {
    'x-amz-object-ownership': 'BucketOwnerPreferred',
    'x-amz-grant-write': 'uri="http://acs.amazonaws.com/groups/global/AuthenticatedUsers"',
  };
  await until(async () => (await send(root, 'PUT /dropbox', { body, headers })).status === 200, 'all nodes have announced cache buckets');
  const seen = await named(nobody, 'dropbox');
  assert.deepEqual([seen?.isCache, seen?.usage], [true, null]);
  await succeeded(send(nobody, 'PUT /dropbox/a', { body: 'x' }));
});

const onlyFor = (name: string) => ({ Principal: '*', Condition: { StringEquals: { 'aws:username': name } } });
const bodyOf = (...Statement: readonly object[]): Parts => ({ body: JSON.stringify({ Version: '2012-10-17', Statement }) });

test('a user finds their folder in a bucket policy for many, behind NotResource, and in an ARN with any region', async () => {
  await succeeded(send(root, 'PUT /crowded'));
  const [last, byCondition] = [await createUser('last'), await createUser('picked')];
  const writing = (folder: string, more: object) => allow('s3:PutObject', s3Arn(`crowded/${folder}/*`), more);
  const crowd = Array.from({ length: 35 }, (_, index) => `other-${index}`);
  const toLast = { Principal: { AWS: iamArn('user/last') } };
  await succeeded(send(root, 'PUT /crowded?policy', bodyOf(...crowd.map((name) => writing(name, toAlice)), writing('own', toLast))));
  assert.deepEqual((await named(last, 'crowded'))?.folders, ['own/']);
  await succeeded(send(root, 'PUT /crowded?policy', bodyOf(...[...crowd, 'picked'].map((name) => writing(name, onlyFor(name))))));
  assert.deepEqual((await named(byCondition, 'crowded'))?.folders, ['picked/']);

  const fence = { Effect: 'Deny', Action: 's3:PutObject', NotResource: s3Arn('scratch/team/*') };
  const fenced = await createUser('fenced', allow('s3:PutObject', '*'), fence);
  const regional = await createUser('regional', allow('s3:PutObject', 'arn:aws:s3:*:*:scratch/team/*'));
  for (const keys of [fenced, regional]) {
    const seen = await named(keys, 'scratch');
    assert.deepEqual([seen?.isCache, seen?.folders], [true, ['team/']]);
  }
});

test("folders come from groups, roles and session policies, and no statement reveals another's", async () => {
  const listing = (prefix: string) => allow('s3:ListBucket', s3Arn('secret'), { Condition: { StringLike: { 's3:prefix': prefix } } });
  const member = await createUser('member');
  await succeeded(iam(root, 'CreateGroup', { GroupName: 'lab' }));
  await succeeded(iam(root, 'PutGroupPolicy', { GroupName: 'lab', PolicyName: 'lab', PolicyDocument: policyOf(listing('lab/*')) }));
  await succeeded(iam(root, 'AddUserToGroup', { GroupName: 'lab', UserName: 'member' }));
  const session = keysOf(await succeeded(sts(member, 'GetSessionToken')));
  const narrowed = keysOf(await succeeded(sts(alice, 'AssumeRole', { ...assume, Policy: policyOf(listing('job/*')) })));
  // This user may write to every folder below.
  const hidden = { ...allow('s3:GetObject', s3Arn('secret/audit/*')), Effect: 'Deny' };
  const uploader = await createUser('uploader', allow('s3:PutObject', s3Arn('secret/*')), hidden);
  const statements = [
    { ...hidden, Resource: s3Arn('secret/merger/*'), Principal: '*' },
    allow('s3:PutObject', s3Arn('secret/layoffs/*'), onlyFor('boss')),
  ];
  await succeeded(send(root, 'PUT /secret?policy', bodyOf(...statements)));
  const seen = await Promise.all([member, session, narrowed, uploader].map(async (keys) => (await named(keys, 'secret'))?.folders));
  assert.deepEqual(seen, [['lab/'], ['lab/'], ['job/'], []]);
});

test('a question with wildcards is allowed if a request for some name is', async () => {
  const keys = await createUser(
    'delegate',
    allow('s3:PutObject', s3Arn('homes/in/*.csv')),
    allow('s3:CreateBucket', s3Arn('team-*')),
    allow('iam:CreateUser', iamArn('user/team-*')),
    allow('iam:AttachUserPolicy', '*', { Condition: { ArnLike: { 'iam:PolicyARN': iamArn('policy/team-*') } } }),
  );
  const queries = [
    { action: 's3:PutObject', resource: s3Arn('homes/in/*') },
    { action: 's3:CreateBucket', resource: s3Arn('*') },
    { action: 'iam:CreateUser', resource: iamArn('user/*') },
    { action: 'iam:AttachUserPolicy', resource: iamArn('user/alice'), context: { 'iam:PolicyARN': '*' } },
    { action: 's3:PutObject', resource: s3Arn('homes/*') },
    { action: 'iam:CreateRole', resource: iamArn('role/*') },
  ];
  const allowed = async (hasWildcards: boolean): Promise<boolean[]> => {
    const { results } = await call(keys, 'GetPermissions', { Permissions: queries.map((query) => ({ ...query, hasWildcards })) });
    return results.map(({ outcome }) => outcome === 'allow');
  };
  assert.deepEqual(await allowed(true), [true, true, true, true, false, false]);
  assert.ok(!(await allowed(false)).includes(true));
});

test("a cache's usage counts its unavailable drives", async () => {
  await cluster.nodes.at(-1)?.end('SIGKILL');
  await until(async () => ((await named(root, 'scratch'))?.usage?.cache?.unavailableDrives ?? 0) > 0, 'the drives are reported');
});

test('the root user signs in and gets the status without a quorum', async () => {
  await Promise.all(cluster.nodes.slice(1, -1).map((node) => node.end('SIGKILL')));
  await until(async () => (await call(root, 'GetClusterStatus', {})).state === 'Offline', 'the status shows the outage');
  assert.equal(textIn(await succeeded(sts(root, 'GetCallerIdentity')), 'Arn'), iamArn('root'));
});
