/**
 * One of four x86-64 nodes moves with its drive to an emulated arm64 machine, and back. After each move only one other node runs, so a read
 * needs the shards of the moved drive, and healing cannot replace them.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { renderNodeConfig } from '../../node/config/render.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { mountImage } from '../kube/images.ts';
import { clientOf, clusterConfigs, NodeProcess, temporaryFolder } from '../node/engine/node-process.ts';
import { waitUntil } from '../support/wait.ts';
import { bootArmMachine, createLink, GUEST_ADDRESS, HOST_ADDRESS, PAGE_SIZES_KIB } from './arm-machine.ts';

const MOVED_ID = 3;
const Bucket = 'mixed';
const SAMPLES = [
  [100, 'SHA1'],
  [4097, 'SHA256'],
  [65_537, 'CRC32'],
  [300_001, 'CRC32C'],
  [3_000_001, 'CRC64NVME'],
] as const;

const RUN_NODE = 'node /app/node/main.ts --config node.toml & read -r _; kill $!; wait $!';

/** The configuration of a node while the moved one is at `movedAddress`. */
function withAddresses(config: NodeConfig, movedAddress: string): NodeConfig {
  const addressOf = (id: number): string => (id === MOVED_ID ? movedAddress : HOST_ADDRESS);
  const address = addressOf(config.node.id);
  const own = (endpoint: string): string => endpoint.replace(/^.*:/, `${address}:`);
  return {
    ...config,
    node: { ...config.node, address },
    nodes: config.nodes.map((node) => ({ ...node, address: addressOf(node.id) })),
    listen: { s3: own(config.listen.s3), peer: own(config.listen.peer), admin: own(config.listen.admin) },
  };
}

const stop = (...nodes: readonly NodeProcess[]): Promise<unknown> => Promise.all(nodes.map((node) => node.end('SIGTERM')));

/** Repeats a request while the nodes start and connect. */
function onceAvailable<T>(send: () => Promise<T>): Promise<T> {
  let last: unknown;
  const attempt = (): Promise<T | undefined> =>
    send().catch((error: unknown) => {
      const status = (error as { readonly $metadata?: { readonly httpStatusCode?: number } }).$metadata?.httpStatusCode;
      if (status !== undefined && status !== 503) throw error;
      last = error;
      return undefined;
    });
  return waitUntil('a quorum', attempt, () => String(last));
}

async function write(through: NodeConfig, objects: Map<string, Buffer>): Promise<void> {
  const client = clientOf(through);
  for (const [bytes, ChecksumAlgorithm] of SAMPLES) {
    const [Key, Body] = [`object-${objects.size}`, randomBytes(bytes)];
    await onceAvailable(() => client.send(new PutObjectCommand({ Bucket, Key, Body, ChecksumAlgorithm })));
    objects.set(Key, Body);
  }
}

async function assertReadable(through: readonly NodeConfig[], objects: ReadonlyMap<string, Buffer>): Promise<void> {
  for (const config of through) {
    const client = clientOf(config);
    for (const [Key, body] of objects) {
      const { Body } = await onceAvailable(() => client.send(new GetObjectCommand({ Bucket, Key })));
      assert.ok(body.equals((await Body?.transformToByteArray()) ?? Buffer.alloc(0)), `${Key} through ${config.listen.s3}`);
    }
  }
}

for (const pageKiB of PAGE_SIZES_KIB) {
  test(`x86-64 nodes and an arm64 node with pages of ${pageKiB} KiB form a cluster, and open each other's drives`, async () => {
    using folder = temporaryFolder();
    using image = mountImage('node');
    await using running = new AsyncDisposableStack();
    running.use(createLink());
    const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1, capacityBytes: 256 * 2 ** 20 });
    const configOf = (id: number, movedAddress: string): NodeConfig => withAddresses(configs[id] ?? assert.fail(), movedAddress);
    const start = (id: number, movedAddress = HOST_ADDRESS): NodeProcess =>
      running.use(new NodeProcess(folder.path, configOf(id, movedAddress), { main: join(image.folder, 'app/node/main.ts') }));
    const objects = new Map<string, Buffer>();

    // Without node 0, every write needs all other nodes.
    const first = [start(0), start(1), start(2), start(MOVED_ID)] as const;
    await Promise.all(first.map((node) => node.ready()));
    await stop(first[0]);
    await onceAvailable(() => first[1].client().send(new CreateBucketCommand({ Bucket })));
    await write(first[1].config, objects);
    await assertReadable([first[1].config], objects);
    await stop(...first);

    const [home, arm] = [join(folder.path, `node${MOVED_ID}`), configOf(MOVED_ID, GUEST_ADDRESS)];
    const drives = arm.drives.map((drive) => ({ ...drive, path: '/home/d0' }));
    writeFileSync(join(home, 'node.toml'), renderNodeConfig({ ...arm, drives }), { mode: 0o600 });
    const machine = running.use(bootArmMachine({ pageKiB, home, script: RUN_NODE, isLinked: true }));
    const peer = start(2, GUEST_ADDRESS);
    await waitUntil('the arm64 node', () => machine.hasEnded() || machine.output().includes('engine='));
    assert.match(machine.output(), /engine=uring/);
    await assertReadable([arm, peer.config], objects);
    const third = start(1, GUEST_ADDRESS);
    for (const through of [arm, peer.config]) await write(through, objects);
    await assertReadable([arm, peer.config], objects);
    await machine.finish();
    await stop(peer, third);

    machine.copyBack('d0');
    await assertReadable([start(MOVED_ID).config, start(1).config], objects);
  });
}
