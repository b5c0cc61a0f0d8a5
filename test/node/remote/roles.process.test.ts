/** The credentials of a role, from an STS service that the test starts: their renewal, refusals, and the way through a proxy. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { RemoteConfig } from '../../../node/config/remotes.ts';
import { accessAnswers } from '../../../node/remote/answer-access.ts';
import { requestThrough } from '../../../node/remote/proxy.ts';
import { CertificateAuthority } from '../../certificates.ts';
import { waitForValue } from '../../support/wait.ts';
import { granted, PROXY_LOGIN, refused, type StsReply, startHttpProxy, startSts } from './account-servers.ts';

const MINUTE_MS = 60_000;
const ROLE = 'arn:aws:iam::123456789012:role/openlake';

using folder = mkdtempDisposableSync(join(tmpdir(), 'openlake-role-'));
const tokenFile = join(folder.path, 'token');
const session = (name: string): StsReply => granted({ AccessKeyId: name, SecretAccessKey: 's', SessionToken: 't/+=' }, 60 * MINUTE_MS);

function node(settings: Partial<RemoteConfig>) {
  writeFileSync(tokenFile, 'hidden.1\n');
  const remote = { name: 'origin', endpoint: 'http://127.0.0.1:9', role_arn: ROLE, web_identity_token_file: tokenFile, ...settings };
  const clock = { nowMs: Date.UTC(2030, 0) };
  const answer = accessAnswers({ remotes: () => [remote], namespaceOf: () => Promise.resolve(undefined), nowMs: () => clock.nowMs });
  const ask = (areKeysExpired = false) =>
    answer({ localBucket: 'local', remote: 'origin', bucket: 'corp', prefix: '', mode: 'Backup', knownService: '', areKeysExpired });
  /** The access key, or the failure. */
  const outcome = async (): Promise<string> => {
    const { status, headers, body } = await ask();
    return headers['access-key'] ?? `${status} ${body}`;
  };
  return { remote, clock, ask, outcome };
}

await test('credentials are shared, renewed with the current token, and outlast a failure until they expire', async () => {
  const forms: Record<string, string>[] = [];
  let reply = session('first');
  using sts = await startSts((form) => {
    forms.push(Object.fromEntries(form));
    return reply;
  });
  const { remote, clock, ask, outcome } = node({ sts_endpoint: `http://127.0.0.1:${sts.port}` });
  assert.deepEqual(await Promise.all([outcome(), outcome()]), ['first', 'first']);
  clock.nowMs += 29 * MINUTE_MS;
  assert.equal((await ask()).headers['session-token'], 't/+=');
  const parameters = { Action: 'AssumeRoleWithWebIdentity', Version: '2011-06-15', RoleSessionName: 'openlake' };
  assert.deepEqual(forms, [{ ...parameters, RoleArn: ROLE, WebIdentityToken: 'hidden.1' }]);

  writeFileSync(tokenFile, 'hidden.2');
  reply = session('second');
  clock.nowMs += 2 * MINUTE_MS;
  assert.equal(await outcome(), 'first');
  await waitForValue('the renewal', outcome, (key) => key === 'second');
  assert.deepEqual([forms.length, forms[1]?.['WebIdentityToken']], [2, 'hidden.2']);

  reply = refused(500, 'InternalFailure');
  clock.nowMs += 57 * MINUTE_MS;
  assert.equal(await outcome(), 'second');
  clock.nowMs += 2 * MINUTE_MS;
  assert.match(await outcome(), /^503 cannot assume the role .*InternalFailure/);
  reply = session('third');
  assert.match(await outcome(), /^503 /, 'a failure is not repeated at once');
  clock.nowMs += 5000;
  assert.equal(await outcome(), 'third');

  reply = session('other');
  remote.role_arn = `${ROLE}-2`;
  assert.equal(await outcome(), 'other');
});

