/** TLS with S3 clients in whole passes: from the Secret to the files of the nodes, without a restart. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashOfLaterKeys, LATER_FILE } from '../../../../node/config/later-keys.ts';
import { parseToml } from '../../../../node/config/toml.ts';
import { readAppliedHashes, readAppliedSecrets } from '../../../../operator/observe/applied-config.ts';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedAnswer, ObservedSecret, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { CertificateAuthority } from '../../../certificates.ts';
import { scratchFolder } from '../../../node/scratch-folder.ts';
import { PLAINTEXT } from '../../sample-cluster.ts';
import { answersOf, carryOut, configHashes, freshSnapshot, revisionsOf, runningSnapshot } from '../../sample-snapshot.ts';
import { conditionText, filesOf, withFields } from '../pass-views.ts';

const folder = scratchFolder('openlake-s3-passes-');
const ours = new CertificateAuthority(folder, 'ours');

const ask = (mode: string): object => ({ tls: { ...PLAINTEXT, s3: { mode, secretRef: { name: 'lake-s3' } } } });
const certify = (): ObservedSecret => {
  const { certificate, key } = ours.issue({ names: 'DNS:s3.example.com' });
  return { name: 'lake-s3', labels: {}, data: { 'tls.crt': certificate, 'tls.key': key } };
};

/** `ca`: the content of the key for the CA certificate. */
function certifyWith(ca: string): ObservedSecret {
  const secret = certify();
  return { ...secret, data: { ...secret.data, 'ca.crt': ca } };
}

function withSecret(snapshot: Snapshot, secret: ObservedSecret): Snapshot {
  return { ...snapshot, secrets: [...snapshot.secrets.filter(({ name }) => name !== secret.name), secret] };
}

type Table = { readonly mode: string; readonly certificate_file: string; readonly key_file: string };

function tableOf(pass: Pass): Table | undefined {
  const parsed = parseToml(filesOf(pass)[LATER_FILE] ?? '');
  assert.ok(parsed.kind === 'ok');
  return parsed.document['s3_tls'] as Table | undefined;
}

/** The files that the table names go with it. */
function checkFiles(pass: Pass): void {
  const table = tableOf(pass);
  for (const file of [table?.certificate_file, table?.key_file]) {
    const inside = /^\/etc\/openlake\/(tls-s3-[0-9a-f]{16}\.(crt|key))$/.exec(file ?? '')?.[1] ?? '';
    assert.match(filesOf(pass)[inside] ?? '', /^-----BEGIN/, inside);
  }
}

/** The snapshot after a pass was carried out. */
function carried(snapshot: Snapshot, pass: Pass, nodes: { readonly read: boolean }): Snapshot {
  const files = filesOf(pass);
  const next = carryOut(snapshot, pass);
  const appliedLaterHash = hashOfLaterKeys(files[LATER_FILE]);
  const applied = { applied: readAppliedSecrets(files), appliedHashes: readAppliedHashes(files), appliedLaterHash };
  if (!nodes.read) return { ...next, ...applied };
  const options = { away: new Set<number>(), nowMs: snapshot.nowMs, hashes: configHashes(pass.actions) };
  const later = { hash: appliedLaterHash, ignored: [] };
  const withLater = ([id, answer]: [number, ObservedAnswer]): [number, ObservedAnswer] => [
    id,
    answer.config === undefined || appliedLaterHash === '' ? answer : { ...answer, config: { ...answer.config, later } },
  ];
  return { ...next, ...applied, answers: new Map([...answersOf(next.cluster.status, options)].map(withLater)) };
}

test('a running cluster comes to require TLS of clients and goes back, and no pod is restarted for it', () => {
  const plain = runningSnapshot();
  let snapshot = carried(plain, planPass(plain), { read: true });
  const revisions = revisionsOf(planPass(snapshot));
  snapshot = withSecret(withFields(snapshot, ask('Require')), certify());

  const accept = planPass(snapshot);
  assert.equal(tableOf(accept)?.mode, 'accept');
  checkFiles(accept);
  assert.equal(
    conditionText(accept.status, 'Reconciling'),
    'True SwitchingTls: configuring nodes to serve S3 clients with and without TLS',
  );
  assert.deepEqual(accept.status.certificates, [{ name: 'lake-s3', notAfter: '2099-01-01T00:00:00Z' }]);
  assert.match(accept.status.endpoints?.s3 ?? '', /^http:/);

  // Until every node takes TLS, none refuses what comes without.
  const waiting = planPass(carried(snapshot, accept, { read: false }));
  assert.equal(tableOf(waiting)?.mode, 'accept');
  assert.match(
    conditionText(waiting.status, 'Reconciling'),
    /^True SwitchingTls: waiting until all nodes accept S3 clients with and without TLS: .* member 0/,
  );

  snapshot = carried(snapshot, accept, { read: true });
  const require = planPass(snapshot);
  assert.equal(tableOf(require)?.mode, 'require');
  assert.match(require.status.endpoints?.s3 ?? '', /^https:/);
  assert.ok(require.events.some(({ reason }) => reason === 'S3TlsChanged'));
  snapshot = carried(snapshot, require, { read: true });
  const done = planPass(snapshot);
  assert.equal(conditionText(done.status, 'Reconciling').split(':')[0], 'False UpToDate');

  // Nodes show the old certificate until they have read the new one, so it is remembered.
  const before = snapshot.applied?.s3Tls?.certificate ?? '';
  snapshot = withSecret(snapshot, certify());
  const renewed = planPass(snapshot);
  assert.equal(tableOf(renewed)?.mode, 'require');
  assert.notEqual(tableOf(renewed)?.key_file, tableOf(done)?.key_file);
  snapshot = carried(snapshot, renewed, { read: true });
  assert.equal(snapshot.applied?.s3Tls?.previous, before);
  assert.deepEqual(filesOf(planPass(snapshot)), filesOf(renewed), 'nothing changes any more');

  snapshot = withFields(snapshot, ask('Disabled'));
  const back = planPass(snapshot);
  assert.equal(tableOf(back)?.mode, 'accept');
  snapshot = carried(snapshot, back, { read: true });
  const off = planPass(snapshot);
  assert.equal(tableOf(off), undefined);
  assert.ok(Object.keys(filesOf(off)).every((name) => !name.startsWith('tls-')));
  for (const pass of [accept, require, done, renewed, off]) {
    assert.deepEqual(revisionsOf(pass), revisions, 'another revision would restart pods');
    assert.ok(!JSON.stringify([pass.status, pass.events]).includes('PRIVATE KEY'));
  }
});

