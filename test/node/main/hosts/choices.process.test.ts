/** Hosts form no cluster that others can reach before their files choose, and change from derived secrets while they serve. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { reservePort } from '../../../support/ports.ts';
import { waitUntil } from '../../../support/wait.ts';
import { temporaryFolder } from '../../engine/node-process.ts';
import { Host } from '../host-process.ts';

const READY = /info {2}ready/;
const NEW = 'ab'.repeat(32);

test('hosts wait until all have chosen, and then replace their derived secret one at a time', async () => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const hosts = [0, 1, 2, 3].map((id) => stack.use(new Host(folder.path, id)));
  const [first, second, , last] = hosts as [Host, Host, Host, Host];
  const port = await reservePort();
  const exposed = { s3_addr: `"0.0.0.0:${port}"` };
  last.write({ top: exposed });
  for (const host of hosts) host.start();
  for (const host of [first, last]) await host.says(/waiting for the hosts.*s3_tls is missing: expected .*disabled/);
  assert.deepEqual(
    hosts.flatMap((host) => readdirSync(host.disk(0))),
    [],
  );
  const top = { ...exposed, s3_tls: '"disabled"' };
  last.write({ top });
  for (const host of hosts) await host.says(READY);

  await first.client().send(new CreateBucketCommand({ Bucket: 'hosts' }));
  for (const secrets of [['derived', NEW], [NEW, 'derived'], [NEW]]) {
    for (const host of hosts) {
      const reloads = (): number => host.log.split('configuration changed').length;
      const before = reloads();
      host.write({ ...(host === last && { top }), tables: `[secrets]\npeer_secrets = ${JSON.stringify(secrets)}\n` });
      await waitUntil(`host ${host.id} to reload its file`, () => reloads() > before);
      const object = { Bucket: 'hosts', Key: `${secrets.join()}-${host.id}` };
      await first.client().send(new PutObjectCommand({ ...object, Body: 'kept' }));
      assert.equal(await (await second.client().send(new GetObjectCommand(object))).Body?.transformToString(), 'kept');
    }
  }
});
