/** `spec.remotes`: its rules, what nodes get, and what an unusable Secret does not affect. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rootCertificates } from 'node:tls';
import type { V1DaemonSet } from '@kubernetes/client-node';
import { describeProblem } from '../../../node/config/check.ts';
import { SHARED_FILE } from '../../../node/config/file.ts';
import type { RemoteConfig } from '../../../node/config/remotes.ts';
import { SERVICE_ACCOUNT_FOLDER } from '../../../node/runtime/service-account.ts';
import { type RemoteSpec, secretsOfRemotes } from '../../../operator/api/remotes.ts';
import { validateCluster } from '../../../operator/api/validate.ts';
import { readAppliedSecrets } from '../../../operator/observe/applied-config.ts';
import type { Pass } from '../../../operator/plan/actions.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import { planRemotes } from '../../../operator/plan/secrets/remotes.ts';
import { sampleDocument } from '../sample-cluster.ts';
import { revisionsOf, runningSnapshot } from '../sample-snapshot.ts';
import { condition, conditionText, filesOf, withFields } from './pass-views.ts';

type Secrets = Readonly<Record<string, Readonly<Record<string, string>>>>;

const ORIGIN = { name: 'origin', provider: 'Other', endpoint: 'http://127.0.0.1:9500', region: 'us-east-1' };
const origin = { ...ORIGIN, credentials: { secretRef: { name: 'origin' } } };
const KEYS = { AWS_ACCESS_KEY_ID: 'hidden-id', AWS_SECRET_ACCESS_KEY: 'hidden-key' };
const RENDERED = { ...ORIGIN, access_key: 'hidden-id', secret_key: 'hidden-key', allow: [] };
const running = runningSnapshot();

function passWith(remotes: readonly object[], given: Secrets = {}, previous?: Pass): Pass {
  const secrets = [...running.secrets, ...Object.entries(given).map(([name, data]) => ({ name, labels: {}, data }))];
  return planPass({ ...withFields(running, { remotes }), secrets, applied: previous && readAppliedSecrets(filesOf(previous)) });
}

const remotesOf = (pass: Pass): readonly RemoteConfig[] => structuredClone(readAppliedSecrets(filesOf(pass))?.remotes ?? []);

test('nodes get keys and CA bundles without a restart, and older ones get nothing that they refuse', () => {
  const [ca = ''] = rootCertificates;
  const allow = [{ namespace: 'vision', bucket: 'corp', prefix: '"a" \\ \u00e9/', modes: ['Backup'] }];
  const pass = passWith([{ ...origin, caSecretRef: { name: 'ca' }, timeoutSeconds: 5, maxRequests: 8, allow }], {
    origin: { ...KEYS, AWS_SECRET_ACCESS_KEY: 'hidden-key\r\n', AWS_SESSION_TOKEN: 'token\n' },
    ca: { 'ca.crt': `# ours\n${ca}` },
  });
  const [{ ca: bundle = '', ...first } = assert.fail()] = remotesOf(pass);
  assert.deepEqual(first, { ...RENDERED, session_token: 'token', timeout_ms: 5000, max_requests: 8, allow });
  assert.equal(bundle.replace(/\s/g, ''), ca.replace(/\s/g, ''));

  const without = passWith([]);
  assert.deepEqual([revisionsOf(pass), filesOf(pass)[SHARED_FILE]], [revisionsOf(without), filesOf(without)[SHARED_FILE]]);
  assert.doesNotMatch(JSON.stringify(filesOf(without)), /remotes/);
});

test('headers and a limit of parts reach the nodes without a restart, and only if they differ from the defaults', () => {
  const headers = { 'x-amz-storage-class': 'STANDARD_IA' };
  const plain = passWith([origin], { origin: KEYS });
  const pass = passWith([{ ...origin, headers, maxParts: 1000 }], { origin: KEYS });
  assert.deepEqual([remotesOf(pass), revisionsOf(pass)], [[{ ...RENDERED, headers, max_parts: 1000 }], revisionsOf(plain)]);
  assert.deepEqual(remotesOf(plain), [RENDERED]);
  assert.deepEqual(filesOf(passWith([{ ...origin, headers: {}, maxParts: 10_000 }], { origin: KEYS })), filesOf(plain));
});

for (const [remote, secrets, message] of [
  [{ ...origin, headers: { 'x-goog-encryption-key': 'hidden' } }, { origin: KEYS }, 'headers has the name "x-goog-encryption-key"'],
  [origin, {}, 'Secret origin does not exist'],
  [origin, { origin: { AWS_ACCESS_KEY_ID: 'hidden' } }, 'Secret origin: key AWS_SECRET_ACCESS_KEY is missing or empty'],
  [origin, { origin: { ...KEYS, AWS_ACCESS_KEY_ID: 'hidden\nid' } }, 'Secret origin: key AWS_ACCESS_KEY_ID is not up to'],
  [{ ...origin, caSecretRef: { name: 'origin' } }, { origin: { ...KEYS, 'ca.crt': 'hidden' } }, 'Secret origin: key ca.crt is missing, or'],
  [{ ...origin, endpoint: 'http://host:99999' }, { origin: KEYS }, 'endpoint = "http://host:99999": expected a valid URL'],
] as const) {
  test(`the other remotes are applied if ${message}`, () => {
    const pass = passWith([remote, { name: 'public', provider: 'AWS', credentials: { anonymous: true } }], secrets);
    assert.deepEqual(remotesOf(pass), [{ name: 'public', provider: 'AWS', anonymous: true, allow: [] }]);
    assert.ok(conditionText(pass.status, 'RemotesValid').startsWith(`False RemoteUnusable: remote origin is not available: ${message}`));
    assert.equal(pass.status.phase, 'Ready');
    assert.equal(condition(pass.status, 'Stalled') === 'True RemoteUnusable', !message.endsWith('does not exist'));
    assert.ok(pass.events.some(({ type, reason }) => type === 'Warning' && reason === 'RemoteUnusable'));
    assert.doesNotMatch(JSON.stringify([pass.status, pass.events]), /hidden/);
  });
}

test('without its Secret a remote keeps its keys and their endpoint, but not a withdrawn rule', () => {
  const before = passWith([{ ...origin, allow: [{ namespace: 'vision', bucket: 'corp', allKeys: true }] }], { origin: KEYS });
  const lost = passWith([{ ...origin, endpoint: 'https://other.example.com' }], {}, before);
  assert.deepEqual(remotesOf(lost), [RENDERED]);
  assert.match(conditionText(lost.status, 'RemotesValid'), /remote origin keeps its previous settings/);
  const rotated = passWith([origin], { origin: { ...KEYS, AWS_SECRET_ACCESS_KEY: 'next' } }, lost);
  assert.deepEqual(remotesOf(rotated), [{ ...RENDERED, secret_key: 'next' }]);
  assert.deepEqual(remotesOf(passWith([], {}, rotated)), []);
});

test('an invalid remote is refused by its field', () => {
  for (const [remotes, message] of [
    [[origin, origin], /^spec.remotes\[1\].name = "origin"/],
    [[{ name: 'r2', provider: 'R2', credentials: { anonymous: true } }], /^spec.remotes\[0\].endpoint is missing/],
    [[{ ...origin, endpoint: 'https://s3.example.com/bucket' }], /expected a URL without a path/],
    [[{ ...origin, credentials: { anonymous: false } }], /either secretRef, webIdentity or/],
    [[{ ...origin, credentials: { ...origin.credentials, anonymous: true } }], /either secretRef, webIdentity or/],
  ] as const) {
    const result = validateCluster(sampleDocument(({ spec }) => Object.assign(spec, { remotes })));
    assert.match(result.kind === 'ok' ? 'valid' : result.problems.map(describeProblem).join(), message);
  }
});

const webIdentity = { roleArn: 'arn:aws:iam::123456789012:role/openlake', stsEndpoint: 'https://sts.example.com' };
const roleAt = (name: string, more: object = {}): object => ({
  name,
  provider: 'AWS',
  credentials: { webIdentity: { ...webIdentity, ...more } },
});

test('the settings of an account reach the nodes, and the login of its proxy comes from a Secret', () => {
  const settings = { addressing: 'Path', signature: 'Header', etags: 'Opaque' };
  const remote = { ...origin, ...settings, requesterPays: true, proxy: { url: 'http://proxy:3128', secretRef: { name: 'proxy' } } };
  const login = { proxy: 'http://proxy:3128', proxy_username: 'user', proxy_password: 'hidden' };
  const pass = passWith([remote], { origin: KEYS, proxy: { username: 'user', password: 'hidden\n' } });
  assert.deepEqual(remotesOf(pass), [{ ...RENDERED, ...settings, requester_pays: true, ...login }]);
  assert.deepEqual(revisionsOf(pass), revisionsOf(passWith([])));
  assert.deepEqual(secretsOfRemotes([remote as RemoteSpec]), ['origin', 'proxy']);
  const incomplete = passWith([remote], { origin: KEYS, proxy: { username: 'user' } });
  assert.match(conditionText(incomplete.status, 'RemotesValid'), /Secret proxy: key password is missing/);
});

test('each audience gets a projected token, and only a change of the audiences restarts pods', () => {
  const pass = passWith([roleAt('a'), roleAt('b', { audience: 'other' }), roleAt('c')]);
  const objects = pass.actions.flatMap((action) => (action.kind === 'apply' ? [action.object as V1DaemonSet] : []));
  const volumes = objects.find(({ kind }) => kind === 'DaemonSet')?.spec?.template.spec?.volumes ?? [];
  const tokens = volumes.flatMap(({ projected }) => projected?.sources ?? []).map(({ serviceAccountToken }) => serviceAccountToken);
  const audiences = remotesOf(pass).map(
    (remote) => tokens.find((token) => `${SERVICE_ACCOUNT_FOLDER}/${token?.path}` === remote.web_identity_token_file)?.audience,
  );
  assert.deepEqual(audiences, ['sts.amazonaws.com', 'other', 'sts.amazonaws.com']);
  assert.deepEqual(revisionsOf(passWith([roleAt('x', { audience: 'other' }), roleAt('y')])), revisionsOf(pass));
  assert.notDeepEqual(revisionsOf(passWith([roleAt('a')])), revisionsOf(pass));
  assert.deepEqual(revisionsOf(passWith([roleAt('a', { tokenFile: '/token' })])), revisionsOf(passWith([])));
});

test('a local cluster needs a file for its token', () => {
  const result = validateCluster(
    sampleDocument(({ spec }) => Object.assign(spec, { remotes: [roleAt('a'), roleAt('b', { tokenFile: '/t' })] })),
  );
  assert.ok(result.kind === 'ok');
  const { remotes, problems } = planRemotes(result.cluster, { secrets: [], applied: [], isLocal: true });
  assert.deepEqual([remotes.map((remote) => remote.web_identity_token_file), problems.map(({ name }) => name)], [['/t'], ['a']]);
});
