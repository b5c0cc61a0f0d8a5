/** Outages: clients lose requests in flight, but no acknowledged byte, and the status names the cause. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isWhole, memberOn, sharedLake } from './lake.ts';

test('a storage process is killed', async (context) => {
  const lake = await sharedLake();
  const [, , third] = lake.nodes;
  assert.ok(third !== undefined);
  await using client = await lake.startClient(third);
  await client.goOn(200);
  const killed = await third.run('pkill', '-KILL', '-f', '^node /app/node/main.ts');
  assert.equal(killed.code, 0, killed.stderr);
  const reportedS = await lake.waitFor('the member to be missing', (status) => memberOn(status, third).state !== 'Serving');
  const wholeS = await lake.waitFor('the cluster to be whole', isWhole);
  await client.goOn(200);
  const requests = await client.end();
  context.diagnostic(
    `reported after ${reportedS} s, whole ${wholeS} s later; ${client.said('failed').length} of ${requests} requests broke`,
  );
  assert.deepEqual(client.said('wrong'), []);
});

test('a machine loses its power, and has it back', async (context) => {
  const lake = await sharedLake();
  const [first, , , fourth] = lake.nodes;
  assert.ok(first !== undefined && fourth !== undefined);
  await using client = await lake.startClient(first);
  await client.goOn(200);
  await fourth.cutPower();
  const reportedS = await lake.waitFor('the member to be missing', (status) => memberOn(status, fourth).state === 'Unreachable');
  const nodeS = await lake.waitFor('the node to be named', (status) => memberOn(status, fourth).reason === 'NodeNotReady');
  await client.goOn(500);
  await fourth.start();
  const wholeS = await lake.waitFor('the cluster to be whole', isWhole);
  await client.goOn(200);
  const requests = await client.end();
  const broken = client.said('failed');
  context.diagnostic(
    `reported after ${reportedS} s, as a matter of the node ${nodeS} s later; whole ${wholeS} s after the machine was back`,
  );
  context.diagnostic(`${broken.length} of ${requests} requests broke, the last at ${broken.at(-1)}`);
  assert.deepEqual(client.said('wrong'), []);
});
