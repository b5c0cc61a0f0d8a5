/** S3 over RDMA on a cache bucket, with libfabric's software providers: hits are correct, and a miss transfers nothing. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type CacheCluster, cacheCluster, cacheTags, expectStatus, listKeys } from '../cluster/cache/cache-bucket.ts';
import { openlake } from '../cluster/cluster.ts';
import { assertRight, type BenchReport } from '../cluster/steady-load.ts';

/** Enough for homes on the serving node and on others. */
const OBJECTS = 16;
/** Several blocks, the last of which is partial. */
const OBJECT_BYTES = 2_500_000;

let cluster: CacheCluster;

before(async () => {
  cluster = await cacheCluster();
});
after(() => cluster?.[Symbol.asyncDispose]());

/** Of the serving node, by outcome. */
async function rdmaRequests(): Promise<(outcome: string) => number> {
  const metrics = await (await fetch(`http://${cluster.configs[0]?.listen.admin}/metrics`)).text();
  return (outcome) => Number(new RegExp(`^openlake_rdma_requests_total\\{outcome="${outcome}"\\} (\\S+)$`, 'm').exec(metrics)?.[1]);
}

for (const [bucket, place] of Object.entries({ 'over-tcp': '127.0.0.1', 'over-shm': 'shm' })) {
  test(`a cache bucket is written, hit and missed through ${place}`, async () => {
    const read = async (...more: readonly string[]): Promise<BenchReport> => {
      const objects = ['--bucket', bucket, '--size', String(OBJECT_BYTES), '--objects', String(OBJECTS), '--count', String(OBJECTS)];
      const client = ['--endpoint', `http://${cluster.configs[0]?.listen.s3}`, '--rdma', place, '--concurrency', '2', '--retries', '0'];
      const words = ['bench', 'get', ...objects, ...client, '--seed', '1', '--verify', '--keep', '--json', ...more];
      const { stdout, stderr } = await openlake(words, cluster.envOf(cluster.root));
      assert.notEqual(stdout, '', stderr);
      return JSON.parse(stdout) as BenchReport;
    };
    await expectStatus(200, cluster.send('PUT', `/${bucket}`, cacheTags('1GiB')));
    const atStart = await rdmaRequests();
    assertRight([await read()], OBJECTS);
    const afterHits = await rdmaRequests();
    assert.ok(afterHits('moved') - atStart('moved') >= 3 * OBJECTS, 'the uploads, the reads and the final check used RDMA');
    assert.ok((await cluster.totals(bucket))('hits_total') >= 2 * OBJECTS);

    const keys = await listKeys(cluster.send, bucket, '');
    assert.equal(keys.length, OBJECTS);
    for (const key of keys) await expectStatus(204, cluster.send('DELETE', `/${bucket}/${key}`));
    const { failures } = await read('--prepared');
    assert.ok(failures.length > 0, 'the client expects the deleted objects');
    for (const failure of failures) assert.match(failure, /GET .*: absent/);
    assert.ok((await cluster.totals(bucket))('misses_total') >= OBJECTS);
    const afterMisses = await rdmaRequests();
    assert.deepEqual(['moved', 'declined', 'failed'].map(afterMisses), [afterHits('moved'), 0, 0]);
  });
}
