/** The S3 operations on a cache bucket of four nodes. It has room for everything, so every read must be a hit. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { iamCaller, textIn as textOf } from '../iam-requests.ts';
import { allow, type Send, tagging, textIn, xml } from '../policy-bench.ts';
import type { Parts, Reply } from '../signed-request.ts';
import {
  type CacheCluster,
  CheckedBucket,
  cacheCluster,
  cacheTags,
  expectStatus,
  KIB,
  keysOf,
  listKeys,
  MIB,
  sendersTo,
} from './cache-bucket.ts';

let cluster: CacheCluster;
let turn = 0;

/** Each request goes to the next node, so that the object's drive is sometimes local and sometimes remote. */
const send: Send = (...request) => {
  turn += 1;
  return (cluster.senders[turn % cluster.senders.length] ?? cluster.send)(...request);
};
const succeed = (...request: Parameters<Send>): Promise<Reply> => expectStatus(200, send(...request));

before(async () => {
  cluster = await cacheCluster({ encryption: { keys: [makeMasterKey('first')] } });
  await succeed('PUT', '/blocks', cacheTags('1GiB'));
  await succeed('PUT', '/durable');
});
after(() => cluster?.[Symbol.asyncDispose]());

async function expectBody(target: string, expected: Buffer | string, headers: Parts['headers'] = {}): Promise<Reply> {
  const reply = await expectStatus('range' in headers ? 206 : 200, send('GET', target, { headers }));
  assert.ok(reply.body.equals(Buffer.from(expected)), `${target} ${JSON.stringify(headers)}: wrong bytes`);
  return reply;
}

/** Uploads the parts, and returns the request that completes the upload. */
async function uploadParts(path: string, parts: readonly Buffer[]): Promise<() => Promise<Reply>> {
  const upload = `uploadId=${textIn(await succeed('POST', `${path}?uploads`), 'UploadId')}`;
  const elements: string[] = [];
  for (const [index, body] of parts.entries()) {
    const { headers } = await succeed('PUT', `${path}?partNumber=${index + 1}&${upload}`, { body });
    elements.push(`<Part><PartNumber>${index + 1}</PartNumber><ETag>${String(headers['etag'])}</ETag></Part>`);
  }
  return () => send('POST', `${path}?${upload}`, { body: `<CompleteMultipartUpload>${elements.join('')}</CompleteMultipartUpload>` });
}

test('objects of every size are read, overwritten and deleted', async () => {
  const bucket = new CheckedBucket('blocks');
  // Each size replaces the one before it.
  for (const sizeBytes of [0, 1, KIB, KIB + 1, 64 * KIB + 1, 2 * MIB, 17 * MIB + 3, 100]) {
    const keys = keysOf('sized/', sizeBytes > 2 * MIB ? 2 : 8);
    await bucket.write(cluster.senders, keys, sizeBytes);
    assert.deepEqual(await bucket.read(cluster.senders, keys), keys, `${sizeBytes} bytes`);
  }
  await bucket.delete(cluster.senders, keysOf('sized/', 9));
  assert.deepEqual(await bucket.read(cluster.senders, keysOf('sized/', 9)), []);
});

test('ranges, metadata and ETags', async () => {
  const body = randomBytes(5 * MIB + 7);
  const stored = await succeed('PUT', '/blocks/ranged', { body, headers: { 'x-amz-meta-layer': '12' } });
  assert.match(String(stored.headers['etag']), /^"[0-9a-f]+-1"$/);
  const { headers } = await succeed('HEAD', '/blocks/ranged');
  assert.deepEqual(
    [headers['etag'], headers['x-amz-meta-layer'], headers['content-length']],
    [stored.headers['etag'], '12', String(body.length)],
  );
  for (const [first, last] of [
    [0, 0],
    [MIB - 1, MIB],
    [100, 4 * MIB + 100],
    [5 * MIB, 5 * MIB + 6],
  ] as const) {
    await expectBody('/blocks/ranged', body.subarray(first, last + 1), { range: `bytes=${first}-${last}` });
  }
  await expectStatus(416, send('GET', '/blocks/ranged', { headers: { range: `bytes=${body.length}-` } }));
});

test('a body that does not match its digest replaces nothing', async () => {
  await succeed('PUT', '/blocks/verified', { body: 'kept' });
  const body = randomBytes(MIB);
  await expectStatus(400, send('PUT', '/blocks/verified', { body, headers: { 'content-md5': hash('md5', 'other', 'base64') } }));
  await expectStatus(400, send('PUT', '/blocks/verified', { body, payload: hash('sha256', 'other') }));
  await expectBody('/blocks/verified', 'kept');
});

