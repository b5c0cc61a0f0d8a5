/**
 * S3 clients at their defaults against one cluster: each does its main job in a bucket of its own. Those that are large or slow take part
 * only where OPENLAKE_CLIENTS is `all`, as in `npm run test:clients`; `--test-name-pattern` picks a single one. That also runs every
 * client on a bucket with CRC64 ETags; otherwise only those that compare ETags run there.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { openlake, runProgram, startCluster, type TestCluster } from '../cluster/cluster.ts';
import { pythonFolder } from '../provision/python-clients.mjs';
import { clientFolder } from '../provision/s3-clients.mjs';
import { type Client, clients } from './clients.mjs';

const jobs = join(import.meta.dirname, 'jobs');
const isAll = process.env['OPENLAKE_CLIENTS'] === 'all';
const wanted = clients.filter(({ when }) => when === 'always' || isAll);
const runs = [
  ...wanted.map((client) => ({ client, etag: 'md5', isCache: false })),
  ...wanted.filter(({ comparesEtags }) => comparesEtags === true || isAll).map((client) => ({ client, etag: 'crc64', isCache: false })),
  ...wanted.filter(({ isCache }) => isCache === true).map((client) => ({ client, etag: 'crc64', isCache: true })),
];

let cluster: TestCluster;
let folder: string;

before(async () => {
  folder = mkdtempSync(join(tmpdir(), 'openlake-clients-'));
  cluster = await startCluster();
  await cluster.waitRedundant();
});
after(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

/** The command that does a client's job; `own` is its installation folder. */
function commandOf(client: Client, own: string): readonly [string, ...string[]] {
  const program = join(jobs, client.program);
  if (program.endsWith('.py')) return [join(own, 'bin', 'python'), program];
  if (program.endsWith('.java')) return ['java', '-cp', join(own, '*'), program];
  if (program.endsWith('.go')) return [join(own, 'job')];
  return [program.endsWith('.mjs') ? process.execPath : '/bin/sh', program];
}

for (const [index, { client, etag, isCache }] of runs.entries()) {
  const variant = isCache ? ' on a cache bucket' : ' with CRC64 ETags';
  test(`${client.name}${etag === 'md5' ? '' : variant}: ${client.job}`, async () => {
    const bucket = `client-${index}`;
    if (!isCache) await cluster.awsMust('s3api', 'create-bucket', '--bucket', bucket);
    if (etag !== 'md5') {
      const { code, stderr } = await openlake(['bucket', bucket, ...(isCache ? ['--cache', '1GiB'] : ['--etag', etag])], cluster.env);
      assert.equal(code, 0, stderr);
    }
    const work = join(folder, bucket);
    mkdirSync(work);
    const own = clientFolder(client) ?? pythonFolder;
    const path = [join(own, 'bin'), join(pythonFolder, 'bin'), process.env['PATH']].join(':');
    const env = { ...cluster.env, BUCKET: bucket, CLIENT: own, ETAG: etag, HOME: work, PATH: path, DO_NOT_TRACK: '1' };
    const [command, ...args] = commandOf(client, own);
    const finished = await runProgram(command, { args, cwd: work, env });
    assert.equal(finished.code, 0, `${client.program} ended with ${finished.code}:\n${finished.stdout}\n${finished.stderr}`);
    rmSync(work, { recursive: true, force: true });
  });
}
