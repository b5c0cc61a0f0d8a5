/** How a pod proves itself to Vault: by its ServiceAccount, again before its login ends, and when that was revoked. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { KmsError } from '../../../node/kms/kms-error.ts';
import { VaultClient } from '../../../node/kms/vault-client.ts';
import { listen } from '../listen.ts';

test('a pod logs in by its ServiceAccount', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-account-'));
  writeFileSync(join(folder, 'token'), 'token-of-the-pod\n');
  const asked: string[] = [];
  let valid = 0;
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      asked.push(`${request.url} ${body}`);
      if (request.url === '/v1/auth/k8s/login') {
        valid += 1;
        response.end(JSON.stringify({ auth: { client_token: `login-${valid}`, lease_duration: 600 } }));
      } else if (request.headers['x-vault-token'] === `login-${valid}`) response.end(JSON.stringify({ data: { key: 'value' } }));
      else response.writeHead(403).end('{"errors":["permission denied"]}');
    });
  });
  try {
    let nowMs = 0;
    const address = `http://127.0.0.1:${await listen(server)}`;
    const client = new VaultClient({ address, kubernetes_role: 'storage', kubernetes_mount: 'k8s' }, () => nowMs, folder);
    const login = '/v1/auth/k8s/login {"role":"storage","jwt":"token-of-the-pod"}';
    assert.deepEqual(await Promise.all([client.post('a', {}), client.post('b', {})]), [{ key: 'value' }, { key: 'value' }]);
    assert.deepEqual(asked.splice(0).toSorted(), ['/v1/a {}', login, '/v1/b {}'].toSorted());
    nowMs += 400_000;
    await client.post('c', {});
    assert.deepEqual(asked.splice(0), [login, '/v1/c {}']);
    valid += 1;
    await client.post('d', {});
    assert.deepEqual(asked.splice(0), ['/v1/d {}', login, '/v1/d {}']);
    rmSync(join(folder, 'token'));
    nowMs += 400_000;
    await assert.rejects(
      client.post('e', {}),
      (error) => error instanceof KmsError && error.message.startsWith('The token for the key management service cannot be read'),
    );
  } finally {
    server.close();
    rmSync(folder, { recursive: true, force: true });
  }
});

test('a token that may not renew itself is retried with backoff, and an outage is retried every 5 s', async () => {
  let status = 403;
  await using server = createServer((_request, response) => response.writeHead(status).end('{"errors":["no"]}'));
  let nowMs = 0;
  const client = new VaultClient({ address: `http://127.0.0.1:${await listen(server)}`, token: 'fixed' }, () => nowMs);
  const attemptsIn = async (seconds: number): Promise<number> => {
    let attempts = 0;
    for (const endMs = nowMs + seconds * 1000; nowMs < endMs; nowMs += 1000) if ((await client.renewToken()) !== undefined) attempts += 1;
    return attempts;
  };
  assert.deepEqual([await attemptsIn(60), await attemptsIn(5055), await attemptsIn(3 * 3600)], [4, 6, 3]);
  status = 503;
  assert.equal(await attemptsIn(60), 12);
});
