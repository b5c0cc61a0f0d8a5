/** TLS between nodes in whole passes: from Secrets to the files of the nodes, without a restart. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SHARED_FILE } from '../../../../node/config/file.ts';
import { parseNodeConfig } from '../../../../node/config/load.ts';
import type { PeerTlsConfig } from '../../../../node/config/schema.ts';
import { readAppliedHashes, readAppliedSecrets } from '../../../../operator/observe/applied-config.ts';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedSecret, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { CertificateAuthority } from '../../../certificates.ts';
import { scratchFolder } from '../../../node/scratch-folder.ts';
import { PLAINTEXT, wholeConfigs } from '../../sample-cluster.ts';
import { answersOf, carryOut, configHashes, freshSnapshot, revisionsOf, runningSnapshot } from '../../sample-snapshot.ts';
import { conditionText, filesOf, withFields } from '../pass-views.ts';

const folder = scratchFolder('openlake-passes-');
const ours = new CertificateAuthority(folder, 'ours');

const ask = (mode: string): object => ({ tls: { ...PLAINTEXT, peer: { mode, secretRef: { name: 'lake-tls' } } } });
const certify = (): ObservedSecret => {
  const { certificate, key } = ours.issue({ names: 'DNS:sample-nodes.ns.svc' });
  return { name: 'lake-tls', labels: {}, data: { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ours.pem } };
};

function tableOf(pass: Pass): PeerTlsConfig | undefined {
  const [text = ''] = wholeConfigs(filesOf(pass)).values();
  const parsed = parseNodeConfig(text);
  assert.ok(parsed.kind === 'ok', JSON.stringify(parsed));
  return parsed.config.peer_tls;
}

/** The snapshot after a pass was carried out and all nodes use the new configuration. */
function carried(snapshot: Snapshot, pass: Pass, afterMs = 0): Snapshot {
  const files = filesOf(pass);
  const nowMs = snapshot.nowMs + afterMs;
  const encrypted = files[SHARED_FILE]?.includes('[peer_tls]') === true;
  const options = { away: new Set<number>(), nowMs, hashes: configHashes(pass.actions), encrypted };
  const next = carryOut(snapshot, pass);
  const answers = answersOf(next.cluster.status, options);
  return { ...next, nowMs, answers, applied: readAppliedSecrets(files), appliedHashes: readAppliedHashes(files) };
}

test('a running cluster moves to required TLS automatically, and no pod is restarted for it', () => {
  const plain = runningSnapshot();
  let snapshot = carried(plain, planPass(plain));
  const revisions = revisionsOf(planPass(snapshot));
  snapshot = withFields({ ...snapshot, secrets: [...snapshot.secrets, certify()] }, ask('Require'));

  const accept = planPass(snapshot);
  const table = tableOf(accept);
  assert.deepEqual([table?.mode, table?.name], ['accept', 'sample-nodes.ns.svc']);
  for (const file of [table?.certificate_file, table?.key_file, table?.ca_file]) {
    const inside = /^\/etc\/openlake\/(tls-[0-9a-f]{16}(-ca)?\.(crt|key))$/.exec(file ?? '')?.[1] ?? '';
    assert.match(filesOf(accept)[inside] ?? '', /^-----BEGIN/, inside);
  }
  assert.equal(conditionText(accept.status, 'Reconciling'), 'True SwitchingTls: configuring nodes to accept TLS');
  assert.equal(conditionText(accept.status, 'PeersEncrypted').split(':')[0], 'False TlsDisabled');
  assert.deepEqual(accept.status.certificates, [{ name: 'lake-tls', notAfter: '2099-01-01T00:00:00Z' }]);
  assert.ok(accept.events.some((event) => event.reason === 'PeerTlsChanged'));

  snapshot = carried(snapshot, accept);
  const waiting = planPass(snapshot);
  assert.equal(tableOf(waiting)?.mode, 'accept');
  assert.match(conditionText(waiting.status, 'Reconciling'), /^True SwitchingTls: waiting to require TLS until all links are encrypted/);
  assert.match(conditionText(waiting.status, 'PeersEncrypted'), /^True LinksEncrypted: nodes also accept links without TLS/);
  snapshot = carried(snapshot, waiting, 60_000);

  const require = planPass(snapshot);
  assert.equal(tableOf(require)?.mode, 'require');
  snapshot = carried(snapshot, require);
  const done = planPass(snapshot);
  assert.equal(tableOf(done)?.mode, 'require');
  assert.equal(conditionText(done.status, 'PeersEncrypted'), 'True LinksEncrypted: nodes require TLS');
  assert.equal(conditionText(done.status, 'Reconciling').split(':')[0], 'False UpToDate');
  for (const pass of [accept, waiting, require, done]) {
    assert.deepEqual(revisionsOf(pass), revisions, 'another revision would restart pods');
    assert.ok(!JSON.stringify([pass.status, pass.events]).includes('PRIVATE KEY'));
  }

  // A renewed certificate has files with other names, and the old ones are removed.
  const renewed = planPass({ ...snapshot, secrets: [...snapshot.secrets.filter((secret) => secret.name !== 'lake-tls'), certify()] });
  assert.equal(tableOf(renewed)?.mode, 'require');
  assert.notEqual(tableOf(renewed)?.key_file, tableOf(done)?.key_file);
  assert.equal(Object.keys(filesOf(renewed)).length, Object.keys(filesOf(done)).length);
  assert.deepEqual(revisionsOf(renewed), revisions);
});

