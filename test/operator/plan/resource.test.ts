/** Mistakes in a cluster's spec that the API server admits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readAppliedSecrets } from '../../../operator/observe/applied-config.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import { appliedWithKubectl } from '../sample-cluster.ts';
import { runningSnapshot } from '../sample-snapshot.ts';
import { condition, conditionText, filesOf, withFields } from './pass-views.ts';

const passWith = (fields: object) => planPass(withFields(runningSnapshot(), fields));

test('a rule of a remote that has an unknown field allows nothing, and the other rules apply', () => {
  const rule = { namespace: 'vision', bucket: 'corp' };
  const allow = [
    { ...rule, prefixes: ['vision/'] },
    { ...rule, prefix: 'shared/' },
  ];
  const pass = passWith({ remotes: [{ name: 'origin', provider: 'AWS', credentials: { anonymous: true }, allow }] });
  assert.deepEqual(structuredClone(readAppliedSecrets(filesOf(pass))?.remotes?.[0]?.allow), [allow[1]]);
  assert.match(conditionText(pass.status, 'Stalled'), /^True UnknownField: spec\.remotes\[0\]\.allow\[0\]\.prefixes is an unknown key/);
  assert.match(condition(pass.status, 'Ready'), /^True/);
});

test("a rule of a remote allows nothing if the cluster's annotation shows that kubectl has removed a null from it", () => {
  const allow = [
    { namespace: 'vision', bucket: 'corp', prefix: null },
    { namespace: 'speech', bucket: 'corp', prefix: 'speech/' },
  ];
  const { spec, metadata } = appliedWithKubectl({
    remotes: [{ name: 'origin', provider: 'AWS', credentials: { anonymous: true }, allow }],
  });
  const snapshot = withFields(runningSnapshot(), spec);
  const pass = planPass({ ...snapshot, cluster: { ...snapshot.cluster, annotations: metadata.annotations } });
  assert.deepEqual(structuredClone(readAppliedSecrets(filesOf(pass))?.remotes?.[0]?.allow), [allow[1]]);
  assert.match(conditionText(pass.status, 'Stalled'), /^True UnknownField: spec\.remotes\[0\]\.allow\[0\]\.prefix = null/);
});

test('a quantity that Kubernetes cannot parse stalls the cluster with its field and value', () => {
  const resources = { limits: { memory: '16GiB' } };
  const cases = [
    ['pod', { pod: { resources } }],
    ['disruption.guardPod', { disruption: { guardPod: { resources } } }],
  ] as const;
  for (const [path, fields] of cases) {
    const text = conditionText(passWith(fields).status, 'Stalled');
    assert.ok(text.startsWith(`True Invalid: spec.${path}.resources.limits.memory = "16GiB": expected a Kubernetes quantity`), text);
  }
});

test('every form of a quantity is valid, and those of disabled guards do not count', () => {
  const disruption = { guard: false, guardPod: { resources: { limits: { memory: '1GiB' } } } };
  for (const cpu of ['500m', '16Gi', 2, '1.5', '1e3', '.5G', '+1k'])
    assert.equal(condition(passWith({ pod: { resources: { requests: { cpu } } }, disruption }).status, 'SpecValid'), 'True Valid');
});