test('a Secret that is removed, or holds something else, changes nothing on the nodes', () => {
  let snapshot = withSecret(withFields(runningSnapshot(), ask('Accept')), certify());
  for (let turn = 0; turn < 3; turn += 1) snapshot = carried(snapshot, planPass(snapshot), { read: true });
  const before = filesOf(planPass(snapshot));
  const missing = planPass({ ...snapshot, secrets: snapshot.secrets.filter(({ name }) => name !== 'lake-s3') });
  assert.deepEqual(filesOf(missing), before);
  assert.equal(conditionText(missing.status, 'CertificatesValid'), 'False CertificateMissing: Secret ns/lake-s3 does not exist');
  assert.equal(conditionText(missing.status, 'Ready').split(':')[0], 'True Serving');
  const mixed = { ...certify(), data: { ...certify().data, 'tls.key': certify().data['tls.key'] ?? '' } };
  const broken = planPass(withSecret(snapshot, mixed));
  assert.deepEqual(filesOf(broken), before);
  assert.match(
    conditionText(broken.status, 'CertificatesValid'),
    /^False CertificateInvalid: Secret ns\/lake-s3: key tls\.key: expected the key of the first certificate in tls\.crt; replace both/,
  );
});

test('the CA bundle is copied to the configuration with the certificate, without any other content', () => {
  let snapshot = withFields(runningSnapshot(), ask('Accept'));
  const caAfter = (secret: ObservedSecret): string | undefined => {
    snapshot = withSecret(snapshot, secret);
    snapshot = carried(snapshot, planPass(snapshot), { read: true });
    return snapshot.applied?.s3Tls?.caBundle;
  };
  const { key } = ours.issue({ names: 'DNS:a' });
  assert.equal(caAfter(certifyWith(`${key}${ours.pem}`)), ours.pem);
  // Nodes keep the certificate that this CA issued.
  const broken = { ...certifyWith('another'), data: { 'tls.crt': 'broken', 'tls.key': key, 'ca.crt': 'another' } };
  assert.equal(caAfter(broken), ours.pem);
  for (const nothing of ['', 'no certificate']) assert.equal(caAfter(certifyWith(nothing)), undefined);
});

test('a new cluster that asks for TLS waits for its Secret', () => {
  let snapshot = freshSnapshot(({ spec }) => Object.assign(spec, ask('Require')));
  for (let turn = 0; turn < 3; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  const waiting = planPass(snapshot);
  assert.equal(conditionText(waiting.status, 'CertificatesValid'), 'False CertificateMissing: Secret ns/lake-s3 does not exist');
  assert.ok(waiting.actions.every((action) => action.kind !== 'apply'));
  snapshot = withSecret(snapshot, certify());
  for (let turn = 0; turn < 3; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  assert.equal(tableOf(planPass(snapshot))?.mode, 'require');
});

test('under Accept, clients are sent to https:// on request, from when all nodes accept it until the request ends', () => {
  const s3 = { mode: 'Accept', endpointScheme: 'HTTPS', secretRef: { name: 'lake-s3' } };
  const plain = runningSnapshot();
  let snapshot = withSecret(withFields(carried(plain, planPass(plain), { read: true }), { tls: { ...PLAINTEXT, s3 } }), certify());
  /** Carries out a pass, and returns the schemes that it gives for S3 and for the admin port. */
  const step = (nodes: { readonly read: boolean }): string => {
    const pass = planPass(snapshot);
    snapshot = carried(snapshot, pass, nodes);
    return [pass.status.endpoints?.s3, pass.status.endpoints?.admin].map((url) => url?.split(':')[0]).join(' ');
  };
  assert.deepEqual([step({ read: false }), step({ read: true }), step({ read: true })], ['http http', 'http http', 'https http']);
  snapshot = withSecret(snapshot, certify());
  assert.deepEqual([step({ read: false }), step({ read: false })], ['https http', 'https http'], 'during a renewal');
  snapshot = withFields(snapshot, ask('Require'));
  assert.deepEqual([step({ read: true }), step({ read: true })], ['https http', 'https https']);
  snapshot = withFields(snapshot, ask('Accept'));
  assert.equal(step({ read: true }), 'http http');
  snapshot = withFields(snapshot, { tls: { ...PLAINTEXT, s3: { ...s3, mode: 'Disabled' } } });
  assert.equal(step({ read: true }), 'http http');
});
