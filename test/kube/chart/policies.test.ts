/** What the chart's admission policies refuse, on a real API server: unknown fields, older CRDs, and the deletion of install.yaml. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { stringify } from 'yaml';
import { installManifests } from '../../../helm/release/kubernetes-files.ts';
import { crdFiles } from '../../../operator/api/crd.ts';
import { runProgram } from '../../cluster/cluster.ts';
import { blocksOf } from '../../cluster/users-page.ts';
import { toolPath } from '../../provision/kubernetes.mjs';
import { PREVIOUS_RELEASE } from '../../provision/previous-release.mjs';
import { waitForValue } from '../../support/wait.ts';
import type { Json } from '../api-client.ts';
import { type ControlPlane, startControlPlane } from '../control-plane.ts';
import { FOUR_NODE_POOLS } from '../four-nodes.ts';
import { helm, helmMust, objectsOf, operatorChart, root } from '../helm.ts';

const CLUSTERS = '/apis/openlake.dev/v1alpha1/namespaces/openlake/openlakeclusters';
const metadata = { name: 'lake', namespace: 'openlake' };
const cluster = (fields: object = {}): object => ({
  apiVersion: 'openlake.dev/v1alpha1',
  kind: 'OpenLakeCluster',
  metadata,
  spec: { version: '0.6.0', pools: FOUR_NODE_POOLS, ...fields },
});
const tenant = (kind: string, fields: object): object => ({
  apiVersion: 'openlake.dev/v1alpha2',
  kind,
  metadata,
  spec: { clusterRef: { name: 'lake' }, ...fields },
});

function write(plane: ControlPlane, name: string, text: string): string {
  writeFileSync(join(plane.folder, name), text);
  return join(plane.folder, name);
}

/** A policy takes effect a moment after its creation. */
async function waitForRefusal(plane: ControlPlane, ...command: readonly string[]): Promise<void> {
  const run = async (): Promise<string> => (await plane.kubectl(...command, '--dry-run=server')).stderr;
  await waitForValue('the policy to take effect', run, (text) => text.includes('ValidatingAdmissionPolicy'));
}

function previousChart(plane: ControlPlane): string {
  execFileSync('git', ['archive', '--output', join(plane.folder, 'chart.tar'), PREVIOUS_RELEASE, 'helm'], { cwd: root });
  execFileSync('tar', ['-xf', 'chart.tar'], { cwd: plane.folder });
  return join(plane.folder, 'helm/operator');
}

/** A copy of the chart whose clusters have the field `tls.s3.later`. */
function laterChart(plane: ControlPlane): string {
  const chart = join(plane.folder, 'later');
  cpSync(operatorChart, chart, { recursive: true });
  const file = join(chart, 'files/crds/openlake.dev_openlakeclusters.yaml');
  const [crd = {}] = objectsOf(readFileSync(file, 'utf8'));
  crd['spec'].versions[0].schema.openAPIV3Schema.properties.spec.properties.tls.properties.s3.properties.later = { type: 'string' };
  writeFileSync(file, stringify(crd, { version: '1.1' }));
  return chart;
}

/** The levels of objects in a schema. */
function depthOf(schema: Json): number {
  const { properties } = schema['items'] ?? schema;
  return properties === undefined ? 0 : 1 + Math.max(...Object.values(properties as Record<string, Json>).map(depthOf));
}

test('the policy searches as deep as any spec goes', () => {
  const [, levels] = /range until (\d+)/.exec(readFileSync(join(operatorChart, 'templates/unknown-fields-policy.yaml'), 'utf8')) ?? [];
  for (const text of crdFiles().values())
    assert.ok(depthOf(objectsOf(text)[0]?.['spec'].versions[0].schema.openAPIV3Schema.properties.spec) <= Number(levels));
});

