/** What the charts render, which values they refuse, and that they agree with the code. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { validateCluster } from '../../../operator/api/validate.ts';
import { clusterRules, leaseRules, namespaceRules, tenantRules } from '../../../operator/kube/permissions.ts';
import type { Json } from '../api-client.ts';
import { clusterChart, helm, helmMust, objectsOf, operatorChart, root } from '../helm.ts';
import { render, renderedFiles } from '../render-chart.ts';

function crd(text: string): Json | undefined {
  return objectsOf(text).find((object) => object['kind'] === 'CustomResourceDefinition');
}

test('helm lint finds nothing', async () => {
  for (const chart of [operatorChart, clusterChart]) {
    const lint = await helm('lint', '--strict', chart);
    assert.equal(lint.code, 0, `${lint.stdout}${lint.stderr}`);
  }
});

test('the plain manifests and the snapshot with every option are what the chart renders', async () => {
  for (const [path, text] of await renderedFiles())
    assert.equal(text, readFileSync(join(root, path), 'utf8'), `${path} is outdated; run npm run generate and look at the difference`);
});

test('the operator gets a role in each watched namespace, and only the cluster-wide permissions it needs', async () => {
  const objects = objectsOf(await render('--set', 'watchNamespaces={a,b}', '--set', 'crds.enabled=false'));
  const roles = objects.filter((object) => object['kind'] === 'Role');
  const rulesIn = (namespace: string): unknown => roles.find((role) => role['metadata'].namespace === namespace)?.['rules'];
  assert.deepEqual(rulesIn('a'), namespaceRules);
  assert.deepEqual(rulesIn('b'), namespaceRules);
  assert.deepEqual(rulesIn('openlake'), leaseRules);
  const clusterWide = objects.filter((object) => object['kind'] === 'ClusterRole');
  assert.deepEqual(
    clusterWide.map(({ metadata, rules }) => [metadata.name, rules]),
    [
      ['openlake-openlake-operator-tenant', tenantRules],
      ['openlake-openlake-operator', clusterRules],
    ],
  );
  const bound = objects.filter(({ roleRef }) => roleRef?.kind === 'ClusterRole').map(({ roleRef }) => roleRef.name);
  assert.deepEqual(bound, ['openlake-openlake-operator']);
  assert.deepEqual(clusterRules, [
    { apiGroups: [''], resources: ['nodes'], verbs: ['get', 'list', 'watch'] },
    { apiGroups: ['openlake.dev'], resources: ['openlakeclusters'], verbs: ['list'] },
    { apiGroups: ['openlake.dev'], resources: ['openlakebuckets', 'openlakeusers'], verbs: ['get', 'list', 'watch', 'patch'] },
    { apiGroups: ['openlake.dev'], resources: ['openlakebuckets/status', 'openlakeusers/status'], verbs: ['patch'] },
    { apiGroups: [''], resources: ['events'], verbs: ['create'] },
    { apiGroups: [''], resources: ['namespaces'], verbs: ['get'] },
    { apiGroups: ['scheduling.k8s.io'], resources: ['priorityclasses'], verbs: ['get'] },
    { apiGroups: ['rbac.authorization.k8s.io'], resources: ['rolebindings'], verbs: ['get'] },
  ]);
});

test('a tenant namespace gets only the permissions for buckets and users, unless it is watched in full', async () => {
  const objects = objectsOf(await render('--set', 'tenantNamespaces={team,openlake}', '--set', 'crds.enabled=false'));
  const roles = objects.filter(({ kind, metadata }) => kind === 'Role' && metadata.name === 'openlake-operator');
  assert.deepEqual(
    roles.map(({ metadata, rules }) => [metadata.namespace, rules]),
    [
      ['openlake', namespaceRules],
      ['team', tenantRules],
    ],
  );
  const builtIn = tenantRules.filter(({ apiGroups }) => !apiGroups.includes('openlake.dev'));
  assert.deepEqual(
    builtIn.map(({ resources, verbs }) => `${resources.join()}: ${verbs.join()}`),
    ['secrets: get,create,patch', 'events: create'],
  );
  const { args } = objects.find(({ kind }) => kind === 'Deployment')?.['spec'].template.spec.containers[0] ?? {};
  assert.deepEqual(args, ['--namespace=openlake', '--tenant-namespace=team', '--health-address=:8081']);
});

test('the CRD is kept and carries the release; both can be switched off', async () => {
  assert.deepEqual(crd(await render())?.['metadata'].annotations, {
    'helm.sh/resource-policy': 'keep',
    'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
    'kustomize.toolkit.fluxcd.io/prune': 'disabled',
  });
  assert.equal(crd(await render('--set', 'crds.keep=false'))?.['metadata'].annotations, undefined);
  assert.equal(crd(await render('--set', 'crds.enabled=false')), undefined);
});

/** The priority class of the operator's pods. */
async function priority(...values: readonly string[]): Promise<unknown> {
  const deployment = objectsOf(await render(...values)).find((object) => object['kind'] === 'Deployment');
  return deployment?.['spec'].template.spec.priorityClassName;
}

