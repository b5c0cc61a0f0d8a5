/**
 * Checks the table of accepted condition keys (`node/policy/condition-keys.ts`) against the code that supplies them: for every key and
 * every action that it applies to, a Deny on the request's value denies the request, and a Deny on any other value does not.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { GetObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { accountIdOf } from '../../../node/policy/account-id.ts';
import { actionsOf } from '../../../node/policy/actions.ts';
import { findKey, suppliedKeys } from '../../../node/policy/condition-keys.ts';
import { allow, type PolicyBench, policyBench, tagging, USER, xml } from '../policy-bench.ts';
import type { Parts, Reply } from '../signed-request.ts';

const UNTIL = new Date(Date.now() + 9.5 * 86_400_000).toISOString();
const LIST_QUERY = 'delimiter=-&max-keys=07&prefix=p';
const GRANTS = ['full-control', 'read', 'read-acp', 'write', 'write-acp'].map((name) => `x-amz-grant-${name}`);

/** Operations that have these actions do not exist here, or have none of the keys that AWS lists for them. */
const NEVER_EVALUATED = ['BypassGovernanceRetention', 'GetObjectVersionTorrent', 'ReplicateObject', 'UpdateObjectEncryption'];
/** Tested where they have values: in s3-tls.test.ts, and in log-targets.process.test.ts. */
const TESTED_ELSEWHERE = ['s3:TlsVersion', 'aws:SourceArn', 'aws:SourceAccount'];

let bench: PolicyBench;
let version = '';

