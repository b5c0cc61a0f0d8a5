/** What `kubectl port-forward` dials, localhost of the host: served where it is free, left alone where it is not. */

import assert from 'node:assert/strict';
import http from 'node:http';
import net from 'node:net';
import { test } from 'node:test';
import { loopbackOf, openLoopback } from '../../../../node/main/listeners/loopback.ts';
import { createLog } from '../../../../node/main/log.ts';
import { reservePort } from '../../../support/ports.ts';

/** An address of the host that nothing here binds. */
const at = (port: number): string => `192.0.2.1:${port}`;

function recordLog(): { readonly lines: string[]; readonly log: ReturnType<typeof createLog> } {
  const lines: string[] = [];
  return { lines, log: createLog({ level: 'info', wallMs: () => 0, write: (line) => lines.push(line) }) };
}

test('a node answers at loopback too, unless it does already', () => {
  assert.equal(loopbackOf('10.0.0.1:9000'), '127.0.0.1:9000');
  assert.equal(loopbackOf('[fd00::1]:9002'), '127.0.0.1:9002');
  for (const served of ['127.0.0.3:9000', '0.0.0.0:9000', '[::]:9000', '[::1]:9000']) assert.equal(loopbackOf(served), undefined, served);
});

test('the admin API is reached at loopback, S3 is told where it may listen', async () => {
  const admin = http.createServer((_request, response) => response.end('admin'));
  const [s3Port, adminPort] = [await reservePort(), await reservePort()];
  const { lines, log } = recordLog();
  const loopback = await openLoopback({ s3: at(s3Port), admin: at(adminPort) }, { admin, log });
  try {
    assert.equal(loopback.s3, `127.0.0.1:${s3Port}`);
    const answer = await fetch(`http://127.0.0.1:${adminPort}/metrics`, { headers: { connection: 'close' } });
    assert.equal(await answer.text(), 'admin');
    assert.deepEqual(lines, []);
  } finally {
    loopback.admin?.close();
  }
});

test('a port that another program has there stays its own, and the log says so', async () => {
  const other = net.createServer();
  await new Promise<void>((resolve) => other.listen({ host: '127.0.0.1', port: 0 }, resolve));
  const { port } = other.address() as net.AddressInfo;
  const { lines, log } = recordLog();
  try {
    const loopback = await openLoopback({ s3: at(port), admin: at(port) }, { admin: http.createServer(), log });
    assert.deepEqual(loopback, { s3: undefined, admin: undefined });
    assert.equal(lines.length, 2);
    assert.match(lines.join(''), new RegExp(`S3 on 127\\.0\\.0\\.1:${port}.*EADDRINUSE`));
  } finally {
    other.close();
  }
});