test('the operator has priority over jobs, like storage pods, unless configured otherwise', async () => {
  assert.equal(await priority(), 'openlake-openlake-operator-storage');
  assert.equal(await priority('--set', 'priorityClassName=mine'), 'mine');
  assert.equal(await priority('--set', 'storagePriorityClass.create=false'), undefined);
});

test('the pod of the operator meets the restricted Pod Security level', async () => {
  const deployment = objectsOf(await render()).find((object) => object['kind'] === 'Deployment');
  const pod = deployment?.['spec'].template.spec;
  assert.equal(pod.securityContext.runAsNonRoot, true);
  assert.equal(pod.securityContext.seccompProfile.type, 'RuntimeDefault');
  const security = pod.containers[0].securityContext;
  assert.deepEqual(security, { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: ['ALL'] } });
});

test('wrong values are refused with their name', async () => {
  const wrong: readonly (readonly [string, RegExp])[] = [
    ['replica=1', /replica/],
    ['image.digest=sha256:abc', /digest/],
    ['watchNamespaces={Upper}', /watchNamespaces/],
    ['tenantNamespaces={Upper}', /tenantNamespaces/],
    ['image.pullPolicy=Sometimes', /pullPolicy/],
    ['replicas=9', /replicas/],
  ];
  for (const [value, expected] of wrong) {
    const refused = await helm('template', 'x', operatorChart, '--set', value);
    assert.notEqual(refused.code, 0, value);
    assert.match(refused.stderr, expected, value);
  }
  const refused = await helm('template', 'lake', clusterChart, '--set', 'name=Upper');
  assert.match(refused.stderr, /name/);
});

test('the cluster chart renders a resource that the operator accepts', async () => {
  const [object] = objectsOf(await helmMust('template', 'lake', clusterChart, '--namespace', 'data', '--set', 'spec.region=eu-west-1'));
  const result = validateCluster(object);
  assert.equal(result.kind, 'ok', JSON.stringify(result));
  assert.equal(object?.['metadata'].name, 'lake');
  assert.equal(object?.['metadata'].annotations['helm.sh/resource-policy'], 'keep');
  assert.equal(object?.['spec'].region, 'eu-west-1');
});

test('every example resource is one that the operator accepts', () => {
  const files = globSync(['helm/examples/**/*.yaml', 'crds/examples/*.yaml'], { cwd: root });
  const clusters = files
    .flatMap((path) => objectsOf(readFileSync(join(root, path), 'utf8')).map((object) => ({ path, object })))
    .filter(({ object }) => object['kind'] === 'OpenLakeCluster');
  assert.ok(clusters.length >= 4, `expected examples, found ${clusters.length}`);
  for (const { path, object } of clusters) assert.equal(validateCluster(object).kind, 'ok', path);
});