test('a Secret that is removed, or holds something else, changes nothing on the nodes', () => {
  const asked = withFields(runningSnapshot(), ask('Accept'));
  let snapshot: Snapshot = { ...asked, secrets: [...asked.secrets, certify()] };
  for (let turn = 0; turn < 3; turn += 1) snapshot = carried(snapshot, planPass(snapshot));
  const before = filesOf(planPass(snapshot));
  assert.match(before[SHARED_FILE] ?? '', /mode = "accept"/);
  const without = snapshot.secrets.filter((secret) => secret.name !== 'lake-tls');
  const missing = planPass({ ...snapshot, secrets: without });
  assert.deepEqual(filesOf(missing), before);
  assert.equal(conditionText(missing.status, 'CertificatesValid'), 'False CertificateMissing: Secret ns/lake-tls does not exist');
  assert.equal(conditionText(missing.status, 'Stalled').split(':')[0], 'False NotStalled');
  assert.equal(conditionText(missing.status, 'Ready').split(':')[0], 'True Serving');
  assert.deepEqual(
    missing.events.map(({ type, reason }) => `${type} ${reason}`),
    ['Warning CertificateMissing'],
  );
  const broken = planPass({
    ...snapshot,
    secrets: [...without, { name: 'lake-tls', labels: {}, data: { 'tls.crt': 'x', 'tls.key': 'y', 'ca.crt': 'z' } }],
  });
  assert.deepEqual(filesOf(broken), before);
  assert.match(
    conditionText(broken.status, 'CertificatesValid'),
    /^False CertificateInvalid: Secret ns\/lake-tls: key tls\.crt: expected a certificate in PEM/,
  );
});

test('a new cluster that asks for TLS waits for its Secret, and then requires it from the start', () => {
  let snapshot = freshSnapshot(({ spec }) => Object.assign(spec, ask('Require')));
  for (let turn = 0; turn < 3; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  const { status, actions } = planPass(snapshot);
  assert.equal(conditionText(status, 'CertificatesValid'), 'False CertificateMissing: Secret ns/lake-tls does not exist');
  assert.deepEqual([status.members, actions], [undefined, []]);
  snapshot = { ...snapshot, secrets: [...snapshot.secrets, certify()] };
  snapshot = carryOut(snapshot, planPass(snapshot));
  assert.equal(tableOf(planPass(snapshot))?.mode, 'require');
});

test('if the applied configuration is lost, TLS is never disabled while nodes may require it', () => {
  const asked = withFields(runningSnapshot(), ask('Require'));
  const plain: Snapshot = { ...asked, secrets: [...asked.secrets, certify()] };
  for (const applied of [undefined, { ...plain.generated, peerTlsLost: true }]) {
    const lost: Snapshot = { ...plain, applied, appliedHashes: undefined };
    assert.equal(tableOf(planPass(lost))?.mode, 'accept');
    const without = planPass({ ...lost, secrets: lost.secrets.filter((secret) => secret.name !== 'lake-tls') });
    assert.deepEqual(without.actions, []);
    assert.equal(conditionText(without.status, 'CertificatesValid').split(':')[0], 'False CertificateMissing');
  }
  const table =
    '[secrets]\npeer_secrets = []\nadmin_token = ""\n[peer_tls]\ncertificate_file = "/a"\nkey_file = "/b"\nca_file = "/c"\n[[credentials]]\n';
  assert.equal(readAppliedSecrets({ [SHARED_FILE]: table })?.peerTlsLost, true);
});
