/** Hosts without an operator grow, shrink and write off a set. The commands and tables are those of docs/operating/host-pools.md. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3';
import { hostRecordPath } from '../../../../node/config/host/record.ts';
import { type Finished, runProgram } from '../../../cluster/cluster.ts';
import { waitForValue, waitUntil } from '../../../support/wait.ts';
import { temporaryFolder } from '../../engine/node-process.ts';
import { Host, type HostWish } from '../host-process.ts';

const ROOT = path.resolve(import.meta.dirname, '../../../..');
const Bucket = 'pools';
const KEYS = Array.from({ length: 40 }, (_, number) => `key-${String(number).padStart(2, '0')}`);
/** Every other one is large enough to be erasure-coded. */
const bodyOf = (key: string): string => key.repeat(KEYS.indexOf(key) % 2 === 0 ? 1 : 50_000);

const page = readFileSync(path.join(ROOT, 'docs/operating/host-pools.md'), 'utf8');
const blocks = (language: string): string[] =>
  [...page.matchAll(new RegExp(`\`\`\`${language}\n([^\`]*)\`\`\``, 'g'))].map(([, text = '']) => text);
const [planCommand = '', statusCommand = '', writeOffCommand = ''] = blocks('sh');
const [added = '', paused = '', decommissioned = ''] = blocks('toml');
/** The hosts of the pool have other addresses here. */
const poolB = added.slice(0, added.indexOf('[[nodes]]'));

type Four = [Host, Host, Host, Host];

function shell(command: string, { folder }: Host): Promise<Finished> {
  const openlake = `openlake() { '${process.execPath}' '${ROOT}/operator/cli/openlake.mjs' "$@"; }`;
  return runProgram('bash', { args: ['-ec', `${openlake}\n${command.replace('/etc/openlake/', '')}`], cwd: folder });
}

async function shows(host: Host, pattern: RegExp): Promise<void> {
  await waitForValue(
    `the status to show ${pattern}`,
    () => shell(statusCommand, host),
    ({ stdout }) => pattern.test(stdout),
  );
}

async function form(hosts: Four): Promise<void> {
  for (const host of hosts) host.start();
  for (const host of hosts) await host.says(/from now on a blank disk is treated as lost/);
  const client = hosts[0].client();
  await client.send(new CreateBucketCommand({ Bucket }));
  for (const Key of KEYS) await client.send(new PutObjectCommand({ Bucket, Key, Body: bodyOf(Key) }));
}

/** The listed keys, each of which has its content. */
async function readAll(host: Host): Promise<string[]> {
  const client = host.client();
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
  const keys = Contents.map(({ Key = '' }) => Key);
  for (const Key of keys) {
    const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
    assert.ok((await Body?.transformToString()) === bodyOf(Key), Key);
  }
  return keys;
}

