/** 3 + 4, the smallest coding with a minimal write quorum, on seven nodes of which three are down. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SetsView } from '../../../node/admin/schemas.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { chooseCoding } from '../../../node/layout/quorum.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';
import { type RawClient, rawClient } from '../signed-request.ts';

/** Replicated, inline and staged. */
const SIZES = [10, 30_000, 1_500_000];
/** Those of the data slots, which reads ask first. They are also a read quorum by default. */
const DOWN = 3;

const bodyOf = (size: number, version: string): Buffer => Buffer.alloc(size, version);

async function startWithoutThree(stack: AsyncDisposableStack, isMinimal: boolean) {
  const folder = stack.use(temporaryFolder()).path;
  const configs = await clusterConfigs(folder, { nodes: 7, drivesPerNode: 1, coding: chooseCoding({ data: 3, parity: 4 }, isMinimal) });
  const start = async (these: readonly NodeConfig[]): Promise<NodeProcess[]> => {
    const started = these.map((config) => stack.use(new NodeProcess(folder, config)));
    await Promise.all(started.map((node) => node.ready()));
    return started;
  };
  const connect = ({ listen, credentials: [keys] }: NodeConfig): RawClient => {
    const [AWS_ACCESS_KEY_ID = '', AWS_SECRET_ACCESS_KEY = ''] = [keys?.access_key, keys?.secret_key];
    return stack.use(rawClient({ AWS_ENDPOINT_URL: `http://${listen.s3}`, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY }));
  };
  const nodes = await start(configs);
  const last = nodes.at(-1);
  assert.ok(last !== undefined);
  const view = async () => ((await last.admin('/v1/sets')) as SetsView).sets[0];
  const setWith = async (voting: number): Promise<SetsView['sets'][number] | undefined> => {
    await until(async () => (await view())?.voting === voting, `${voting} slots to vote`);
    return view();
  };
  await setWith(7);
  const client = connect(last.config);
  assert.equal((await client.send('PUT', '/bucket')).status, 200);
  for (const size of SIZES) assert.equal((await client.send('PUT', `/bucket/${size}`, { body: bodyOf(size, 'a') })).status, 200);
  assert.equal((await client.send('PUT', '/bucket/deleted', { body: 'a' })).status, 200);
  await Promise.all(nodes.slice(0, DOWN).map((node) => node.end('SIGKILL')));
  return { configs, start, connect, client, set: await setWith(7 - DOWN) };
}

async function expectNewVersions(client: RawClient): Promise<void> {
  for (const size of SIZES) {
    const { status, body } = await client.send('GET', `/bucket/${size}`);
    assert.ok(status === 200 && body.equals(bodyOf(size, 'b')), `${size} bytes: ${status}`);
  }
  assert.equal((await client.send('HEAD', '/bucket/deleted')).status, 404);
  assert.equal((await client.send('HEAD', '/bucket/new')).status, 200);
  const listed = (await client.send('GET', '/bucket', { query: 'list-type=2' })).body.toString();
  const keys = [...listed.matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key]) => key);
  assert.deepEqual(keys, [...SIZES.map(String), 'new'].toSorted());
}

test('with the minimal write quorum, writes succeed, and every node reads them, also those that missed them', async () => {
  await using stack = new AsyncDisposableStack();
  const { configs, start, connect, client, set } = await startWithoutThree(stack, true);
  assert.deepEqual([set?.writeQuorum, set?.readQuorum, set?.state], [4, 4, 'Degraded']);
  for (const size of SIZES) assert.equal((await client.send('PUT', `/bucket/${size}`, { body: bodyOf(size, 'b') })).status, 200);
  assert.equal((await client.send('DELETE', '/bucket/deleted')).status, 204);
  for (const status of [200, 412])
    assert.equal((await client.send('PUT', '/bucket/new', { body: 'b', headers: { 'if-none-match': '*' } })).status, status);
  for (const config of configs.slice(DOWN)) await expectNewVersions(connect(config));
  await start(configs.slice(0, DOWN));
  for (const config of configs) await expectNewVersions(connect(config));
});

test('with the default write quorum, writes are refused', async () => {
  await using stack = new AsyncDisposableStack();
  const { client, set } = await startWithoutThree(stack, false);
  assert.deepEqual([set?.writeQuorum, set?.readQuorum, set?.state], [5, 3, 'ReadOnly']);
  assert.equal((await client.send('PUT', '/bucket/new', { body: 'b' })).status, 503);
});
