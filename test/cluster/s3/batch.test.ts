/** Batch reads and discovery on real nodes and on a served folder (docs/reference/batch.md). */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { urlEncode } from '../../../node/s3/objects/url.ts';
import { ServedFolder } from '../../node/cli/served-folder.ts';
import { until } from '../../node/engine/node-process.ts';
import { noVault, ROOT_TOKEN, startVault } from '../../node/kms/vault-server.ts';
import { fourNodes } from '../four-nodes.ts';
import { allow, policyBench, type Send, sender, textIn, xml } from '../policy-bench.ts';
import { type Parts, rawClient } from '../signed-request.ts';

/** `tag`: the ETag, or the error code. */
type Entry = { readonly status: number; readonly size: number; readonly tag: string; readonly bytes: Buffer };
type Description = { readonly features: readonly string[]; readonly nodes: readonly { readonly endpoint: string }[] };

const ODD_KEYS = ['a b+c', 'what?range=0-1', 'a&versionId=null', 'line\nfeed\r', '100%', '../up//x/', 'ключ/日本語', 'é'.repeat(512)];
const VERSIONED = { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } };

async function getObjects(send: Send, lines: readonly string[], headers: Parts['headers'] = {}): Promise<Entry[]> {
  const { status: replyStatus, body } = await send('POST', '/bucket?batch', { body: lines.join('\n'), headers });
  assert.equal(replyStatus, 200, body.toString('utf8', 0, 500));
  const entries: Entry[] = [];
  for (let at = 0; at < body.length;) {
    const start = body.indexOf('\n', at) + 1;
    assert.ok(start > at);
    const [status = '', length = '', size = '', tag = ''] = body.toString('utf8', at, start - 1).split(' ');
    const end = start + Number(length);
    entries.push({ status: Number(status), size: Number(size), tag, bytes: body.subarray(start, end) });
    at = status.startsWith('2') ? body.indexOf('\n', end) + 1 : end;
    assert.ok(at >= end);
  }
  return entries;
}

/** What a single GET returns for a line. */
async function getObject(send: Send, line: string, common: Parts['headers'] = {}): Promise<Entry> {
  const [key, query] = line.split('?');
  const parameters = new URLSearchParams(query);
  const [range, version] = [parameters.get('range'), parameters.get('versionId')];
  const target = `/bucket/${key}${version === null ? '' : `?versionId=${version}`}`;
  const parts = { headers: { ...common, ...(range === null ? {} : { range: `bytes=${range}` }) } };
  const { status, code, headers, body } = await send('GET', target, parts);
  if (status >= 300) return { status, size: 0, tag: code, bytes: Buffer.alloc(0) };
  const size = Number(String(headers['content-range'] ?? `/${body.length}`).split('/')[1]);
  return { status, size, tag: String(headers['etag']).replaceAll('"', ''), bytes: body };
}

const digested = (entry: Entry): object => ({ ...entry, bytes: createHash('md5').update(entry.bytes).digest('hex') });

/** Each line has the expected status, and the entry equals its single GET. */
async function expectEntries(send: Send, statuses: Readonly<Record<string, number>>, headers: Parts['headers'] = {}): Promise<void> {
  const lines = Object.keys(statuses);
  const entries = await getObjects(send, lines, headers);
  assert.deepEqual(Object.fromEntries(entries.map(({ status }, index) => [lines[index], status])), statuses);
  const singles = await Promise.all(lines.map((line) => getObject(send, line, headers)));
  assert.deepEqual(entries.map(digested), singles.map(digested));
}

async function exists(send: Send, keys: readonly string[]): Promise<boolean[] | string> {
  const reply = await send('POST', '/bucket?exists', { body: keys.join('\n') });
  if (reply.status !== 200) return `${reply.code} ${textIn(reply, 'Key')}`;
  assert.equal(reply.body.length, Math.ceil(keys.length / 8));
  return keys.map((_, index) => (reply.body.readUInt8(index >> 3) & (1 << (index % 8))) !== 0);
}

async function discover(send: Send): Promise<Description> {
  return JSON.parse((await send('GET', '/?openlake')).body.toString()) as Description;
}

