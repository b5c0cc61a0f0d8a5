/** Planned maintenance of a cluster in use does not affect a client without retries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { version } from '../architecture/version-files.ts';
import { isWhole, memberOn, sharedLake } from './lake.ts';

test('an upgrade, node by node', async (context) => {
  const lake = await sharedLake();
  const [first] = lake.nodes;
  assert.ok(first !== undefined);
  const repository = 'registry.example.com/openlake/node';
  const image = `${repository}:9.0.0`;
  const pushed = await lake.shell([`skopeo copy docker://${repository}:${version} docker://${image}`]);
  assert.equal(pushed.code, 0, pushed.stderr);
  await using client = await lake.startClient(first);
  await client.goOn(200);
  await lake.change({ version: '9.0.0', update: { minReadySeconds: 5 } });
  const tookS = await lake.waitFor('the upgrade', (status, object) => isWhole(status, object) && status.version?.target === '9.0.0');
  await client.goOn(200);
  const requests = await client.end();
  context.diagnostic(`${tookS} s for four nodes, ${requests} requests`);
  const images = await lake.kubectl(
    'get',
    'pods',
    '-l',
    'app.kubernetes.io/name=openlake',
    '-o',
    'jsonpath={.items[*].spec.containers[0].image}',
  );
  assert.equal(images, Array.from({ length: 4 }, () => image).join(' '));
  assert.deepEqual([...client.said('failed'), ...client.said('wrong')], []);
});

test('a drain, and a second one that waits until the first node has what it missed', async (context) => {
  const lake = await sharedLake();
  const [first, second, third] = lake.nodes;
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  const drain = (name: string): Promise<string> =>
    lake.plane.kubectlMust('drain', name, '--ignore-daemonsets', '--delete-emptydir-data', '--timeout=300s');
  await using client = await lake.startClient(first);
  await client.goOn(200);
  await drain(second.name);
  await lake.waitFor('maintenance', (status) => memberOn(status, second).state === 'Maintenance');
  await client.goOn(200);
  assert.deepEqual(client.said('failed'), []);

  // The machine is switched off for a repair, which breaks the requests in flight on it.
  await second.cutPower();
  await client.goOn(2000);
  await second.start();
  await lake.plane.kubectlMust('uncordon', second.name);
  const startedMs = performance.now();
  await drain(third.name);
  const waitedS = ((performance.now() - startedMs) / 1000).toFixed(1);
  const { status } = await lake.get();
  assert.equal(memberOn(status ?? { observedGeneration: 0 }, second).state, 'Serving', JSON.stringify(status?.members));
  await lake.plane.kubectlMust('uncordon', third.name);
  const requests = await client.end();
  context.diagnostic(`the second drain waited ${waitedS} s; ${client.said('failed').length} of ${requests} requests broke`);
  assert.deepEqual(client.said('wrong'), []);
});
