/**
 * A change that needs no restart reaches the nodes immediately, without waiting a minute for the kubelets' periodic Secret sync.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { condition } from '../kube/kube-cluster.ts';
import { sharedLake } from './lake.ts';

test('a live change is applied everywhere, and no container was restarted', async (context) => {
  const lake = await sharedLake();
  const containers = (): Promise<string> =>
    lake.kubectl(
      'get',
      'pods',
      '-l',
      'app.kubernetes.io/name=openlake',
      '-o',
      'jsonpath={.items[*].status.containerStatuses[*].containerID}',
    );
  const earlier = await containers();
  const hashes = async (): Promise<readonly string[]> =>
    ((await lake.get()).status?.members ?? []).map(({ configHash = '' }) => configHash);
  const before = await hashes();
  await lake.change({ service: { domains: ['s3.example.com'] } });
  const { generation } = (await lake.get()).metadata;
  const tookS = await lake.waitFor('the change to be applied', (status) => {
    const { observedGeneration } = (status.conditions ?? []).find(({ type }) => type === 'ConfigApplied') ?? {};
    return observedGeneration === generation && condition(status, 'ConfigApplied').status === 'True';
  });
  context.diagnostic(`applied after ${tookS} s`);
  const now = await hashes();
  assert.ok(now.length === 4 && now.every((hash) => !before.includes(hash)), `${before.join()} became ${now.join()}`);
  assert.equal(await containers(), earlier);
  await lake.change({ service: { domains: null } });
});
