/** Four hosts with a short file each and no operator: formed once, and never again. */
import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { type HostRecord, hostRecordPath, readHostRecord } from '../../../../node/config/host/record.ts';
import { type Finished, openlake, openlakeShell } from '../../../cluster/cluster.ts';
import { blocksOf, commandsOf, inlineCommand } from '../../../cluster/users-page.ts';
import { temporaryFolder } from '../../engine/node-process.ts';
import { type Credential, FIRST_CREDENTIAL, Host } from '../host-process.ts';

const PAGE = 'docs/operating/hosts.md';
const OPENLAKE = path.join(import.meta.dirname, '../../../../operator/cli/openlake.mjs');
const READY = /info {2}ready/;

function isBlank(host: Host): boolean {
  return [0, 1].every((disk) => readdirSync(host.disk(disk)).length === 0);
}

async function read(host: Host, credential?: Credential): Promise<string | undefined> {
  const found = await host.client(credential).send(new GetObjectCommand({ Bucket: 'hosts', Key: 'a' }));
  return await found.Body?.transformToString();
}

function checkFiles(hosts: readonly Host[], cwd: string): Promise<Finished> {
  for (const { id, file } of hosts) copyFileSync(file, path.join(cwd, `node${id}.toml`));
  return openlakeShell(commandsOf('Install', PAGE), { cwd });
}

test('hosts form a cluster, serve without one of them, and take no blank disk for a new one', async (context) => {
  using folder = temporaryFolder();
  await using stack = new AsyncDisposableStack();
  const hosts = [0, 1, 2, 3].map((id) => stack.use(new Host(folder.path, id)));
  const [first, second, third, last] = hosts as [Host, Host, Host, Host];

  await context.test("the page's check accepts their files, and names a key that differs", async () => {
    const accepted = await checkFiles(hosts, folder.path);
    assert.equal(accepted.code, 0, accepted.stderr);
    last.write({ top: { default_parity_count: '1' } });
    const { code, stdout, stderr } = await checkFiles(hosts, folder.path);
    assert.equal(code, 2);
    assert.match(stdout + stderr, /default_parity_count/);
  });

  await context.test('they wait while one of them disagrees, and name it, the key and both values', async () => {
    last.write({ top: { default_parity_count: '1' } });
    for (const host of hosts) host.start();
    await first.says(/node 3 \(.*\) disagrees with this host: default_parity_count = 1 there, 2 here/);
    await last.says(/node 0 \(.*\) disagrees with this host: default_parity_count = 2 there, 1 here/);
    assert.ok(hosts.every(isBlank), 'nothing was formatted');
  });

  await context.test('once they agree they form the cluster, in whatever order their files list the nodes', async () => {
    await last.end('SIGTERM');
    last.write({ order: [2, 0, 3, 1] });
    last.start();
    for (const host of hosts) await host.says(READY);
    for (const host of hosts) await host.says(/from now on a blank disk is treated as lost/);
  });

  await context.test('an object is read while a host is down, which comes back', async () => {
    const client = first.client();
    await client.send(new CreateBucketCommand({ Bucket: 'hosts' }));
    await client.send(new PutObjectCommand({ Bucket: 'hosts', Key: 'a', Body: 'kept' }));
    await second.end('SIGKILL');
    assert.equal(await read(third), 'kept');
    const status = await openlake(['status', '--config', first.file]);
    assert.equal(status.code, 0, status.stderr);
    assert.match(status.stdout, /^cluster .*: Degraded\n.*warning: node 1 is unreachable\n.*Data paths, .*not counted: 1 node /s);
    // The command of the systemd unit passes on SIGTERM, and reports a clean exit.
    const [, words = ''] = /^ExecStart=\S+ (.*) \S+$/m.exec(blocksOf('systemd', PAGE, 'ini').join('')) ?? [];
    second.start([OPENLAKE, ...words.split(' ')]);
    await second.says(READY).finally(() => second.signal('SIGTERM'));
    assert.equal(await second.exit(), 0);
    second.start();
    await second.says(READY);
  });

  await context.test('a disk that is missing, or blank, is no new one', async () => {
    await third.end('SIGTERM');
    rmSync(third.disk(1), { recursive: true });
    third.start();
    await third.says(/disk1 does not exist/);
    await third.says(READY);
    await third.end('SIGTERM');
    mkdirSync(third.disk(1));
    third.start();
    await third.says(/disk1 is blank, but set 1 slot \d had a drive before/);
    await third.says(READY);
    assert.deepEqual(readdirSync(third.disk(1)), []);
  });

  await context.test('a new host in the place of a lost one asks the others, and is filled', async () => {
    await third.end('SIGTERM');
    rmSync(third.folder, { recursive: true });
    for (const disk of [0, 1]) mkdirSync(third.disk(disk), { recursive: true });
    third.write({ top: { adopt_blank: 'true' } });
    third.start();
    await third.says(/the cluster already exists/);
    await third.says(READY);
    assert.ok(!isBlank(third));
    assert.equal(await read(third), 'kept');
  });

  await context.test('every record says that only declared RDMA clients are served, also one that was rebuilt from the disks', async () => {
    const restrictions = () => hosts.map(({ file }) => readHostRecord(file)?.restrictsRdmaClients);
    assert.deepEqual(restrictions(), [true, true, true, true]);
    await Promise.all(hosts.map((host) => host.end('SIGTERM')));
    for (const { file } of hosts) rmSync(hostRecordPath(file));
    for (const host of hosts) host.start();
    for (const host of hosts) await host.says(READY);
    assert.deepEqual(restrictions(), [true, true, true, true]);
  });

  await context.test('a file that describes another cluster changes nothing', async () => {
    await last.end('SIGTERM');
    last.write({ top: { default_parity_count: '1' } });
    last.start();
    await last.says(/the last valid one.*default_parity_count = .*: expected 2, with which the cluster was formed/);
    await last.says(READY);
    assert.equal(await read(last), 'kept');
  });

  await context.test('a drive shows the ID of the cluster', async () => {
    const { cluster } = JSON.parse(readFileSync(hostRecordPath(first.file), 'utf8')) as HostRecord;
    const { stdout, stderr } = await openlakeShell(inlineCommand('openlake drive identify', PAGE).replace('/data', first.folder));
    assert.ok(stdout.includes(cluster), stdout + stderr);
  });

  await context.test('credentials are renewed while all hosts run', async () => {
    const renewed: Credential = ['renewed', 'secret-of-next-year'];
    for (const [credentials, count] of [[[renewed, FIRST_CREDENTIAL], 1] as const, [[renewed], 2] as const]) {
      for (const host of hosts) {
        host.write({ credentials });
        await host.says(new RegExp(`(configuration changed live=.credentials secrets.[^]*){${count}}`));
        await read(first, renewed);
      }
    }
    await assert.rejects(read(second, FIRST_CREDENTIAL), /InvalidAccessKeyId|does not exist/);
    // The old peer secret is revoked as well: a host that starts now needs the new one.
    await second.end('SIGKILL');
    second.start();
    await second.says(READY);
    await read(second, renewed);
  });
});
