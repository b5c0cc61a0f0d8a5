/** The S3 certificate from cert-manager: for a resource that names an issuer, and for a cluster that has one from there already. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TLS_DEFAULT_LABEL } from '../../../../operator/api/annotations.ts';
import { REQUEST_LABEL } from '../../../../operator/desired/s3-certificate.ts';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedSecret, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { CertificateAuthority } from '../../../certificates.ts';
import { scratchFolder } from '../../../node/scratch-folder.ts';
import { PLAINTEXT } from '../../sample-cluster.ts';
import { carryOut, freshSnapshot, runningSnapshot } from '../../sample-snapshot.ts';
import { condition, message, withFields, withSpec } from '../pass-views.ts';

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

const ask = (spec: object): object =>
  Object.assign(spec, { tls: { ...PLAINTEXT, s3: { mode: 'Require', issuerRef: { name: 'company' } } } });

/** The Secret as cert-manager makes it for the last request of a pass. */
function issue(pass: Pass): ObservedSecret {
  const { secretName, secretTemplate } = requested(pass).at(-1) as {
    secretName: string;
    secretTemplate: { labels: Record<string, string> };
  };
  const { certificate, key } = ours.issue({ names: 'DNS:sample.ns.svc' });
  return { name: secretName, labels: secretTemplate.labels, data: { 'tls.crt': certificate, 'tls.key': key } };
}

test('a cluster that accepted TLS by default keeps that and its issuer, also without its status', () => {
  const running = place(runningSnapshot());
  const { tlsDefault: _, ...status } = running.cluster.status;
  const secrets = running.secrets.map(({ labels: { [TLS_DEFAULT_LABEL]: _label, ...labels }, ...secret }) => ({ ...secret, labels }));
  const issued = issue(planPass(withSpec(running, ask)));
  const earlier = withFields({ ...running, secrets: [...secrets, issued] }, { tls: {} });
  const recorded = { ...earlier, cluster: { ...earlier.cluster, status: { ...status, s3Certificate: 'CertManager' as const } } };
  const pass = planPass(recorded);
  assert.deepEqual(pass.status.certificates, [{ name: 'sample-s3-tls', notAfter: '2099-01-01T00:00:00Z' }]);
  assert.match(pass.status.endpoints?.s3 ?? '', /^http:/, 'clients may come without TLS');
  const certificate = requested(pass).at(-1);
  assert.deepEqual(certificate?.['ipAddresses'], ['127.0.0.1', '10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4']);
  const names = certificate?.['dnsNames'] as string[];
  for (const name of ['sample.ns.svc', 'sample-nodes.ns.svc.cluster.local', 'sample-console.ns.svc', 'localhost', 'node-3'])
    assert.ok(names.includes(name), name);

  const answered = { ...recorded, secrets: [...secrets, issue(pass)] };
  assert.equal(isRequested(answered), false, 'it is not asked again');
  const renamed = withSpec(answered, (spec) => Object.assign(spec, { service: { domains: ['s3.example.com'] } }));
  const other = requested(planPass(renamed)).at(-1) as { dnsNames: string[] } | undefined;
  assert.ok(other?.dnsNames.includes('*.s3.example.com'), 'other names need another one');
  const lost = { ...earlier, pods: [], cluster: { ...earlier.cluster, status: { observedGeneration: -1 } } };
  assert.equal(planPass(lost).status.s3Certificate, 'CertManager');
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
  assert.match(message(without.status, 'CertificatesValid'), /issuerRef is set, but cert-manager is not installed/);
});

test("cert-manager never overwrites a user's Secret", () => {
  const chosen = withSpec(place(runningSnapshot()), ask);
  const taken = { ...chosen, secrets: [...chosen.secrets, { ...issue(planPass(chosen)), labels: { [REQUEST_LABEL]: 'x' } }] };
  assert.equal(isRequested(taken), true);
  const foreign = { ...chosen, secrets: [...chosen.secrets, { ...issue(planPass(chosen)), labels: {} }] };
  assert.equal(isRequested(foreign), false);
  assert.match(message(planPass(foreign).status, 'CertificatesValid'), /sample-s3-tls exists and was not requested by this resource/);
});
