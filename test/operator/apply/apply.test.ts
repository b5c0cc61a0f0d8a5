/** Actions on the API server: unchanged children are not written again, and objects of others stay as they are. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { type ApplyContext, applyActions, ChildNotOurs, findRefusals } from '../../../operator/apply/apply.ts';
import { writeStatus } from '../../../operator/apply/status.ts';
import { createClient } from '../../../operator/kube/client.ts';
import { isConflict } from '../../../operator/kube/errors.ts';
import type { PlannedEvent } from '../../../operator/plan/actions.ts';
import type { ObservedCluster } from '../../../operator/plan/snapshot.ts';
import { type FakeKube, startFakeKube } from '../fake-kube/fake-kube.ts';

const clusters = '/apis/openlake.dev/v1alpha1/namespaces/ns/openlakeclusters';
const services = '/api/v1/namespaces/ns/services';
const owner = { apiVersion: 'openlake.dev/v1alpha1', kind: 'OpenLakeCluster', name: 'lake', uid: 'uid-of-lake', controller: true };

function child(ports = 1): KubernetesObject & { spec: object } {
  return { apiVersion: 'v1', kind: 'Service', metadata: { name: 'lake', namespace: 'ns', ownerReferences: [owner] }, spec: { ports } };
}

function setUp(kube: FakeKube): { readonly context: ApplyContext; readonly cluster: ObservedCluster } {
  const stored = kube.store.put(
    { collection: clusters, name: 'lake' },
    { apiVersion: owner.apiVersion, kind: owner.kind, metadata: { name: 'lake', namespace: 'ns' }, spec: {} },
  );
  const cluster: ObservedCluster = {
    name: 'lake',
    namespace: 'ns',
    uid: 'uid-of-lake',
    generation: 1,
    resourceVersion: stored.metadata?.resourceVersion ?? '',
    annotations: {},
    finalizers: ['someone/else', 'openlake.dev/cluster'],
    deleting: false,
    spec: {},
    status: { observedGeneration: -1 },
  };
  const client = createClient(kube.config);
  const lookup = (kind: string, name: string): KubernetesObject | undefined =>
    kind === 'Service' ? kube.store.get({ collection: services, name }) : undefined;
  return { cluster, context: { client, cluster, lookup, isFullPass: false, warn: () => undefined } };
}

const writes = (kube: FakeKube): string[] => kube.requests.filter((request) => !request.startsWith('GET '));

test('a child is written once, again when it should be another, and in a full pass', async () => {
  await using kube = await startFakeKube();
  const { context } = setUp(kube);
  const apply = (object: KubernetesObject, isFullPass = false) =>
    applyActions([{ kind: 'apply', object, owned: true }], { ...context, isFullPass });
  await apply(child());
  await apply(child());
  assert.equal(writes(kube).length, 1);
  assert.match(writes(kube)[0] ?? '', /^PATCH \/api\/v1\/namespaces\/ns\/services\/lake\?fieldManager=openlake-operator&force=true$/);
  await apply(child(2));
  assert.equal(writes(kube).length, 2);
  await apply(child(2), true);
  assert.equal(writes(kube).length, 3);
  context.client.close();
});

test('an object of the same name that is not ours is left alone', async () => {
  await using kube = await startFakeKube();
  const { context } = setUp(kube);
  kube.store.put(
    { collection: services, name: 'lake' },
    { apiVersion: 'v1', kind: 'Service', metadata: { name: 'lake', namespace: 'ns' }, spec: { theirs: true } },
  );
  // Both if the local copy has the object, and if it does not have it yet.
  for (const lookup of [context.lookup, () => undefined]) {
    await assert.rejects(applyActions([{ kind: 'apply', object: child(), owned: true }], { ...context, lookup }), ChildNotOurs);
  }
  for (const [change, message] of [
    [{ name: 'pond' }, /Service ns\/lake exists and is not owned by this resource/],
    [{}, /Service lake of a previous resource of this name is not deleted yet/],
  ] as const) {
    kube.store.put(
      { collection: services, name: 'lake' },
      { ...child(), metadata: { name: 'lake', namespace: 'ns', ownerReferences: [{ ...owner, uid: 'another', ...change }] } },
    );
    await assert.rejects(applyActions([{ kind: 'apply', object: child(), owned: true }], context), message);
  }
  assert.deepEqual(writes(kube), []);
  context.client.close();
});

test('Secrets travel in the form that forgets removed keys', async () => {
  await using kube = await startFakeKube();
  const { context } = setUp(kube);
  const object = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 's', namespace: 'ns', ownerReferences: [owner] },
    stringData: { key: 'value' },
  };
  await applyActions([{ kind: 'create', object }], context);
  const stored = kube.store.get({ collection: '/api/v1/namespaces/ns/secrets', name: 's' }) as
    | { data?: object; stringData?: object }
    | undefined;
  assert.deepEqual(stored?.data, { key: Buffer.from('value').toString('base64') });
  assert.equal(stored.stringData, undefined);
  // `create` never overwrites an object.
  await assert.rejects(applyActions([{ kind: 'create', object }], context), isConflict);
  context.client.close();
});

test('a request that cert-manager rejects is reported, and later actions still run', async () => {
  await using kube = await startFakeKube();
  const { context } = setUp(kube);
  kube.fail('certificates', { status: 500, reason: 'InternalError', times: 1 });
  const told: PlannedEvent[] = [];
  const certificate = { ...child(), apiVersion: 'cert-manager.io/v1', kind: 'Certificate' };
  const actions = [
    { kind: 'try-apply', objects: [certificate], reason: 'CertificateNotRequested' },
    { kind: 'apply', object: child(), owned: true },
  ] as const;
  await applyActions(actions, { ...context, warn: (event) => told.push(event) });
  assert.deepEqual(
    told.map(({ reason }) => reason),
    ['CertificateNotRequested'],
  );
  assert.match(told[0]?.message ?? '', /certificates.* 500 /);
  assert.equal(writes(kube).length, 1);
  await applyActions(actions, context);
  assert.ok(kube.store.get({ collection: '/apis/cert-manager.io/v1/namespaces/ns/certificates', name: 'lake' }));
  context.client.close();
});

test('a pod is deleted by its uid, so that old news cannot hit its successor', async () => {
  await using kube = await startFakeKube();
  const { context } = setUp(kube);
  const place = { collection: '/api/v1/namespaces/ns/pods', name: 'pod' };
  const { metadata } = kube.store.put(place, { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'pod', namespace: 'ns' } });
  await applyActions([{ kind: 'delete-pod', name: 'pod', uid: 'its-predecessor' }], context);
  assert.ok(kube.store.get(place) !== undefined);
  await applyActions([{ kind: 'delete-pod', name: 'pod', uid: metadata?.uid ?? '' }], context);
  assert.equal(kube.store.get(place), undefined);
  // A pod that is gone already is no error.
  await applyActions([{ kind: 'delete-pod', name: 'pod', uid: metadata?.uid ?? '' }], context);
  context.client.close();
});

test('annotating a pod keeps its other annotations; a deleted pod or a missing permission is not a failure', async () => {
  await using kube = await startFakeKube();
  const { context } = setUp(kube);
  const place = { collection: '/api/v1/namespaces/ns/pods', name: 'pod' };
  kube.store.put(place, { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'pod', namespace: 'ns', annotations: { theirs: 'stays' } } });
  const annotate = (name: string): Promise<string> => applyActions([{ kind: 'annotate-pod', name, annotations: { ours: 'new' } }], context);
  await annotate('pod');
  assert.deepEqual(kube.store.get(place)?.metadata?.annotations, { theirs: 'stays', ours: 'new' });
  await annotate('gone');
  kube.fail('pods/pod', { status: 403, reason: 'Forbidden', times: 1 });
  await annotate('pod');
  context.client.close();
});

test('the finalizer of older operators goes, those of others stay, and status follows over the new version', async () => {
  await using kube = await startFakeKube();
  const { context, cluster } = setUp(kube);
  const place = { collection: clusters, name: 'lake' };
  const resourceVersion = await applyActions([{ kind: 'remove-finalizer' }], context);
  assert.deepEqual(kube.store.get(place)?.metadata?.finalizers, ['someone/else']);
  assert.equal(await writeStatus(context.client, { cluster, resourceVersion, status: { observedGeneration: 1 } }), true);
  assert.equal(await writeStatus(context.client, { cluster, resourceVersion, status: cluster.status }), false);
  // The resource changed since it was read, so this is refused.
  await assert.rejects(writeStatus(context.client, { cluster, resourceVersion, status: { observedGeneration: 2 } }), isConflict);
  context.client.close();
});

test('a dry run that admission denies is a refusal, and one that RBAC denies is not', async () => {
  await using kube = await startFakeKube();
  const pods = new Map([['p0', { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a', namespace: 'ns' } }]]);
  const refusalFor = async (message: string): Promise<string | undefined> => {
    kube.fail('/pods', { status: 403, reason: 'Forbidden', message, times: 1 });
    return (await findRefusals(createClient(kube.config), pods)).get('p0');
  };
  const rbac = 'pods is forbidden: User "system:serviceaccount:ns:operator" cannot create resource "pods" in API group ""';
  assert.equal(await refusalFor(rbac), undefined);
  for (const message of ['pods "a" is forbidden: violates PodSecurity "baseline"', `admission webhook "w" denied the request: ${rbac}`])
    assert.equal(await refusalFor(message), message);
});
