/** Runs the commands of docs/operating/backup.md: a cluster is lost with all its drives while a job rotates checkpoints. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { openlakeShell } from '../cluster/cluster.ts';
import { commandsOf } from '../cluster/users-page.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { random, seed } from '../support/random.ts';
import { waitUntil } from '../support/wait.ts';
import { Bucket, MIB, type Objects } from './bucket.ts';
import { gate, pass, type Request } from './faulty-proxy.ts';
import { isAny, type LinkedCluster, startLinkedCluster } from './linked-cluster.ts';
import { startMinioRemote, toolsFor } from './remotes.ts';

const PAGE = 'docs/operating/backup.md';
const SHARD_BYTES = [100, 1000, MIB / 4, MIB, 17 * MIB];

function shardsOf(step: number): Objects {
  return Object.fromEntries(SHARD_BYTES.map((bytes, rank) => [shardOf(step, rank), Buffer.alloc(bytes, `${step}/${rank};`)]));
}

const shardOf = (step: number, rank: number): string => `step-${step}/__${rank}_0.distcp`;
const metadataOf = (step: number): string => `step-${step}/.metadata`;
const stepsIn = (text: string): readonly number[] => [...text.matchAll(/step-(\d+)\/\.metadata/g)].map(([, step]) => Number(step));

/** Saves a checkpoint, and deletes the previous one without a flush, in the worst order: its `.metadata` last. */
async function rotate(bucket: Bucket, step: number): Promise<void> {
  await bucket.put(shardsOf(step));
  await bucket.put({ [metadataOf(step)]: String(step) });
  for (const key of [...Object.keys(shardsOf(step - 1)), metadataOf(step - 1)]) await bucket.must('DELETE', key);
}

/** After every change at the remote, it had a checkpoint, and the newest one had all its shards. */
function assertAlwaysLoadable(requests: readonly Request[]): void {
  const keys = new Set<string>();
  let hadCheckpoint = false;
  for (const { method, key, query } of requests) {
    const name = key.replace('checkpoints/', '');
    if (method === (query.has('uploadId') ? 'POST' : 'PUT')) keys.add(name);
    if (method === 'DELETE' && !query.has('uploadId')) keys.delete(name);
    const steps = stepsIn([...keys].join());
    const shards = steps.length === 0 ? [] : SHARD_BYTES.map((_, rank) => shardOf(Math.max(...steps), rank));
    const missing = shards.filter((shard) => !keys.has(shard));
    assert.deepEqual(missing, [], `after ${method} ${name}`);
    assert.ok(steps.length > 0 || !hadCheckpoint, `no checkpoint after ${method} ${name}`);
    hadCheckpoint = steps.length > 0;
  }
}

test('a new cluster resumes from a complete checkpoint, and continues the backup', async () => {
  using folder = temporaryFolder();
  await using minio = await startMinioRemote({ tls: false });
  const shell = async ({ cluster }: LinkedCluster, commands: string): Promise<string> => {
    const { code, stdout, stderr } = await openlakeShell(commands, { env: { ...cluster.env, ...toolsFor(minio, folder.path) } });
    assert.equal(code, 0, `${commands}\n${stdout}${stderr}`);
    return stdout;
  };
  let uploadedStep = 0;
  {
    await using lost = await startLinkedCluster(minio);
    const { proxy } = lost;
    const bucket = new Bucket(lost.clients, 'checkpoints');
    await Promise.all([bucket, new Bucket([lost.remoteClient], 'backups')].map((each) => each.must('PUT', '')));
    await rotate(bucket, 1);
    await shell(lost, commandsOf('Back up objects', PAGE));
    await new Bucket([lost.remoteClient], 'backups', 'checkpoints/').must('DELETE', shardOf(1, 0));
    await shell(lost, commandsOf('Repair a backup', PAGE));
    await shell(lost, commandsOf('Verify a backup', PAGE));
    // Random delays let requests overtake each other.
    const next = random(seed);
    proxy.inject(isAny, (exchange) => sleep(next() * 200).then(() => pass(exchange)));
    const { nodes } = await lost.cluster.status();
    const uploaded = (): number => Math.max(...stepsIn(proxy.succeeded.map(({ key }) => key).join()));
    let failure: unknown;
    const job = (async () => {
      for (let step = 2; ; step += 1) {
        await rotate(bucket, step);
        // Every other checkpoint is replaced as soon as its upload has begun.
        const awaited = step % 2 === 0 ? `step-${step}/` : metadataOf(step);
        await waitUntil('an upload', () => failure !== undefined || proxy.succeeded.some(({ key }) => key.includes(awaited)));
      }
    })().catch((error: unknown) => (failure = error));
    await waitUntil('three more checkpoints at the remote', () => failure !== undefined || uploaded() >= 4);
    // The nodes die while a checkpoint lacks only its largest shard.
    const { fault, held } = gate();
    proxy.inject(({ query }) => query.has('partNumber'), fault);
    await waitUntil('the next checkpoint', () => failure !== undefined || held.length > 0);
    assert.ifError(failure);
    for (const { pid } of nodes) process.kill(pid ?? assert.fail('no process'), 'SIGKILL');
    proxy.close();
    failure = 'killed';
    await lost.cluster.down();
    await job;
    assertAlwaysLoadable(proxy.succeeded);
    uploadedStep = uploaded();
  }

  await using restored = await startLinkedCluster(minio);
  const bucket = new Bucket(restored.clients, 'checkpoints');
  const steps = stepsIn(await shell(restored, commandsOf('Restore objects', PAGE)));
  const newest = Math.max(...steps);
  assert.ok(newest >= uploadedStep, `${steps.join()} after ${uploadedStep} was uploaded`);
  const before = restored.proxy.arrived.length;
  await bucket.assertServes({ ...shardsOf(newest), [metadataOf(newest)]: String(newest) });
  assert.equal(restored.proxy.arrived.length, before, 'everything is local');

  await rotate(bucket, newest + 1);
  await shell(restored, 'openlake remote flush checkpoints');
  const backup = new Bucket([restored.remoteClient], 'backups', 'checkpoints/');
  await backup.assertServes({ ...shardsOf(newest + 1), [metadataOf(newest + 1)]: String(newest + 1) });
  assert.equal(await backup.statusOf('HEAD', metadataOf(newest)), 404);
});