before(async () => {
  bench = await policyBench();
  await bench.root('PUT', '/keys', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  await bench.setUserPolicy(allow('s3:*'));
});
after(() => bench?.[Symbol.asyncDispose]());

/** The request that performs an action on the object `k`, or on its bucket. */
function requestOf(action: string): readonly [method: string, target: string, parts?: Parts] {
  const [, verb = '', isVersion, what = ''] = /^s3:(get|put|delete)object(version)?(.*)$/.exec(action) ?? [];
  if (action === 's3:listbucket') return ['GET', `/keys?${LIST_QUERY}`];
  if (action === 's3:listbucketversions') return ['GET', `/keys?${LIST_QUERY}&versions`];
  if (action === 's3:putbucketacl') return ['PUT', '/keys?acl'];
  const query = [what.replace('legalhold', 'legal-hold'), isVersion === undefined ? '' : `versionId=${version}`].filter(Boolean).join('&');
  const bodies: Readonly<Record<string, Parts>> = {
    'put tagging': tagging('new', 'value'),
    'put retention': xml(`<Retention><Mode> GOVERNANCE </Mode><RetainUntilDate>${UNTIL}</RetainUntilDate></Retention>`),
    'put legalhold': xml('<LegalHold><Status>OFF</Status></LegalHold>'),
    'get attributes': { headers: { 'x-amz-object-attributes': 'ETag' } },
  };
  return [verb.toUpperCase(), `/keys/k${query === '' ? '' : `?${query}`}`, bodies[`${verb} ${what}`] ?? {}];
}

type Sample = { readonly value: string; readonly headers?: Parts['headers']; readonly operator?: string };

const header = (name: string, value: string, others: Parts['headers'] = {}): readonly [string, Sample] => [
  `s3:${name}`,
  { value, headers: { [name]: value, ...others } },
];
const RETENTION = { 'x-amz-object-lock-mode': 'GOVERNANCE', 'x-amz-object-lock-retain-until-date': UNTIL };

/** For each key that only some actions have: its value, and the headers that set it where the request's query or body does not. */
const samples = (): ReadonlyMap<string, Sample> =>
  new Map([
    ['s3:prefix', { value: 'p' }],
    ['s3:delimiter', { value: '-' }],
    ['s3:max-keys', { value: '7' }],
    ['s3:versionid', { value: version }],
    ['s3:if-match', { value: 'ab12', headers: { 'if-match': '"ab12"' } }],
    ['s3:if-none-match', { value: '*', headers: { 'if-none-match': '"*"' } }],
    ['s3:ExistingObjectTag/', { value: 'value' }],
    ['s3:RequestObjectTag/', { value: 'value', headers: { 'x-amz-tagging': 'new=val%75e' } }],
    ['s3:RequestObjectTagKeys', { value: 'new', headers: { 'x-amz-tagging': 'new=value' } }],
    ['s3:ObjectCreationOperation', { value: 'true' }],
    ['s3:object-lock-mode', { value: 'GOVERNANCE', headers: RETENTION }],
    ['s3:object-lock-retain-until-date', { value: UNTIL, headers: RETENTION, operator: 'Date' }],
    ['s3:object-lock-remaining-retention-days', { value: '10', headers: RETENTION, operator: 'Numeric' }],
    ['s3:object-lock-legal-hold', { value: 'OFF', headers: { 'x-amz-object-lock-legal-hold': 'OFF' } }],
    header('x-amz-acl', 'private'),
    ...GRANTS.map((name) => header(name, `id="${bench.config.cluster.id}"`)),
    header('x-amz-copy-source', 'keys/k'),
    header('x-amz-metadata-directive', 'REPLACE', { 'x-amz-copy-source': 'keys/k' }),
    header('x-amz-website-redirect-location', '/there'),
    header('x-amz-storage-class', 'STANDARD_IA'),
    header('x-amz-server-side-encryption', 'AES256'),
    header('x-amz-server-side-encryption-aws-kms-key-id', 'alias/one'),
    header('x-amz-server-side-encryption-customer-algorithm', 'AES256'),
  ]);

async function storeObject(): Promise<void> {
  const stored = await bench.root('PUT', '/keys/k', { body: 'content', headers: { 'x-amz-tagging': 'old=value' } });
  version = String(stored.headers['x-amz-version-id']);
}

const isDenied = (reply: Reply): boolean => reply.body.includes('explicit deny in a resource-based policy');
const withTag = (key: string): string => key.replace(/(?<=Existing.*\/)$/, 'old').replace(/(?<=Request.*\/)$/, 'new');
const isGeneral = (key: string): boolean => findKey(key)?.isOf({ name: 's3:deletebucket', target: 'bucket' }) === true;

for (const key of suppliedKeys.filter((one) => !isGeneral(one))) {
  test(`${key} has its value for every action that it applies to`, async () => {
    const skipped = NEVER_EVALUATED.flatMap((name) => actionsOf(`s3:${name}`));
    const actions = actionsOf('*').filter((action) => findKey(key)?.isOf(action) === true && !skipped.includes(action));
    assert.ok(actions.length > 0);
    for (const { name, target } of actions) {
      await bench.setBucketPolicy('keys');
      await storeObject();
      const { value, headers, operator = 'String' } = samples().get(key) ?? assert.fail('no sample');
      const [method, path, parts] = requestOf(name);
      for (const comparison of ['Equals', 'NotEquals']) {
        const Resource = `arn:aws:s3:::keys${target === 'object' ? '/*' : ''}`;
        const Condition = { [operator + comparison]: { [withTag(key)]: value } };
        await bench.setBucketPolicy('keys', { Effect: 'Deny', Action: name, Resource, Condition });
        const reply = await bench.user(method, path, { ...parts, headers: { ...headers, ...parts?.headers } });
        assert.equal(isDenied(reply), comparison === 'Equals', `${name} ${comparison}: ${reply.status} ${reply.body.toString()}`);
      }
    }
  });
}

test('the keys of all requests have the same values in the data plane, in batches and with conditions on a body', async () => {
  await bench.setBucketPolicy('keys');
  await storeObject();
  const account = accountIdOf(bench.config.cluster.id);
  const values: Readonly<Record<string, string>> = {
    'aws:CurrentTime': '2???-??-??T*Z',
    'aws:EpochTime': '??????????',
    'aws:MultiFactorAuthPresent': 'false',
    'aws:PrincipalAccount': account,
    'aws:PrincipalArn': `arn:aws:iam::${account}:user/${USER}`,
    'aws:PrincipalIsAWSService': 'false',
    'aws:PrincipalTag/': 'vision',
    'aws:PrincipalType': 'User',
    'aws:referer': 'https://page.example',
    'aws:RequestedRegion': bench.config.cluster.region,
    'aws:ResourceAccount': account,
    'aws:SecureTransport': 'false',
    'aws:SourceIp': '127.0.0.0/8',
    'aws:UserAgent': 'by hand',
    'aws:userid': 'AIDA*',
    'aws:username': USER,
    'aws:ViaAWSService': 'false',
    's3:authType': 'REST-HEADER',
    's3:ResourceAccount': account,
    's3:signatureAge': '*0',
    's3:signatureversion': 'AWS4-HMAC-SHA256',
    's3:x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
  };
  assert.deepEqual([...Object.keys(values), ...TESTED_ELSEWHERE].toSorted(), suppliedKeys.filter(isGeneral).toSorted());
  const { 'aws:SourceIp': range, 'aws:PrincipalTag/': team, ...texts } = values;
  const all = { StringLike: { ...texts, 'aws:PrincipalTag/team': team }, IpAddress: { 'aws:SourceIp': range } };
  await bench.setBucketPolicy(
    'keys',
    { Effect: 'Deny', Action: ['s3:GetObject', 's3:DeleteObject'], Condition: all },
    { Effect: 'Deny', Action: 's3:PutObjectTagging', Condition: { StringEquals: { 's3:RequestObjectTag/new': 'value' }, ...all } },
  );
  const requests = [requestOf('s3:getobject'), requestOf('s3:putobjecttagging')];
  requests.push(['POST', '/keys?delete', xml('<Delete><Object><Key>k</Key></Object></Delete>')]);
  for (const [method, target, parts] of requests) {
    const sent = { ...parts, headers: { referer: 'https://page.example', 'user-agent': 'by hand', ...parts?.headers } };
    assert.ok(isDenied(await bench.session(method, target, sent)), `${method} ${target}`);
    // Long-term credentials lack aws:MultiFactorAuthPresent.
    assert.ok(!isDenied(await bench.user(method, target, sent)), `${method} ${target}`);
  }
});

test('one statement can have conditions on the stored tags and on the new ones', async () => {
  await bench.setBucketPolicy('keys');
  await storeObject();
  const Condition = { StringEquals: { 's3:ExistingObjectTag/old': 'value' }, StringNotEquals: { 's3:RequestObjectTag/new': 'value' } };
  await bench.setBucketPolicy('keys', { Effect: 'Deny', Action: 's3:PutObjectTagging', Condition });
  assert.ok(isDenied(await bench.user('PUT', '/keys/k?tagging', tagging('new', 'other'))));
  assert.equal((await bench.user('PUT', '/keys/k?tagging', tagging('new', 'value'))).status, 200);
});

test('a payload hash that a presigned URL does not sign sets no condition key', async () => {
  await bench.setBucketPolicy('keys');
  await storeObject();
  const Condition = { StringEquals: { 's3:x-amz-content-sha256': 'UNSIGNED-PAYLOAD' } };
  await bench.setBucketPolicy('keys', { Effect: 'Deny', Action: 's3:GetObject', Condition });
  const { listen, cluster, credentials: keys } = bench.config;
  const credentials = { accessKeyId: keys[0]?.access_key ?? '', secretAccessKey: keys[0]?.secret_key ?? '' };
  const client = new S3Client({ endpoint: `http://${listen.s3}`, region: cluster.region, forcePathStyle: true, credentials });
  const url = await getSignedUrl(client, new GetObjectCommand({ Bucket: 'keys', Key: 'k' }));
  const payload = createHash('sha256').digest('hex');
  const reply = await fetch(url, { headers: { 'x-amz-content-sha256': payload } });
  assert.match(await reply.text(), /explicit deny in a resource-based policy/);
  assert.equal((await bench.user('GET', '/keys/k', { payload })).status, 200);
});