test('hosts add a pool, and decommission the first', async (context) => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const old = [0, 1, 2, 3].map((id) => stack.use(new Host(folder.path, id))) as Four;
  const fresh = [4, 5, 6, 7].map((id) => stack.use(new Host(folder.path, id))) as Four;
  const all = [...old, ...fresh];
  const pools = { 4: 'b', 5: 'b', 6: 'b', 7: 'b' };
  const wish = (tables = ''): HostWish => ({ order: all.map(({ id }) => id), pools, tables: poolB + tables });
  await form(old);

  await context.test('the plan for an edited copy of the file says what would move', async () => {
    old[1].write({ ...wish(), file: path.join(old[1].folder, 'new.toml') });
    const { code, stdout, stderr } = await shell(planCommand, old[1]);
    assert.equal(code, 0, stderr);
    // Sets of 3+1 hold half as much again as those of 2+2.
    assert.match(stdout, /^Fill pool b: moves about [\d.]+ \w+, 60% of all objects$/m);
    assert.match(stdout, /writes tolerate the loss of 1 of the nodes/);
  });

  await context.test('nothing happens while the files differ, or a new host is missing', async () => {
    for (const host of all) if (host !== old[3]) host.write(wish(paused));
    for (const host of fresh.slice(0, 3)) host.start();
    await shows(old[1], /Waiting: node 3 \(.*\) disagrees with this host: pool hosts = not set there/);
    old[3].write(wish(paused));
    await shows(old[1], /^b +Pending +node 7 \(.*\) does not answer/m);
    await fresh[0].reports('/readyz', /pool b has not been added yet/);
    assert.deepEqual(readdirSync(fresh[0].disk(0)), []);
  });

  await context.test('the pool joins, and its move is paused', async () => {
    fresh[3].start();
    await shows(old[1], /^b +Filling[^]*^Paused/m);
    assert.deepEqual(await readAll(fresh[0]), KEYS);
  });

  await context.test('in the middle of the move, hosts that all lost their state files read the layout from their drives', async () => {
    for (const host of all) await host.says(/stored the layout.*epoch=3/);
    for (const host of all) await host.end('SIGKILL');
    for (const host of all) rmSync(hostRecordPath(host.file));
    for (const host of all) host.start();
    for (const host of all) await host.reports('/readyz', /^ready/);
    await shows(old[1], /^b +Filling[^]*^Paused/m);
    assert.deepEqual(await readAll(old[2]), KEYS);
  });

  await context.test('the move ends without a host, which catches up', async () => {
    await old[3].end('SIGKILL');
    for (const host of all) host.write(wish(paused.replace('true', 'false')));
    await shows(old[1], /^b +Active/m);
    old[3].start();
    await old[3].says(/the layout changed.*epoch=4/);
    await old[3].reports('/readyz', /^ready/);
    assert.deepEqual(await readAll(old[3]), KEYS);
  });

  await context.test('the first pool is decommissioned, its hosts exit, and its drives are not needed', async () => {
    for (const host of all) host.write(wish(decommissioned));
    await shows(fresh[1], /^hosts +Decommissioned/m);
    assert.deepEqual(await Promise.all(old.map((host) => host.exit())), [0, 0, 0, 0]);
    for (const host of old) rmSync(host.folder, { recursive: true });
    assert.deepEqual(await readAll(fresh[2]), KEYS);
  });

  await context.test('the remaining hosts start with files that list only them', async () => {
    for (const host of fresh) await host.end('SIGTERM');
    for (const host of fresh) host.write({ order: [4, 5, 6, 7], pools, tables: poolB });
    for (const host of fresh) host.start();
    for (const host of fresh) await host.reports('/readyz', /^ready/);
    await shows(fresh[1], /^layout epoch 7; node 4 decides[^]*^b +Active/m);
    assert.deepEqual(await readAll(fresh[3]), KEYS);
  });

  await context.test('a new machine, whose file knows nothing of the first pool, replaces the deciding host', async () => {
    await fresh[0].end('SIGKILL');
    const successor = stack.use(new Host(folder.path, 4, 1));
    const replaced = { order: [4, 5, 6, 7], pools, tables: poolB, incarnations: { 4: 1 } };
    for (const host of fresh.slice(1)) host.write(replaced);
    successor.write({ ...replaced, top: { self_incarnation: '1', adopt_blank: 'true' } });
    successor.start();
    await successor.reports('/redundancyz', /^fully redundant/);
    await successor.reports('/readyz', /^ready/);
    assert.deepEqual(await readAll(successor), KEYS);
  });
});

test('hosts write off a lost set', async () => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const hosts = [0, 1, 2, 3].map((id) => stack.use(new Host(folder.path, id))) as Four;
  const [first, ...doomed] = hosts;
  await form(hosts);
  assert.match((await shell(writeOffCommand, first)).stderr, /set 1 is not lost/);

  // The records get their copies some time after the first start, and the command refuses until they have them.
  const { stderr } = await waitUntil('a write-off to be offered', async () => {
    for (const host of doomed) renameSync(host.disk(1), host.disk(2));
    for (const host of doomed) await host.reports('/metrics', /^openlake_drive_healthy\{drive="1",set="1",slot="\d"\} 0$/m);
    const result = await shell(writeOffCommand, first);
    if (result.code === 0) return result;
    assert.match(result.stderr, /cannot be restored from their copies/);
    for (const host of doomed) renameSync(host.disk(2), host.disk(1));
    for (const host of doomed) await host.reports('/redundancyz', /^fully redundant/);
    return undefined;
  });
  const lines = readFileSync(path.join(first.folder, 'lost-objects.jsonl'), 'utf8').split('\n').filter(Boolean);
  const lost = lines.map((line) => (JSON.parse(line) as { key: string }).key);
  assert.ok(lost.length > 0, stderr);

  first.write({ tables: '[write_off]\nsets = [1]\nconfirmation = "0123456789abcdef"\n' });
  await first.says(/the next layout waits.*write_off.confirmation/);
  for (const host of hosts) host.write({ tables: stderr.slice(stderr.indexOf('[write_off]')) });
  assert.deepEqual(await Promise.all(hosts.map((host) => host.exit())), [1, 1, 1, 1]);
  for (const host of hosts) host.start();
  for (const host of hosts) await host.reports('/readyz', /^ready/);
  assert.deepEqual([...(await readAll(first)), ...lost].toSorted(), KEYS);
});
