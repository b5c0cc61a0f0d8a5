/** Nodes of a local cluster are replaced: by `openlake replace` while it runs, and by the resource at a start. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { dataPaths } from '../../../operator/local/directory/paths.ts';
import { readState } from '../../../operator/local/directory/state-file.ts';
import { waitUntil } from '../../support/wait.ts';
import { type Finished, openlake, openlakeShell, startCluster, type TestCluster } from '../cluster.ts';
import { inlineCommand } from '../users-page.ts';

const OBJECT = { Bucket: 'replaced', Key: 'a' };
const BODY = 'shard'.repeat(100_000);
const MINIMAL = readFileSync(join(import.meta.dirname, '../../../crds/examples/minimal.yaml'), 'utf8');

test('the nodes of a local cluster are replaced', async (context) => {
  await using cluster = await startCluster();
  const paths = dataPaths(cluster.dataFolder);
  const run = (...words: string[]): Promise<Finished> => openlake([...words, '--data', paths.root]);
  const upWith = (members: readonly object[]): Promise<Finished> => {
    const file = join(paths.root, 'resource.yaml');
    writeFileSync(
      file,
      `${MINIMAL.replace('      drives:\n', '$&        spares: [s0]\n')}  replacement:\n    members: ${JSON.stringify(members)}\n`,
    );
    return run('up', '--detach', '--file', file);
  };
  const members = (): string[] => readState(paths)?.members.map(({ nodeName, incarnation = 0 }) => `${nodeName}@${incarnation}`) ?? [];
  const settled = async (): Promise<void> => {
    await waitUntil('the backfill to be recorded', () => {
      const state = readState(paths);
      return state?.bootstrapped === true && state.members.every(({ backfillPending }) => backfillPending !== true);
    });
    await cluster.waitRedundant();
  };
  const clientOf = async (name: string): Promise<S3Client> => {
    const endpoint = (await cluster.status()).nodes.find((node) => node.name === name)?.endpoints.s3 ?? 'http://127.0.0.1:1';
    const credentials = {
      accessKeyId: cluster.env['AWS_ACCESS_KEY_ID'] ?? '',
      secretAccessKey: cluster.env['AWS_SECRET_ACCESS_KEY'] ?? '',
    };
    return new S3Client({ endpoint, region: 'us-east-1', forcePathStyle: true, credentials });
  };
  await settled();
  const writer = await clientOf('p0-0');
  await writer.send(new CreateBucketCommand({ Bucket: OBJECT.Bucket }));
  await writer.send(new PutObjectCommand({ ...OBJECT, Body: BODY }));

  await context.test('an invalid replacement stops no node', async () => {
    assert.match((await run('replace', 'p0-9', 'new')).stderr, /no node p0-9/);
    assert.match((await run('replace', 'p0-3', '../new')).stderr, /expected a lower-case DNS name/);
    assert.match((await run('replace', 'p0-3', 'p0-2')).stderr, /is the node of member 2 already/);
    assert.ok((await cluster.status()).nodes.every((node) => node.ready));
  });

  await context.test('while the cluster runs, and no other node restarts', async () => {
    const before = await pids(cluster);
    const command = inlineCommand('openlake replace', 'docs/operating/replace-node.md');
    const { stdout, stderr } = await openlakeShell(command.replace('OLD NEW', 'p0-3 fresh').replace('DIR', paths.root));
    assert.equal(stdout, 'node fresh replaces p0-3\n', stderr);
    await settled();
    assert.deepEqual(await pids(cluster), before);
    assert.match((await run('replace', 'fresh', 'p0-3')).stderr, /p0-3.drives has data/);
  });

  await context.test('a resource that would leave a set without its data shards changes nothing', async () => {
    await cluster.down();
    const refused = await upWith([0, 1, 2].map((id) => ({ id, incarnation: 1, nodeName: `next-${id}` })));
    assert.match(refused.stderr, /set 0 would keep 1 slots with data, and needs 2/);
    // No node runs, so either of the two that would remain may have missed a write.
    const two = await upWith([0, 1].map((id) => ({ id, incarnation: 1, nodeName: `next-${id}` })));
    assert.match(two.stderr, /an object of set 0 may keep fewer than 2 shards/);
    assert.match((await upWith([{ id: 2, incarnation: 3, nodeName: 'next' }])).stderr, /incarnation = 3: expected 1/);
    assert.deepEqual(members(), ['p0-0@0', 'p0-1@0', 'p0-2@0', 'fresh@1']);
  });

  await context.test('an entry of the resource takes effect once, also after the state file is lost', async () => {
    rmSync(paths.node('p0-2').root, { recursive: true });
    for (const isStateLost of [false, true]) {
      if (isStateLost) {
        await cluster.down();
        rmSync(paths.state);
      }
      const started = await upWith([{ id: 2, incarnation: 1, nodeName: 'next' }]);
      assert.equal(started.code, 0, started.stderr);
      await settled();
      assert.deepEqual(members(), ['p0-0@0', 'p0-1@0', 'next@1', 'fresh@1']);
    }
  });

  await context.test('the spare drives of the resource are no drives of a set', async () => {
    const { nodes } = await cluster.status();
    assert.ok(nodes.every(({ drives }) => drives.length === 1));
    assert.match(readFileSync(join(paths.node('next').config, 'next.toml'), 'utf8'), /s0"\nspare = true/);
  });

  await context.test('the new nodes alone have the object', async () => {
    for (const name of ['p0-0', 'p0-1']) await cluster.stopNode(name);
    const found = await (await clientOf('next')).send(new GetObjectCommand(OBJECT));
    assert.ok((await found.Body?.transformToString()) === BODY);
  });
});

async function pids(cluster: TestCluster): Promise<unknown> {
  return (await cluster.status()).nodes.slice(0, 3).map(({ pid }) => pid);
}
