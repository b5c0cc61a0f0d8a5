/**
 * What the tests of mounts share: a cluster that requires TLS, with the manual's buckets and a dataset, and shells that mount them.
 * OPENLAKE_MOUNT_SCALE multiplies the amounts for the manual's measurements.
 */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { setDefaultCACertificates } from 'node:tls';
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutBucketPolicyCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { CertificateAuthority } from '../certificates.ts';
import { openlake, runProgram } from '../cluster/cluster.ts';
import { startTlsCluster } from '../cluster/tls-cluster.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { commandsOf } from '../nodes/page.ts';

export const SCALE = Number(process.env['OPENLAKE_MOUNT_SCALE'] ?? 1);
export const SAMPLES = 100 * SCALE;
const SAMPLE_BYTES = 65_536;
const READ = `python3 ${join(import.meta.dirname, 'jobs/mount_reads.py')}`;
export const NO_FUSE = { skip: !existsSync('/dev/fuse') && 'this machine has no /dev/fuse' };

const folder = temporaryFolder();
export const home = folder.path;
export const ca = new CertificateAuthority(home, 'own');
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

export const put = (Bucket: string, Key: string, Body: Buffer | string) => s3.send(new PutObjectCommand({ Bucket, Key, Body }));
export const stored = async (Key: string): Promise<Buffer> =>
  Buffer.from((await (await s3.send(new GetObjectCommand({ Bucket: 'results', Key }))).Body?.transformToByteArray()) ?? []);
export const listed = async (Bucket: string, Prefix: string) =>
  (await s3.send(new ListObjectsV2Command({ Bucket, Prefix }))).Contents ?? [];

async function requestCount(): Promise<number> {
  const counts = nodes.map(async ({ endpoints }) => {
    const text = await (await fetch(`${endpoints.admin}/metrics`)).text();
    return [...text.matchAll(/^openlake_s3_requests_total\S* (\d+)$/gm)].map(([, count]) => Number(count));
  });
  return (await Promise.all(counts)).flat().reduce((sum, count) => sum + count, 0);
}

/** `path`: the arguments of mount_reads.py. */
type Reading = { readonly path: string; readonly contents: Buffer };
export type Pass = { readonly seconds: number; readonly requests: number };
type Variables = Readonly<Record<string, string>>;

const setsVariable = (line: string): boolean => /^(export|unset) /.test(line);

/** Runs the section "Set up a host" of a page. The host's scripts then run in a shell that has the section's variables. */
export async function setUpHost(page: string, variables: Variables = {}) {
  const setUp = commandsOf(page, 'Set up a host');

  async function run(script: string, env: Variables = {}): Promise<string> {
    const { code, stdout, stderr } = await runProgram('bash', {
      args: ['--norc', '-euc', [...setUp.filter(setsVariable), script].join('\n')],
      cwd: home,
      env: { ...cluster.env, HOME: home, XDG_CONFIG_HOME: '', XDG_CACHE_HOME: '', ...variables, ...env },
    });
    assert.equal(code, 0, `${script}\n${stderr}`);
    return stdout.trim();
  }

  /** A daemon keeps the pipes of its shell open, so its output goes to a file. */
  async function mount(command: string): Promise<AsyncDisposable> {
    await run(`${command} > mount.log 2>&1 || { cat mount.log >&2; exit 1; }`);
    return {
      [Symbol.asyncDispose]: async () => {
        await run(`fusermount3 -uz ${/~\S+/.exec(command)?.[0]}`);
      },
    };
  }

  async function read({ path, contents }: Reading): Promise<Pass> {
    const before = await requestCount();
    const [digest, seconds] = (await run(`${READ} ${path}`)).split(' ');
    assert.equal(digest, hash('sha256', contents));
    return { seconds: Number(seconds), requests: (await requestCount()) - before };
  }

  /** Through a new mount. */
  async function readTwice(command: string, reading: Reading): Promise<{ readonly first: Pass; readonly second: Pass }> {
    await using _ = await mount(command);
    return { first: await read(reading), second: await read(reading) };
  }

  await run(setUp.filter((line) => !setsVariable(line)).join('\n'));
  return { run, mount, readTwice };
}

for (const Bucket of ['datasets', 'models', 'results']) {
  await s3.send(new CreateBucketCommand({ Bucket }));
  assert.equal((await openlake(['bucket', Bucket, '--etag', 'crc64'], cluster.env)).code, 0);
}
const samples = Array.from({ length: SAMPLES }, () => randomBytes(SAMPLE_BYTES));
for (const [index, sample] of samples.entries()) await put('datasets', `train/${String(index).padStart(6, '0')}`, sample);
export const DATASET: Reading = { path: 'files mnt/datasets/train', contents: Buffer.concat(samples) };

const denials = { 's3:DeleteObject': '*/kept', 's3:PutObject': '*/denied' };
const Statement = Object.entries(denials).map(([Action, key]) => ({
  Effect: 'Deny',
  Principal: '*',
  Action,
  Resource: `arn:aws:s3:::results/${key}`,
}));
await s3.send(new PutBucketPolicyCommand({ Bucket: 'results', Policy: JSON.stringify({ Version: '2012-10-17', Statement }) }));
