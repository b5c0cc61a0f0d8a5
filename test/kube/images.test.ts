/** Both images of the release are small, and run. An object is stored through the node's. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { chownSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { CONSOLE_PORT_OFFSET } from '../../node/config/defaults.ts';
import { joinParts, SHARED_FILE } from '../../node/config/file.ts';
import type { FabricTools } from '../../node/engine/addon.ts';
import { validateCluster } from '../../operator/api/validate.ts';
import { planCluster } from '../../operator/plan/members/plan-cluster.ts';
import { readSource } from '../architecture/sources.ts';
import { runProgram } from '../cluster/cluster.ts';
import { assertConsoleServed } from '../console/served.ts';
import { reservePort } from '../support/ports.ts';
import { type BuiltImage, mountImage, runBeside, startInImage } from './images.ts';
import { type Service } from './service.ts';

const USER = 65532;
const KEYS = { accessKey: 'AKIAIMAGE', secretKey: 'secret-of-the-image-test' };
let folder: string;
let node: BuiltImage;
let operator: BuiltImage;

/** Waits for an answer with status 200. Throws with the program's log if it ended, or after some time. */
async function waitReady(service: Service, url: string): Promise<void> {
  for (let attempt = 0; attempt < 600 && service.ended() === undefined; attempt += 1) {
    const answer = await fetch(url).catch(() => undefined);
    if (answer?.status === 200) return;
    await sleep(100);
  }
  throw new Error(`${service.name} does not answer at ${url} (${service.ended() ?? 'running'}):\n${readFileSync(service.logFile, 'utf8')}`);
}

/** The client has this machine's libfabric, and the node has the image's. */
async function assertTransfersByLibfabric(ports: { readonly s3: number; readonly admin: number }): Promise<void> {
  const load = ['--rdma', '127.0.0.1', '--size', '3MiB', '--objects', '2', '--count', '4', '--concurrency', '2', '--verify'];
  const bench = await runProgram(process.execPath, {
    args: ['node/cli/bench.ts', 'get', '--endpoint', `http://127.0.0.1:${ports.s3}`, ...load],
    env: { AWS_ACCESS_KEY_ID: KEYS.accessKey, AWS_SECRET_ACCESS_KEY: KEYS.secretKey },
  });
  assert.equal(bench.code, 0, `${bench.stdout}${bench.stderr}`);
  const metrics = await (await fetch(`http://127.0.0.1:${ports.admin}/metrics`)).text();
  const transferred = [...metrics.matchAll(/^openlake_rdma_transfer_bytes_total\S* (\d+)$/gm)].map((match) => Number(match[1]));
  assert.equal(transferred.filter((bytes) => bytes >= 6 * 1024 * 1024).length, 2, `bytes in both directions: ${transferred.join(', ')}`);
}

/** The configuration and command of a pod, for a cluster of one node with four folders as drives. */
function podOfOneNode(ports: { readonly s3: number; readonly peer: number; readonly admin: number }): {
  readonly toml: string;
  readonly command: readonly string[];
} {
  const result = validateCluster({
    apiVersion: 'openlake.dev/v1alpha1',
    kind: 'OpenLakeCluster',
    metadata: { name: 'image' },
    spec: {
      version: '0.6.0',
      pools: [
        {
          name: 'p0',
          nodes: { count: 1, gpu: 'Ignore', rdma: 'Ignore' },
          drives: { directories: { parent: '/mnt/openlake', names: ['d0', 'd1', 'd2', 'd3'], mountCheck: 'Directory' } },
          erasure: { setSize: 4, parity: 2 },
        },
      ],
      io: { cores: 1, memory: '256Mi' },
      network: { s3Port: ports.s3, peerPort: ports.peer, adminPort: ports.admin },
    },
  });
  assert.equal(result.kind, 'ok', JSON.stringify(result));
  if (result.kind !== 'ok') throw new Error('unreachable');
  const planned = planCluster({
    cluster: result.cluster,
    candidates: [{ name: 'n0', address: '127.0.0.1', labels: {}, resources: [] }],
    secrets: { peerSecrets: ['ab'.repeat(32)], adminToken: 'token-of-the-image-test', credentials: [KEYS] },
    recorded: { clusterId: 'c'.repeat(32), bootstrapped: false, members: [], layout: undefined },
  });
  if (planned.kind !== 'apply') throw new Error(JSON.stringify(planned));
  const container = planned.children.daemonSets[0]?.spec?.template.spec?.containers[0];
  const words = [...(container?.command ?? []), ...(container?.args ?? [])].map((word) => word.replace('$(NODE_NAME)', 'n0'));
  const { 'n0.toml': own = '', [SHARED_FILE]: shared = '' } = planned.children.config.stringData;
  return { toml: joinParts(own, shared), command: words };
}

