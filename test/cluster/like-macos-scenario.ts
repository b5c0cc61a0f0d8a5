/** What like-macos.test.ts runs inside its namespaces: `node like-macos-scenario.ts FOLDER`. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { isAlive, type ProcessIdentity } from '../../operator/local/process/identity.ts';
import { startClusterIn } from './cluster.ts';
import { rawClient } from './signed-request.ts';

const root = join(import.meta.dirname, '..', '..');
const folder = process.argv[2] ?? '';
const body = randomBytes(1 << 20);

async function assertStored(env: Readonly<Record<string, string>>, path: string): Promise<void> {
  using client = rawClient(env);
  const reply = await client.send('GET', path);
  assert.ok(reply.body.equals(body), `GET ${path} returns ${reply.status} ${reply.code}`);
}

async function up(): Promise<void> {
  // The first S3 port is taken, as by another cluster, so that the first node has an offset too.
  const other = createServer().listen(9000, '127.0.0.1').unref();
  await once(other, 'listening');
  const resource = join(folder, 'cluster.yaml');
  const bucket =
    'apiVersion: openlake.dev/v1alpha2\nkind: OpenLakeBucket\nmetadata: { name: demo }\nspec: { clusterRef: { name: minimal } }\n';
  writeFileSync(resource, `${readFileSync(join(root, 'crds/examples/minimal.yaml'), 'utf8')}---\n${bucket}`);
  await using cluster = await startClusterIn(join(folder, 'data folder'), resource);
  const { nodes, endpoint } = await cluster.waitFor('the first healthy state', ({ bootstrapped }) => bootstrapped);
  const expected = [9010, 9020, 9030, 9040].map((port) => `poll http://127.0.0.1:${port}`);
  assert.deepEqual(
    nodes.map(({ engine, endpoints }) => `${engine} ${endpoints.s3}`),
    expected,
  );
  assert.deepEqual([endpoint, cluster.env['AWS_ENDPOINT_URL']], ['http://127.0.0.1:9010', 'http://127.0.0.1:9010']);
  using client = rawClient(cluster.env);
  assert.equal((await client.send('PUT', '/demo/key', { body })).status, 200);

  const last = nodes.at(-1)?.name ?? '';
  await cluster.stopNode(last);
  await assertStored(cluster.env, '/demo/key');
  await cluster.startNode(last);
  await cluster.waitHealthy();
  await assertStored({ ...cluster.env, AWS_ENDPOINT_URL: 'http://127.0.0.1:9040' }, '/demo/key');

  // Without supervisor and state file, the nodes are found by their command lines, and their ports in their configurations.
  const stateFile = join(cluster.dataFolder, 'state.json');
  const state = JSON.parse(readFileSync(stateFile, 'utf8')) as { supervisor: ProcessIdentity; pods: { process: ProcessIdentity }[] };
  process.kill(state.supervisor.pid, 'SIGKILL');
  await cluster.waitFor('the supervisor to exit', ({ supervisor }) => supervisor === null);
  rmSync(stateFile);
  assert.deepEqual(
    (await cluster.status()).nodes.map(({ engine, endpoints }) => `${engine} ${endpoints.s3}`),
    expected,
  );
  await cluster.down();
  assert.ok(state.pods.every((pod) => !isAlive(pod.process)));

  // The ports stay the same although a lower block is free now.
  writeFileSync(stateFile, JSON.stringify(state));
  other.close();
  await cluster.up();
  assert.equal((await cluster.status()).endpoint, endpoint);
  await assertStored(cluster.env, '/demo/key');
}

async function serve(): Promise<void> {
  // On macOS, /tmp is a symbolic link.
  mkdirSync(join(folder, 'files'));
  symlinkSync(join(folder, 'files'), join(folder, 'link'));
  const env = { AWS_ENDPOINT_URL: 'http://127.0.0.1:8000', AWS_ACCESS_KEY_ID: 'developer', AWS_SECRET_ACCESS_KEY: 'a-secret-for-tests' };
  const args = [join(root, 'operator/cli/main.ts'), 'serve', join(folder, 'link'), '--bucket', 'files', '--port', '8000'];
  using server = spawn(process.execPath, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(server, 'exit');
  await Promise.race([once(server.stdout, 'data'), exited]);
  assert.equal(server.exitCode, null, 'the server starts');
  using client = rawClient(env);
  assert.equal((await client.send('PUT', '/files/a/key', { body })).status, 200);
  assert.ok(readFileSync(join(folder, 'files/a/key')).equals(body));
  await assertStored(env, '/files/a/key');
  assert.match((await client.send('GET', '/files', { query: 'list-type=2' })).body.toString(), /<Key>a\/key<\/Key>/);
  assert.equal((await client.send('DELETE', '/files/a/key')).status, 204);
  server.kill('SIGINT');
  assert.deepEqual(await exited, [0, null]);
}

assert.deepEqual([readdirSync('/proc'), readdirSync('/sys')], [[], []]);
await assert.rejects(once(createServer().listen(0, '127.0.0.2'), 'listening'), { code: 'EADDRNOTAVAIL' });
for (const scenario of [up, serve]) {
  await scenario();
  console.log(`${scenario.name} passed`);
}
