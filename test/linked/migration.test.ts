/** Runs the commands of docs/operating/migration.md and linked-buckets.md against MinIO, with the permissions that the manual lists. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { openlakeShell, startCluster } from '../cluster/cluster.ts';
import { rawClient } from '../cluster/signed-request.ts';
import { blocksOf, commandsOf, inlineCommand } from '../cluster/users-page.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { Bucket, LARGE_BYTES, randomObjects } from './bucket.ts';
import { Clients } from './clients.ts';
import { clientsOf, writeResource } from './linked-cluster.ts';
import { startMinioRemote, toolsFor } from './remotes.ts';

const [MIGRATION, LINKS] = ['docs/operating/migration.md', 'docs/operating/linked-buckets.md'];
const REMOTES = 'docs/operating/remotes.md';

await using stack = new AsyncDisposableStack();
const folder = stack.use(temporaryFolder()).path;
const minio = stack.use(await startMinioRemote({ tls: false }));

async function shell(commands: string, env: Readonly<Record<string, string>> = {}): Promise<string> {
  const { code, stdout, stderr } = await openlakeShell(commands, { cwd: folder, env: { ...env, ...toolsFor(minio, folder) } });
  assert.equal(code, 0, `${commands}\n${stdout}${stderr}`);
  return stdout;
}

const [policy = ''] = blocksOf('Permissions at the remote', REMOTES, 'json');
writeFileSync(join(folder, 'vision.json'), policy);
writeFileSync(join(folder, 'data.json'), policy.replace('corp/vision', 'data').replace('corp', 'data'));
await shell(`mc mb old/data old/corp
mc admin user add old ACCESS-KEY SECRET-KEY
mc admin user add old app app-secret
for name in vision data; do mc admin policy create old $name $name.json; done
mc admin policy attach old vision data --user ACCESS-KEY
mc admin policy attach old readwrite --user app`);

const [resource = '', secret = ''] = blocksOf('Declare a remote', REMOTES, 'yaml');
const declared = parse(resource.replace('https://s3.example.com', minio.env['AWS_ENDPOINT_URL'] ?? '')) as { spec: { remotes: object[] } };
const cluster = stack.use(await startCluster(writeResource(folder, { ...declared.spec, secrets: [parse(secret) as object] })));
const nodes = await clientsOf(cluster, stack);
const app = stack.use(rawClient({ ...minio.env, AWS_ACCESS_KEY_ID: 'app', AWS_SECRET_ACCESS_KEY: 'app-secret' }));

await test('the commands that link and unlink a bucket work, and the policy suffices for every request', async () => {
  const [local, remote] = [new Bucket(nodes, 'vision'), new Bucket([app], 'corp', 'vision/')];
  const [theirs, ours] = [randomObjects('train/', 3, 100), randomObjects('checkpoint/', 1, LARGE_BYTES)];
  await remote.put({ ...theirs, deleted: 'x' });
  await shell(commandsOf('Link a bucket', LINKS), cluster.env);
  assert.equal(await local.statusOf('GET', 'missing'), 404);
  await local.put(ours);
  await local.must('DELETE', 'deleted');
  await shell(`openlake remote flush vision\n${commandsOf('Unlink', LINKS)}`, cluster.env);
  for (const bucket of [local, remote]) await bucket.assertHolds({ ...theirs, ...ours });
});

await test('clients move to OpenLake, back, and there again, without a failed request, a stale read or a lost write', async () => {
  const [inMinio, inOpenLake] = [new Bucket([app], 'data'), new Bucket(nodes, 'data')];
  const archive = { ...randomObjects('archive/', 50, 1000), ...randomObjects('large/', 1, LARGE_BYTES) };
  await inMinio.put(archive);
  await using clients = await Clients.start(inMinio);
  const step = async (heading: string): Promise<void> => {
    await shell(commandsOf(heading, MIGRATION), cluster.env);
  };
  const move = async (heading: string, from: Bucket, to: Bucket): Promise<void> => {
    await clients.work();
    await clients.stopWriter();
    await step(heading);
    assert.deepEqual([await from.statusOf('PUT', 'forgotten'), await from.statusOf('DELETE', 'archive/0')], [403, 403]);
    await to.assertHolds({ ...archive, ...clients.objects });
    await clients.moveTo(to);
  };
  await step('Prepare');
  await move('Switch the clients', inMinio, inOpenLake);
  await move('Roll back', inOpenLake, inMinio);
  await shell(inlineCommand('aws s3api delete-bucket-policy', MIGRATION), cluster.env);
  await move('Switch the clients', inMinio, inOpenLake);
  await step('Finish');
  await minio[Symbol.asyncDispose]();
  await clients.work();
  await clients.stopWriter();
  await inOpenLake.assertHolds({ ...archive, ...clients.objects });
});
