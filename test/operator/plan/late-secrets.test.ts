/** A Secret that does not exist is waited for until the progress deadline, and hides nothing that needs an administrator now. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planPass } from '../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../operator/plan/snapshot.ts';
import { carryOut, freshSnapshot, runningSnapshot } from '../sample-snapshot.ts';
import { condition, conditionText, withFields, withSpec } from './pass-views.ts';

const oidc = { issuer: 'https://sso.example.com', clientId: 'console', roles: ['admins'] };
const remote = (name: string, more: object = {}): object => ({
  name: 'origin',
  provider: 'AWS',
  credentials: { secretRef: { name } },
  ...more,
});

/** The fields that reference a Secret, by the reason for which its absence stalls. */
const references: readonly (readonly [string, (name: string) => object])[] = [
  ['SecretMissing', (name) => ({ credentials: { root: [{ secretRef: { name } }] } })],
  ['SecretMissing', (name) => ({ encryption: { kms: { address: 'https://vault.example.com', tokenSecretRef: { name } } } })],
  ['CertificateMissing', (name) => ({ tls: { peer: { mode: 'Accept', secretRef: { name } } } })],
  ['CertificateMissing', (name) => ({ tls: { s3: { secretRef: { name } } } })],
  ['RemoteUnusable', (name) => ({ remotes: [remote(name)] })],
  ['ConsoleOidcDisabled', (name) => ({ console: { oidc: { ...oidc, clientSecretRef: { name } } } })],
];

const bases = [freshSnapshot(), runningSnapshot()];

function after(snapshot: Snapshot, seconds = 0): Snapshot {
  let next = { ...snapshot, nowMs: snapshot.nowMs + seconds * 1000 };
  for (let turn = 0; turn < 3; turn += 1) next = carryOut(next, planPass(next));
  return next;
}

const withEmpty = (snapshot: Snapshot): Snapshot => ({
  ...snapshot,
  secrets: [...snapshot.secrets, { name: 'empty', labels: {}, data: {} }],
});
const stalled = (snapshot: Snapshot): string => condition(snapshot.cluster.status, 'Stalled');

for (const [reason, reference] of references) {
  test(`${JSON.stringify(reference('late'))} waits until the deadline, which a change of the spec restarts`, () => {
    for (const base of bases) {
      const waiting = after(after(withFields(base, reference('late'))), 900);
      assert.deepEqual([stalled(waiting), condition(waiting.cluster.status, 'Reconciling')], ['False NotStalled', 'True Progressing']);
      assert.notEqual(after(withFields(base, reference('late'))).cluster.status.phase, 'Failed');
      const overdue = after(waiting, 1);
      assert.match(conditionText(overdue.cluster.status, 'Stalled'), new RegExp(`^True ${reason}: .*late does not exist`));
      assert.equal(stalled(after(withSpec(overdue, () => undefined))), 'False NotStalled');
      assert.match(stalled(after(withEmpty(withFields(base, reference('empty'))))), /^True /);
      assert.match(conditionText(after(withFields(base, reference('No_Name'))).cluster.status, 'Stalled'), /^True .*no Secret can have/);
    }
  });
}

test('a late Secret hides no malformed one', () => {
  for (const base of bases)
    for (const [, late] of references)
      for (const [, malformed] of references.filter(([, other]) => other !== late)) {
        const [first, second] = [late('late'), malformed('empty')] as { tls?: object }[];
        const fields = { ...first, ...second, tls: { ...first?.tls, ...second?.tls } };
        const { status } = after(withEmpty(withFields(base, fields))).cluster;
        assert.match(conditionText(status, 'Stalled'), /^True .*empty/, JSON.stringify(fields));
      }
});

test('nor another mistake in the same field', () => {
  for (const fields of [
    { credentials: { root: [{ secretRef: { name: 'late' } }, { secretRef: { name: 'empty' } }] } },
    { remotes: [remote('late'), remote('empty', { name: 'other' })] },
    { remotes: [remote('late', { endpoint: 'http://host:99999' })] },
  ])
    assert.match(stalled(after(withEmpty(withFields(runningSnapshot(), fields)))), /^True (SecretInvalid|RemoteUnusable)/);
});
