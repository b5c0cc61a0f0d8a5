/**
 * A surge upgrade as GKE runs it replaces every machine under load (docs/operating/replace-node.md, "Nodes that the platform removes").
 * Each machine is deleted with its drives as soon as its drain has finished, which must be before the deadline.
 */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { condition } from '../kube/kube-cluster.ts';
import { isWhole, type Lake, memberOn, sharedLake } from './lake.ts';
import type { RealNode } from './real-node.ts';

/** GKE's hour, scaled to 70 MB. */
const DEADLINE = '--timeout=180s';

function clientOf({ env }: Lake, { address }: RealNode): S3Client {
  const credentials = { accessKeyId: env['AWS_ACCESS_KEY_ID'] ?? '', secretAccessKey: env['AWS_SECRET_ACCESS_KEY'] ?? '' };
  return new S3Client({ endpoint: `http://${address}:9000`, region: 'us-east-1', forcePathStyle: true, credentials });
}

/** Stores objects that are never written again, so that only backfills can bring them to new machines. Returns their digests by key. */
async function storeArchive(client: S3Client): Promise<Map<string, string>> {
  await client.send(new CreateBucketCommand({ Bucket: 'archive' }));
  const digests = new Map<string, string>();
  for (let index = 0; index < 300; index += 1) {
    const [Key, Body] = [`object-${index}`, randomBytes(index % 20 === 0 ? 3_000_000 : 1 + index * 500)];
    await client.send(new PutObjectCommand({ Bucket: 'archive', Key, Body }));
    digests.set(Key, hash('sha256', Body));
  }
  return digests;
}

async function readArchive(client: S3Client, keys: Iterable<string>): Promise<Map<string, string>> {
  const digests = new Map<string, string>();
  for (const Key of keys) {
    const { Body } = await client.send(new GetObjectCommand({ Bucket: 'archive', Key }));
    digests.set(Key, hash('sha256', (await Body?.transformToByteArray()) ?? ''));
  }
  return digests;
}

test('every machine is replaced in turn, each drain waits for the backfill before it, and nothing is lost', async (context) => {
  const lake = await sharedLake(8);
  const [old, fresh] = [lake.nodes.slice(0, 4), lake.nodes.slice(4)];
  const [[first], [survivor]] = [old, fresh];
  assert.ok(first !== undefined && survivor !== undefined);
  // A cordon stands for a machine that has not been created yet.
  await lake.kubectl('cordon', ...fresh.map(({ name }) => name));
  await lake.change({ replacement: { automatic: { afterSeconds: 86_400 } }, disruption: { acknowledgedPlatforms: ['GKE'] } });
  await lake.kubectl('label', 'nodes', '--all', 'cloud.google.com/gke-nodepool=storage');
  const [writer, reader] = [clientOf(lake, first), clientOf(lake, survivor)];
  context.after(() => [writer, reader].map((each) => each.destroy()));
  const archive = await storeArchive(writer);
  await using client = await lake.startClient(survivor);

  for (const [index, machine] of old.entries()) {
    await lake.kubectl('uncordon', fresh[index]?.name ?? '');
    await lake.kubectl('label', 'node', machine.name, 'operation.gke.io/type=drain');
    const startedMs = performance.now();
    const { code, stderr } = await lake.plane.kubectl('drain', machine.name, '--ignore-daemonsets', '--delete-emptydir-data', DEADLINE);
    assert.equal(code, 0, `${stderr}\n${JSON.stringify((await lake.get()).status, null, 1)}`);
    const previous = fresh[index - 1];
    if (previous !== undefined) assert.equal((await fetch(`http://${previous.address}:9002/redundancyz`)).status, 200);
    await machine.cutPower();
    // A cloud takes longer to delete a machine than a drained operator takes to fail over, but this test does not.
    await lake.waitFor('the operator to see the mark', (status) => {
      const { id, removalMark } = memberOn(status, machine);
      return id === undefined || removalMark !== undefined;
    });
    await lake.kubectl('delete', 'node', machine.name);
    context.diagnostic(`${machine.name} was deleted after ${Math.round((performance.now() - startedMs) / 1000)} s`);
  }

  await lake.waitFor(
    'the last backfill',
    (status, object) => isWhole(status, object) && condition(status, 'MembershipStable').status === 'True',
  );
  await lake.waitFor('all guards', (status) => condition(status, 'DrainProtected').reason === 'PlatformAcknowledged');
  const { status } = await lake.get();
  assert.deepEqual(
    status?.members?.map(({ nodeName }) => nodeName),
    fresh.map(({ name }) => name),
  );
  await client.goOn(200);
  const requests = await client.end();
  context.diagnostic(`${client.said('failed').length} of ${requests} requests broke`);
  assert.deepEqual(client.said('wrong'), []);
  assert.deepEqual(await readArchive(reader, archive.keys()), archive);
});