test('with Helm, no field is dropped: neither a misspelled one, nor a newer one by a rollback', async (context) => {
  await using plane = await startControlPlane();
  const release = ['--kubeconfig', plane.adminKubeconfig, '--namespace', 'openlake'];
  await helmMust('install', 'openlake-operator', previousChart(plane), '--create-namespace', ...release);
  await helmMust('upgrade', 'openlake-operator', operatorChart, ...release);
  await plane.waitForCrds();
  const fileOf = (resource: object): string => write(plane, 'resource.json', JSON.stringify(resource));
  await waitForRefusal(plane, 'apply', '-f', fileOf(cluster({ tsl: {} })));

  await context.test('an unknown field is refused with every kind of validation', async () => {
    const [pool] = FOUR_NODE_POOLS;
    const selector = { matchExpressions: [{ key: 'a', operator: 'Exists', valeus: [] }] };
    const rule = { filter: { prefix: 'tmp/' }, expiration: { days: 1 } };
    const cases = [
      [cluster({ tsl: {} }), '"spec.tsl": expected tls '],
      [cluster({ tls: { s3: { mod: 'Require' } } }), '"spec.tls.s3.mod": expected mode '],
      [cluster({ io: { owner: 'me' } }), '"spec.io.owner": expected one of '],
      [cluster({ '\u00a0\u00a0tls': {} }), 'no-break space'],
      [
        cluster({ pools: [{ ...pool, nodes: { count: 4, selector } }] }),
        'pools[0].nodes.selector.matchExpressions[0].valeus": expected values ',
      ],
      [tenant('OpenLakeBucket', { polcy: {} }), '"spec.polcy": expected policy '],
      [
        tenant('OpenLakeBucket', { lifecycle: [...Array.from({ length: 99 }, () => rule), { ...rule, filtre: {} }] }),
        'lifecycle[99].filtre": expected filter ',
      ],
      [tenant('OpenLakeUser', { polices: [] }), '"spec.polices": expected policies '],
    ] as const;
    for (const [resource, part] of cases)
      for (const option of ['--validate=strict', '--validate=false', '--server-side']) {
        const { code, stderr } = await plane.kubectl('apply', option, '-f', fileOf(resource));
        assert.ok(code !== 0 && stderr.includes(part), `${option}: ${stderr}`);
      }
    await plane.apply(tenant('OpenLakeBucket', { tags: { any: 'key' }, policy: { Statement: [{ Sid: 'a' }] }, lifecycle: [rule] }));
  });

  const later = async (): Promise<unknown> => (await plane.admin.must('GET', `${CLUSTERS}/lake`))['spec'].tls.s3.later;
  await context.test('a rollback keeps a newer field, and the resource can still be changed', async () => {
    await helmMust('upgrade', 'openlake-operator', laterChart(plane), ...release);
    const file = fileOf(cluster({ tls: { s3: { later: 'kept' } } }));
    await waitForValue(
      'the later CRD',
      () => plane.kubectl('apply', '-f', file),
      ({ code }) => code === 0,
    );
    await helmMust('rollback', 'openlake-operator', '2', ...release);
    await plane.kubectlMust('-n', 'openlake', 'patch', 'olc', 'lake', '--type=merge', '-p', '{"spec": {"paused": true}}');
    assert.equal(await later(), 'kept');
  });

  await context.test(`a rollback to the CRDs of ${PREVIOUS_RELEASE} is refused each time, and uninstalling keeps the field`, async () => {
    for (const _ of [1, 2]) assert.match((await helm('rollback', 'openlake-operator', '1', ...release)).stderr, /would erase newer fields/);
    await helmMust('uninstall', 'openlake-operator', ...release);
    assert.equal(await later(), 'kept');
  });
});

test(`install.yaml keeps clusters and keys: in an upgrade from ${PREVIOUS_RELEASE} that prunes, and when it is deleted`, async () => {
  await using plane = await startControlPlane();
  const namespace = stringify({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'openlake' } });
  const previous = namespace + readFileSync(join(previousChart(plane), '../manifests/operator.yaml'), 'utf8');
  const env = { PATH: `${dirname(toolPath('kubectl'))}:${process.env['PATH']}`, KUBECONFIG: plane.adminKubeconfig, HOME: plane.folder };
  const shell = async (script: string): Promise<void> => {
    const { code, stderr } = await runProgram('bash', { args: ['--norc', '-ec', script], cwd: plane.folder, env });
    assert.equal(code, 0, stderr);
  };
  const kinds = ['core/v1/Namespace', 'apiextensions.k8s.io/v1/CustomResourceDefinition', 'scheduling.k8s.io/v1/PriorityClass'];
  const sync = `kubectl apply --prune --all ${kinds.map((kind) => `--prune-allowlist=${kind}`).join(' ')} -f install.yaml`;
  const objects = ['namespace/openlake', 'crd/openlakeclusters.openlake.dev', 'priorityclass/openlake-openlake-operator-storage'];
  const identities = '-o=jsonpath={..metadata.uid} {..metadata.deletionTimestamp}';
  const kept = (): Promise<string> => plane.kubectlMust('-n', 'openlake', 'get', ...objects, 'olc/lake', 'secret/master-key', identities);

  write(plane, 'install.yaml', previous);
  await shell(sync);
  await plane.waitForCrds();
  await plane.apply(cluster(), { apiVersion: 'v1', kind: 'Secret', metadata: { ...metadata, name: 'master-key' } });
  const before = await kept();

  const file = write(plane, 'install.yaml', installManifests(join(root, 'helm')));
  await shell(sync);
  assert.equal(await kept(), before);

  await waitForRefusal(plane, 'delete', 'namespace', 'openlake');
  for (const _ of [1, 2]) {
    assert.match((await plane.kubectl('delete', '-f', file)).stderr, /kubectl label namespaces openlake openlake.dev\/protected-/);
    // It reads the policies anew.
    await plane.restartApiServer();
  }
  assert.equal(await kept(), before);
  assert.equal(await plane.kubectlMust('-n', 'openlake', 'get', 'deployments', '-o=name'), '');

  await shell('kubectl apply --server-side -f install.yaml');
  await shell(blocksOf('Uninstall', 'docs/operating/install.md').join('\n'));
  assert.equal(await plane.kubectlMust('get', 'crd,validatingadmissionpolicy', '-o=name'), '');
});
