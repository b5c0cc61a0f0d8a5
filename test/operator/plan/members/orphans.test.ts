/** A resource that was restored with its children: new UIDs, no status and no owner references. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject, V1DaemonSet } from '@kubernetes/client-node';
import { RESTART_FIELDS, REVISION } from '../../../../operator/api/annotations.ts';
import { isChildOf } from '../../../../operator/desired/ownership.ts';
import { readAppliedSecrets } from '../../../../operator/observe/applied-config.ts';
import { devicesOf } from '../../../../operator/observe/pods.ts';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedChild, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { carryOut, runningSnapshot, secretNames } from '../../sample-snapshot.ts';
import { condition, filesOf, kinds, message, places, withFields } from '../pass-views.ts';

const adopt = 'c'.repeat(32);
const owner = { name: 'sample', uid: 'uid-2' };

const objectsOf = ({ actions }: Pass): KubernetesObject[] =>
  actions.flatMap((action) => (action.kind === 'apply' ? [action.object] : action.kind === 'try-apply' ? action.objects : []));
const orphan = (object: KubernetesObject, change: object = {}): KubernetesObject => ({
  ...object,
  metadata: { ...object.metadata, ownerReferences: [], ...change },
});

function observed(object: KubernetesObject): ObservedChild {
  const { kind = '', metadata: { name = '' } = {} } = object;
  const template = kind === 'DaemonSet' ? (object as V1DaemonSet).spec?.template : undefined;
  const { [REVISION]: revision, [RESTART_FIELDS]: restartFields } = template?.metadata?.annotations ?? {};
  return { kind, name, uid: `${kind}/${name}`, isOrphan: true, revision, restartFields, devices: devicesOf(template?.spec) };
}

function restored(running: Snapshot, fields: object = { adopt }): Snapshot {
  const pass = planPass(running);
  const children = objectsOf(pass)
    .filter((object) => isChildOf(orphan(object), owner))
    .map(observed);
  const cluster = { ...running.cluster, ...owner, status: { observedGeneration: -1 } };
  const generated = { ...running.generated, credentials: [{ accessKey: 'ANOTHER', secretKey: 'another-key' }] };
  return withFields({ ...running, cluster, children, generated, applied: readAppliedSecrets(filesOf(pass)) }, fields);
}

const secondPass = (snapshot: Snapshot): Pass => planPass(carryOut(snapshot, planPass(snapshot)));

test('it goes on with the same members, configuration and pods', () => {
  const running = runningSnapshot();
  const [before, pass] = [planPass(running), secondPass(restored(running))];
  assert.deepEqual([kinds(pass), filesOf(pass), places(pass.status)], [kinds(before), filesOf(before), places(before.status)]);
  assert.deepEqual([pass.status.rollout, condition(pass.status, 'Ready')], [undefined, 'True Serving']);
});

test('without spec.adopt it changes nothing, and names the cluster to adopt', () => {
  const pass = secondPass(restored(runningSnapshot(), {}));
  assert.deepEqual([kinds(pass), condition(pass.status, 'Stalled')], [[], 'True DrivesHoldData']);
  assert.match(message(pass.status, 'Stalled'), new RegExp(`set spec.adopt to ${adopt}`));
});

test('without the identity Secret it guesses no members for nodes that serve', () => {
  const snapshot = restored(runningSnapshot());
  for (const pods of [snapshot.pods, []]) {
    const pass = secondPass({ ...snapshot, pods, secrets: snapshot.secrets.filter(({ name }) => name !== secretNames.identity) });
    assert.deepEqual([kinds(pass), pass.status.members], [[], undefined]);
    assert.match(message(pass.status, 'Reconciling'), /DaemonSet sample-p0 .* without its Secret sample-identity/);
  }
});

test('a guard that would compete with the wanted one is deleted', () => {
  const snapshot = restored(runningSnapshot());
  const rival = { kind: 'Deployment', name: 'sample-guard-4', uid: 'rival', isOrphan: true };
  const { actions } = secondPass({ ...snapshot, children: [...snapshot.children, rival] });
  assert.deepEqual(
    actions.flatMap((action) => (action.kind === 'delete-child' ? [action.uid] : [])),
    ['rival'],
  );
});

test('a DaemonSet whose rollout waits gets its owner, and keeps its template', () => {
  const change = { adopt, pod: { annotations: { restart: '1' } }, update: { type: 'OnApproval' } };
  const actions = kinds(secondPass(restored(runningSnapshot(), change)));
  assert.deepEqual([actions.includes('adopt'), actions.includes('apply DaemonSet sample-p0')], [true, false]);
});

test('RDMA devices that nodes began to advertise since then restart no pod', () => {
  const running = withFields(runningSnapshot(), { transport: { rdma: { resource: 'Auto' } } });
  const { pools } = running.cluster.spec as { pools: { nodes: object }[] };
  const snapshot = restored(running, { adopt, pools: pools.map((pool) => ({ ...pool, nodes: { ...pool.nodes, rdma: 'Prefer' } })) });
  const { status } = secondPass({ ...snapshot, nodes: snapshot.nodes.map((node) => ({ ...node, resources: ['rdma/new'] })) });
  assert.deepEqual([status.rdma, status.rollout], [[], undefined]);
});

test('only the expected name and labels, without any owner, make an orphan', () => {
  const objects = objectsOf(planPass(runningSnapshot()));
  const spared = objects.filter((object) => !isChildOf(orphan(object), owner)).map(({ metadata }) => metadata?.name);
  assert.deepEqual(spared, [secretNames.identity, 'sample-node']);
  for (const object of objects)
    for (const change of [
      { name: `${object.metadata?.name}-copy` },
      { labels: { ...object.metadata?.labels, 'app.kubernetes.io/instance': 'other' } },
      { labels: { ...object.metadata?.labels, 'app.kubernetes.io/managed-by': 'Helm' } },
      { ownerReferences: [{ uid: 'other', controller: true }] },
    ])
      assert.equal(isChildOf(orphan(object, change), owner), false, JSON.stringify(change));
});

test('a deletion with --cascade=orphan removes no child', () => {
  const snapshot = restored(runningSnapshot());
  const owned = snapshot.children.map((child) => ({ ...child, isOrphan: false }));
  for (const [children, finalizers] of [
    [owned, ['orphan']],
    [snapshot.children, ['example.com/other']],
  ] as const)
    assert.deepEqual(kinds(planPass({ ...snapshot, children, cluster: { ...snapshot.cluster, deleting: true, finalizers } })), []);
});
