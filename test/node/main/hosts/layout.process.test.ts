/** Real nodes whose layout changes or is lost. The commands are those of docs/operating/recovery.md. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3';
import type { ConfigView, SurveyView } from '../../../../node/admin/schemas.ts';
import { erasureSetOf } from '../../../../node/config/layout-record.ts';
import type { NodeConfig } from '../../../../node/config/schema.ts';
import { surveyDrives } from '../../../../node/engine/drive-survey.ts';
import { layoutHash } from '../../../../node/layout/hash.ts';
import { validateCluster } from '../../../../operator/api/validate.ts';
import { type Finished, runProgram } from '../../../cluster/cluster.ts';
import { blocksOf } from '../../../cluster/users-page.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../engine/node-process.ts';

const ROOT = path.resolve(import.meta.dirname, '../../../..');
const KEYS = Array.from({ length: 30 }, (_, number) => `key-${String(number).padStart(2, '0')}`);
const CAPACITY_BYTES = 256 * 1024 ** 2;

const PAGE = 'docs/operating/recovery.md';
const [surveyCommand = '', recoverCommands = ''] = blocksOf('Read the layout from the drives', PAGE);

/** Runs commands in `cwd` as on a machine of this name. */
function shell(commands: string, { cwd, host = '' }: { cwd: string; host?: string }): Promise<Finished> {
  const openlake = `openlake() { '${process.execPath}' '${ROOT}/node/cli/openlake.ts' "$@"; }`;
  return runProgram('bash', { args: ['-ec', `${openlake}\nhostname() { echo ${host}; }\n${commands}`], cwd });
}

async function start(stack: AsyncDisposableStack, folder: string, configs: readonly NodeConfig[]): Promise<NodeProcess[]> {
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  return nodes;
}

const stop = (nodes: readonly NodeProcess[]): Promise<unknown> => Promise.all(nodes.map((node) => node.end('SIGINT')));
const formed = (config: NodeConfig): NodeConfig => ({ ...config, cluster: { ...config.cluster, bootstrap: false } });
const configView = async (node: NodeProcess): Promise<ConfigView> => (await node.admin('/v1/config')) as ConfigView;

function withSets(config: NodeConfig, epoch: number, sets: NodeConfig['sets']): NodeConfig {
  return { ...config, sets, layout: { epoch, hash: layoutHash({ epoch, sets: sets.map(erasureSetOf) }) } };
}

/** Two pools of four nodes; the second has this weight. */
function twoSets(weight: number): NodeConfig['sets'] {
  return [0, 1].map((id) => {
    const slots = [0, 1, 2, 3].map((slot) => ({ node: 4 * id + slot, drive: 0 }));
    return { id, pool: `p${id}`, data: 2, parity: 2, weight: id === 0 ? 100 : weight, slots };
  });
}

function untilStored(nodes: readonly NodeProcess[], epoch: number): Promise<void> {
  const has = (node: NodeProcess): boolean =>
    node.config.drives.every((_, drive) => node.log.includes(`stored the layout drive=${drive} epoch=${epoch}`));
  return until(async () => nodes.every(has), `epoch ${epoch} on every drive`);
}

async function write(node: NodeProcess | undefined, { create = false } = {}): Promise<void> {
  assert.ok(node !== undefined);
  const client = node.client();
  if (create) await client.send(new CreateBucketCommand({ Bucket: 'bucket' }));
  for (const Key of KEYS) await client.send(new PutObjectCommand({ Bucket: 'bucket', Key, Body: Key }));
  client.destroy();
}

/** The listed keys, after each was read. */
async function readAll(node: NodeProcess | undefined): Promise<string[]> {
  assert.ok(node !== undefined);
  const client = node.client();
  const keys = (await client.send(new ListObjectsV2Command({ Bucket: 'bucket' }))).Contents?.map(({ Key = '' }) => Key) ?? [];
  for (const Key of keys) {
    assert.equal(await (await client.send(new GetObjectCommand({ Bucket: 'bucket', Key }))).Body?.transformToString(), Key);
  }
  client.destroy();
  return keys;
}

