/**
 * While the control plane is unresponsive, data plane requests are served, control requests are rejected, and no request hangs.
 *
 * The engine runs in this process, clients in workers; the main thread then blocks its event loop.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { CreateBucketCommand, ListBucketsCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { startEngine } from '../../../node/engine/engine.ts';
import { engineConfig } from '../../../node/engine/engine-config.ts';
import { nodeTables } from '../../../node/main/node-tables.ts';
import { s3Router } from '../../../node/s3/router.ts';
import { WAIT_TIMEOUT_MS } from '../../support/wait.ts';
import { clusterConfigs, temporaryFolder } from './node-process.ts';
import type { SilentOrder, SilentResult } from './silent-client.ts';

test('a silent control plane stops control requests only', async () => {
  using folder = temporaryFolder();
  const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  assert.ok(config !== undefined);
  const [listArrived, silenceEnded] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await using engine = await startEngine({
    config: engineConfig(config),
    // What is slow here is meant to be.
    tables: nodeTables({ ...config, log: { ...config.log, slow_request_ms: 0 } }),
    handlers: (primitives) => {
      const route = s3Router({ primitives, region: 'us-east-1', owner: { id: 'o', displayName: 'o' } }, () => undefined);
      return {
        request: async (request) => {
          if (request.method === 'GET' && request.bucket === undefined) {
            listArrived.resolve();
            await silenceEnded.promise;
          }
          return await route(request);
        },
      };
    },
    onNotice: (notice) => assert.fail(notice.message),
    onFault: (_request, error) => assert.fail(String(error)),
  });
  await engine.join();
  engine.open();
  const endpoint = `http://${config.listen.s3}`;
  const credentials = { accessKeyId: config.credentials[0]?.access_key ?? '', secretAccessKey: config.credentials[0]?.secret_key ?? '' };
  const client = new S3Client({ endpoint, region: 'us-east-1', forcePathStyle: true, credentials });
  await client.send(new CreateBucketCommand({ Bucket: 'bucket' }));
  await client.send(new PutObjectCommand({ Bucket: 'bucket', Key: 'key', Body: 'x'.repeat(4096) }));

  const shared = new Int32Array(new SharedArrayBuffer(8));
  const order = (operation: SilentOrder['operation'], { isLate }: Pick<SilentOrder, 'isLate'>): Worker => {
    const workerData: SilentOrder = { endpoint, credentials, operation, isLate, shared: shared.buffer };
    return new Worker(new URL('./silent-client.ts', import.meta.url), { workerData });
  };
  const workers = [order('list', { isLate: false }), ...(['list', 'get', 'ready'] as const).map((name) => order(name, { isLate: true }))];
  await Promise.all(workers.map((worker) => once(worker, 'message')));
  const results = workers.map(async (worker) => (await once(worker, 'message'))[0] as SilentResult);
  Atomics.store(shared, 0, 1);
  Atomics.notify(shared, 0);
  // The silence begins when the first request waits for its reply. The others are sent when the data plane has given up on that one.
  await Promise.race([listArrived.promise, ...results]);
  for (let count = 0; count < workers.length; count = Atomics.load(shared, 1))
    assert.notEqual(Atomics.wait(shared, 1, count, WAIT_TIMEOUT_MS), 'timed-out', `only ${count} requests ended`);
  silenceEnded.resolve();
  const [waiting, late, hot, ready] = await Promise.all(results);
  assert.deepEqual(waiting, { status: 503, code: 'ServiceUnavailable', retryAfter: '1' }, 'a waiting request is rejected at its deadline');
  // Only a request that was never forwarded to the control plane gets SlowDown.
  assert.deepEqual(late, { status: 503, code: 'SlowDown', retryAfter: '1' }, 'a later request is rejected without waiting');
  assert.equal(hot?.status, 200, 'a hot request is served');
  assert.equal(ready?.status, 200, 'the node stays in its Service');

  await client.send(new ListBucketsCommand({}));
  const status = await engine.status();
  // The first request after the silence may still be refused, and is sent again by the client.
  assert.ok(status.controlWaiting === 0 && status.controlRefused >= 2, `${status.controlWaiting} ${status.controlRefused}`);
  client.destroy();
  await engine.drain();
  await engine.stop();
  await assert.rejects(engine.status(), /has stopped/);
  await assert.rejects(engine.primitives.listBuckets({ prefix: '', after: '', limit: 1 }));
  await engine.stop();
});
