/**
 * The commands of docs/operating/mount.md on a cluster that requires TLS, and what the page says does not work. OPENLAKE_MOUNT_SCALE
 * multiplies the amounts for the page's measurements.
 */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { setDefaultCACertificates } from 'node:tls';
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutBucketPolicyCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import type { V1Pod } from '@kubernetes/client-node';
import { parse } from 'yaml';
import { CA_VARIABLES } from '../../node/text/ca-bundle.ts';
import { CertificateAuthority } from '../certificates.ts';
import { openlake, runProgram } from '../cluster/cluster.ts';
import { startTlsCluster } from '../cluster/tls-cluster.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { commandsOf } from '../nodes/page.ts';
import { eventually } from '../support/wait.ts';
import { MOUNT_POD } from './mount-pod.ts';

const SCALE = Number(process.env['OPENLAKE_MOUNT_SCALE'] ?? 1);
const [SAMPLES, SAMPLE_BYTES, MODEL_MIB] = [100 * SCALE, 65_536, 32 * SCALE];
const PAGE = 'operating/mount.md';
const READ = `python3 ${join(import.meta.dirname, 'jobs/mount_reads.py')}`;
const NO_FUSE = { skip: !existsSync('/dev/fuse') && 'this machine has no /dev/fuse' };

