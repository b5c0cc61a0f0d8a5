/** A replacement drive and a new pool need the space that the old drives use, and that the plan predicts. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { RebalanceView } from '../../../node/admin/rebalance-schema.ts';
import { spaceOf } from '../../../node/layout/capacity.ts';
import { dataPaths } from '../../../operator/local/directory/paths.ts';
import { readSecrets } from '../../../operator/local/directory/secrets.ts';
import { editPools, reachedAt } from '../availability/pool-changes.ts';
import { openlake, startCluster, type TestCluster } from '../cluster.ts';
import { bench } from '../steady-load.ts';
import { clientOf } from './old-data.ts';

const MIB = 2 ** 20;
const Bucket = 'versions';
const BODY = randomBytes(8 * MIB);

async function drivesOf(cluster: TestCluster, pool: string): Promise<RebalanceView['drives']> {
  const nodes = (await cluster.status()).nodes.filter((node) => node.pool === pool);
  const headers = { authorization: `Bearer ${readSecrets(dataPaths(cluster.dataFolder))?.adminToken}` };
  const views = nodes.map(
    async ({ endpoints }) => (await (await fetch(`${endpoints.admin}/v1/rebalance`, { headers })).json()) as RebalanceView,
  );
  const drives = (await Promise.all(views)).flatMap((view) => view.drives);
  assert.equal(drives.length, 4);
  return drives;
}

function assertWithinTenth(actual: number | undefined, expected: number): void {
  assert.ok(actual !== undefined && Math.abs(actual - expected) <= expected / 10, `${actual} bytes, expected ${expected}`);
}

/** 32 MiB in 24 records. */
async function writeShared(client: S3Client): Promise<{ Key: string; VersionId: string | undefined }[]> {
  await client.send(new CreateBucketCommand({ Bucket }));
  await client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  const versions = [];
  for (const Key of ['copied-1', 'copied-2', 'undeleted-1', 'undeleted-2']) {
    versions.push({ Key, VersionId: (await client.send(new PutObjectCommand({ Bucket, Key, Body: BODY }))).VersionId });
    if (Key.startsWith('undeleted')) {
      const { VersionId } = await client.send(new DeleteObjectCommand({ Bucket, Key }));
      await client.send(new DeleteObjectCommand({ Bucket, Key, VersionId }));
      continue;
    }
    for (let mtime = 0; mtime < 9; mtime++) {
      const copy = { Bucket, Key, CopySource: `${Bucket}/${Key}`, MetadataDirective: 'REPLACE', Metadata: { mtime: `${mtime}` } } as const;
      versions.push({ Key, VersionId: (await client.send(new CopyObjectCommand(copy))).VersionId });
    }
  }
  return versions;
}

test('versions that share shards take the same space after a replacement and a move', async () => {
  await using cluster = await startCluster();
  await cluster.waitFor('the cluster to be in service', ({ bootstrapped }) => bootstrapped);
  await cluster.waitRedundant();
  const writer = clientOf(cluster);
  const versions = await writeShared(writer);
  writer.destroy();
  await cluster.waitRedundant();

  const replaced = await openlake(['replace', 'p0-3', 'fresh', '--data', cluster.dataFolder]);
  assert.equal(replaced.code, 0, replaced.stderr);
  await cluster.waitRedundant();
  assertWithinTenth((await drivesOf(cluster, 'p0')).find(({ slot }) => slot === 3)?.liveBytes, 16 * MIB);

  const { first, apply, waitFor } = editPools(cluster);
  const plan = await apply({
    pools: [
      { ...first, decommission: true },
      { ...first, name: 'p1' },
    ],
  });
  assertWithinTenth(Number(/Fill pool p1: moves about ([\d.]+) MiB, 50%/.exec(plan)?.[1]) * MIB, 16 * MIB);
  const reader = clientOf(reachedAt(cluster, await waitFor('p0', 'Decommissioned')));
  // A drive that a copy left behind keeps what it had staged for some minutes.
  assertWithinTenth(spaceOf(await drivesOf(cluster, 'p1')).get(1)?.liveBytes, 16 * MIB);
  for (const version of versions) {
    const { Body } = await reader.send(new GetObjectCommand({ Bucket, ...version }));
    assert.ok(BODY.equals((await Body?.transformToByteArray()) ?? new Uint8Array()), JSON.stringify(version));
  }
  reader.destroy();
});

test('the space that small objects need in another erasure code is predicted', async () => {
  await using cluster = await startCluster();
  await cluster.waitFor('the cluster to be in service', ({ bootstrapped }) => bootstrapped);
  const { endpoint } = await cluster.waitRedundant();
  // Objects of up to 8 KiB do not have their set's code, and the result would depend on whether a checkpoint has written their index rows.
  assert.equal((await bench(cluster, [endpoint], 'prepare --objects 4000 --size 12KiB --keep'.split(' '))).errors, 0);
  await cluster.waitRedundant();
  const [source] = spaceOf(await drivesOf(cluster, 'p0')).values();
  assert.ok(source !== undefined);
  const contentBytes = 2 * (source.liveBytes - source.recordBytes);
  assertWithinTenth(contentBytes, 4000 * 12_288);
  const overheadBytes = source.liveBytes - 4000 * 6144;
  assert.ok(
    Math.abs(source.recordBytes - overheadBytes) <= 4000 * 100,
    `${source.recordBytes} bytes of records, expected ${overheadBytes}`,
  );

  const { first, apply, waitFor } = editPools(cluster);
  const wider = { ...first, name: 'p1', erasure: { setSize: 4, parity: 1 } };
  await apply({ pools: [{ ...first, decommission: true }, wider] });
  await waitFor('p0', 'Decommissioned');
  for (const { liveBytes } of await drivesOf(cluster, 'p1')) assertWithinTenth(liveBytes, contentBytes / 3 + source.recordBytes);
});
