/** Three of four drives are restored from copies: they are refused with a remedy, and serve their old state only when told to. */
import assert from 'node:assert/strict';
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { HealView, SetsView } from '../../node/admin/schemas.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { copyDrive } from '../cluster/storage/drive-damage.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../node/engine/node-process.ts';

const object = { Bucket: 'restored', Key: 'key' };
const driveOf = ({ drives }: NodeConfig): string => drives[0]?.path ?? assert.fail('no drive');

test('drives that too few current ones could rebuild are refused until the administrator accepts their state', async () => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  const start = (config: NodeConfig): NodeProcess => stack.use(new NodeProcess(folder.path, config));
  const copyOf = ({ node }: NodeConfig): string => join(folder.path, `copy-${node.id}`);
  const runAndStore = async (Body: string): Promise<void> => {
    const nodes = configs.map(start);
    await Promise.all(nodes.map((node) => node.ready()));
    const first = nodes[0] ?? assert.fail('no node');
    await until(async () => ((await first.admin('/v1/sets')) as SetsView).sets[0]?.voting === 4, 'all slots to serve');
    const client = stack.adopt(first.client(), (used) => used.destroy());
    if (Body === 'old') await client.send(new CreateBucketCommand({ Bucket: object.Bucket }));
    await client.send(new PutObjectCommand({ ...object, Body }));
    for (const node of nodes) await until(async () => ((await node.admin('/v1/heal')) as HealView).fullyRedundant, 'the drive to be whole');
    // A snapshot from the last second is not recognized.
    await sleep(2000);
    await Promise.all(nodes.map((node) => node.end('SIGINT')));
  };
  const restored = configs.slice(1);
  await runAndStore('old');
  for (const config of restored) copyDrive(driveOf(config), copyOf(config));
  await runAndStore('new');
  for (const config of restored) {
    rmSync(driveOf(config), { recursive: true });
    renameSync(copyOf(config), driveOf(config));
  }

  const current = start(configs[0] ?? assert.fail('no node'));
  const nodes = restored.map(start);
  for (const node of nodes) {
    await until(async () => /was rolled back.*keeps its data.*accept-rollback/.test(node.log), `the refusal:\n${node.log}`);
  }
  await current.end('SIGKILL');
  for (const { config } of nodes) {
    const headers = { authorization: `Bearer ${config.secrets.admin_token}` };
    assert.equal((await fetch(`http://${config.listen.admin}/v1/accept-rollback`, { method: 'POST', headers })).status, 200);
  }
  await Promise.all(nodes.map((node) => node.ready()));
  for (const node of nodes) await until(async () => /serves again after rollback 1/.test(node.log), `the warning:\n${node.log}`);
  const client = stack.adopt((nodes[0] ?? assert.fail('no node')).client(), (used) => used.destroy());
  assert.equal(await (await client.send(new GetObjectCommand(object))).Body?.transformToString(), 'old');
});
