/** Keys of a real Vault: made, opened by another node, kept for minutes, and refused with a reason that helps. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { keyAnswers } from '../../../node/kms/answer-keys.ts';
import { CACHE_TTL_MS, KeyService } from '../../../node/kms/key-service.ts';
import { KmsError } from '../../../node/kms/kms-error.ts';
import { VaultClient } from '../../../node/kms/vault-client.ts';
import { VAULT_TOKEN_FILE } from '../../../node/runtime/service-account.ts';
import { temporaryFolder } from '../engine/node-process.ts';
import { listen } from '../listen.ts';
import { noVault, ROOT_TOKEN, startVault } from './vault-server.ts';

const fails = (code: string, words: RegExp) => (error: unknown) =>
  error instanceof KmsError &&
  error.code === code &&
  words.test(error.message) &&
  !/127\.0\.0\.1|\/v1\//.test(error.message) &&
  !`${error.message} ${error.detail}`.includes(ROOT_TOKEN);

async function serve(answer: RequestListener): Promise<AsyncDisposable & { readonly address: string }> {
  const server = createServer(answer);
  return {
    address: `http://127.0.0.1:${await listen(server)}`,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

/** As a kubelet projects it. Vault leaves the signature to the API server. */
function podToken(audience: string): string {
  const account = { namespace: 'openlake', serviceaccount: { name: 'lake', uid: 'uid-1' } };
  const claims = { aud: [audience], sub: 'system:serviceaccount:openlake:lake', exp: 4_000_000_000, iat: 1, 'kubernetes.io': account };
  return [{ alg: 'RS256' }, claims, 'signature'].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
}

