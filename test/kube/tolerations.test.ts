/** A real API server refuses the tolerations that defeat drain guards when they are added, and `plan` predicts each of its answers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { whyTolerationsAreRefused } from '../../operator/plan/health/node-hazards.ts';
import { sampleCluster, sampleDocument } from '../operator/sample-cluster.ts';
import { createNamespace, sharedControlPlane } from './shared.ts';

const ALL = { operator: 'Exists' };
const CORDON = 'node.kubernetes.io/unschedulable';
const ADOPT = { adopt: 'c'.repeat(32) };

const DEFEATING: readonly object[] = [
  ALL,
  { ...ALL, key: '', effect: 'NoSchedule' },
  { ...ALL, key: CORDON },
  { key: CORDON },
  { key: CORDON, operator: 'Equal', value: '', effect: 'NoSchedule' },
  { ...ALL, key: 'karpenter.sh/disrupted' },
  { key: 'karpenter.sh/disruption', value: 'disrupting' },
];

const HARMLESS: readonly object[] = [
  { ...ALL, effect: 'NoExecute' },
  { ...ALL, effect: 'PreferNoSchedule' },
  { ...ALL, key: 'node-role.kubernetes.io/control-plane' },
  { key: CORDON, value: 'never' },
  { key: 'karpenter.sh/disruption' },
];

const tolerating = (...tolerations: readonly object[]): object => ({ pod: { tolerations } });
const documentOf = (own: object): object => ({ ...sampleDocument(({ spec }) => Object.assign(spec, own)), metadata: { name: 'lake' } });
const specOf = (fields: object) => sampleCluster(({ spec }) => Object.assign(spec, fields)).spec;

/** Whether a resource with these fields is accepted: as a new one, or in place of one with the `previous` fields. */
async function isAccepted(fields: object, previous?: object): Promise<boolean> {
  const plane = await sharedControlPlane();
  const namespace = await createNamespace(plane);
  const path = `/apis/openlake.dev/v1alpha1/namespaces/${namespace}/openlakeclusters`;
  const stored = previous && (await plane.admin.must<{ readonly metadata: object }>('POST', path, { body: documentOf(previous) }));
  const { status, message } = await (stored === undefined
    ? plane.admin.request('POST', `${path}?dryRun=All`, { body: documentOf(fields) })
    : plane.admin.request('PUT', `${path}/lake?dryRun=All`, { body: { ...documentOf(fields), metadata: stored.metadata } }));
  const isRefused = status >= 400;
  if (isRefused) assert.match(message, /spec\.pod\.tolerations: .*expected no toleration that covers all keys/);
  assert.equal(whyTolerationsAreRefused(specOf(fields), previous && specOf(previous)) !== undefined, isRefused, JSON.stringify(fields));
  return !isRefused;
}

test('a toleration for the taint of a drain is refused in a new resource and in an update, and no other', async () => {
  for (const toleration of [...DEFEATING, ...HARMLESS]) {
    const fields = tolerating({ key: 'dedicated', ...ALL }, toleration);
    const expected = HARMLESS.includes(toleration);
    assert.deepEqual([await isAccepted(fields), await isAccepted(fields, {})], [expected, expected], JSON.stringify(toleration));
  }
});

test('a resource that has one can be restored and edited, but gets no second one', async () => {
  const restored = { ...ADOPT, ...tolerating(ALL) };
  assert.ok(await isAccepted(restored));
  assert.ok(await isAccepted({ ...tolerating(...HARMLESS, ALL), paused: true }, restored));
  assert.ok(await isAccepted(ADOPT, restored));
  assert.ok(!(await isAccepted({ ...ADOPT, ...tolerating(ALL, { key: CORDON }) }, restored)));
  assert.ok(!(await isAccepted(restored, ADOPT)));
});

test('without guards, every toleration is accepted', async () => {
  assert.ok(await isAccepted({ ...tolerating(ALL), disruption: { guard: false } }));
});
