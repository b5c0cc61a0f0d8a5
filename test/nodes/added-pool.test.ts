/** A pool is added on real nodes by one edit of the resource (docs/operating/pools.md). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { condition } from '../kube/kube-cluster.ts';
import { memberOn, sharedLake } from './lake.ts';

test('an added pool is filled while a client works, and no pod or guard of the first pool is replaced', async (context) => {
  const lake = await sharedLake(5);
  const [first, , , , added] = lake.nodes;
  assert.ok(first !== undefined && added !== undefined);
  const pods = async (): Promise<string[]> => {
    const fields = '{range .items[*]}{.metadata.uid}/{.status.containerStatuses[0].restartCount} {end}';
    return (await lake.kubectl('get', 'pods', '--selector=app.kubernetes.io/instance=trial', `--output=jsonpath=${fields}`))
      .trim()
      .split(' ');
  };
  await lake.kubectl('rollout', 'status', 'deployment/trial-guard', '--timeout=5m');
  const earlier = await pods();
  await using client = await lake.startClient(first);
  await client.goOn(200);

  // One machine with two drives, because each further node takes much memory.
  const pool = {
    name: 'p1',
    nodes: { count: 1, gpu: 'Ignore', rdma: 'Ignore' },
    drives: { directories: { parent: '/var/lib/openlake', names: ['d0', 'd1'], mountCheck: 'Directory' } },
    erasure: { setSize: 2, parity: 1 },
  };
  await lake.change({ pools: [...(await lake.get()).spec.pools, pool] });
  const filledS = await lake.waitFor('the pool to be filled', (status) => {
    assert.notEqual(condition(status, 'Ready').status, 'False', condition(status, 'Ready').message);
    return status.pools?.[1]?.state === 'Active' && memberOn(status, added).state === 'Serving';
  });
  await client.goOn(200);

  const requests = await client.end();
  context.diagnostic(`filled after ${filledS} s; ${client.said('failed').length} of ${requests} requests broke`);
  assert.deepEqual(client.said('wrong'), []);
  const later = await pods();
  assert.deepEqual(
    earlier.filter((pod) => !later.includes(pod)),
    [],
  );
  assert.equal((await lake.get()).status?.layout?.sets.filter(({ weight }) => weight > 0).length, 2);
});
