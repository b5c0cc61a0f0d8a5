/** Uploads from HTML forms, as boto3 signs them, and curl and browsers send them. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { temporaryFolder } from '../../node/engine/node-process.ts';
import { runProgram, startCluster, type TestCluster } from '../cluster.ts';
import { type RawClient, rawClient } from '../signed-request.ts';

const BUCKET = 'forms';
const MIB = 1024 * 1024;
type Form = { readonly url: string; readonly fields: Readonly<Record<string, string>> };
let cluster: TestCluster;
let client: RawClient;

before(async () => {
  cluster = await startCluster();
  await cluster.waitHealthy();
  client = rawClient(cluster.env);
  assert.equal((await client.send('PUT', `/${BUCKET}`)).status, 200);
});
after(async () => {
  client?.[Symbol.dispose]();
  await cluster?.[Symbol.asyncDispose]();
});

/** A form by boto3. Each field is allowed to have just this value. */
async function signForm(
  key: string,
  options: { readonly fields?: Form['fields']; readonly conditions?: readonly unknown[]; readonly version?: string } = {},
): Promise<Form> {
  const { fields = {}, conditions = [], version } = options;
  const all = [...Object.entries(fields).map(([name, value]) => ({ [name]: value })), ...conditions];
  const words = [BUCKET, key, JSON.stringify(fields), JSON.stringify(all), ...(version === undefined ? [] : [version])];
  const finished = await cluster.python('boto3_form.py', ...words);
  assert.equal(finished.code, 0, finished.stderr);
  return JSON.parse(finished.stdout) as Form;
}

async function read(key: string): Promise<Buffer> {
  const reply = await client.send('GET', `/${BUCKET}/${key}`);
  assert.equal(reply.status, 200, key);
  return reply.body;
}

test('curl uploads with forms by boto3, of both versions of signatures', async () => {
  using folder = temporaryFolder();
  for (const [version, size] of [
    [undefined, 0],
    [undefined, 20 * MIB + 1],
    ['s3v4', 5000],
    ['s3v4', 8 * MIB],
  ] as const) {
    const body = randomBytes(size);
    writeFileSync(join(folder.path, 'a file.bin'), body);
    const form = await signForm(`${version}/${size}/\${filename}`, {
      fields: { 'Content-Type': 'text/x-test', 'x-amz-meta-name': 'value', success_action_status: '201' },
      conditions: [['content-length-range', size, size]],
      ...(version === undefined ? {} : { version }),
    });
    const fields = Object.entries(form.fields).flatMap(([name, value]) => ['--form-string', `${name}=${value}`]);
    const args = ['-sS', '-i', ...fields, '-F', `file=@${join(folder.path, 'a file.bin')}`, form.url];
    const { stdout } = await runProgram('curl', { args });
    const etag = createHash('md5').update(body).digest('hex');
    assert.match(stdout, /^HTTP\/1.1 201 Created/m);
    assert.ok(stdout.includes(`<Key>${version}/${size}/a file.bin</Key><ETag>&quot;${etag}&quot;</ETag></PostResponse>`), stdout);
    assert.ok((await read(`${version}/${size}/a%20file.bin`)).equals(body));
    const head = await client.send('HEAD', `/${BUCKET}/${version}/${size}/a%20file.bin`);
    assert.deepEqual([head.headers['content-type'], head.headers['x-amz-meta-name']], ['text/x-test', 'value']);
  }
});

test('a browser may send a button behind the file, and is led to the next page', async () => {
  const next = 'http://127.0.0.1:1/done?a=b';
  const { url, fields } = await signForm('picture', { fields: { success_action_redirect: next } });
  // More than a small object has, and less.
  for (const size of [3 * MIB, 100]) {
    const data = new FormData();
    for (const [name, value] of Object.entries(fields)) data.append(name, value);
    const body = randomBytes(size);
    data.append('file', new Blob([body]), 'picture.png');
    data.append('submit', 'Upload');
    const reply = await fetch(url, { method: 'POST', body: data, redirect: 'manual' });
    const etag = createHash('md5').update(body).digest('hex');
    assert.equal(reply.status, 303, await reply.text());
    assert.equal(reply.headers.get('location'), `${next}&bucket=${BUCKET}&key=picture&etag=%22${etag}%22`);
    assert.ok((await read('picture')).equals(body));
  }
});

test('what the policy does not allow is not stored', async () => {
  const { url, fields } = await signForm('limited', { conditions: [['content-length-range', 10, MIB]] });
  for (const [size, more, code] of [
    [9, {}, 'EntityTooSmall'],
    [MIB + 1, {}, 'EntityTooLarge'],
    [30 * MIB, {}, 'EntityTooLarge'],
    [10, { key: 'other' }, 'AccessDenied'],
    [10, { acl: 'private' }, 'AccessDenied'],
    [10, { signature: 'AAAA' }, 'SignatureDoesNotMatch'],
  ] as const) {
    const data = new FormData();
    for (const [name, value] of Object.entries({ ...fields, ...more })) data.append(name, value);
    data.append('file', new Blob([randomBytes(size)]), 'name');
    const reply = await fetch(url, { method: 'POST', body: data });
    assert.match(await reply.text(), new RegExp(`<Code>${code}</Code>`));
  }
  const { body } = await client.send('GET', `/${BUCKET}`, { query: 'list-type=2&prefix=limited' });
  assert.match(body.toString(), /<KeyCount>0<\/KeyCount>/);
});