/** The names of all packages in an image. */
function packages(image: BuiltImage): readonly string[] {
  return readdirSync(join(image.folder, 'app/node_modules'));
}

async function sizeBytes(path: string): Promise<number> {
  const done = await runProgram('du', { args: ['-sb', path] });
  return Number(done.stdout.split('\t')[0]);
}

describe('images', () => {
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'openlake-images-'));
    node = mountImage('node');
    operator = mountImage('operator');
  });

  after(() => {
    for (const image of [node, operator]) image?.[Symbol.dispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  test('both images describe themselves and run as a non-root user', () => {
    for (const [image, title, program] of [
      [node, 'OpenLake storage node', '/app/node/main.ts'],
      [operator, 'OpenLake operator', '/app/operator/main.ts'],
    ] as const) {
      assert.equal(image.config.User, `${USER}:${USER}`);
      assert.equal(image.config.Labels['org.opencontainers.image.title'], title);
      assert.match(image.config.Labels['org.opencontainers.image.revision'] ?? '', /^[0-9a-f]{40}(-dirty)?$/);
      assert.deepEqual(image.config.Entrypoint, ['node', program]);
      assert.ok(existsSync(join(image.folder, program)), `${program} is missing`);
      assert.equal(image.config.Healthcheck?.Test[0], 'CMD');
    }
  });

  test('an image holds what its program imports and nothing of the other', async () => {
    assert.deepEqual(
      packages(node).filter((name) => ['@kubernetes', 'typescript', '@aws-sdk', 'node'].includes(name)),
      [],
    );
    assert.deepEqual(
      packages(operator).filter((name) => ['fastify', 'fast-xml-parser', 'typescript', '@aws-sdk', 'node'].includes(name)),
      [],
    );
    for (const image of [node, operator]) assert.match(readFileSync(join(image.folder, 'app/LICENSE'), 'utf8'), /Apache License/);
    for (const image of [node, operator])
      assert.equal(readFileSync(join(image.folder, 'app/SOURCES.md'), 'utf8'), readSource('SOURCES.md'));
    assert.ok(!existsSync(join(node.folder, 'app/operator')) && !existsSync(join(operator.folder, 'app/native')));
    for (const image of [node, operator]) {
      for (const tool of ['cargo', 'rustc', 'npm', 'gcc']) assert.ok(!existsSync(join(image.folder, 'usr/local/bin', tool)), tool);
      const bytes = (await sizeBytes(join(image.folder, 'app'))) + (await sizeBytes(join(image.folder, 'usr/local')));
      assert.ok(bytes < 300 * 1024 * 1024, `${image.config.Entrypoint.join(' ')} adds ${bytes} bytes to its base`);
    }
  });

  test('the storage node of the image stores an object and keeps it over a restart', async () => {
    const ports = { s3: await reservePort(), peer: await reservePort(), admin: await reservePort() };
    const pod = podOfOneNode(ports);
    const drives = join(folder, 'drives');
    const config = join(folder, 'config');
    // A kubelet creates the folders of plain drives, the node does not.
    for (const path of [config, drives, ...['d0', 'd1', 'd2', 'd3'].map((name) => join(drives, name))]) {
      mkdirSync(path, { recursive: true });
      chownSync(path, USER, USER);
    }
    writeFileSync(join(config, 'n0.toml'), pod.toml);
    const env = { NODE_NAME: 'n0' };
    const mounts = { [config]: '/etc/openlake:ro', [drives]: '/mnt/openlake:rw' };
    const start = (): Service =>
      startInImage(node, { name: 'storage node', command: pod.command, mounts, env, logFile: join(folder, 'node.log') });
    const client = new S3Client({
      endpoint: `http://127.0.0.1:${ports.s3}`,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: { accessKeyId: KEYS.accessKey, secretAccessKey: KEYS.secretKey },
    });
    const body = randomBytes(3 * 1024 * 1024 + 17);
    const read = async (): Promise<Buffer> => {
      const answer = await client.send(new GetObjectCommand({ Bucket: 'images', Key: 'object' }));
      return Buffer.from((await answer.Body?.transformToByteArray()) ?? []);
    };
    const health = (service: Service): ReturnType<typeof runBeside> =>
      runBeside(service, { image: node, command: node.config.Healthcheck?.Test.slice(1) ?? [], env });

    const first = start();
    try {
      await waitReady(first, `http://127.0.0.1:${ports.admin}/readyz`);
      const healthy = await health(first);
      assert.equal(healthy.code, 0, `${healthy.stdout}${healthy.stderr}`);
      await assertConsoleServed(`http://127.0.0.1:${ports.s3 + CONSOLE_PORT_OFFSET}`);
      const { tools } = JSON.parse(
        (await runBeside(first, { image: node, command: ['openlake', 'fabric', 'check', '--json'] })).stdout,
      ) as {
        readonly tools: FabricTools;
      };
      assert.ok(
        tools.interfaces.some(({ provider }) => provider === 'tcp;ofi_rxm'),
        `the image has libfabric: ${tools.reason}`,
      );
      assert.match(tools.release ?? '', /^2\./);
      const dcb = await runBeside(first, { image: node, command: ['dcb', '-V'] });
      assert.equal(dcb.code, 0, dcb.stderr);
      const identified = await runBeside(first, { image: node, command: ['openlake', 'drive', 'identify', '/mnt/openlake/d0'] });
      assert.match(identified.stdout, /is drive [0-9a-f]{32} of cluster/, identified.stderr);
      assert.match(readFileSync(`/proc/${first.pid}/status`, 'utf8'), new RegExp(`^Uid:\\s+${USER}\\s+${USER}`, 'm'));
      await client.send(new CreateBucketCommand({ Bucket: 'images' }));
      await client.send(new PutObjectCommand({ Bucket: 'images', Key: 'object', Body: body }));
      assert.ok((await read()).equals(body));
      await assertTransfersByLibfabric(ports);
    } finally {
      await first.stop();
    }
    assert.equal(first.ended(), 'ended with 0', readFileSync(first.logFile, 'utf8'));
    const second = start();
    try {
      await waitReady(second, `http://127.0.0.1:${ports.admin}/readyz`);
      assert.ok((await read()).equals(body));
    } finally {
      await second.stop();
      client.destroy();
    }
  });

  test('the program of the operator’s image has all that it imports', async () => {
    const logFile = join(folder, 'operator.log');
    const service = startInImage(operator, { name: 'operator', command: [...operator.config.Entrypoint, '--help'], mounts: {}, logFile });
    while (service.ended() === undefined) await sleep(50);
    assert.equal(service.ended(), 'ended with 0', readFileSync(logFile, 'utf8'));
    assert.match(readFileSync(logFile, 'utf8'), /^Usage: openlake operator/);
  });

  test('the health command fails while no node answers', async () => {
    const logFile = join(folder, 'health.log');
    const config = join(folder, 'idle');
    mkdirSync(config);
    writeFileSync(join(config, 'node.toml'), podOfOneNode({ s3: 1, peer: 2, admin: 3 }).toml);
    const command = node.config.Healthcheck?.Test.slice(1) ?? [];
    const service = startInImage(node, { name: 'health', command, mounts: { [config]: '/etc/openlake:ro' }, logFile });
    while (service.ended() === undefined) await sleep(50);
    assert.equal(service.ended(), 'ended with 1', readFileSync(logFile, 'utf8'));
  });
});
