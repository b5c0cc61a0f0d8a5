/** A machine loses its power for good and a spare takes over, after one edit of the resource (docs/operating/replace-node.md). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { commandsOf } from '../cluster/users-page.ts';
import { condition } from '../kube/kube-cluster.ts';
import { waitUntil } from '../support/wait.ts';
import { isWhole, memberOn, sharedLake } from './lake.ts';

test('a spare replaces a machine without power, and the old machine stays out when it returns', async (context) => {
  const lake = await sharedLake(5);
  const [first, , , fourth, spare] = lake.nodes;
  assert.ok(first !== undefined && fourth !== undefined && spare !== undefined);
  const enable = commandsOf('Replace nodes automatically', 'docs/operating/replace-node.md').replace('1800', '10');
  const enabled = await lake.shell(['NAMESPACE=openlake CLUSTER=trial', enable]);
  assert.equal(enabled.code, 0, enabled.stderr);
  const podsOn = (nodeName: string): Promise<string> =>
    lake.kubectl(
      'get',
      'pods',
      '--selector=openlake.dev/pool=p0',
      `--field-selector=spec.nodeName=${nodeName}`,
      '--output=jsonpath={.items[*].metadata.uid}{.items[*].status.containerStatuses[0].restartCount}',
    );
  const bystanders = (): Promise<string[]> => Promise.all(lake.nodes.slice(0, 3).map(({ name }) => podsOn(name)));
  const earlier = await bystanders();
  assert.ok(!earlier.includes(''));
  await using client = await lake.startClient(first);
  await client.goOn(200);

  await fourth.cutPower();
  const movedS = await lake.waitFor('the spare to be the member', (status) => memberOn(status, spare).incarnation === 1);
  const wholeS = await lake.waitFor(
    'the backfill',
    (status, object) => isWhole(status, object) && condition(status, 'MembershipStable').status === 'True',
  );
  await client.goOn(200);

  await fourth.start();
  await lake.waitFor('the old machine to be reported', (status) => memberOn(status, spare).previousNodes?.[0]?.online === true);
  await waitUntil('its storage pod to be gone', async () => (await podsOn(fourth.name)) === '');
  await client.goOn(200);
  await lake.waitFor('the cluster to be whole', isWhole);
  const requests = await client.end();
  context.diagnostic(`replaced after ${movedS} s, whole ${wholeS} s later; ${client.said('failed').length} of ${requests} requests broke`);
  assert.deepEqual(client.said('wrong'), []);
  assert.deepEqual(await bystanders(), earlier);
});