test('nodes get keys from Vault, and know why they get none', { skip: noVault ?? false }, async (context) => {
  await using vault = await startVault();
  await vault.call('POST', 'transit/keys/models', {});
  let nowMs = 0;
  const settings = { address: vault.address, key: 'models', token: ROOT_TOKEN };
  const service = new KeyService(settings, () => nowMs);
  const key = await service.newKey('');

  await context.test('a key that one node had made opens on another one', async () => {
    assert.equal(key.secret.length, 32);
    const other = new KeyService({ ...settings, address: `${vault.address}/` }, () => nowMs);
    assert.deepEqual((await other.openKey('models', key.sealed)).secret, key.secret);
  });

  await context.test('a key serves for some minutes, and then there is a new one', async () => {
    const names = ['models', 'alias/models', 'arn:aws:kms:us-east-1:123456789012:key/models'];
    for (const same of await Promise.all(names.map((name) => service.newKey(name)))) assert.equal(same.sealed, key.sealed);
    nowMs += CACHE_TTL_MS;
    assert.notEqual((await service.newKey('models')).sealed, key.sealed);
    assert.deepEqual((await service.openKey('models', key.sealed)).secret, key.secret);
  });

  await context.test('a key outlives its rotation in Vault', async () => {
    await vault.call('POST', 'transit/keys/models/rotate');
    nowMs += CACHE_TTL_MS;
    assert.match((await service.newKey('models')).sealed, /^vault:v2:/);
    assert.deepEqual((await service.openKey('models', key.sealed)).secret, key.secret);
  });

  await context.test('each refusal names its cause', async () => {
    await assert.rejects(service.newKey('others'), fails('KMS.NotFoundException', /no such key/));
    for (const name of [
      '../sys',
      '..',
      '.',
      'alias/..',
      'models.',
      '-',
      '%2e%2e',
      'models?x',
      'models\n',
      'arn:aws:kms:key/a:1:key/models',
    ])
      await assert.rejects(service.newKey(name), fails('KMS.NotFoundException', /^There is no key "/), name);
    const upwards = new KeyService({ ...settings, mount: 'other/../transit' }, () => nowMs);
    await assert.rejects(upwards.newKey(''), { detail: /a segment "\." or "\.\."/ });
    const mount = new KeyService({ ...settings, mount: 'elsewhere' }, () => nowMs);
    await assert.rejects(mount.newKey(''), fails('KMS.NotFoundException', /no transit engine/));
    const unnamed = new KeyService({ address: vault.address, token: ROOT_TOKEN }, () => nowMs);
    await assert.rejects(unnamed.newKey(''), fails('KMS.NotFoundException', /encryption.kms.key is not set/));
    const stranger = new KeyService({ ...settings, token: 'another' }, () => nowMs);
    await assert.rejects(stranger.newKey(''), fails('AccessDenied', /does not let this node use the key/));
  });

  await context.test('what Vault will never decrypt is denied, so that clients do not retry', async () => {
    await vault.call('POST', 'transit/keys/models/config', { min_decryption_version: 2, deletion_allowed: true });
    nowMs += CACHE_TTL_MS;
    await assert.rejects(service.openKey('models', key.sealed), fails('AccessDenied', /min_decryption_version/));
    await vault.call('DELETE', 'transit/keys/models');
    await vault.call('POST', 'transit/keys/models', {});
    await assert.rejects(service.openKey('models', key.sealed), fails('AccessDenied', /was replaced/));
  });

  await context.test("a standby's redirect is followed, but not in a circle", async () => {
    let active = vault.address;
    await using standby = await serve((request, response) => response.writeHead(307, { location: `${active}${request.url}` }).end());
    const behind = (): KeyService => new KeyService({ ...settings, address: standby.address }, () => nowMs);
    assert.equal((await behind().newKey('')).secret.length, 32);
    active = standby.address;
    await assert.rejects(behind().newKey(''), { code: 'ServiceUnavailable', detail: /more than 2 redirects/ });
  });

  await context.test('the log gets what the client does not, once a minute', async () => {
    const lines: string[] = [];
    const keys = keyAnswers({ config: () => settings, nowMs: () => nowMs, warn: (_event, { reason }) => lines.push(reason) });
    for (const name of ['one', 'two']) assert.equal((await keys.answer({ name })).body, 'The key management service has no such key');
    assert.deepEqual(lines, [`${vault.address}/v1/transit/datakey/plaintext/one returned status 400: encryption key not found`]);
  });

  await vault.call('PUT', 'sys/policies/acl/openlake', { policy: 'path "transit/*" { capabilities = ["update"] }' });

  await context.test('a periodic token is renewed when a third of its period has passed, without any request', async () => {
    const { auth } = await vault.call('POST', 'auth/token/create', { policies: ['openlake'], period: '30m' });
    const { client_token: token } = auth as { readonly client_token: string };
    const expiry = async (): Promise<string> =>
      ((await vault.call('POST', 'auth/token/lookup', { token }))['data'] as { readonly expire_time: string }).expire_time;
    const lines: string[] = [];
    const keys = keyAnswers({
      config: () => ({ ...settings, token }),
      nowMs: () => nowMs,
      warn: (_event, { reason }) => lines.push(reason),
    });
    const isRenewedAfter = async (minutes: number): Promise<boolean> => {
      const before = await expiry();
      nowMs += minutes * 60_000;
      await keys.renewToken();
      return (await expiry()) !== before;
    };
    assert.deepEqual([await isRenewedAfter(0), await isRenewedAfter(9), await isRenewedAfter(1), lines.length], [true, false, true, 0]);
    await vault.call('POST', 'auth/token/revoke', { token });
    nowMs += 600_000;
    await keys.renewToken();
    assert.match(lines.join(), /renew-self returned status 403/);
  });

  await context.test("a pod logs in with the token that has Vault's audience", async () => {
    const user = { username: 'system:serviceaccount:openlake:lake', uid: 'uid-1' };
    const review = {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenReview',
      status: { authenticated: true, user, audiences: ['vault'] },
    };
    await using apiServer = await serve((_request, response) => response.writeHead(201).end(JSON.stringify(review)));
    await vault.call('POST', 'sys/auth/kubernetes', { type: 'kubernetes' });
    await vault.call('POST', 'auth/kubernetes/config', {
      kubernetes_host: apiServer.address,
      disable_local_ca_jwt: true,
      token_reviewer_jwt: podToken('reviewer'),
    });
    const bound = { bound_service_account_names: 'lake', bound_service_account_namespaces: 'openlake', audience: 'vault' };
    await vault.call('POST', 'auth/kubernetes/role/storage', { ...bound, token_policies: 'openlake' });
    using folder = temporaryFolder();
    const ask = (role: string): Promise<object> =>
      new VaultClient({ address: vault.address, kubernetes_role: role }, () => nowMs, folder.path).post(
        'transit/datakey/plaintext/models',
        {},
      );
    writeFileSync(join(folder.path, 'token'), podToken('https://kubernetes.default.svc'));
    await assert.rejects(ask('storage'), fails('AccessDenied', /cannot log in/));
    writeFileSync(join(folder.path, VAULT_TOKEN_FILE), podToken('vault'));
    assert.ok('plaintext' in (await ask('storage')));
    await assert.rejects(ask('unknown'), fails('AccessDenied', /cannot log in/));
  });

  await context.test('while Vault is sealed, only cached keys can be used, until they expire', async () => {
    const last = await service.newKey('models');
    await vault.call('PUT', 'sys/seal');
    assert.deepEqual(await service.newKey('models'), last);
    assert.deepEqual((await service.openKey('models', last.sealed)).secret, last.secret);
    const other = new KeyService(settings, () => nowMs);
    await assert.rejects(other.openKey('models', last.sealed), fails('ServiceUnavailable', /is sealed/));
    nowMs += CACHE_TTL_MS;
    await assert.rejects(service.newKey('models'), fails('ServiceUnavailable', /is sealed/));
  });
});
