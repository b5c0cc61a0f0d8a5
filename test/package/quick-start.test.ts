/** The quick start from a checkout. `npm run test:start` runs it without the test runner, which needs Linux. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseEnv } from 'node:util';
import { rawClient } from '../cluster/signed-request.ts';
import { outside, root } from './outside.ts';

test('npm start serves an object, also after a node is killed', async () => {
  // The temporary folder of macOS is too long for the path of a Unix socket.
  using data = mkdtempDisposableSync('/tmp/openlake-');
  const { run } = outside(root);
  const openlake = (...words: readonly string[]) => run('npx', '--no-install', 'openlake', ...words, '--data', data.path);
  await run('npm', 'start', '--', '--detach', '--data', data.path);
  try {
    using client = rawClient(parseEnv(readFileSync(join(data.path, 'env'), 'utf8')) as Record<string, string>);
    const body = randomBytes(1 << 20);
    assert.equal((await client.send('PUT', '/first')).status, 200);
    assert.equal((await client.send('PUT', '/first/object', { body })).status, 200);
    await openlake('local', 'stop-node', 'p0-2', '--signal', 'KILL');
    assert.deepEqual((await client.send('GET', '/first/object')).body, body);
    await openlake('local', 'start-node', 'p0-2');
  } finally {
    await openlake('down');
  }
});
