/**
 * S3 clients at their defaults: each does its main job in a bucket of its own, in the manual's pod, on a cluster that requires TLS with a
 * private CA. Those that are large or slow take part only where OPENLAKE_CLIENTS is `all`, as in `npm run test:clients`;
 * `--test-name-pattern` picks a single one. That also runs every client over plain HTTP, on a bucket with CRC64 ETags; otherwise only those
 * that compare ETags run there.
 */
import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { root } from '../architecture/sources.ts';
import { CertificateAuthority } from '../certificates.ts';
import { openlake, startCluster, type TestCluster } from '../cluster/cluster.ts';
import { startTlsCluster } from '../cluster/tls-cluster.ts';
import { blocksOf } from '../cluster/users-page.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { pythonFolder } from '../provision/python-clients.mjs';
import { clientFolder } from '../provision/s3-clients.mjs';
import { type Client, clients, PLAIN_HTTP } from './clients.mjs';
import { type Place, runInPod, secretFor } from './manual-pod.ts';

const jobs = join(import.meta.dirname, 'jobs');
const isAll = process.env['OPENLAKE_CLIENTS'] === 'all';
const wanted = clients.filter(({ when }) => when === 'always' || isAll);
const runs = [
  ...wanted.map((client) => ({ client, variant: '', isTls: true, options: [] })),
  ...wanted
    .filter(({ comparesEtags }) => comparesEtags === true || isAll)
    .map((client) => ({ client, variant: ' over plain HTTP with CRC64 ETags', isTls: false, options: ['--etag', 'crc64'] })),
  ...wanted
    .filter(({ isCache }) => isCache === true)
    .map((client) => ({ client, variant: ' on a cache bucket', isTls: true, options: ['--cache', '1GiB'] })),
].map((run, index) => ({ ...run, bucket: `client-${index}` }));

const TRUST_STORE = blocksOf('Private CA', 'docs/reference/s3-clients.md').join('');

const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const folder = stack.use(temporaryFolder()).path;
const [ca, publicRoot] = [new CertificateAuthority(folder, 'private'), new CertificateAuthority(folder, 'public')];
/** Two CAs, as while one replaces the other. Some programs read only the first certificate of a file. */
const caBundle = new CertificateAuthority(folder, 'previous').pem + ca.pem;
const clusters = new Map<boolean, Promise<TestCluster>>();

async function start(isTls: boolean): Promise<TestCluster> {
  // LMCache names its bucket in the host.
  const hosts = runs.map(({ bucket }) => `${bucket}.localhost`);
  const cluster = stack.use(await (isTls ? startTlsCluster(folder, { ca, hosts }) : startCluster()));
  await cluster.waitRedundant();
  return cluster;
}

/** The command that does a client's job; `own` is its installation folder. */
function commandOf(client: Client, own: string): readonly [string, ...string[]] {
  const program = join(jobs, client.program);
  if (program.endsWith('.py')) return [join(own, 'bin', 'python'), program];
  if (program.endsWith('.java')) return ['java', '-cp', join(own, '*'), program];
  if (program.endsWith('.go')) return [join(own, 'job')];
  return [program.endsWith('.mjs') ? process.execPath : '/bin/sh', program];
}

/** Each run has the roots of a Debian image, without the private CA. */
const files: Place['files'] = { '/etc/ssl/certs/ca-certificates.crt': publicRoot.pem };

for (const { client, variant, isTls, options, bucket } of runs) {
  test(`${client.name}${variant}: ${client.job}`, async () => {
    const cluster = await clusters.getOrInsertComputed(isTls, start);
    if (!options.includes('--cache')) await cluster.awsMust('s3api', 'create-bucket', '--bucket', bucket);
    if (options.length > 0) {
      const { code, stderr } = await openlake(['bucket', bucket, ...options], cluster.env);
      assert.equal(code, 0, stderr);
    }
    const work = join(folder, bucket);
    mkdirSync(work);
    const own = clientFolder(client) ?? pythonFolder;
    const env = {
      BUCKET: bucket,
      CLIENT: own,
      ETAG: options.length > 0 ? 'crc64' : 'md5',
      PATH: [join(own, 'bin'), join(pythonFolder, 'bin'), process.env['PATH']].join(':'),
      ...(!isTls && client.settings === PLAIN_HTTP ? { AWS_ALLOW_HTTP: 'true' } : {}),
    };
    const secret = secretFor(cluster.env, isTls ? caBundle : undefined);
    const before = client.needsTrustStore === true ? TRUST_STORE : '';
    const finished = await runInPod(commandOf(client, own), { folder: work, files, secret, env, before });
    assert.equal(finished.code, 0, `${client.program} ended with ${finished.code}:\n${finished.stdout}\n${finished.stderr}`);
    rmSync(work, { recursive: true, force: true });
  });
}

test('`openlake` commands work in the same pod', async () => {
  const cluster = await clusters.getOrInsertComputed(true, start);
  using work = temporaryFolder();
  const command = [process.execPath, join(root, 'operator/cli/main.ts'), 'user'];
  const { code, stderr } = await runInPod(command, { folder: work.path, files, secret: secretFor(cluster.env, caBundle) });
  assert.equal(code, 0, stderr);
});
