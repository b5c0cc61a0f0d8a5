/** A node that resumes after a pause does not carry out the writes that their clients have given up. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { waitUntil } from '../../support/wait.ts';
import { fourNodes } from '../four-nodes.ts';
import { rawClient, sign } from '../signed-request.ts';

test('a write is dropped only if it is delayed and its client has closed the connection', async () => {
  await using cluster = await fourNodes({}, { nodes: 1, drivesPerNode: 4 });
  const [node = assert.fail()] = cluster.nodes;
  const [env, { host, hostname, port }] = [cluster.envOf(cluster.root), new URL(`http://${node.config.listen.s3}`)];
  using client = rawClient(env);
  await client.send('PUT', '/paused');
  for (const { method = 'PUT', body = '', skewSeconds = -10, closes = true, status } of [
    { status: '503' },
    { method: 'DELETE', status: '503' },
    // The status depends on whether it fits into the receive window.
    { body: 'x'.repeat(300 << 10), status: '(400|503)' },
    { closes: false, status: '200' },
    { skewSeconds: 600, status: '200' },
  ]) {
    assert.equal((await client.send('PUT', '/paused/key', { body: 'newer' })).status, 200);
    node.signal('SIGSTOP');
    await waitUntil('the pause', () => /^State:\s+T/m.test(readFileSync(`/proc/${node.pid}/status`, 'utf8')));
    const { headers } = sign(method, '/paused/key', { parts: { skewSeconds }, env, host });
    const lines = Object.entries({ ...headers, 'content-length': body.length, connection: 'close' }).map(
      ([name, value]) => `${name}: ${value}\r\n`,
    );
    const socket = connect(Number(port), hostname);
    socket.write(`${method} /paused/key HTTP/1.1\r\n${lines.join('')}\r\n${body}`);
    if (closes) await once(socket.end(), 'finish');
    node.signal('SIGCONT');
    assert.match(await text(socket), new RegExp(`^HTTP/1.1 ${status} `));
    assert.equal((await client.send('GET', '/paused/key')).body.toString(), status === '200' ? body : 'newer');
  }
});
