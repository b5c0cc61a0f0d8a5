/** The operator's certificates over the years: their renewal, new names, and the end or loss of a CA. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { certificatesOf, firstCertificate } from '../../../../node/tls/peer-certificates.ts';
import { CA_TRUSTED_LABEL } from '../../../../operator/api/annotations.ts';
import { REQUEST_LABEL } from '../../../../operator/desired/s3-certificate.ts';
import { isIssuedBy } from '../../../../operator/plan/issuer/authority.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedSecret, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { conditionText, filesOf, kinds, withFields } from '../pass-views.ts';
import { modesOf, newCluster, secretOf, settle, without, withSecret } from './passes.ts';

const DAY_MS = 86_400_000;
const running = await settle(newCluster());

const after = (snapshot: Snapshot, days: number): Snapshot => ({ ...snapshot, nowMs: snapshot.nowMs + days * DAY_MS });
const secret = (snapshot: Snapshot, suffix: string): ObservedSecret => secretOf(snapshot, suffix) ?? assert.fail(`no Secret ${suffix}`);
const chainOf = ({ applied }: Snapshot): string => applied?.s3Tls?.certificate ?? '';
const bundleOf = ({ applied }: Snapshot): string => applied?.s3Tls?.caBundle ?? '';
const validity = ({ cluster }: Snapshot): string => conditionText(cluster.status, 'CertificatesValid');
const trusts = (bundle: string, chain: string): boolean => certificatesOf(bundle).some((ca) => isIssuedBy(firstCertificate(chain), ca));

/** Asserts after each pass that a client with this bundle connects. */
const servesClientOf =
  (bundle: string) =>
  (next: Snapshot): void =>
    assert.deepEqual([modesOf(next), trusts(bundle, chainOf(next))], ['require require', true]);

test('the CAs last ten years, and their keys reach no node', () => {
  const files = Object.values(filesOf(planPass(running))).join('');
  for (const { data } of [secret(running, 's3-ca'), secret(running, 'nodes-ca')]) {
    assert.equal(firstCertificate(data['tls.crt'] ?? '').validToDate.getUTCFullYear(), 2036);
    assert.ok(!files.includes(data['tls.key'] ?? ''));
  }
  assert.ok(!trusts(running.applied?.peerTls?.ca ?? '', chainOf(running)), 'the S3 certificate would pass for that of a node');
});

test('certificates are renewed when a third of their time is left, or has run out, under the same CA', async () => {
  assert.ok(!kinds(planPass(after(running, 240))).includes('store-certificate'));
  for (const days of [245, 400]) {
    const renewed = await settle(after(running, days), servesClientOf(bundleOf(running)));
    for (const kind of ['s3Tls', 'peerTls'] as const) assert.notEqual(renewed.applied?.[kind]?.key, running.applied?.[kind]?.key);
    assert.match(validity(renewed), /^True CertificatesFound/);
  }
});

test('a deleted or damaged certificate is issued again', async () => {
  const damaged = withSecret(running, { ...secret(running, 's3-tls'), data: { 'tls.crt': 'broken', 'ca.crt': 'broken' } });
  for (const snapshot of [without(running, /-tls$/), damaged]) {
    const renewed = await settle(snapshot, (next) => assert.doesNotMatch(validity(next), /^False/));
    assert.notEqual(chainOf(renewed), chainOf(running));
    assert.equal(bundleOf(renewed), bundleOf(running));
  }
});

test('the certificate follows domains and the addresses of nodes', async () => {
  const nodes = running.nodes.map((node, index) => ({ ...node, address: `fd00::${index + 1}` }));
  const changed = await settle(withFields({ ...running, nodes }, { service: { domains: ['s3.example.com'] } }));
  const certificate = firstCertificate(chainOf(changed));
  assert.deepEqual([certificate.checkIP('fd00::4'), certificate.checkHost('a.s3.example.com')], ['fd00::4', '*.s3.example.com']);
  assert.ok(!kinds(planPass(changed)).includes('store-certificate'));
});

test('a CA is renewed years before its end, and clients with the earlier certificate still connect', async () => {
  const renewed = await settle(after(running, 7 * 365), servesClientOf(bundleOf(running)));
  for (const bundle of [bundleOf(renewed), renewed.applied?.peerTls?.ca ?? ''])
    assert.deepEqual(
      certificatesOf(bundle).map(({ validToDate }) => validToDate.getUTCFullYear()),
      [2042],
    );
});

for (const names of [/s3-ca$/, /-ca$|-tls$/]) {
  test(`after the loss of ${names.source}, nodes switch only when clients trust the new CA, or time runs out`, async () => {
    const held = await settle(without(running, names), servesClientOf(bundleOf(running)));
    assert.match(validity(held), /^True CertificateExpiresSoon: .*label secret sample-s3-ca openlake.dev\/trusted=true/);
    const ca = secret(held, 's3-ca');
    const confirmed = withSecret(held, { ...ca, labels: { ...ca.labels, [CA_TRUSTED_LABEL]: 'true' } });
    for (const snapshot of [confirmed, after(held, 310)]) {
      const switched = await settle(snapshot, servesClientOf(bundleOf(held)));
      assert.deepEqual([bundleOf(switched), trusts(bundleOf(switched), chainOf(switched))], [ca.data['tls.crt'], true]);
      assert.match(validity(switched), /^True CertificatesFound/);
    }
    const undone = await settle(withSecret(held, secret(running, 's3-ca')), servesClientOf(bundleOf(running)));
    assert.deepEqual([bundleOf(undone), chainOf(undone)], [bundleOf(running), chainOf(running)]);
  });
}

test('nodes change to a new CA of their own without an administrator', async () => {
  const rotated = await settle(without(running, /nodes-ca$/), (next) => {
    const { ca = '', certificate = '' } = next.applied?.peerTls ?? {};
    assert.ok(trusts(ca, certificate));
  });
  assert.equal(rotated.applied?.peerTls?.ca, secret(rotated, 'nodes-ca').data['tls.crt']);
  assert.notEqual(rotated.applied?.peerTls?.ca, running.applied?.peerTls?.ca);
});

test('a damaged CA and the Secret of another owner are reported, and never overwritten', () => {
  const cases = [
    [{ ...secret(running, 's3-ca'), data: secret(running, 's3-tls').data }, /sample-s3-ca: expected a self-signed CA certificate/],
    [{ ...secret(running, 'nodes-tls'), labels: {} }, /sample-nodes-tls exists and was not requested by this resource/],
  ] as const;
  for (const [spoiled, message] of cases) {
    const pass = planPass(withSecret(running, spoiled));
    assert.match(conditionText(pass.status, 'CertificatesValid'), message);
    assert.deepEqual([kinds(pass).includes('store-certificate'), filesOf(pass)], [false, filesOf(planPass(running))]);
  }
});

test('once cert-manager is removed, the operator renews with its CA', async () => {
  const ca = withSecret(running, { ...secret(running, 's3-ca'), labels: {} });
  const left = withSecret(ca, { ...secret(running, 's3-tls'), labels: { [REQUEST_LABEL]: 'hash' } });
  assert.notEqual(chainOf(await settle(after(left, 300), servesClientOf(bundleOf(running)))), chainOf(running));
});