await test('keys that the remote calls expired are replaced, unless they are new', async () => {
  let issued = 0;
  using sts = await startSts(() => session(`key-${++issued}`));
  const { clock, ask } = node({ sts_endpoint: `http://127.0.0.1:${sts.port}` });
  const refusedKey = async () => (await ask(true)).headers['access-key'];
  assert.deepEqual([await refusedKey(), await refusedKey()], ['key-1', 'key-1']);
  clock.nowMs += MINUTE_MS;
  assert.deepEqual(await Promise.all([refusedKey(), refusedKey()]), ['key-2', 'key-2']);
});

await test('a refusal needs an administrator unless a retry can help, and never shows the token', async () => {
  const cases: readonly (readonly [StsReply, RegExp])[] = [
    [refused(403, 'AccessDenied'), /^401 .*status 403 AccessDenied: Refused/],
    [refused(400, 'InvalidIdentityToken', 'hidden.1 is not valid'), /^401 .*\(the token\) is not valid/],
    [{ status: 302, body: '' }, /^401 .*status 302/],
    [refused(400, 'IDPCommunicationError'), /^503 /],
    [refused(400, 'Throttling'), /^503 /],
    [{ status: 200, body: '<html>' }, /^503 .*no valid credentials/],
    [session('two\nlines'), /^503 .*no valid credentials/],
  ];
  for (const [reply, expected] of cases) {
    using sts = await startSts(() => reply);
    assert.match(await node({ sts_endpoint: `http://127.0.0.1:${sts.port}` }).outcome(), expected);
  }
  const missing = node({ sts_endpoint: 'http://127.0.0.1:9', web_identity_token_file: join(folder.path, 'missing') });
  assert.match(await missing.outcome(), /^401 web_identity_token_file cannot be read/);
});

await test('STS is reached through the proxy, and its certificate is verified', async () => {
  const ca = new CertificateAuthority(folder.path, 'ca');
  using secure = await startSts(() => session('secure'), ca.issue({ names: 'DNS:sts.test' }));
  using plain = await startSts(() => session('plain'));
  const ports: Record<string, number> = { 'sts.test:443': secure.port, 'other.test:443': secure.port, 'sts.test:80': plain.port };
  using proxy = await startHttpProxy((target) => ports[target]);
  const through = { proxy: proxy.url, proxy_username: PROXY_LOGIN.username, proxy_password: PROXY_LOGIN.password };
  const cases: readonly (readonly [Partial<RemoteConfig>, RegExp])[] = [
    [{ sts_endpoint: 'https://sts.test', ca: ca.pem }, /^secure$/],
    [{ sts_endpoint: 'http://sts.test' }, /^plain$/],
    [{ sts_endpoint: 'https://sts.test' }, /^401 .*certificate/],
    [{ sts_endpoint: 'https://other.test', ca: ca.pem }, /^401 .*altnames/],
    [{ sts_endpoint: 'https://forbidden.test' }, /^401 .*CONNECT with status 403/],
    [{ sts_endpoint: 'https://sts.test', proxy_password: 'wrong' }, /^401 .*CONNECT with status 407/],
    [{ sts_endpoint: 'http://sts.test', proxy_password: 'wrong' }, /^401 .*status 407/],
  ];
  for (const [settings, expected] of cases) assert.match(await node({ ...through, ...settings }).outcome(), expected);
  assert.deepEqual(proxy.seen, ['CONNECT sts.test:443', 'POST sts.test:80', 'CONNECT sts.test:443', 'CONNECT other.test:443']);
});

await test('the deadline ends a request whose proxy does not answer, and its connection', async () => {
  await using proxy = createServer().listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const deadline = new AbortController();
  const address = { host: '127.0.0.1', port: (proxy.address() as AddressInfo).port, headers: {} };
  const response = requestThrough(address, new URL('https://sts.test'), { headers: {}, ca: '', signal: deadline.signal });
  const [connection] = (await once(proxy, 'connection')) as [Socket];
  await once(connection, 'data');
  deadline.abort();
  await Promise.all([assert.rejects(response, /aborted/), once(connection, 'close')]);
});
