/** TLS with S3 clients where the resource names no Secret: which clusters get it from cert-manager, and that none depends on it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REQUEST_LABEL } from '../../../../operator/desired/s3-certificate.ts';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedSecret, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { CertificateAuthority } from '../../../certificates.ts';
import { scratchFolder } from '../../../node/scratch-folder.ts';
import { carryOut, freshSnapshot, runningSnapshot } from '../../sample-snapshot.ts';
import { condition, kinds, message, withSpec } from '../pass-views.ts';

const folder = scratchFolder('openlake-s3-default-');
const ours = new CertificateAuthority(folder, 'ours');

const place = (snapshot: Snapshot, hasCertManager = true): Snapshot => ({
  ...snapshot,
  platform: { prefersSameNode: true, priorityClass: undefined, hasCertManager },
});
const passes = (snapshot: Snapshot, count: number): Snapshot =>
  count === 0 ? snapshot : passes(carryOut(snapshot, planPass(snapshot)), count - 1);
const requested = (pass: Pass): readonly Record<string, unknown>[] =>
  pass.actions.flatMap((action) =>
    action.kind === 'try-apply' && action.reason === 'CertificateNotRequested'
      ? action.objects.map((object) => (object as { spec?: Record<string, unknown> }).spec ?? {})
      : [],
  );
const isRequested = (snapshot: Snapshot): boolean => requested(planPass(snapshot)).length > 0;

const ask = (spec: object): object => Object.assign(spec, { tls: { s3: { mode: 'Require', issuerRef: { name: 'company' } } } });

/** The Secret as cert-manager makes it for the last request of a pass. */
function issue(pass: Pass): ObservedSecret {
  const { secretName, secretTemplate } = requested(pass).at(-1) as {
    secretName: string;
    secretTemplate: { labels: Record<string, string> };
  };
  const { certificate, key } = ours.issue({ names: 'DNS:sample.ns.svc' });
  return { name: secretName, labels: secretTemplate.labels, data: { 'tls.crt': certificate, 'tls.key': key } };
}

test('a new cluster starts without waiting, and has TLS once cert-manager answers', () => {
  const chosen = passes(place(freshSnapshot()), 3);
  assert.equal(chosen.cluster.status.s3Certificate, 'CertManager');
  const pass = planPass(chosen);
  assert.ok(kinds(pass).some((kind) => kind.startsWith('apply DaemonSet')));
  assert.equal(condition(pass.status, 'CertificatesValid'), 'Unknown CertificateRequested');
  assert.notEqual(condition(pass.status, 'Stalled').split(' ')[0], 'True');
  const certificate = requested(pass).at(-1);
  assert.deepEqual(certificate?.['ipAddresses'], ['127.0.0.1', '10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4']);
  const names = certificate?.['dnsNames'] as string[];
  for (const name of ['sample.ns.svc', 'sample-nodes.ns.svc.cluster.local', 'sample-console.ns.svc', 'localhost', 'node-3'])
    assert.ok(names.includes(name), name);

  const answered = { ...chosen, secrets: [...chosen.secrets, issue(pass)] };
  const secured = planPass(answered);
  assert.deepEqual(secured.status.certificates, [{ name: 'sample-s3-tls', notAfter: '2099-01-01T00:00:00Z' }]);
  assert.match(secured.status.endpoints?.s3 ?? '', /^http:/, 'clients may come without TLS');
  assert.deepEqual(requested(secured), [], 'it is not asked again');
  const renamed = withSpec(answered, (spec) => Object.assign(spec, { service: { domains: ['s3.example.com'] } }));
  const other = requested(planPass(renamed)).at(-1) as { dnsNames: string[] } | undefined;
  assert.ok(other?.dnsNames.includes('*.s3.example.com'), 'other names need another one');
});

test('nothing changes for existing clusters, or for resources that specify TLS', () => {
  const before = runningSnapshot();
  assert.deepEqual(planPass(place(before)), planPass(place(before, false)));
  const decided = passes(place(freshSnapshot(), false), 3);
  assert.equal(isRequested(place(decided)), false, 'cert-manager was installed later');
  const disabled = freshSnapshot(({ spec }) => Object.assign(spec, { tls: { s3: { mode: 'Disabled' } } }));
  assert.equal(isRequested(passes(place(disabled), 3)), false);
  const named = freshSnapshot(({ spec }) => Object.assign(spec, { tls: { s3: { secretRef: { name: 'lake-s3' } } } }));
  assert.equal(isRequested(passes(place(named), 3)), false);
});

test('a resource may request it at any time: a running cluster keeps serving, a new one waits', () => {
  const running = planPass(withSpec(place(runningSnapshot()), ask));
  assert.deepEqual(
    requested(running).map(({ issuerRef }) => issuerRef),
    [{ name: 'company', kind: 'Issuer', group: 'cert-manager.io' }],
  );
  assert.equal(condition(running.status, 'Ready'), 'True Serving');
  const fresh = passes(place(freshSnapshot(({ spec }) => ask(spec))), 3);
  const waiting = planPass(fresh);
  assert.equal(fresh.cluster.status.members, undefined);
  assert.equal(condition(waiting.status, 'CertificatesValid'), 'Unknown CertificateRequested');
  assert.ok(passes({ ...fresh, secrets: [...fresh.secrets, issue(waiting)] }, 3).cluster.status.members);
  const without = planPass(place(fresh, false));
  assert.match(message(without.status, 'CertificatesValid'), /is not set, and cert-manager.* is not installed/);
});

test("cert-manager never overwrites a user's Secret", () => {
  const chosen = passes(place(freshSnapshot()), 3);
  const taken = { ...chosen, secrets: [...chosen.secrets, { ...issue(planPass(chosen)), labels: { [REQUEST_LABEL]: 'x' } }] };
  assert.equal(isRequested(taken), true);
  const foreign = { ...chosen, secrets: [...chosen.secrets, { ...issue(planPass(chosen)), labels: {} }] };
  assert.equal(isRequested(foreign), false);
  assert.match(message(planPass(foreign).status, 'CertificatesValid'), /sample-s3-tls exists and was not requested by this resource/);
});
