/** Keys of OpenID providers are fetched from where the provider says, within limits. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { providerKeys } from '../../../node/identity/provider-keys.ts';
import { ownApiServer } from '../../../node/runtime/service-account.ts';
import { temporaryFolder } from '../engine/node-process.ts';
import { issuerServer } from './issuer-server.ts';
import { tokenMaker } from './web-token-maker.ts';

const DISCOVERY = '/.well-known/openid-configuration';
const fetchProviderKeys = providerKeys(() => undefined);
/** The thumbprint of a certificate. */
const print = (pem: string): string => new X509Certificate(pem).fingerprint.replaceAll(':', '').toLowerCase();
const soon = (): AbortSignal => AbortSignal.timeout(20_000);

test('keys come from where the provider says', async () => {
  using folder = temporaryFolder();
  await using issuer = await issuerServer(folder.path);
  await assert.rejects(fetchProviderKeys(issuer.url, soon(), []), /certificate/, 'the CA is not trusted');
  assert.deepEqual(issuer.asked, []);
  setDefaultCACertificates([...getCACertificates('default'), readFileSync(issuer.ca, 'utf8')]);
  assert.equal(await fetchProviderKeys(issuer.url, soon(), []), issuer.keys);
  assert.deepEqual(issuer.asked, [DISCOVERY, '/keys']);
  await assert.rejects(
    fetchProviderKeys(`${issuer.url}/other`, soon(), []),
    /\/other\/\.well-known\/openid-configuration returned status 404$/,
  );
});

test('a provider with a private CA is trusted by a thumbprint, and only under its name', async () => {
  using folder = temporaryFolder();
  await using issuer = await issuerServer(folder.path);
  await assert.rejects(fetchProviderKeys(issuer.url, soon(), ['a'.repeat(40)]), /has a certificate from an unknown CA/);
  assert.deepEqual(issuer.asked, []);
  for (const sent of [issuer.certificate, readFileSync(issuer.ca, 'utf8')]) {
    assert.equal(await fetchProviderKeys(issuer.url, soon(), ['b'.repeat(40), print(sent).toUpperCase()]), issuer.keys);
  }
  const elsewhere = issuer.url.replace('127.0.0.1', 'localhost');
  await assert.rejects(fetchProviderKeys(elsewhere, soon(), [print(issuer.certificate)]), /does not match certificate's altnames/);
});

for (const [what, documents, message] of [
  ['of another issuer', { [DISCOVERY]: '{"issuer":"https://a.example"}' }, /names a different issuer, "https:\/\/a\.example"$/],
  ['that is no JSON', { [DISCOVERY]: '<html>' }, /did not return a JSON object$/],
  ['that never ends', { [DISCOVERY]: ' '.repeat(300_000) }, /returned more than 262144 bytes$/],
] as const) {
  test(`a document ${what} is refused`, async () => {
    using folder = temporaryFolder();
    await using issuer = await issuerServer(folder.path, documents);
    setDefaultCACertificates([...getCACertificates('default'), readFileSync(issuer.ca, 'utf8')]);
    await assert.rejects(fetchProviderKeys(issuer.url, soon(), []), message);
  });
}

test('a provider that hangs is given up', async () => {
  using folder = temporaryFolder();
  await using issuer = await issuerServer(folder.path, { [DISCOVERY]: 'hang' });
  setDefaultCACertificates([...getCACertificates('default'), readFileSync(issuer.ca, 'utf8')]);
  await assert.rejects(fetchProviderKeys(issuer.url, AbortSignal.timeout(300), []), /abort/);
});

test('those for ServiceAccounts come from the API server of the own cluster', async () => {
  using folder = temporaryFolder();
  const ownIssuer = 'https://kubernetes.default.svc';
  await using server = await issuerServer(folder.path, { '/openid/v1/jwks': 'keys' });
  const maker = await tokenMaker(ownIssuer);
  writeFileSync(path.join(folder.path, 'ca.crt'), readFileSync(server.ca));
  writeFileSync(path.join(folder.path, 'token'), await maker.token());
  const fetchKeys = providerKeys(() => ownApiServer(folder.path));
  await assert.rejects(fetchKeys(ownIssuer, AbortSignal.abort(), []), /abort/, 'it is not in a cluster');
  const { hostname, port } = new URL(server.url);
  Object.assign(process.env, { KUBERNETES_SERVICE_HOST: hostname, KUBERNETES_SERVICE_PORT: port });
  assert.equal(await fetchKeys(ownIssuer, soon(), []), 'keys');
  assert.deepEqual(server.asked, ['/openid/v1/jwks']);
});
