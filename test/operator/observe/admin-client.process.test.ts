/** The operator queries nodes over TLS, trusts only the pinned certificate, and sends its token to no other server. */
import assert from 'node:assert/strict';
import net from 'node:net';
import { test } from 'node:test';
import tls from 'node:tls';
import { createAdminServer } from '../../../node/admin/server.ts';
import type { S3Tls } from '../../../node/config/s3-tls.ts';
import { fetchAnswer, fetchInfo } from '../../../operator/observe/admin-client.ts';
import type { AdminTls } from '../../../operator/observe/pinned-connection.ts';
import { CertificateAuthority } from '../../certificates.ts';
import { nodeState, TOKEN } from '../../node/admin/node-fixture.ts';
import { listen } from '../../node/listen.ts';
import { scratchFolder } from '../../node/scratch-folder.ts';

const folder = scratchFolder('openlake-pins-');
const ours = new CertificateAuthority(folder, 'ours');
const certify = (): S3Tls => ({ required: true, ...ours.issue({ names: 'DNS:s3.example.com' }) });

const MEMBER = { id: 0, pool: 'p0', nodeName: 'node-0', address: '127.0.0.1', zone: '' };

/** What a node with this certificate answers, and how often it was asked. */
async function ask(own: S3Tls | undefined, pins: AdminTls | undefined): Promise<{ readonly answer: string; readonly asked: number }> {
  let asked = 0;
  const server = await createAdminServer(nodeState({ s3Tls: () => own }));
  server.addHook('onRequest', async () => void (asked += 1));
  await server.listen({ host: '127.0.0.1', port: 0 });
  const address = server.server.address();
  const adminPort = typeof address === 'object' ? (address?.port ?? 0) : 0;
  const info = await fetchInfo(MEMBER, { adminPort, token: TOKEN, timeoutMs: 5_000, nowMs: () => 0, tls: pins });
  await server.close();
  return { answer: 'error' in info ? info.error.replaceAll(String(adminPort), 'PORT') : info.version, asked };
}

test('nodes are known by the certificate that they were given, or the one before', async () => {
  const [before, now, other] = [certify(), certify(), certify()];
  const pins = { certificates: [now.certificate, before.certificate], isRequired: true };
  for (const own of [before, now]) assert.deepEqual(await ask(own, pins), { answer: '1.2.3', asked: 1 });
  const refused = { answer: '127.0.0.1 port PORT presents a certificate other than the configured one', asked: 0 };
  assert.deepEqual(await ask(other, pins), refused);
  assert.deepEqual(await ask(other, { ...pins, isRequired: false }), refused);
});

test('a node without TLS is asked only while that is no mistake', async () => {
  const pins = { certificates: [certify().certificate], isRequired: false };
  assert.deepEqual(await ask(undefined, pins), { answer: '1.2.3', asked: 1 });
  const { answer, asked } = await ask(undefined, { ...pins, isRequired: true });
  assert.match(answer, /wrong version number/);
  assert.equal(asked, 0);
  assert.deepEqual(await ask(undefined, undefined), { answer: '1.2.3', asked: 1 });
});

test('a node that falls silent, before its certificate or after, is waited for no longer than asked', async () => {
  const own = certify();
  const pins = { certificates: [own.certificate], isRequired: true };
  for (const server of [net.createServer(), tls.createServer({ cert: own.certificate, key: own.key })]) {
    const sockets = new Set<net.Socket>();
    server.on('connection', (socket: net.Socket) => sockets.add(socket));
    const port = await listen(server);
    const info = await fetchInfo(MEMBER, { adminPort: port, token: TOKEN, timeoutMs: 1_000, nowMs: () => 0, tls: pins });
    assert.match('error' in info ? info.error : '', /did not respond within 1000 ms/);
    for (const socket of sockets) socket.destroy();
    server.close();
  }
});

test('a node that responds byte by byte does not hold up a pass', async () => {
  const server = net.createServer((socket) => {
    socket.write('HTTP/1.1 200 OK\r\ncontent-length: 1000000\r\n\r\n');
    const trickle = setInterval(() => socket.write(' '), 20);
    socket.on('error', () => undefined).on('close', () => clearInterval(trickle));
    socket.resume();
  });
  const { error } = await fetchAnswer(MEMBER, { adminPort: await listen(server), token: TOKEN, timeoutMs: 1_000, nowMs: () => 0 });
  server.close();
  assert.match(error ?? '', /responds too slowly|did not respond/);
});