test('a set of weight 0 joins while nodes of both epochs serve, and the drives alone recover the grown cluster', async () => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const all = await clusterConfigs(folder.path, { nodes: 8, drivesPerNode: 1, capacityBytes: CAPACITY_BYTES });
  const sets = twoSets(0);
  const grown = all.map((config) => withSets(config, 2, sets));
  const small = all.slice(0, 4).map((config) => withSets({ ...config, nodes: config.nodes.slice(0, 4) }, 1, sets.slice(0, 1)));
  const old = await start(stack, folder.path, small);
  await write(old[0], { create: true });
  for (const node of old) {
    node.writeConfig(grown[node.config.node.id] ?? node.config);
    await until(async () => (await configView(node)).epoch === 2, 'the new epoch');
    assert.deepEqual((await configView(node)).restartKeys, []);
    await write(node);
    assert.deepEqual(await readAll(old[3]), KEYS);
  }
  const added = await start(stack, folder.path, grown.slice(4));
  assert.deepEqual(await readAll(added[0]), KEYS);
  const [first] = old;
  const [config] = grown;
  assert.ok(first !== undefined && config !== undefined);
  first.writeConfig(withSets(config, 3, twoSets(100)));
  await until(async () => (await configView(first)).refusal.includes('set 1 has weight 100'), 'the refusal of a layout that moves keys');
  await untilStored([...old, ...added], 2);
  await stop([...old, ...added]);

  const cwd = folder.path;
  for (const { node } of all) {
    const surveyed = await shell(surveyCommand.replace('/mnt/openlake', path.join(cwd, `node${node.id}`)), { cwd, host: node.name });
    assert.equal(surveyed.code, 0, surveyed.stderr);
  }
  const { stdout, stderr } = await shell(recoverCommands, { cwd });
  assert.match(stdout, /layout epoch 2\n[\s\S]*\n7 +p1 +0 +127.0.0.1 +p0-7\n[\s\S]*\n1 +p1 +2\+2 +0 +4\/4/, stderr);
  const resource = validateCluster(JSON.parse(readFileSync(path.join(cwd, 'cluster.json'), 'utf8')));
  assert.ok(resource.kind === 'ok', JSON.stringify(resource));
  assert.equal(resource.cluster.spec.adopt, config.cluster.id);
  assert.deepEqual(resource.cluster.spec.pools[1]?.nodes.names, ['p0-4', 'p0-5', 'p0-6', 'p0-7']);

  // A node with the layout of an old backup waits, and so does one that was given another member's ID.
  const [outdated, second] = small.map(formed);
  assert.ok(outdated !== undefined && second !== undefined);
  const stale = stack.use(new NodeProcess(cwd, outdated));
  await until(async () => stale.log.includes('layout.epoch = 1: expected at least 2'), 'the contradiction');
  const swapped = second.nodes.map((member) => ({ ...member, id: [0, 2, 1, 3][member.id] ?? 0 }));
  const guess = { ...second, node: { ...second.node, id: 2 }, nodes: swapped, layout: { ...second.layout, provisional: true } };
  const guessed = stack.use(new NodeProcess(cwd, guess));
  const reported = async (): Promise<number | undefined> =>
    ((await guessed.admin('/v1/survey').catch(() => ({}))) as Partial<SurveyView>).surveys?.[0]?.record?.writer.id;
  await until(async () => (await reported()) === 1, 'the survey');
  stale.writeConfig(formed(config));
  guessed.writeConfig(formed(grown[1] ?? config));
  await start(stack, cwd, grown.slice(2, 4).map(formed));
  await Promise.all([stale.ready(), guessed.ready()]);
  assert.deepEqual(await readAll(guessed), KEYS);
});

test('a node that stops right after a change of layout has stored the new one', async () => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const all = await clusterConfigs(folder.path, { nodes: 8, drivesPerNode: 1, capacityBytes: CAPACITY_BYTES });
  const sets = twoSets(0);
  const small = all.slice(0, 4).map((config) => withSets({ ...config, nodes: config.nodes.slice(0, 4) }, 1, sets.slice(0, 1)));
  const nodes = await start(stack, folder.path, small);
  await untilStored(nodes, 1);
  const epochs = nodes.map(async (node) => {
    const { id } = node.config.node;
    node.writeConfig(withSets(all[id] ?? node.config, 2, sets));
    await until(async () => (await configView(node)).epoch === 2, 'the new epoch');
    await stop([node]);
    const surveys = await surveyDrives(node.config.drives.map((drive) => drive.path ?? ''));
    return surveys.map(({ record }) => record?.epoch);
  });
  assert.deepEqual(await Promise.all(epochs), [[2], [2], [2], [2]]);
});
