/** A rename of the operator's ServiceAccount before the operator has recorded the teams' RoleBindings, on a real API server. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { TENANT_BINDINGS } from '../../../operator/api/annotations.ts';
import { blocksOf } from '../../cluster/users-page.ts';
import type { Json } from '../api-client.ts';
import { type ControlPlane, startControlPlane } from '../control-plane.ts';
import { FOUR_NODE_POOLS } from '../four-nodes.ts';
import { helm, objectsOf, operatorChart } from '../helm.ts';

const clusterRef = { name: 'lake', namespace: 'openlake' };
const cluster = {
  apiVersion: 'openlake.dev/v1alpha1',
  kind: 'OpenLakeCluster',
  metadata: clusterRef,
  spec: { version: '0.6.0', pools: FOUR_NODE_POOLS },
};
const user = {
  apiVersion: 'openlake.dev/v1alpha2',
  kind: 'OpenLakeUser',
  metadata: { name: 'data', namespace: 'vision' },
  spec: { clusterRef },
};

describe('the chart', () => {
  let plane: ControlPlane;
  const release = (verb: string, chart: string, ...words: readonly string[]): ReturnType<typeof helm> =>
    helm(verb, 'openlake-operator', chart, ...words, '--kubeconfig', plane.adminKubeconfig, '--namespace', 'openlake');
  const rename = (...words: readonly string[]): ReturnType<typeof helm> =>
    release('upgrade', operatorChart, '--set', 'serviceAccount.name=second', ...words);
  const isAccepted = async (...words: readonly string[]): Promise<void> => {
    const { code, stderr } = await rename('--dry-run=server', ...words);
    assert.equal(code, 0, stderr);
  };
  const isRefused = async (): Promise<void> =>
    assert.match((await rename()).stderr, /from openlake-operator to second would lock out the users of these namespaces: vision\./);
  const setStatus = (status: object): Promise<Json> =>
    plane.admin.must('PATCH', '/apis/openlake.dev/v1alpha2/namespaces/vision/openlakeusers/data/status', {
      body: { status },
      type: 'merge-patch',
    });

  before(async () => {
    plane = await startControlPlane();
    assert.equal((await release('install', operatorChart, '--create-namespace')).code, 0);
    await plane.waitForCrds();
    const team = objectsOf(blocksOf('Enable a namespace', 'docs/operating/resources.md', 'yaml').join(''));
    await plane.apply(...team, cluster, user);
  });
  after(() => plane?.[Symbol.asyncDispose]());

  test("refuses to rename the operator's ServiceAccount only while that would lock out a team, and both remedies work", async () => {
    const condition = { type: 'Ready', status: 'False', message: '', lastTransitionTime: '2030-01-01T00:00:00Z', observedGeneration: 1 };
    await setStatus({ accessKeyId: 'KEY', conditions: [{ ...condition, reason: 'NamespaceNotAllowed' }] });
    await isAccepted();
    await setStatus({ conditions: [{ ...condition, status: 'True', reason: 'InForce' }] });
    await isRefused();
    await isAccepted('--set', 'tenantNamespaces={vision}');

    const patchBinding = (patch: object): Promise<string> => {
      const name = 'openlake-openlake-operator-tenant';
      return plane.kubectlMust('-n', 'vision', 'patch', 'rolebinding', name, '--type=json', '-p', JSON.stringify([patch]));
    };
    await patchBinding({ op: 'add', path: '/subjects/-', value: { kind: 'ServiceAccount', name: 'second', namespace: 'openlake' } });
    await isAccepted();
    await patchBinding({ op: 'remove', path: '/subjects/1' });

    await isRefused();
    // No operator runs here. test/kube/teams.test.ts renames one that has written the record.
    await plane.kubectlMust('-n', 'openlake', 'annotate', 'olc/lake', `${TENANT_BINDINGS}={"vision":{"name":"any","hash":"0"}}`);
    await isAccepted();
  });
});
