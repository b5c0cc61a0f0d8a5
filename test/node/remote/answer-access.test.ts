/** What the data plane is told about a remote: addresses, CAs, and credentials from files and from STS. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import type { RemoteConfig } from '../../../node/config/remotes.ts';
import { accessAnswers } from '../../../node/remote/answer-access.ts';
import { listen } from '../listen.ts';

const folder = mkdtempSync(join(tmpdir(), 'openlake-remote-'));
after(() => rmSync(folder, { recursive: true }));

function write(name: string, content: string): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

function node(remote: Omit<RemoteConfig, 'name'>) {
  const remotes = [{ name: 'origin', ...remote }];
  const state = { nowMs: 0, namespace: undefined as string | undefined, addresses: ['192.0.2.1', '2001:db8::1'], lookups: [] as string[] };
  const answer = accessAnswers({
    remotes: () => remotes,
    namespaceOf: () => Promise.resolve(state.namespace),
    nowMs: () => state.nowMs,
    resolve: (host) => {
      state.lookups.push(host);
      return state.addresses.length > 0 ? Promise.resolve(state.addresses) : Promise.reject(new Error('ENOTFOUND'));
    },
  });
  const ask = (bucket = 'corp', knownService = '') =>
    answer({ localBucket: 'local', remote: 'origin', bucket, prefix: '', mode: 'Backup', knownService });
  return { state, ask };
}

test('each provider is addressed in its own way', async () => {
  const cases: readonly (readonly [Omit<RemoteConfig, 'name'>, string, string])[] = [
    [{ provider: 'AWS', region: 'eu-west-1' }, 'corp', 'corp.s3.eu-west-1.amazonaws.com  eu-west-1 identity'],
    [{ provider: 'AWS' }, 'a.b', 's3.us-east-1.amazonaws.com /a.b us-east-1 identity'],
    [{ provider: 'AWS', endpoint: 'https://proxy.test' }, 'corp', 'proxy.test /corp us-east-1 identity'],
    [{ provider: 'GCS' }, 'corp', 'storage.googleapis.com /corp auto gzip'],
    [{ endpoint: 'https://MinIO.test:443/' }, 'corp', 'minio.test /corp us-east-1 identity'],
  ];
  for (const [remote, bucket, expected] of cases) {
    const { state, ask } = node({ ...remote, anonymous: true });
    const { headers, body } = await ask(bucket);
    assert.equal(['host', 'bucket-path', 'region', 'accept-encoding'].map((name) => headers[name]).join(' '), expected);
    assert.deepEqual([headers['server-name'], ...state.lookups], [headers['host'], headers['host']]);
    assert.deepEqual([headers['addresses'], headers['access-key']], ['192.0.2.1:443,[2001:db8::1]:443', undefined]);
    assert.match(body, /BEGIN CERTIFICATE/);
    assert.equal((await ask(bucket, headers['service'])).body, '');
  }
  const { headers } = await node({ endpoint: 'http://[::1]:9500', anonymous: true }).ask();
  assert.deepEqual([headers['host'], headers['server-name'], headers['timeout-ms']], ['[::1]:9500', undefined, '30000']);
});

test('lookups are shared, and their last result outlasts a failure', async () => {
  const { state, ask } = node({ endpoint: 'http://s3.test', anonymous: true });
  state.addresses = [];
  assert.deepEqual(await ask(), { status: 503, headers: {}, body: 'cannot resolve s3.test: ENOTFOUND' });
  for (const addresses of [['192.0.2.7'], [], []]) {
    Object.assign(state, { addresses, nowMs: state.nowMs + 5000, lookups: [] });
    const replies = await Promise.all([ask(), ask()]);
    assert.deepEqual([...replies.map(({ headers }) => headers['addresses']), state.lookups.length], ['192.0.2.7:80', '192.0.2.7:80', 1]);
  }
});

test('changed files and a changed namespace take effect', async () => {
  const files = { secret_key_file: write('secret', 'first\r\n'), ca_file: write('ca', 'one') };
  const { state, ask } = node({ endpoint: 'https://s3.test', access_key: 'id', ...files });
  const first = await ask();
  assert.deepEqual([first.headers['access-key'], first.headers['secret-key'], first.body], ['id', 'first', 'one']);
  write('secret', 'second');
  write('ca', 'two');
  const second = await ask('corp', first.headers['service']);
  assert.deepEqual([second.headers['secret-key'], second.body], ['second', 'two']);
  rmSync(files.secret_key_file);
  const { status, body } = await ask();
  assert.ok(status === 401 && body.startsWith('secret_key_file cannot be read') && !body.includes(folder), body);
  state.namespace = 'vision';
  assert.equal((await ask()).status, 403);
});

test('a role is assumed once, renewed early, and used while STS is down', async (context) => {
  const forms: URLSearchParams[] = [];
  let failure: readonly [number, string] | undefined;
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const token = new URLSearchParams(body).get('WebIdentityToken');
      forms.push(new URLSearchParams(body));
      const keys = `<AccessKeyId>for-${token}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>`;
      const granted = `<R><Credentials>${keys}<Expiration>2030-01-01T01:00:00Z</Expiration></Credentials></R>`;
      response.writeHead(failure?.[0] ?? 200, { date: 'Tue, 01 Jan 2030 00:00:00 GMT' });
      response.end(failure ? `<R><Error><Code>${failure[1]}</Code><Message>bad ${token}</Message></Error></R>` : granted);
    });
  });
  context.after(() => server.close());
  const role = { role_arn: 'arn:aws:iam::1:role/r', web_identity_token_file: write('token', 'jwt1\n') };
  const { state, ask } = node({ endpoint: `http://127.0.0.1:${await listen(server)}`, ...role });
  const keyAt = async (minutes: number): Promise<string | undefined> => {
    state.nowMs = minutes * 60_000;
    return (await ask()).headers['access-key'];
  };
  assert.deepEqual([...(await Promise.all([keyAt(0), keyAt(0)])), await keyAt(29)], ['for-jwt1', 'for-jwt1', 'for-jwt1']);
  assert.deepEqual(
    forms.map((form) => [form.get('Action'), form.get('RoleArn')]),
    [['AssumeRoleWithWebIdentity', role.role_arn]],
  );
  write('token', 'jwt2');
  assert.equal(await keyAt(31), 'for-jwt1');
  assert.equal(await keyAt(55), 'for-jwt2');
  failure = [500, 'InternalFailure'];
  assert.equal(await keyAt(70), 'for-jwt2');
  assert.equal(await keyAt(100), undefined);
  assert.equal((await ask()).status, 503);
  failure = [400, 'InvalidIdentityToken'];
  state.nowMs += 5000;
  const { status, body } = await ask();
  assert.equal(status, 401);
  assert.match(body, /for arn:aws:iam::1:role\/r: status 400 InvalidIdentityToken bad \(the token\)$/);
});
