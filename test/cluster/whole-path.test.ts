/** End to end, from one resource to stored objects: real clients, killed nodes, restarts, corrupted bytes. */
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { startCluster, type TestCluster } from './cluster.ts';
import { openDrives } from './storage/drive-damage.ts';

let cluster: TestCluster;
let names: readonly string[] = [];

before(async () => {
  cluster = await startCluster();
  names = (await cluster.waitRedundant()).nodes.map((node) => node.name);
});
after(async () => {
  await cluster?.[Symbol.asyncDispose]();
});

/** Every node's own endpoint, so that a test can choose which one it asks. */
async function endpointOf(name: string): Promise<Record<string, string>> {
  const node = (await cluster.status()).nodes.find((candidate) => candidate.name === name);
  assert.ok(node, `there is no node ${name}`);
  return { AWS_ENDPOINT_URL: node.endpoints.s3 };
}

/** Objects of all kinds but the one of 200 MiB, which takes longer than all others. */
const ALL_BUT_LARGE = ['empty', 'one', 'small', 'block', 'multipart'];
const ALL = [...ALL_BUT_LARGE, 'large'];

async function boto3(
  action: 'write' | 'read',
  prefix: string,
  options: { readonly via: string; readonly only?: readonly string[] },
): Promise<void> {
  const { via, only = ALL_BUT_LARGE } = options;
  const endpoint = (await endpointOf(via))['AWS_ENDPOINT_URL'] as string;
  const finished = await cluster.python('boto3_objects.py', action, 'boto3-bucket', prefix, '--endpoint', endpoint, '--only', ...only);
  assert.equal(finished.code, 0, `boto3 ${action} ${prefix} through ${via}: ${finished.stderr || finished.stdout}`);
}

test('status names every process, endpoint, drive and set', async () => {
  const status = await cluster.status();
  assert.equal(status.nodes.length, 4);
  for (const node of status.nodes) {
    assert.ok(node.pid !== null && node.pid > 1);
    assert.match(node.endpoints.s3, /^http:\/\/127\.0\.0\.\d+:9000$/);
    assert.deepEqual(
      node.drives.map((drive) => drive.state),
      ['Healthy'],
    );
  }
  assert.deepEqual(
    status.sets.map((set) => [set.data, set.parity, set.state, set.voting]),
    [[2, 2, 'Healthy', 4]],
  );
  assert.equal(statSync(join(cluster.dataFolder, 'env')).mode & 0o777, 0o600);
});

test('boto3 stores 0 B to 200 MiB and reads the same bytes from another node', async () => {
  await boto3('write', 'first/', { via: names[0] as string, only: ALL });
  await boto3('read', 'first/', { via: names[3] as string, only: ALL });
});

test('one killed node stops neither reads nor writes', async () => {
  // A write may leave out a slow drive, and the next test reads with two drives only.
  await cluster.waitRedundant();
  await cluster.stopNode(names[1] as string);
  await cluster.waitFor('a Degraded set', (status) => status.sets.some((set) => set.state === 'Degraded' && set.voting === 3));
  await boto3('read', 'first/', { via: names[0] as string });
  await boto3('write', 'degraded/', { via: names[2] as string });
});

test('a second killed node stops no read, also of what was written just before', async () => {
  await cluster.stopNode(names[2] as string);
  await boto3('read', 'first/', { via: names[0] as string, only: ALL });
  await boto3('read', 'degraded/', { via: names[3] as string });
  const refused = await cluster.aws('s3api', 'put-object', '--bucket', 'boto3-bucket', '--key', 'refused', '--cli-read-timeout', '60');
  assert.notEqual(refused.code, 0, 'a write without a quorum was acknowledged');
  assert.match(refused.stderr, /ServiceUnavailable|503/);
});

test('both nodes return and all sets are Healthy again', async () => {
  await cluster.startNode(names[1] as string);
  await cluster.startNode(names[2] as string);
  await cluster.waitHealthy();
  await boto3('read', 'degraded/', { via: names[1] as string });
});

test('everything is still there after all nodes were killed at once and after a clean restart', async () => {
  for (const name of names) await cluster.stopNode(name);
  for (const name of names) await cluster.startNode(name);
  await cluster.waitHealthy();
  await boto3('read', 'first/', { via: names[2] as string });
  await cluster.down();
  await cluster.up();
  await cluster.waitHealthy();
  await boto3('read', 'degraded/', { via: names[0] as string });
});

test('what one node missed is read without two others after a restart: stable marks are durable', async () => {
  await cluster.stopNode(names[0] as string);
  await cluster.stopNode(names[3] as string);
  await boto3('read', 'first/', { via: names[1] as string });
  await cluster.startNode(names[0] as string);
  await cluster.startNode(names[3] as string);
  await cluster.waitHealthy();
});

test('flipped bytes in stored shards are never served', async () => {
  const name = names[1] as string;
  await cluster.stopNode(name, 'TERM');
  const flipped = openDrives(join(cluster.dataFolder, name, 'drives')).flipBytesInContent(64);
  assert.ok(flipped > 0, 'no stored bytes were found to flip');
  await cluster.startNode(name);
  await cluster.waitFor('the node to serve again or to be reported', (status) => status.nodes.every((node) => node.pid !== null));
  // Most of the damage is in the largest object; the first read repairs it.
  for (const [index, via] of names.filter((candidate) => candidate !== name).entries())
    await boto3('read', 'first/', { via, only: index === 0 ? ALL : ALL_BUT_LARGE });
});
