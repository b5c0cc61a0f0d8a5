/** Hosts without an operator: a running host is replaced as docs/operating/hosts.md says, and a spare drive replaces a lost one. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { runProgram } from '../../../cluster/cluster.ts';
import { blocksOf } from '../../../cluster/users-page.ts';
import { waitForValue } from '../../../support/wait.ts';
import { temporaryFolder } from '../../engine/node-process.ts';
import { Host } from '../host-process.ts';

const REDUNDANT = /^fully redundant/;
const OBJECT = { Bucket: 'hosts', Key: 'a' };
/** Large enough to be erasure-coded, so that reading it takes two drives. */
const bodyOf = (word: string): string => word.repeat(100_000);

async function form(hosts: readonly [Host, ...Host[]]): Promise<void> {
  for (const host of hosts) host.start();
  for (const host of hosts) await host.says(/from now on a blank disk is treated as lost/);
  await hosts[0].client().send(new CreateBucketCommand({ Bucket: OBJECT.Bucket }));
  await write(hosts[0], 'old');
}

async function write(host: Host, word: string): Promise<void> {
  await host.client().send(new PutObjectCommand({ ...OBJECT, Body: bodyOf(word) }));
}

async function holds(host: Host, word: string): Promise<boolean> {
  const found = await host.client().send(new GetObjectCommand(OBJECT));
  return (await found.Body?.transformToString()) === bodyOf(word);
}

test('a replaced host is fenced for good', async (context) => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const [first, second, third, old] = [0, 1, 2, 3].map((id) => stack.use(new Host(folder.path, id))) as [Host, Host, Host, Host];
  const successor = stack.use(new Host(folder.path, 3, 1));
  const steps = (language: string): string[] =>
    blocksOf('Maintenance', 'docs/operating/hosts.md', language).map((block) => block.replaceAll('10.0.0.9', successor.address));
  const [entry = '', ownKeys = ''] = steps('toml');
  const replaced = { order: [0, 1, 2], tables: entry };
  const top = Object.fromEntries([...ownKeys.matchAll(/^(\w+) = (.*)$/gm)].map(([, key = '', value = '']) => [key, value]));
  await form([first, second, third, old]);

  await context.test('while another host is down, neither the hosts nor the successor fence the old host', async () => {
    await third.end('SIGKILL');
    await write(first, 'missed');
    for (const host of [first, second]) host.write(replaced);
    for (const host of [first, second])
      await host.says(/was rejected.*node 3 is not replaced yet: set \d: without node 3, 2 of 4 slots remain/);
    successor.write({ ...replaced, top: { ...top, adopt_blank: 'true' } });
    successor.start();
    await successor.reports('/readyz', /no other host has applied incarnation 1/);
    await write(old, 'old');
  });

  await context.test('the hosts get the new file at different times', async () => {
    old.signal('SIGSTOP');
    third.start();
    await successor.reports('/readyz', /^ready/);
    assert.ok(await holds(successor, 'old'));
    third.write(replaced);
    const { stdout } = await waitForValue(
      'the backfill',
      () => runProgram('bash', { args: ['--norc', '-ec', steps('sh').join('')], env: { no_proxy: '*' } }),
      ({ code }) => code === 0,
    );
    assert.match(stdout, REDUNDANT);
    await write(first, 'new');
  });

  await context.test('the old host, which was only paused, says that it was replaced and serves nothing', async () => {
    old.signal('SIGCONT');
    await old.says(/this machine was replaced.*node 3 was given to another machine with incarnation 1/);
    await old.reports('/readyz', /^replaced: /);
    await old.reports('/metrics', /^openlake_replaced 1$/m);
    await assert.rejects(holds(old, 'new'));
  });

  await context.test('a file with the lower incarnation is rejected', async () => {
    third.write();
    await third.says(/was rejected.*incarnation of node 3 = 0: expected at least 1/);
    third.write(replaced);
  });

  await context.test('after all hosts restart, also without its successor', async () => {
    for (const host of [first, second, third, old, successor]) await host.end('SIGKILL');
    for (const host of [old, first, second, third]) host.start();
    await old.reports('/readyz', /^replaced: /);
    await first.reports('/readyz', /^ready/);
    assert.ok(await holds(first, 'new'));
  });
});

test('a successor does not take over slots with the last shards of an object, although the hosts started with its file', async () => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const hosts = [0, 1, 2, 3].map((id) => stack.use(new Host(folder.path, id))) as [Host, Host, Host, Host];
  const [first, second] = hosts;
  const successor = stack.use(new Host(folder.path, 3, 1));
  const restart = async (running: readonly Host[], incarnation: number): Promise<void> => {
    for (const host of [...hosts, successor]) await host.end('SIGKILL');
    for (const host of running) {
      const top = { adopt_blank: 'true', self_incarnation: String(host.id < 2 ? 0 : incarnation) };
      host.write({ incarnations: { 2: incarnation, 3: incarnation }, top });
      host.start();
    }
  };
  await form(hosts);
  await second.end('SIGKILL');
  await write(first, 'missed');

  await restart([first, second, successor], 1);
  await successor.reports('/readyz', /node 3 is not replaced yet: set \d would keep 0 fully redundant slots.*powered_off = true/);
  assert.deepEqual(readdirSync(successor.disk(0)), []);

  await restart(hosts, 2);
  await second.reports('/redundancyz', REDUNDANT);
  assert.ok(await holds(second, 'missed'));
});

test('a spare drive replaces a lost one', async (context) => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const hosts = [0, 1, 2, 3].map((id) => stack.use(new Host(folder.path, id))) as [Host, Host, Host, Host];
  const [host] = hosts;
  const [lost, spare, aside] = [host.disk(1), host.disk(2), host.disk(3)];
  mkdirSync(spare);
  host.write({ top: { spare_dirs: JSON.stringify([spare]), adopt_blank: 'true' } });
  await form(hosts);

  await context.test('it stays blank while all drives serve', async () => {
    await host.reports('/metrics', /^openlake_spare_drives\{state="available"\} 1$/m);
    assert.deepEqual(readdirSync(spare), []);
  });

  await context.test('it takes over the slot and is backfilled', async () => {
    renameSync(lost, aside);
    await host.says(/drive 1 \(.*disk1\) has failed: the spare drive .*disk2 takes over slot \d of set 1/);
    await host.reports('/redundancyz', REDUNDANT);
    await host.reports('/metrics', /^openlake_spare_drives\{state="unusable"\} 1$/m);
    assert.ok(await holds(host, 'old'));
  });

  await context.test('it keeps the slot after a restart, although the lost drive is back', async () => {
    await host.end('SIGKILL');
    renameSync(aside, lost);
    host.start();
    await host.says(/is at .*disk2 instead of .*disk1: where its drive was found/);
    await host.reports('/redundancyz', REDUNDANT);
  });

  await context.test("a blank disk at the lost drive's path is the next spare", async () => {
    await host.end('SIGKILL');
    rmSync(lost, { recursive: true });
    mkdirSync(lost);
    host.start();
    await host.reports('/metrics', /^openlake_spare_drives\{state="available"\} 1$/m);
    await host.reports('/redundancyz', REDUNDANT);
    assert.deepEqual(readdirSync(lost), []);
  });
});
