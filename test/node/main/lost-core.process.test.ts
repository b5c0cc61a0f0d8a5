/**
 * A node that lost a core: a young one serves on with the others, one that has run for a while ends in order. That a panic is told, and leaves no
 * connection unanswered, is tested in native/node/tests/lost_core.rs; here the data plane is a real one that only tells it.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { dataPlaneFile } from '../../../node/runtime/installation.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../engine/node-process.ts';

/** Reports a dead core at each SIGUSR2. The second time, the uptime of the process advances by an hour. */
const TELLING = `
  const addon = require(${JSON.stringify(dataPlaneFile())});
  const now = performance.now.bind(performance);
  let [deaths, told] = [0, []];
  performance.now = () => now() + (deaths > 1 ? 3_600_000 : 0);
  module.exports = {
    ...addon,
    startEngine(call, config, tables, wake) {
      const engine = addon.startEngine(call, config, tables, wake);
      const take = engine.take.bind(engine);
      engine.take = () => {
        const batch = take();
        return { ...batch, notices: [...batch.notices, ...told.splice(0)] };
      };
      process.on('SIGUSR2', () => {
        deaths += 1;
        told.push({ kind: 'CoreLost', message: 'core ' + deaths + ' died: a test' });
        wake();
      });
      return engine;
    },
  };`;

test('a node that lost a core serves on while it is young, and later ends once its requests are answered', async () => {
  using folder = temporaryFolder();
  const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  assert.ok(config !== undefined);
  const plane = path.join(folder.path, 'telling.cjs');
  writeFileSync(plane, TELLING);
  process.env['OPENLAKE_DATA_PLANE'] = plane;
  await using node = new NodeProcess(folder.path, config);
  delete process.env['OPENLAKE_DATA_PLANE'];
  await node.ready();
  const client = node.client();
  await client.send(new CreateBucketCommand({ Bucket: 'cores' }));

  node.signal('SIGUSR2');
  await until(
    async () => /error core 1 died[^]*warn {2}the other cores continue to serve/.test(node.log),
    `the death in the log:\n${node.log}`,
  );
  await node.ready();

  const half = Buffer.alloc(500_000, 'x');
  const body = new Readable({ read: () => undefined });
  body.push(half);
  const put = client.send(new PutObjectCommand({ Bucket: 'cores', Key: 'slow', Body: body, ContentLength: 2 * half.length }));
  node.signal('SIGUSR2');
  const readiness = async (): Promise<number | undefined> => (await fetch(`http://${config.listen.admin}/readyz`)).status;
  await until(async () => (await readiness()) === 503, `the node to be unready:\n${node.log}`);
  assert.ok(await client.send(new GetObjectCommand({ Bucket: 'cores', Key: 'none' })).catch((error: Error) => error.name === 'NoSuchKey'));
  body.push(half);
  body.push(null);
  await put;
  client.destroy();
  assert.equal(await node.exit(), 1);
  assert.match(node.log, /error core 2 died/);
});