test('every discovered node serves batches, also with a dead node; without a quorum, no key is reported missing', async () => {
  await using cluster = await fourNodes();
  using stack = new DisposableStack();
  const env = cluster.envOf(cluster.root);
  const send = sender(stack.use(rawClient(env)));
  await until(async () => (await discover(send)).features.includes('batch'), 'batches are announced');
  const endpoints = (await discover(send)).nodes.map(({ endpoint }) => endpoint);
  assert.deepEqual(
    endpoints,
    cluster.configs.map(({ listen }) => `http://${listen.s3}`),
  );
  await send('PUT', '/bucket');
  const sizes = [0, 1, 4096, 100 << 10, 256 << 10, (256 << 10) + 1, 5 << 20];
  for (const size of sizes) await send('PUT', `/bucket/size-${size}`, { body: randomBytes(size) });
  for (const key of ODD_KEYS) await send('PUT', `/bucket/${urlEncode(key)}`, { body: key });
  const upload = `uploadId=${textIn(await send('POST', '/bucket/parts?uploads'), 'UploadId')}`;
  const parts: string[] = [];
  for (const number of [1, 2]) {
    const { headers } = await send('PUT', `/bucket/parts?partNumber=${number}&${upload}`, { body: randomBytes(5 << 20) });
    parts.push(`<Part><PartNumber>${number}</PartNumber><ETag>${String(headers['etag'])}</ETag></Part>`);
  }
  await send('POST', `/bucket/parts?${upload}`, { body: `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>` });
  const keys = [...sizes.map((size) => `size-${size}`), ...ODD_KEYS.map(urlEncode), 'parts'];
  const statuses = {
    ...Object.fromEntries(keys.map((key) => [key, 200])),
    missing: 404,
    [`parts?range=${(5 << 20) - 10}-${(5 << 20) + 10}`]: 206,
    'size-4096?range=-100': 206,
    'size-1?range=1-': 416,
  };
  for (const AWS_ENDPOINT_URL of endpoints) await expectEntries(sender(stack.use(rawClient({ ...env, AWS_ENDPOINT_URL }))), statuses);

  await cluster.nodes[3]?.end('SIGKILL');
  await expectEntries(send, statuses);
  assert.deepEqual(await exists(send, [...keys, 'missing']), [...keys.map(() => true), false]);

  for (const node of cluster.nodes.slice(1, 3)) await node.end('SIGKILL');
  assert.match(String(await exists(send, ['missing'])), /^ServiceUnavailable/);
});

test('the limits admit their maximum and refuse one more', async () => {
  await using bench = await policyBench();
  await bench.root('PUT', '/bucket');
  await bench.root('PUT', '/bucket/k', { body: '123456789' });
  await bench.setUserPolicy(allow('s3:*'));
  const one = await bench.user('POST', '/bucket?batch', { body: 'k' });
  // The check value of CRC-64/NVME.
  assert.equal(one.body.toString(), '200 9 9 25f9e794323b453885f5181f1b624d0b\n123456789ae8b14860a799888\n');
  const entries = await getObjects(
    bench.user,
    Array.from({ length: 1000 }, () => 'k'),
  );
  assert.equal(entries.filter(({ bytes }) => bytes.toString() === '123456789').length, 1000);
  const keys = Array.from({ length: 16_384 }, (_, index) => (index % 3 === 0 ? 'k' : `missing/${index}`));
  assert.deepEqual(
    await exists(bench.user, keys),
    keys.map((key) => key === 'k'),
  );
  for (const [operation, parts, code] of [
    ['batch', { body: 'k\n'.repeat(1001) }, 'InvalidArgument'],
    ['exists', { body: 'k\n'.repeat(16_385) }, 'InvalidArgument'],
    ['batch', { body: 'k'.repeat(1025) }, 'KeyTooLongError'],
    ['batch', { headers: { 'content-length': String((2 << 20) + 1) } }, 'MaxMessageLengthExceeded'],
    ['exists', { headers: { 'content-length': String((4 << 20) + 1) } }, 'MaxMessageLengthExceeded'],
  ] as const) {
    assert.equal((await bench.user('POST', `/bucket?${operation}`, parts)).code, code);
  }
});

test('metrics count a batch as one request', async () => {
  await using bench = await policyBench();
  await bench.root('PUT', '/bucket');
  const { body } = await bench.root('POST', '/bucket?batch', { body: 'a\nb' });
  await bench.root('POST', '/bucket?exists', { body: 'a\nb' });
  const samples = [
    'openlake_s3_requests_total{operation="GetObjects"} 1',
    'openlake_s3_requests_total{operation="HeadObjects"} 1',
    'openlake_s3_request_errors_total{operation="GetObjects"} 0',
    `openlake_s3_response_bytes_total{operation="GetObjects"} ${body.length}`,
  ];
  await until(async () => {
    const lines = (await (await fetch(`http://${bench.config.listen.admin}/metrics`)).text()).split('\n');
    return samples.every((sample) => lines.includes(sample));
  }, 'the batches are counted');
});

