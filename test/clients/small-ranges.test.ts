/**
 * Readers of rows, columns and tensor slices on the shape of production: eight nodes with two drives each, 12 + 4 and TLS. Each program
 * compares every byte that it reads.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import type { SetsView } from '../../node/admin/schemas.ts';
import { s3Access, sendS3 } from '../../node/cli/s3-request.ts';
import { httpRequest } from '../../node/client/http-request.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { CertificateAuthority, P256, placeCertificate } from '../certificates.ts';
import { runProgram } from '../cluster/cluster.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../node/engine/node-process.ts';
import { pythonEnvironment } from '../provision/python-clients.mjs';
import { waitUntil } from '../support/wait.ts';
import { withLance } from './clients.mjs';

const MIB = 1024 ** 2;
const BUCKET = 'training';
/** On a busy machine a healthy drive is sometimes late, and its block is then reconstructed. So one undisturbed read has to suffice. */
const ATTEMPTS = 3;

type Reader = { readonly name: string; readonly program: string; readonly rows: number; readonly maxDriveMib?: number };

const READERS: readonly Reader[] = [
  { name: '1,000 random Lance rows of 3 KiB', program: 'lance_rows.py', rows: 100_000, maxDriveMib: 150 },
  { name: 'a Parquet column of 0.8 MiB in 50 row groups', program: 'parquet_column.py', rows: 100_000, maxDriveMib: 10 },
  { name: 'a tensor slice of 1 MiB', program: 'tensor_slice.py', rows: 4096 },
];

async function configsWithTls(folder: string, ca: CertificateAuthority): Promise<readonly NodeConfig[]> {
  const files = placeCertificate(join(folder, 'tls'), { ...ca.issue({ names: 'IP:127.0.0.1', key: P256 }), ca: ca.pem });
  const configs = await clusterConfigs(folder, { nodes: 8, drivesPerNode: 2, coding: { data: 12, parity: 4 } });
  return configs.map((config) => ({
    ...config,
    io: { ...config.io, memory_bytes: 512 * MIB },
    s3_tls: { mode: 'require', certificate_file: files.certificate_file, key_file: files.key_file },
    peer_tls: { mode: 'require', ...files },
  }));
}

async function usesEveryDrive({ listen, secrets }: NodeConfig, ca: CertificateAuthority): Promise<boolean> {
  const headers = { authorization: `Bearer ${secrets.admin_token}` };
  const { body } = await httpRequest(`https://${listen.admin}/v1/sets`, { headers, ca: ca.pem });
  return (JSON.parse(body) as SetsView).sets.every(({ slots, voting }) => voting === slots.length);
}

function clientEnvironment({ listen, cluster, credentials }: NodeConfig, ca: CertificateAuthority): Readonly<Record<string, string>> {
  return {
    AWS_ENDPOINT_URL: `https://${listen.s3}`,
    AWS_REGION: cluster.region,
    AWS_ACCESS_KEY_ID: credentials[0]?.access_key ?? '',
    AWS_SECRET_ACCESS_KEY: credentials[0]?.secret_key ?? '',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CA_BUNDLE: ca.file,
    // Lance and pyarrow read only this one.
    SSL_CERT_FILE: ca.file,
    BUCKET,
  };
}

/** The sum of a metric's series with a label, over all nodes. */
async function total(configs: readonly NodeConfig[], metric: string, label: string): Promise<number> {
  const texts = await Promise.all(configs.map(async ({ listen }) => (await fetch(`http://${listen.admin}/metrics`)).text()));
  const samples = texts.join('\n').matchAll(new RegExp(`^${metric}\\{.*${label}.*\\} (\\S+)$`, 'gm'));
  return samples.reduce((sum, [, value]) => sum + Number(value), 0);
}

async function run({ program, rows }: Reader, phase: 'write' | 'read', env: Readonly<Record<string, string>>): Promise<void> {
  const args = [join(import.meta.dirname, 'jobs', program), phase, String(rows)];
  const { code, stderr } = await runProgram(join(pythonEnvironment(withLance), 'bin', 'python'), { args, env });
  assert.equal(code, 0, `${program} ${phase}:\n${stderr}`);
}

async function driveMibOf(configs: readonly NodeConfig[], read: () => Promise<void>): Promise<number> {
  const readBytes = (): Promise<number> => total(configs, 'openlake_drive_transfer_bytes_total', 'direction="read"');
  const beforeBytes = await readBytes();
  await read();
  return ((await readBytes()) - beforeBytes) / MIB;
}

test('small ranges of large objects on 12 + 4 with TLS', async (context) => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const ca = new CertificateAuthority(folder, 'ca');
  const configs = await configsWithTls(folder, ca);
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder, config)));
  for (const node of nodes) await node.ready();
  for (const config of configs) await waitUntil(`${config.node.name} to use every drive`, () => usesEveryDrive(config, ca));
  const env = clientEnvironment(configs[0] ?? assert.fail('no node'), ca);
  await sendS3(s3Access(env, {}), { method: 'PUT', path: `/${BUCKET}` });
  for (const reader of READERS) await run(reader, 'write', env);
  const redundantDrives = (): Promise<number> => total(configs, 'openlake_drive_redundancy_state', 'state="redundant"');
  await waitUntil('every drive to have its shards', async () => (await redundantDrives()) === 16);

  for (const reader of READERS) {
    const { name, maxDriveMib = Number.POSITIVE_INFINITY } = reader;
    await context.test(`${name}: right${reader.maxDriveMib === undefined ? '' : `, from at most ${maxDriveMib} MiB`}`, async (own) => {
      const seenMib: number[] = [];
      do seenMib.push(await driveMibOf(configs, () => run(reader, 'read', env)));
      while (seenMib.length < ATTEMPTS && Math.min(...seenMib) > maxDriveMib);
      const message = `the drives read ${seenMib.map((mib) => mib.toFixed(1)).join(', then ')} MiB`;
      own.diagnostic(message);
      assert.ok(Math.min(...seenMib) > 0 && Math.min(...seenMib) <= maxDriveMib, message);
    });
  }

  for (const node of nodes.slice(-2)) await node.end('SIGKILL');
  for (const reader of READERS) await context.test(`${reader.name}: right with four drives down`, () => run(reader, 'read', env));
});
