/** Four real nodes, 2+2: they form a cluster, see each other, and take changed configurations without a stop. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListBucketsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { ConfigView, HealView, SetsView } from '../../../node/admin/schemas.ts';
import { configHash } from '../../../node/config/hash.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from './node-process.ts';

test('four nodes store together, lose one, take new keys and secrets, and are healthy again', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const start = (id: number): NodeProcess => {
    const config = configs[id];
    assert.ok(config !== undefined);
    return stack.use(new NodeProcess(folder.path, config));
  };
  const nodes = configs.map((_, id) => start(id));
  await Promise.all(nodes.map((node) => node.ready()));
  const clients = nodes.map((node) => node.client());
  const [first, second, third] = clients;
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  for (const node of nodes)
    await until(async () => (await setStates(node)).every((state) => state === 'Healthy'), `${node.config.node.name} healthy`);

  await first.send(new CreateBucketCommand({ Bucket: 'bucket' }));
  const bodies = new Map<string, Buffer>();
  const put = async (client: S3Client, key: string, size: number): Promise<void> => {
    const body = randomBytes(size);
    await client.send(new PutObjectCommand({ Bucket: 'bucket', Key: key, Body: body }));
    bodies.set(key, body);
  };
  const checkAll = async (client: S3Client): Promise<void> => {
    for (const [key, body] of bodies) {
      const { Body } = await client.send(new GetObjectCommand({ Bucket: 'bucket', Key: key }));
      assert.deepEqual(Buffer.from((await Body?.transformToByteArray()) ?? []), body, key);
    }
    const { Contents } = await client.send(new ListObjectsV2Command({ Bucket: 'bucket' }));
    assert.deepEqual(
      Contents?.map((row) => row.Key).filter((key) => key !== 'unacknowledged'),
      [...bodies.keys()].toSorted(),
    );
  };
  for (const [index, client] of clients.entries()) {
    await put(client, `small-${index}`, 4096);
    await put(client, `large-${index}`, 1024 * 1024 + 1);
  }
  for (const client of clients) await checkAll(client);
  // A write succeeds with three of four drives. Only when the fourth has it too can two nodes be lost.
  for (const node of nodes)
    await until(async () => ((await node.admin('/v1/heal')) as HealView).fullyRedundant, `${node.config.node.name} whole`);

  assert.equal(await nodes[3]?.end('SIGKILL'), 'SIGKILL');
  await put(first, 'while-one-is-down', 100_000);
  await checkAll(second);
  await until(async () => (await setStates(nodes[0]))[0] === 'Degraded', 'degraded');
  assert.equal(await nodes[2]?.end('SIGKILL'), 'SIGKILL');
  await checkAll(first);
  // Its outcome is unknown by the protocol: it may show later, but never as a success now.
  await assert.rejects(put(first, 'unacknowledged', 10), { name: 'ServiceUnavailable' });

  const returned = [start(2), start(3)];
  await Promise.all(returned.map((node) => node.ready()));
  const all = [...nodes.slice(0, 2), ...returned];
  for (const node of all) await until(async () => (await setStates(node))[0] === 'Healthy', `${node.config.node.name} healthy again`);
  for (const node of all) await checkAll(node.client());

  const credentials = [{ access_key: 'AKIANEW', secret_key: 'a-new-secret-key' }];
  for (const node of all) {
    const secrets = { ...node.config.secrets, peer_secrets: ['cd'.repeat(32), ...node.config.secrets.peer_secrets.slice(0, 1)] };
    const changed = { ...node.config, credentials, secrets };
    node.writeConfig(changed);
    await until(async () => ((await node.admin('/v1/config')) as ConfigView).hash === configHash(changed), 'the new configuration');
  }
  await assert.rejects(first.send(new ListBucketsCommand({})), { name: 'InvalidAccessKeyId' });
  for (const node of all) await until(async () => (await setStates(node))[0] === 'Healthy', 'healthy with new secrets');
  await checkAll(all[1]?.client(credentials) ?? first);
  for (const node of all) assert.equal(await node.end('SIGTERM'), 0, node.log);
});

async function setStates(node: NodeProcess | undefined): Promise<string[]> {
  const view = (await node?.admin('/v1/sets')) as SetsView | undefined;
  return view?.sets.map((set) => set.state) ?? [];
}