test('versions, delete markers, tags and listing permissions decide each entry as they do its GET', async () => {
  await using bench = await policyBench();
  await bench.root('PUT', '/bucket', VERSIONED);
  const write = async (method: string, key: string, tag = 'open'): Promise<string> => {
    const parts = method === 'PUT' ? xml(`${key} ${tag}`, { 'x-amz-tagging': `class=${tag}` }) : {};
    return `${key}?versionId=${String((await bench.root(method, `/bucket/${key}`, parts)).headers['x-amz-version-id'])}`;
  };
  const [open, closed] = [await write('PUT', 'home/k'), await write('PUT', 'home/k', 'closed')];
  const [deleted, marker] = [await write('PUT', 'home/gone'), await write('DELETE', 'home/gone')];
  await write('PUT', 'home/open');
  await write('PUT', 'other');

  assert.equal((await discover(bench.user)).nodes.length, 1, 'discovery needs no permission');
  assert.equal((await bench.anonymous('GET', '/?openlake')).status, 403);
  assert.equal((await bench.user('GET', '/?openlake&prefix=b')).status, 501, 'it is no way to list buckets');
  await expectEntries(bench.user, { other: 403, missing: 403 });

  await bench.setUserPolicy(allow('s3:*'));
  const unknown = `home/k?versionId=${'1'.repeat(32)}`;
  await expectEntries(bench.user, { [open]: 200, [closed]: 200, 'home/gone': 404, [deleted]: 200, [marker]: 405, [unknown]: 404 });

  await bench.setUserPolicy(
    { ...allow('s3:GetObject*'), Condition: { StringEquals: { 's3:ExistingObjectTag/class': 'open' } } },
    { ...allow('s3:ListBucket'), Condition: { StringLike: { 's3:prefix': 'home/*' } } },
  );
  for (const send of [bench.user, bench.session]) {
    await expectEntries(send, { [open]: 200, [closed]: 403, 'home/k': 403, 'home/k?range=99-': 403, 'home/gone': 404, missing: 403 });
    assert.deepEqual(await exists(send, ['home/open', 'home/gone', 'home/missing', 'other']), [true, false, false, true]);
    for (const key of ['home/k', 'missing']) assert.equal(await exists(send, ['home/open', key]), `AccessDenied ${key}`);
  }

  assert.equal((await bench.anonymous('POST', '/bucket?batch', { body: 'other' })).status, 403);
  await bench.setBucketPolicy('bucket', { Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::bucket/home/*' });
  await expectEntries(bench.anonymous, { 'home/k': 200, [open]: 403, other: 403, 'home/missing': 403 });
});

const customerKey = (key: Buffer): Record<string, string> => ({
  'x-amz-server-side-encryption-customer-algorithm': 'AES256',
  'x-amz-server-side-encryption-customer-key': key.toString('base64'),
  'x-amz-server-side-encryption-customer-key-md5': createHash('md5').update(key).digest('base64'),
});

test('SSE-S3 needs no header, and the SSE-C key of a request applies to every entry', async () => {
  await using bench = await policyBench({ encryption: { keys: [makeMasterKey('first')] } });
  await bench.root('PUT', '/bucket');
  await bench.setUserPolicy(allow('s3:*'));
  const [mine, theirs] = [customerKey(randomBytes(32)), customerKey(randomBytes(32))];
  for (const [name, headers] of Object.entries({ s3: { 'x-amz-server-side-encryption': 'AES256' }, mine, theirs })) {
    await bench.root('PUT', `/bucket/${name}`, { body: randomBytes(100_000), headers });
    await bench.root('PUT', `/bucket/${name}-large`, { body: randomBytes(3 << 20), headers });
  }
  await expectEntries(bench.user, { s3: 200, 's3-large': 200, 's3-large?range=70000-200000': 206, mine: 400 });
  await expectEntries(bench.user, { mine: 200, 'mine-large': 200, theirs: 403, 'theirs-large': 403, s3: 400 }, mine);
  assert.deepEqual(await exists(bench.user, ['s3', 'mine']), [true, true]);
});

test('an entry with SSE-KMS needs the permission to decrypt with its key', { skip: noVault ?? false }, async () => {
  await using vault = await startVault();
  const kms = { address: vault.address, key: 'team-a', token: ROOT_TOKEN };
  await using bench = await policyBench({ encryption: { keys: [makeMasterKey('first')], kms } });
  await bench.root('PUT', '/bucket');
  for (const key of ['team-a', 'team-b']) {
    await vault.call('POST', `transit/keys/${key}`, {});
    const headers = { 'x-amz-server-side-encryption': 'aws:kms', 'x-amz-server-side-encryption-aws-kms-key-id': key };
    await bench.root('PUT', `/bucket/${key}`, { body: key, headers });
  }
  await bench.setUserPolicy(allow('s3:*'), { Effect: 'Deny', Action: 'kms:*', NotResource: 'arn:aws:kms:*:*:key/team-a' });
  await expectEntries(bench.user, { 'team-a': 200, 'team-b': 403 });
  assert.deepEqual(await exists(bench.user, ['team-a', 'team-b']), [true, true]);
});

test('a served folder answers discovery and batches', async () => {
  await using served = await ServedFolder.start();
  using client = rawClient(served.env);
  const send = sender(client);
  writeFileSync(join(served.path, 'small'), 'content');
  writeFileSync(join(served.path, 'large'), randomBytes(3 << 20));
  assert.deepEqual(await discover(send), {
    product: 'openlake',
    clusterId: '0'.repeat(64),
    clusterVersion: 8,
    features: ['batch', 'exists'],
    nodes: [{ name: 'node-0', endpoint: new URL(served.env['AWS_ENDPOINT_URL'] ?? '').origin }],
  });
  await expectEntries(send, { small: 200, large: 200, missing: 404, 'large?range=5-9': 206 });
  assert.deepEqual(await exists(send, ['missing', 'small']), [false, true]);
});