test('of concurrent conditional writes, exactly one succeeds', async () => {
  const race = async (headers: Readonly<Record<string, string>>): Promise<string> => {
    const bodies = Array.from({ length: 8 }, () => randomBytes(8 * KIB));
    const replies = await Promise.all(bodies.map((body) => send('PUT', '/blocks/contended', { body, headers })));
    const statuses = replies.map(({ status }) => status);
    assert.deepEqual(
      statuses.filter((status) => status !== 412 && status !== 409),
      [200],
    );
    return String((await expectBody('/blocks/contended', bodies[statuses.indexOf(200)] ?? '')).headers['etag']);
  };
  const first = await race({ 'if-none-match': '*' });
  const second = await race({ 'if-match': first });
  await expectStatus(304, send('GET', '/blocks/contended', { headers: { 'if-none-match': second } }));
  for (const method of ['GET', 'DELETE']) await expectStatus(412, send(method, '/blocks/contended', { headers: { 'if-match': first } }));
  await expectStatus(204, send('DELETE', '/blocks/contended', { headers: { 'if-match': second } }));
  await expectStatus(404, send('GET', '/blocks/contended'));
});

test('a multipart upload is read across its parts, and completing it again does not undo a later write', async () => {
  const parts = [randomBytes(5 * MIB), randomBytes(MIB + 1)];
  const whole = Buffer.concat(parts);
  const complete = await uploadParts('/blocks/parts', parts);
  await expectStatus(404, send('GET', '/blocks/parts'));
  assert.equal((await expectStatus(200, complete())).code, '');
  await expectBody('/blocks/parts', whole);
  await expectBody('/blocks/parts', whole.subarray(5 * MIB - 5, 5 * MIB + 5), { range: `bytes=${5 * MIB - 5}-${5 * MIB + 4}` });
  await succeed('PUT', '/blocks/parts?tagging', tagging('stage', 'prefill'));
  await expectBody('/blocks/parts', whole);

  await succeed('PUT', '/blocks/parts', { body: 'later' });
  await complete();
  const { status, body } = await send('GET', '/blocks/parts');
  assert.ok(status === 404 || body.toString('utf8', 0, 10) === 'later', `status ${status}, ${body.length} bytes`);
});

test('an aborted upload and an unknown one accept no parts', async () => {
  const id = textIn(await succeed('POST', '/blocks/aborted?uploads'), 'UploadId');
  await succeed('PUT', `/blocks/aborted?partNumber=1&uploadId=${id}`, { body: 'part' });
  await expectStatus(204, send('DELETE', `/blocks/aborted?uploadId=${id}`));
  for (const key of ['aborted', 'other']) {
    assert.equal((await send('PUT', `/blocks/${key}?partNumber=2&uploadId=${id}`, { body: 'part' })).code, 'NoSuchUpload', key);
  }
});

test('copies into, within and out of a cache outlive their sources', async () => {
  const body = randomBytes(3 * MIB);
  let source = '/durable/source';
  await succeed('PUT', source, { body });
  for (const target of ['/blocks/first', '/blocks/second', '/durable/copy']) {
    assert.equal((await succeed('PUT', target, { headers: { 'x-amz-copy-source': source } })).code, '');
    await expectStatus(204, send('DELETE', source));
    await expectBody(target, body);
    source = target;
  }
  assert.equal((await send('PUT', '/durable/copy', { headers: { 'x-amz-copy-source': '/blocks/first' } })).code, 'NoSuchKey');
});

test('tags and metadata change in place', async () => {
  const body = randomBytes(300 * KIB);
  await succeed('PUT', '/blocks/tagged', { body });
  await succeed('PUT', '/blocks/tagged?tagging', tagging('model', 'small'));
  const headers = { 'x-amz-copy-source': '/blocks/tagged', 'x-amz-metadata-directive': 'REPLACE', 'x-amz-meta-layer': '3' };
  await succeed('PUT', '/blocks/tagged', { headers });
  assert.equal(textIn(await succeed('GET', '/blocks/tagged?tagging'), 'Value'), 'small');
  assert.equal((await expectBody('/blocks/tagged', body)).headers['x-amz-meta-layer'], '3');
});

test("objects are encrypted with the cluster's key or the client's", async () => {
  const [body, key] = [randomBytes(2 * MIB), randomBytes(32)];
  await succeed('PUT', '/blocks/managed', { body, headers: { 'x-amz-server-side-encryption': 'AES256' } });
  assert.equal((await expectBody('/blocks/managed', body)).headers['x-amz-server-side-encryption'], 'AES256');
  await expectBody('/blocks/managed', body.subarray(MIB + 1), { range: `bytes=${MIB + 1}-` });
  const headers = {
    'x-amz-server-side-encryption-customer-algorithm': 'AES256',
    'x-amz-server-side-encryption-customer-key': key.toString('base64'),
    'x-amz-server-side-encryption-customer-key-md5': hash('md5', key, 'base64'),
  };
  await succeed('PUT', '/blocks/customer', { body, headers });
  await expectBody('/blocks/customer', body, headers);
  await expectStatus(400, send('GET', '/blocks/customer'));
});