const folder = temporaryFolder();
const home = folder.path;
const ca = new CertificateAuthority(home, 'own');
setDefaultCACertificates([ca.pem]);
const cluster = await startTlsCluster(home, { ca });
after(async () => {
  await cluster[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});
const { nodes } = await cluster.waitHealthy();
const { AWS_ENDPOINT_URL: endpoint = '', AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SECRET_ACCESS_KEY: secretAccessKey = '' } = cluster.env;
const s3 = new S3Client({
  endpoint,
  region: 'us-east-1',
  credentials: { accessKeyId, secretAccessKey },
  forcePathStyle: true,
});

const put = (Bucket: string, Key: string, Body: Buffer | string) => s3.send(new PutObjectCommand({ Bucket, Key, Body }));
const stored = async (Key: string): Promise<Buffer> =>
  Buffer.from((await (await s3.send(new GetObjectCommand({ Bucket: 'results', Key }))).Body?.transformToByteArray()) ?? []);
const listed = async (Bucket: string, Prefix: string) => (await s3.send(new ListObjectsV2Command({ Bucket, Prefix }))).Contents ?? [];

const setUp = commandsOf(PAGE, 'Set up a host');
/** In a shell that has the page's variables. */
const tried = (script: string, env: Readonly<Record<string, string>>) =>
  runProgram('bash', {
    args: ['--norc', '-euc', [...setUp.filter((line) => /^(export|unset) /.test(line)), script].join('\n')],
    cwd: home,
    env: { ...cluster.env, HOME: home, XDG_CONFIG_HOME: '', XDG_CACHE_HOME: '', ...env },
  });

async function run(script: string, env: Readonly<Record<string, string>> = {}): Promise<string> {
  const { code, stdout, stderr } = await tried(script, env);
  assert.equal(code, 0, `${script}\n${stderr}`);
  return stdout.trim();
}

/** A daemon keeps the pipes of its shell open, so its output goes to a file. */
async function mount(command: string): Promise<AsyncDisposable> {
  await run(`${command} > mount.log 2>&1 || { cat mount.log >&2; exit 1; }`);
  return { [Symbol.asyncDispose]: async () => void (await run(`fusermount3 -uz ${/~\S+/.exec(command)?.[0]}`)) };
}

async function requestCount(): Promise<number> {
  const counts = nodes.map(async ({ endpoints }) => {
    const text = await (await fetch(`${endpoints.admin}/metrics`)).text();
    return [...text.matchAll(/^openlake_s3_requests_total\S* (\d+)$/gm)].map(([, count]) => Number(count));
  });
  return (await Promise.all(counts)).flat().reduce((sum, count) => sum + count, 0);
}

/** Reads twice through a new mount, and returns the requests of both passes. */
async function measure(command: string, read: string, digest: string, report: (text: string) => void): Promise<number> {
  await using _ = await mount(command);
  let total = 0;
  for (const pass of ['first', 'second']) {
    const before = await requestCount();
    const [found, seconds] = (await run(`${READ} ${read}`)).split(' ');
    assert.equal(found, digest);
    const requests = (await requestCount()) - before;
    report(`${pass} pass: ${seconds} s, ${requests} requests: ${command}`);
    total += requests;
  }
  return total;
}

await run(setUp.filter((line) => !/^(export|unset) /.test(line)).join('\n'));
for (const Bucket of ['datasets', 'models', 'results']) {
  await s3.send(new CreateBucketCommand({ Bucket }));
  assert.equal((await openlake(['bucket', Bucket, '--etag', 'crc64'], cluster.env)).code, 0);
}
const samples = Array.from({ length: SAMPLES }, () => randomBytes(SAMPLE_BYTES));
for (const [index, sample] of samples.entries()) await put('datasets', `train/${String(index).padStart(6, '0')}`, sample);
const weights = randomBytes(MODEL_MIB * 1024 ** 2);
// More than two parts of the page's size.
const large = randomBytes(66 * 1024 ** 2);
writeFileSync(join(home, 'weights'), weights);
writeFileSync(join(home, 'large'), large);
await run('rclone copyto --s3-upload-cutoff 5M weights lake:models/tiny/weights');
assert.match((await listed('models', ''))[0]?.ETag ?? '', /-(?!1")\d+"$/);
const denials = { 's3:DeleteObject': '*/kept', 's3:PutObject': '*/denied' };
const Statement = Object.entries(denials).map(([Action, key]) => ({
  Effect: 'Deny',
  Principal: '*',
  Action,
  Resource: `arn:aws:s3:::results/${key}`,
}));
await s3.send(new PutBucketPolicyCommand({ Bucket: 'results', Policy: JSON.stringify({ Version: '2012-10-17', Statement }) }));

const atDefaults = (command: string): string => command.replace(/(--daemon|"\$LAKE).*?("?)$/, '$1$2');

for (const tool of ['rclone', 's3fs']) {
  const commandIn = (title: string): string => commandsOf(PAGE, title).find((line) => line.startsWith(tool)) ?? assert.fail(title);
  const [results, own] = [commandIn('Write files'), `mnt/results/${tool}`];

  describe(tool, NO_FUSE, () => {
    for (const [title, read, contents] of [
      ['Datasets', 'files mnt/datasets/train', Buffer.concat(samples)],
      ['Weights', 'mapped mnt/models/tiny/weights', weights],
    ] as const) {
      test(`${title}: the page's settings read the same bytes with fewer requests than the defaults`, async (context) => {
        const requestsWith = (command: string) => measure(command, read, hash('sha256', contents), (text) => context.diagnostic(text));
        assert.ok((await requestsWith(commandIn(title))) < (await requestsWith(atDefaults(commandIn(title)))));
      });
    }

    test('a closed file is stored, in one part or several, and a refused one is an error', async () => {
      await using _ = await mount(results);
      await run(`mkdir ${own} && cp large ${own}/large && echo one > ${own}/log`);
      assert.ok((await stored(`${tool}/large`)).equals(large));
      assert.match((await listed('results', `${tool}/large`))[0]?.ETag ?? '', /-[23]"$/);
      assert.match((await listed('results', `${tool}/log`))[0]?.ETag ?? '', /-1"$/);
      await run(`mv ${own}/large ${own}/moved && cmp large ${own}/moved && ! cp ${own}/log ${own}/denied`);
    });

    test('a rename that fails leaves both names, and links fail as stated', async () => {
      await using _ = await mount(results);
      await run(`mkdir -p ${own} && echo x > ${own}/kept && ! mv ${own}/kept ${own}/kept-too`);
      assert.equal((await listed('results', `${tool}/kept`)).length, 2);
      await run(`! ln ${own}/kept ${own}/hard`);
      if (tool === 'rclone') await run(`! ln -s kept ${own}/soft`);
      else assert.equal(await run(`ln -s kept ${own}/soft`).then(() => stored('s3fs/soft').then(String)), 'kept');
    });

    test('two hosts both get a lock, see no unclosed data, and cannot both append', async () => {
      const [key, other] = [`${tool}/shared`, `mnt/other/${tool}`];
      await put('results', key, 'one\n');
      await run('mkdir -p mnt/other');
      await using mounts = new AsyncDisposableStack();
      for (const place of ['mnt/results', 'mnt/other']) mounts.use(await mount(results.replace('mnt/results', place)));
      await run(`flock ${own}/shared flock --nonblock ${other}/shared true`);
      // A new process would close the file, which uploads it, so this process is the writer.
      await using unclosed = await open(join(home, own, 'unclosed'), 'w');
      await unclosed.write('data');
      assert.ok((await listed('results', `${tool}/unclosed`)).every(({ Size }) => Size === 0));
      await unclosed.close();
      if (tool === 'rclone') {
        await run(`! echo two >> ${own}/shared`);
        await run(`! echo x | dd of=${own}/shared bs=1 seek=1 conv=notrunc`);
        return assert.equal(String(await stored(key)), 'one\n');
      }
      const files = await Promise.all([own, other].map((path) => open(join(home, path, 'shared'), 'a')));
      for (const [index, file] of files.entries()) await file.write(`${index}\n`);
      for (const file of files) await file.close();
      assert.equal(String(await stored(key)), 'one\n1\n');
    });

    test("the pod's sidecar serves another user, recovers from a crash, and unmounts when it is stopped", async () => {
      const { spec } = parse(MOUNT_POD) as V1Pod;
      const sidecar = spec?.initContainers?.[0];
      const [script = '', forS3fs = ''] = [sidecar?.args?.[0], ...commandsOf(PAGE, 'In a pod')];
      const env = {
        SIDECAR: tool === 'rclone' ? script : script.replace(/exec rclone.*/s, () => forS3fs),
        PROBE: sidecar?.startupProbe?.exec?.command?.at(-1) ?? '',
        JOB: spec?.containers[0]?.command?.join(' ') ?? '',
        RCLONE_CONFIG: '/dev/null',
      };
      const trust = [...CA_VARIABLES, 'RCLONE_CA_CERT'].map((name) => `-u ${name}`);
      for (const { name } of sidecar?.env ?? []) trust.push(`${name}=${ca.file}`);
      const kubelet = `env ${trust.join(' ')} unshare --mount sh ${join(import.meta.dirname, 'jobs/mount_sidecar.sh')}`;
      assert.match(await run(kubelet, env), /train:\n000000\n/);
    });

    test("another client's change is not seen at once", async () => {
      await put('datasets', `${tool}/changed`, 'old');
      await using _ = await mount(commandIn('Datasets'));
      const size = (): Promise<string> => run(`stat -c %s mnt/datasets/${tool}/changed`);
      assert.equal(await size(), '3');
      await put('datasets', `${tool}/changed`, 'longer');
      assert.equal(await size(), '3');
      if (tool !== 'rclone') return;
      // Only this test's daemon has its folder as an argument.
      await run(`kill -HUP $(pgrep -f '^[^ ]*rclone mount lake:datasets ${home}/')`);
      await eventually(async () => (await size()) === '6');
    });
  });
}
