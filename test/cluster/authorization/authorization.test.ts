/** A request gets one authorization decision however it is encoded or batched; its response shows only what the caller may read. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import * as fc from 'fast-check';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { noVault, ROOT_TOKEN, startVault } from '../../node/kms/vault-server.ts';
import { allow, type PolicyBench, policyBench, type Send, tagging, textIn, xml } from '../policy-bench.ts';
import type { Parts } from '../signed-request.ts';

const stack = new AsyncDisposableStack();
let bench: PolicyBench;

before(async () => {
  const vault = noVault === undefined ? stack.use(await startVault()) : undefined;
  for (const name of ['team-a', 'team-b']) await vault?.call('POST', `transit/keys/${name}`, {});
  const kms = vault === undefined ? {} : { kms: { address: vault.address, key: 'team-b', token: ROOT_TOKEN } };
  bench = stack.use(await policyBench({ encryption: { keys: [makeMasterKey('first')], ...kms } }));
});
after(() => stack.disposeAsync());

type Case = readonly [status: number, method: string, target: string, parts?: Parts];

async function expectAll(send: Send, cases: readonly Case[]): Promise<void> {
  for (const [status, method, target, parts] of cases) {
    const reply = await send(method, target, parts);
    assert.equal(reply.status, status, `${method} ${target} ${JSON.stringify(parts)}: ${reply.body.toString()}`);
  }
}

/** Creates a bucket with versions and Object Lock. */
const makeBucket = (name: string): Promise<unknown> =>
  bench.root('PUT', `/${name}`, { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
const store = async (path: string, headers: Parts['headers'] = {}): Promise<string> =>
  String((await bench.root('PUT', path, xml('content', headers))).headers['x-amz-version-id']);
const copy = (source: string, headers: Parts['headers'] = {}): Parts => ({ headers: { 'x-amz-copy-source': source, ...headers } });
const deny = (Action: string | readonly string[], Condition?: object): object => ({ Effect: 'Deny', Action, Condition });
const ATTRIBUTES = { headers: { 'x-amz-object-attributes': 'ETag' } };
const ETAG = '9a0364b9e99bb480dd25e1f0284c8555';

test('every encoding of a copy source gets the authorization decision of its plain form', async () => {
  await makeBucket('copies');
  await bench.setUserPolicy(allow('s3:*'));
  const keys = ['secret/a b', 'open/a b', 'open/versioned'];
  const versions = await Promise.all(keys.map((key) => store(`/copies/${encodeURI(key)}`)));
  await bench.setBucketPolicy(
    'copies',
    deny('s3:PutObject', { StringEquals: { 's3:x-amz-copy-source': 'copies/secret/a b' } }),
    deny('s3:GetObjectVersion', { StringEquals: { 's3:versionid': versions[2] } }),
  );
  const upload = textIn(await bench.user('POST', '/copies/copy?uploads'), 'UploadId');
  const spelling = fc.record({
    index: fc.nat(2),
    escapes: fc.array(fc.boolean(), { minLength: 30, maxLength: 30 }),
    slash: fc.constantFrom('', '/', '%2F'),
    namesVersion: fc.boolean(),
    query: fc.constantFrom('', `?partNumber=1&uploadId=${upload}`),
  });
  const property = fc.property(spelling, async ({ index, escapes, slash, namesVersion, query }) => {
    const path = `copies/${keys[index]}`.replace(/./g, (sign, at: number) => (escapes[at] ? `%${sign.charCodeAt(0).toString(16)}` : sign));
    const source = slash + path + (namesVersion ? `?versionId=${versions[index]}` : '');
    const isDenied = index === 0 || (index === 2 && namesVersion);
    await expectAll(bench.user, [[isDenied ? 403 : 200, 'PUT', `/copies/copy${query}`, copy(source)]]);
  });
  await fc.assert(property, { numRuns: 40 });
});

test('what an operation ignores satisfies no condition, and what it reads does in any spelling', async () => {
  await makeBucket('ignored');
  await store('/ignored/k');
  for (const [key, value] of [
    ['s3:prefix', 'home/'],
    ['s3:x-amz-acl', 'private'],
    ['s3:x-amz-metadata-directive', 'COPY'],
  ] as const) {
    await bench.setUserPolicy({ ...allow('s3:*'), Condition: { StringEquals: { [key]: value } } });
    const parts = { headers: { 'x-amz-acl': 'private', 'x-amz-metadata-directive': 'COPY' } };
    await expectAll(bench.user, [
      [403, 'GET', '/ignored/k?prefix=home%2F', parts],
      [403, 'DELETE', '/ignored/k', parts],
    ]);
  }
  await bench.setUserPolicy(allow('s3:*'), { ...deny('s3:ListBucket', { StringEquals: { 's3:prefix': '' } }), Resource: '*' });
  await expectAll(bench.user, [
    [403, 'GET', '/ignored?prefix='],
    [403, 'GET', '/ignored'],
    [200, 'GET', '/ignored?prefix=a'],
  ]);
  await bench.setUserPolicy(allow('s3:*'));
  await bench.root(
    'PUT',
    '/ignored?ownershipControls',
    xml('<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>'),
  );
  const acl = { Action: 's3:PutBucketAcl', Resource: 'arn:aws:s3:::ignored' };
  const grant = { ...acl, Effect: 'Deny', Condition: { StringLike: { 's3:x-amz-grant-read': '*AllUsers*' } } };
  await bench.setBucketPolicy('ignored', grant, { ...acl, Effect: 'Allow' });
  const grantees = [`id=${bench.config.cluster.id}`, 'uri=http://acs.amazonaws.com/groups/global/AllUsers'];
  const twice = { 'x-amz-grant-read': grantees.join() };
  const tamper = (headers: Record<string, unknown>): unknown => Object.assign(headers, { 'x-amz-grant-read': grantees });
  await expectAll(bench.user, [[403, 'PUT', '/ignored?acl', { headers: twice, tamper }]]);
  const grantee = '<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group">';
  const inBody = xml(
    `<AccessControlPolicy><Owner><ID>${bench.config.cluster.id}</ID></Owner><AccessControlList><Grant>${grantee}` +
      `<URI>${grantees[1]?.slice(4)}</URI></Grantee><Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`,
  );
  for (const statement of [grant, { ...grant, Condition: { StringEquals: { 's3:x-amz-acl': 'public-read' } } }]) {
    await bench.setBucketPolicy('ignored', statement);
    await expectAll(bench.user, [
      [403, 'PUT', '/ignored?acl', { headers: { 'x-amz-acl': 'public-read' } }],
      [403, 'PUT', '/ignored?acl', { headers: twice }],
      [403, 'PUT', '/ignored?acl', inBody],
      [200, 'PUT', '/ignored?acl', { headers: { 'x-amz-acl': 'authenticated-read' } }],
    ]);
  }
  await bench.setBucketPolicy('ignored', deny('s3:PutObject', { Null: { 's3:if-none-match': 'true' } }));
  await expectAll(bench.user, [
    [412, 'PUT', '/ignored/k', { headers: { 'if-none-match': '"*"' } }],
    [403, 'PUT', '/ignored/k', { headers: { 'if-none-match': '"*' } }],
  ]);
});

test('each key of a batch delete gets the authorization decision of its single delete', async () => {
  await makeBucket('batches');
  const everything: object[] = [
    { Effect: 'Allow', Action: 's3:DeleteObject' },
    { Effect: 'Allow', Action: 's3:DeleteObjectVersion', Condition: { StringEquals: { 'aws:PrincipalTag/team': 'vision' } } },
    { Effect: 'Allow', Action: 's3:BypassGovernanceRetention' },
    { Effect: 'Allow', Action: 's3:GetObject', Condition: { StringEqualsIfExists: { 's3:ExistingObjectTag/a': 'open' } } },
    { Effect: 'Allow', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::batches', Condition: { StringLike: { 's3:prefix': 'miss*' } } },
    deny('s3:DeleteObject', { StringEquals: { 's3:if-match': ETAG, 'aws:PrincipalAccount': 'anonymous' } }),
    deny('s3:DeleteObjectVersion', { StringEquals: { 's3:versionid': 'null' } }),
  ];
  const run = fc.record({
    statements: fc.subarray(everything),
    caller: fc.constantFrom('user', 'session', 'anonymous'),
    bypass: fc.constantFrom('false', 'TRUE'),
  });
  const deletes = [
    { key: 'open' },
    { key: 'open', version: 'null' },
    { key: 'open', version: '1'.repeat(32) },
    ...['open', 'closed', 'missing', 'unlisted'].flatMap((key) => [ETAG, '*'].map((etag) => ({ key, etag }))),
  ] as readonly { readonly key: string; readonly version?: string; readonly etag?: string }[];
  await bench.setUserPolicy(allow('s3:GetBucketLocation'));
  const seen = new Set<string>();
  const property = fc.property(run, async ({ statements: chosen, caller, bypass }) => {
    await bench.setBucketPolicy('batches', ...chosen);
    const headers = { 'x-amz-bypass-governance-retention': bypass };
    for (const { key, version, etag } of deletes) {
      const restore = async (): Promise<unknown> =>
        /^(open|closed)/.test(key) && (await store(`/batches/${key}`, { 'x-amz-tagging': `a=${key}` }));
      await restore();
      const single = await bench[caller]('DELETE', `/batches/${key}${version === undefined ? '' : `?versionId=${version}`}`, {
        headers: { ...headers, ...(etag === undefined ? {} : { 'if-match': `"${etag}"` }) },
      });
      if (single.status === 204) await restore();
      const object = `<Key>${key}</Key><VersionId>${version ?? ''}</VersionId><ETag>${etag ?? ''}</ETag>`;
      const batch = await bench[caller]('POST', '/batches?delete', xml(`<Delete><Object>${object}</Object></Delete>`, headers));
      assert.equal(batch.code, single.code, object);
      seen.add(`${caller === 'anonymous'} ${single.code}`);
    }
  });
  const examples = (['user', 'anonymous'] as const).map((caller): [{ statements: object[]; caller: typeof caller; bypass: 'TRUE' }] => [
    { statements: everything, caller, bypass: 'TRUE' },
  ]);
  // Without s3:GetObject, a caller who may list a key still learns that it is missing.
  examples.push([{ statements: everything.filter((_, index) => index !== 3), caller: 'user', bypass: 'TRUE' }]);
  await fc.assert(property, { numRuns: 14, examples });
  assert.equal(seen.size, 6, 'successes, denials and missing keys, with and without a signature');
});

test('conditions on existing tags are evaluated against the version that is read or changed', async () => {
  await makeBucket('tags');
  const open = await store('/tags/k', { 'x-amz-tagging': 'class=open' });
  const closed = await store('/tags/k', { 'x-amz-tagging': 'class=closed' });
  const Condition = { StringEquals: { 's3:ExistingObjectTag/class': 'open' } };
  await bench.setUserPolicy({ ...allow('s3:Get*', 's3:*Tagging', 's3:*Acl'), Condition }, allow('s3:PutObject'));
  for (const [query, status] of [
    ['', 403],
    [`versionId=${closed}`, 403],
    [`versionId=${open}`, 200],
  ] as const) {
    await expectAll(bench.user, [
      [status, 'GET', `/tags/k?${query}`],
      [status, 'HEAD', `/tags/k?${query}`],
      [status === 200 ? 206 : 403, 'GET', `/tags/k?partNumber=1&${query}`],
      [status === 200 ? 416 : 403, 'GET', `/tags/k?${query}`, { headers: { range: 'bytes=100-' } }],
      [status, 'GET', `/tags/k?tagging&${query}`],
      [status, 'GET', `/tags/k?acl&${query}`],
      [status, 'GET', `/tags/k?attributes&${query}`, ATTRIBUTES],
      [status, 'PUT', '/tags/copy', copy(`tags/k${query && '?'}${query}`, { 'x-amz-tagging-directive': 'REPLACE' })],
      [status, 'PUT', `/tags/k?tagging&${query}`, tagging('class', 'open')],
      [status === 200 ? 204 : 403, 'DELETE', `/tags/k?tagging&${query}`],
    ]);
  }
});

test('no race returns or retags a version whose tags deny it', async () => {
  await bench.root('PUT', '/races');
  await bench.setUserPolicy({ ...allow('s3:*'), Condition: { StringEquals: { 's3:ExistingObjectTag/class': 'open' } } });
  const write = (name: string): Promise<unknown> =>
    bench.root('PUT', '/races/k', { body: name, headers: { 'x-amz-tagging': `class=${name}` } });
  for (let round = 0; round < 40; round += 1) {
    await write('open');
    const later = async (send: () => ReturnType<Send>): ReturnType<Send> => {
      for (let wait = 0; wait < round % 8; wait += 1) await bench.root('HEAD', '/races/k');
      return await send();
    };
    const [, read] = await Promise.all([
      write('closed'),
      later(() => bench.user('GET', '/races/k')),
      later(() =>
        bench.user(
          'PUT',
          '/races/k?tagging',
          xml(String(tagging('class', 'open').body).replace('</TagSet>', '<Tag><Key>by</Key><Value>user</Value></Tag>$&')),
        ),
      ),
    ]);
    assert.ok(read.status === 403 || read.body.toString() === 'open', read.body.toString());
    assert.equal(textIn(await bench.root('GET', '/races/k?tagging'), 'Value'), 'closed');
  }
});

test('a missing key is 404 for a caller who may list it, and 403 for others', async () => {
  for (const bucket of ['homes', 'target']) await makeBucket(bucket);
  await store('/homes/home/k');
  const list = { ...allow('s3:ListBucket'), Resource: 'arn:aws:s3:::homes', Condition: { StringLike: { 's3:prefix': 'home/*' } } };
  await bench.setUserPolicy(allow('s3:GetObject*', 's3:PutObject'), list, { ...allow('s3:ListBucket'), Resource: 'arn:aws:s3:::target' });
  for (const [key, status] of [
    ['home/none', 404],
    ['other/none', 403],
  ] as const) {
    await expectAll(bench.user, [
      [status, 'GET', `/homes/${key}`],
      [status, 'HEAD', `/homes/${key}`],
      [status, 'GET', `/homes/${key}?attributes`, ATTRIBUTES],
      [status, 'GET', `/homes/${key}?tagging`],
      [status, 'PUT', '/target/copy', copy(`homes/${key}`)],
      [status, 'PUT', `/homes/${key}`, { headers: { 'if-match': ETAG } }],
    ]);
  }
  await bench.setUserPolicy(list);
  await expectAll(bench.user, [
    [404, 'GET', '/homes/home/none'],
    [403, 'GET', '/homes/home/k'],
    [403, 'GET', '/homes/other/none'],
  ]);
});

test('a write that is conditional on content needs s3:GetObject', async () => {
  await makeBucket('guesses');
  await store('/guesses/k');
  await bench.setUserPolicy(allow('s3:PutObject', 's3:DeleteObject'));
  const upload = textIn(await bench.user('POST', '/guesses/k?uploads'), 'UploadId');
  const match = { headers: { 'if-match': ETAG } };
  await expectAll(bench.user, [
    [403, 'PUT', '/guesses/k', match],
    [403, 'PUT', '/guesses/k', { headers: { 'if-none-match': ETAG } }],
    [403, 'POST', `/guesses/k?uploadId=${upload}`, match],
    [403, 'DELETE', '/guesses/k', match],
    [403, 'DELETE', '/guesses/k', { headers: { 'x-amz-if-match-size': '7' } }],
    [412, 'PUT', '/guesses/k', { headers: { 'if-none-match': '*' } }],
    [204, 'DELETE', '/guesses/k', { headers: { 'if-match': '*' } }],
  ]);
});

test('lock and tag headers are returned only with their permissions', async () => {
  await makeBucket('headers');
  const retention = { 'x-amz-object-lock-mode': 'GOVERNANCE', 'x-amz-object-lock-retain-until-date': '2100-01-01T00:00:00Z' };
  await store('/headers/k', { ...retention, 'x-amz-object-lock-legal-hold': 'ON', 'x-amz-tagging': 'a=b' });
  for (const [action, names] of [
    ['s3:GetObject', []],
    ['s3:GetObjectRetention', Object.keys(retention)],
    ['s3:GetObjectLegalHold', ['x-amz-object-lock-legal-hold']],
    ['s3:GetObjectTagging', ['x-amz-tagging-count']],
  ] as const) {
    await bench.setUserPolicy(allow('s3:GetObject', action));
    for (const method of ['GET', 'HEAD']) {
      const { headers } = await bench.user(method, '/headers/k');
      assert.deepEqual(
        Object.keys(headers)
          .filter((name) => /lock|tagging/.test(name))
          .toSorted(),
        names,
        `${method} ${action}`,
      );
    }
  }
});

const under = (key: string): Record<string, string> => ({
  'x-amz-server-side-encryption': 'aws:kms',
  ...(key === '' ? {} : { 'x-amz-server-side-encryption-aws-kms-key-id': key }),
});

test('a Deny of a KMS key holds for every way to use it, and anonymous requests use none', { skip: noVault ?? false }, async () => {
  await makeBucket('sealed');
  for (const key of ['team-a', 'team-b']) await store(`/sealed/${key}`, under(key));
  await store('/sealed/plain');
  const upload = `uploadId=${textIn(await bench.root('POST', '/sealed/parts?uploads', { headers: under('team-b') }), 'UploadId')}`;
  const usesOfTeamB = (status: number): readonly Case[] => [
    [status, 'GET', '/sealed/team-b'],
    [status === 200 ? 206 : 403, 'GET', '/sealed/team-b?partNumber=1'],
    [status, 'GET', '/sealed/team-b?attributes', ATTRIBUTES],
    [status, 'PUT', '/sealed/new', copy('sealed/team-b')],
    [status, 'PUT', '/sealed/new', copy('sealed/plain', under('team-b'))],
    [status, 'PUT', `/sealed/parts?partNumber=1&${upload}`, { body: 'part' }],
    [status, 'PUT', `/sealed/parts?partNumber=1&${upload}`, copy('sealed/plain')],
    [status, 'GET', `/sealed/parts?${upload}`],
    ...['', 'team-b', 'alias/team-b', 'arn:aws:kms:eu-west-1:1:key/team-b'].flatMap((key): readonly Case[] => [
      [status, 'PUT', '/sealed/new', { headers: under(key) }],
      [status, 'POST', '/sealed/new?uploads', { headers: under(key) }],
    ]),
  ];
  await bench.setUserPolicy(allow('s3:*'));
  await expectAll(bench.user, usesOfTeamB(200));
  await bench.setUserPolicy(allow('s3:*'), { ...deny('kms:*'), NotResource: 'arn:aws:kms:*:*:key/team-a' });
  await expectAll(bench.user, [...usesOfTeamB(403), [200, 'GET', '/sealed/team-a'], [200, 'HEAD', '/sealed/team-b']]);
  await bench.setBucketPolicy('sealed', { Effect: 'Allow', Action: 's3:*' });
  await expectAll(bench.anonymous, [...usesOfTeamB(403), [403, 'HEAD', '/sealed/team-b'], [200, 'GET', '/sealed/plain']]);
  await bench.setUserPolicy(allow('s3:*'));
  await bench.setBucketPolicy(
    'sealed',
    deny('s3:PutObject', { StringEquals: { 's3:x-amz-server-side-encryption-aws-kms-key-id': 'team-b' } }),
  );
  await expectAll(bench.user, [
    [403, 'PUT', '/sealed/new', { headers: under('alias/team-b') }],
    [200, 'PUT', '/sealed/new', { headers: under('alias/team-a') }],
  ]);
});

const logging = (name: string): Parts =>
  xml(`<BucketLoggingStatus><LoggingEnabled><TargetBucket>${name}</TargetBucket></LoggingEnabled></BucketLoggingStatus>`);

test('no request shows whether a reserved bucket exists', async () => {
  const [existing, missing] = [`.openlake.key.${bench.accessKey}`, '.openlake.key.NONE'];
  await makeBucket('reserved');
  const origin = { origin: 'https://page.example', 'access-control-request-method': 'GET' };
  await bench.setUserPolicy(allow('s3:*'));
  const codesFor = async (name: string): Promise<readonly string[]> => {
    const replies = [
      await bench.anonymous('OPTIONS', `/${name}/k`, { headers: origin }),
      await bench.anonymous('OPTIONS', `/${name.replace('.', '%2E')}/k`, { headers: origin }),
      await bench.user('GET', `/${name}/k`, { headers: origin }),
      await bench.user('PUT', '/reserved/k', copy(`${name.replace('.', '%2E')}/k`)),
      await bench.user('PUT', '/reserved?logging', logging(name)),
    ];
    return replies.map((reply) => `${reply.status} ${reply.code} ${textIn(reply, 'Message')}`);
  };
  const codes = await codesFor(existing);
  assert.deepEqual(codes, await codesFor(missing));
  assert.ok(codes.every((code) => code.startsWith('4')));
});
