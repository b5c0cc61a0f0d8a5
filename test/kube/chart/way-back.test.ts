/** The way back to the chart of the previous release, by the commands of docs/operating/upgrading.md, on a real API server. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { runProgram } from '../../cluster/cluster.ts';
import { blocksOf } from '../../cluster/users-page.ts';
import { toolPath } from '../../provision/kubernetes.mjs';
import { PREVIOUS_RELEASE } from '../../provision/previous-release.mjs';
import type { Json } from '../api-client.ts';
import { startControlPlane } from '../control-plane.ts';
import { FOUR_NODE_POOLS } from '../four-nodes.ts';
import { helmMust, objectsOf, operatorChart, root } from '../helm.ts';

const CLUSTER = {
  apiVersion: 'openlake.dev/v1alpha1',
  kind: 'OpenLakeCluster',
  metadata: { name: 'lake', namespace: 'openlake' },
  spec: { version: '0.6.0', pools: FOUR_NODE_POOLS },
};
const BUCKET = {
  apiVersion: 'openlake.dev/v1alpha2',
  kind: 'OpenLakeBucket',
  metadata: { name: 'datasets', namespace: 'vision' },
  spec: { clusterRef: { name: 'lake', namespace: 'openlake' } },
};

/** Without the wait for the operator's pods, which do not run here. */
function wayBack(): string {
  const [commands = ''] = blocksOf('Go back to the previous chart', 'docs/operating/upgrading.md');
  return commands.replace(/^.* rollout status .*$/m, '');
}

/** The fields that the API server fills in by `schema`, and that `previous` lacks. */
function newDefaults(schema: Json, previous: Json, path: string): string[] {
  const fields = Object.entries((schema['properties'] ?? {}) as Record<string, Json>).flatMap(([name, field]) => {
    const known: Json | undefined = previous['properties']?.[name];
    if (known === undefined) return 'default' in field ? [`${path}.${name}`] : [];
    return newDefaults(field, known, `${path}.${name}`);
  });
  return schema['items'] === undefined ? fields : newDefaults(schema['items'], previous['items'], `${path}[]`);
}

const specOf = (crd: string): Json => objectsOf(crd)[0]?.['spec'].versions[0].schema.openAPIV3Schema.properties.spec;

test(`no new field has a default, for which the operator of ${PREVIOUS_RELEASE} would reject every resource`, () => {
  for (const plural of ['openlakeclusters', 'openlakebuckets', 'openlakeusers']) {
    const file = `crds/openlake.dev_${plural}.yaml`;
    const previous = execFileSync('git', ['show', `${PREVIOUS_RELEASE}:${file}`], { cwd: root, encoding: 'utf8' });
    assert.deepEqual(newDefaults(specOf(readFileSync(join(root, file), 'utf8')), specOf(previous), 'spec'), [], file);
  }
});

test(`the way back to ${PREVIOUS_RELEASE} keeps the CRDs, the resources and every team`, async () => {
  await using plane = await startControlPlane();
  const folder = join(plane.folder, 'previous');
  mkdirSync(folder);
  execFileSync('git', ['archive', '--output', join(folder, 'chart.tar'), PREVIOUS_RELEASE, 'helm/operator'], { cwd: root });
  execFileSync('tar', ['-xf', 'chart.tar'], { cwd: folder });
  const previousChart = join(folder, 'helm/operator');
  await helmMust('package', previousChart, '--destination', folder);
  const helm = (verb: string, ...words: readonly string[]): Promise<string> =>
    helmMust(verb, 'openlake-operator', ...words, '--kubeconfig', plane.adminKubeconfig, '--namespace', 'openlake');
  const specs = async (): Promise<readonly Json[]> => {
    const { items } = JSON.parse(await plane.kubectlMust('get', 'crd,olc,olb', '--all-namespaces', '-o', 'json')) as { items: Json[] };
    return items.map(({ spec }) => spec as Json);
  };

  for (const name of ['listed', 'other']) await plane.kubectlMust('create', 'namespace', name);
  await helm('install', previousChart, '--create-namespace');
  // Without `keep`, Helm deletes the CRDs that leave a release.
  await helm('upgrade', operatorChart, '--set', 'crds.keep=false,tenantNamespaces={listed}');
  await plane.waitForCrds();
  await plane.apply(...objectsOf(blocksOf('Enable a namespace', 'docs/operating/resources.md', 'yaml').join('')), CLUSTER, BUCKET);
  const written = await specs();

  const script = wayBack();
  const PATH = [dirname(toolPath('helm')), dirname(toolPath('kubectl')), process.env['PATH']].join(':');
  const env = { PATH, KUBECONFIG: plane.adminKubeconfig, HOME: plane.folder };
  const back = await runProgram('bash', { args: ['--norc', '-euo', 'pipefail', '-c', script], cwd: folder, env });
  assert.equal(back.code, 0, `${back.stdout}\n${back.stderr}`);
  assert.deepEqual(await specs(), written);
  const { spec } = await plane.admin.must('GET', '/apis/apps/v1/namespaces/openlake/deployments/openlake-operator');
  const teams = (spec.template.spec.containers[0].args as string[]).filter((word) => word.startsWith('--tenant-namespace'));
  assert.deepEqual(teams, ['--tenant-namespace=listed']);
  await plane.kubectlMust(
    'auth',
    'can-i',
    'create',
    'secrets',
    '--namespace=vision',
    '--as=system:serviceaccount:openlake:openlake-operator',
  );

  await helm('upgrade', operatorChart, '--reuse-values', '--set', 'crds.enabled=true');
  assert.deepEqual(await specs(), written);
});
