/** The admin port with TLS: both ways on one port, a certificate that changes, and what is refused without. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import https from 'node:https';
import { connect } from 'node:net';
import { test } from 'node:test';
import tls, { type TLSSocket } from 'node:tls';
import { createAdminServer } from '../../../node/admin/server.ts';
import type { S3Tls } from '../../../node/config/s3-tls.ts';
import { CertificateAuthority } from '../../certificates.ts';
import { scratchFolder } from '../scratch-folder.ts';
import { nodeState, TOKEN } from './node-fixture.ts';

const folder = scratchFolder('openlake-admin-');
const ours = new CertificateAuthority(folder, 'ours');
const certify = (required: boolean): S3Tls => ({ required, ...ours.issue({ names: 'IP:127.0.0.1' }) });
const authorized = { authorization: `Bearer ${TOKEN}` };

type Reply = { readonly status: number | undefined; readonly body: string; readonly fingerprint: string };

/** One request over TLS, on a connection of its own unless `agent` keeps one. */
async function ask(port: number, route: string, agent: https.Agent | false = false): Promise<Reply> {
  const request = https.get({ host: '127.0.0.1', port, path: route, ca: ours.pem, agent, headers: authorized });
  const [response] = (await once(request, 'response')) as [import('node:http').IncomingMessage];
  const fingerprint = (response.socket as TLSSocket).getPeerX509Certificate()?.fingerprint256 ?? '';
  let body = '';
  for await (const chunk of response) body += String(chunk);
  return { status: response.statusCode, body, fingerprint };
}

async function listening(state: { tls: S3Tls | undefined }): Promise<{ readonly port: number } & AsyncDisposable> {
  const server = await createAdminServer(nodeState({ s3Tls: () => state.tls }));
  await server.listen({ host: '127.0.0.1', port: 0 });
  const address = server.server.address();
  const port = typeof address === 'object' ? (address?.port ?? 0) : 0;
  return { port, [Symbol.asyncDispose]: () => server.close() };
}

test('one port takes both; without TLS, only what needs no token is answered where TLS is required', async () => {
  const state: { tls: S3Tls | undefined } = { tls: undefined };
  await using server = await listening(state);
  const plain = async (route: string): Promise<number> =>
    (await fetch(`http://127.0.0.1:${server.port}${route}`, { headers: authorized })).status;
  assert.deepEqual([await plain('/readyz'), await plain('/v1/info')], [200, 200]);
  await assert.rejects(ask(server.port, '/readyz'));
  state.tls = certify(false);
  assert.deepEqual([await plain('/readyz'), await plain('/v1/info')], [200, 200]);
  assert.deepEqual([(await ask(server.port, '/readyz')).body, (await ask(server.port, '/v1/info')).status], ['ready\n', 200]);
  state.tls = certify(true);
  assert.deepEqual([await plain('/readyz'), await plain('/metrics'), await plain('/v1/info')], [200, 200, 403]);
  assert.equal((await ask(server.port, '/v1/info')).status, 200);
});

test('a renewed certificate is shown to new connections, and old ones go on', async () => {
  const state = { tls: certify(true) };
  await using server = await listening(state);
  const agent = new https.Agent({ keepAlive: true, maxSockets: 1 });
  const before = await ask(server.port, '/v1/info', agent);
  state.tls = certify(true);
  const renewed = await ask(server.port, '/v1/info');
  assert.notEqual(renewed.fingerprint, before.fingerprint);
  const kept = await ask(server.port, '/v1/info', agent);
  assert.deepEqual([kept.status, kept.fingerprint], [200, before.fingerprint]);
  agent.destroy();
});

test('a request that arrives byte by byte is answered, and silent or broken connections do no harm', async () => {
  await using server = await listening({ tls: certify(true) });
  const slow = connect(server.port, '127.0.0.1');
  for (const byte of 'GET /readyz HTTP/1.1\r\nhost: a\r\n\r\n') {
    slow.write(byte);
    await new Promise((resolve) => setImmediate(resolve));
  }
  const [reply] = (await once(slow, 'data')) as [Buffer];
  assert.match(reply.toString(), /^HTTP\/1\.1 200 /);
  slow.destroy();
  const silent = connect(server.port, '127.0.0.1');
  await once(silent, 'connect');
  silent.resetAndDestroy();
  const broken = connect(server.port, '127.0.0.1');
  broken.write(Buffer.from([22, 3, 1, 0, 5, 9, 9, 9, 9, 9]));
  await once(broken.resume(), 'close');
  // The server closes only when all of these are gone.
  for (const end of ['end', 'destroy'] as const) {
    const bare = connect(server.port, '127.0.0.1');
    await once(bare, 'connect');
    bare.resume()[end]();
    const shaken = tls.connect({ host: '127.0.0.1', port: server.port, ca: ours.pem });
    await once(shaken, 'secureConnect');
    shaken.resume()[end]();
  }
  assert.equal((await ask(server.port, '/readyz')).status, 200);
});
