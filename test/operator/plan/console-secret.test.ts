/** The console's OIDC client secret: an unusable Secret disables OIDC sign-in and nothing else. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { consoleTable } from '../../../operator/desired/console.ts';
import { localize } from '../../../operator/local/resource/localize.ts';
import type { Pass } from '../../../operator/plan/actions.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import { sampleCluster } from '../sample-cluster.ts';
import { runningSnapshot } from '../sample-snapshot.ts';
import { condition, kinds, withSpec } from './pass-views.ts';

const oidc = { issuer: 'https://login.example.com', clientId: 'lake', roles: ['admins'], clientSecretRef: { name: 'sso' } };

function passWith(console: object, data?: Record<string, string>): Pass {
  const snapshot = withSpec(runningSnapshot(), (spec) => Object.assign(spec, { console }));
  return planPass({ ...snapshot, secrets: [...snapshot.secrets, ...(data === undefined ? [] : [{ name: 'sso', labels: {}, data }])] });
}

/** The sample's nodes are too old for a console. */
const warnings = ({ events }: Pass): string[] =>
  events
    .filter(({ type, reason }) => type === 'Warning' && reason !== 'ConfigNotUnderstood')
    .map(({ reason, message }) => `${reason} ${message}`);

const unusable = { 'is missing': undefined, 'lacks the key': { other: 'hidden' }, 'is malformed': { clientSecret: 'hidden\nvalue' } };

for (const [how, data] of Object.entries(unusable)) {
  test(`if the Secret ${how}, the pass is that of a cluster without OIDC, with a Warning`, () => {
    const [pass, without] = [passWith({ oidc }, data), passWith({})];
    assert.ok(kinds(pass).includes('apply Secret sample-config'));
    assert.deepEqual(
      [pass.actions, pass.status.phase, condition(pass.status, 'Stalled')],
      [without.actions, 'Ready', data === undefined ? 'False NotStalled' : 'True ConsoleOidcDisabled'],
    );
    assert.equal(condition(pass.status, 'CredentialsValid'), 'True CredentialsFound');
    assert.match(warnings(pass).join('\n'), /^ConsoleOidcDisabled .*Secret ns\/sso.*key clientSecret.*$/m);
    assert.doesNotMatch(JSON.stringify(pass), /hidden/);
  });
}

test('a valid Secret enables OIDC sign-in, and a disabled console needs none', () => {
  const pass = passWith({ oidc }, { clientSecret: 'x1\n' });
  assert.match(JSON.stringify(pass.actions), /oidc_client_secret = \\"x1\\".*oidc_issuer/);
  assert.deepEqual([warnings(pass), warnings(passWith({ oidc, enabled: false }))], [[], []]);
});

test('a local cluster ignores the reference and is a public client', () => {
  const resource = sampleCluster(({ spec }) => Object.assign(spec, { console: { oidc } }));
  const { cluster } = localize(resource, { cores: 4, memoryBytes: 2 ** 33 });
  assert.equal(consoleTable(cluster.spec.console, { clientSecret: undefined, sharesAddress: false })?.oidc_issuer, oidc.issuer);
});