test('listings merge all drives in order, and DeleteObjects removes from all', async () => {
  const keys = [...keysOf('listed/a/', 30), ...keysOf('listed/b/', 30)];
  await new CheckedBucket('blocks').write(cluster.senders, keys, 100);
  assert.deepEqual(await listKeys(send, 'blocks', 'listed/'), keys);
  const elements = async (query: string, name: string): Promise<readonly string[]> => {
    const { body } = await succeed('GET', `/blocks?prefix=listed%2F&${query}`);
    return Array.from(body.toString().matchAll(new RegExp(`<${name}>([^<]*)<`, 'g')), ([, text = '']) => text);
  };
  assert.deepEqual(await elements('list-type=2&max-keys=7&start-after=listed%2Fa%2F000026', 'Key'), keys.slice(27, 34));
  assert.deepEqual(await elements('list-type=2&delimiter=%2F', 'CommonPrefixes><Prefix'), ['listed/a/', 'listed/b/']);
  assert.deepEqual(await elements('versions&max-keys=2', 'VersionId'), ['null', 'null']);
  const objects = keys.slice(1).map((key) => `<Object><Key>${key}</Key></Object>`);
  await succeed('POST', '/blocks?delete', xml(`<Delete>${objects.join('')}</Delete>`));
  assert.deepEqual(await listKeys(send, 'blocks', 'listed/'), keys.slice(0, 1));
});

test('exists answers for 8,192 keys in their order, and a batch read returns hits and misses', async () => {
  const keys = keysOf('batch/', 8192);
  const present = keys.filter((_, index) => index % 61 === 0);
  await new CheckedBucket('blocks').write(cluster.senders, present, 2 * KIB);
  const { body: bitmap } = await succeed('POST', '/blocks?exists', { body: keys.join('\n') });
  assert.deepEqual(
    keys.filter((_, index) => (bitmap.readUInt8(index >> 3) & (1 << (index % 8))) !== 0),
    present,
  );
  await succeed('PUT', '/blocks/digits', { body: '123456789' });
  const { body } = await succeed('POST', '/blocks?batch', { body: 'digits\nabsent\ndigits?range=2-4' });
  assert.match(body.toString(), /^200 9 9 \S+\n123456789ae8b14860a799888\n404 0 0 NoSuchKey\n206 3 9 \S+\n345[0-9a-f]{16}\n$/);
});

test('a user needs the usual permissions, and every node refuses a deleted key at once', async () => {
  await using stack = new AsyncDisposableStack();
  const iam = stack.use(iamCaller(cluster.config, cluster.root));
  const UserName = 'engine';
  const grant = (...Statement: readonly object[]): Promise<string> =>
    iam.call('PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }) });
  await iam.call('CreateUser', { UserName });
  const created = await iam.call('CreateAccessKey', { UserName });
  const keys = { access_key: textOf(created, 'AccessKeyId'), secret_key: textOf(created, 'SecretAccessKey') };
  const endpoints = cluster.configs.map(({ listen }) => `http://${listen.s3}`);
  const senders = sendersTo(endpoints, cluster.envOf(keys), stack);
  const expectOnAll = async (status: number, ...request: Parameters<Send>): Promise<void> => {
    for (const asUser of senders) await expectStatus(status, asUser(...request));
  };
  await succeed('PUT', '/blocks/other', { body: 'not for the user' });

  await grant({ ...allow('s3:GetObject', 's3:PutObject'), Resource: 'arn:aws:s3:::blocks/own/*' });
  await expectOnAll(200, 'PUT', '/blocks/own/a', { body: 'first' });
  await expectOnAll(200, 'GET', '/blocks/own/a');
  await expectOnAll(200, 'POST', '/blocks?exists', { body: 'own/a' });
  // Without s3:ListBucket, a miss is 403.
  for (const key of ['own/absent', 'other']) {
    await expectOnAll(403, 'GET', `/blocks/${key}`);
    await expectOnAll(403, 'POST', '/blocks?exists', { body: `own/a\n${key}` });
  }
  await expectOnAll(403, 'PUT', '/blocks?cache', xml(`<CacheConfiguration><MaxBytes>${MIB}</MaxBytes></CacheConfiguration>`));

  // A miss has no tags, and a second lookup may be a hit. So the request ends with its authorization, before its body is parsed.
  const [mayTag, malformed] = [allow('s3:PutObjectTagging', 's3:ListBucket'), xml('<Tagging')];
  const Condition = { StringEquals: { 's3:ExistingObjectTag/secret': 'yes' } };
  await grant(mayTag, { ...allow('s3:PutObjectTagging'), Effect: 'Deny', Condition });
  await expectOnAll(400, 'PUT', '/blocks/own/a?tagging', malformed);
  await expectOnAll(404, 'PUT', '/blocks/own/absent?tagging', malformed);
  await expectOnAll(400, 'PUT', '/durable/absent?tagging', malformed);

  await grant(allow('s3:GetObject', 's3:PutObject', 's3:ListBucket'));
  await expectOnAll(404, 'GET', '/blocks/own/absent');
  await expectOnAll(200, 'POST', '/blocks?exists', { body: 'own/a\nown/absent' });

  await iam.call('DeleteAccessKey', { UserName, AccessKeyId: keys.access_key });
  await expectOnAll(403, 'GET', '/blocks/own/a');
  await expectOnAll(403, 'POST', '/blocks?exists', { body: 'own/a' });
  await expectOnAll(403, 'PUT', '/blocks/own/a', { body: 'second' });
  await expectBody('/blocks/own/a', 'first');
});
