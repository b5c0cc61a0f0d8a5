/** Two storage nodes transfer blocks over Soft-RoCE; one of them is killed. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { renderNodeConfig } from '../../../node/config/render.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { scratchFolder } from '../../drive/torture.ts';
import { clientOf, clusterConfigs } from '../../node/engine/node-process.ts';
import { bootRdmaMachine } from './machine.ts';
import { patternByte } from './pair-client.ts';

const BYTES = 2_000_000;
const ADDRESSES = ['10.0.0.1', '10.0.0.2'];

/** An endpoint of a node, at the node's own address. */
function at(endpoint: string, id: number): string {
  return endpoint.replace(/^.*:/, `${ADDRESSES[id]}:`);
}

/** The configurations of two nodes at the ends of the cable. */
async function twoNodes(folder: string): Promise<readonly [NodeConfig, NodeConfig]> {
  const configs = await clusterConfigs(folder, { nodes: 2, drivesPerNode: 2, engine: 'auto', cores: 1 });
  const [first, second] = configs.map((config, id): NodeConfig => {
    const nodes = config.nodes.map((node) => ({ ...node, address: ADDRESSES[node.id] ?? '' }));
    const listen = { ...config.listen, peer: at(config.listen.peer, id) };
    const node = { ...config.node, address: ADDRESSES[id] ?? '' };
    return { ...config, node, nodes, listen };
  });
  assert.ok(first !== undefined && second !== undefined);
  const listen = { ...second.listen, s3: at(second.listen.s3, 1), admin: at(second.listen.admin, 1) };
  // The machine's disk is small, and has no other folders than it needs.
  const drives = second.drives.map((drive, index) => ({ ...drive, path: `/second/${index}`, capacity_bytes: 256 * 2 ** 20 }));
  return [first, { ...second, listen, drives }];
}

test('blocks go from node to node over RoCE, and over the link when there is no other node', async (context) => {
  const scratch = scratchFolder();
  context.after(scratch.remove);
  const [first, second] = await twoNodes(scratch.folder);
  const file = path.join(scratch.folder, 'second.toml');
  writeFileSync(file, renderNodeConfig(second), { mode: 0o600 });
  const start = `
/bin/busybox mkdir -p /second/0 /second/1
/bin/node /openlake/node/main.ts --config ${file} > /second/log 2>&1 &
second=$!
(read line < /dev/ttyS1; kill -9 $second; echo killed > /dev/ttyS1) &
`;
  await using machine = await bootRdmaMachine(scratch.folder, [], { config: first, files: [file], start });
  const client = clientOf(first);
  const Body = Uint8Array.from({ length: BYTES }, (_, index) => patternByte(index));
  const stored = { Bucket: 'bucket', Key: 'object' };
  const read = async (): Promise<boolean> => {
    const { Body: body } = await client.send(new GetObjectCommand(stored));
    return Buffer.from((await body?.transformToByteArray()) ?? []).equals(Body);
  };
  await client.send(new CreateBucketCommand({ Bucket: 'bucket' }));
  const headers = { authorization: `Bearer ${first.secrets.admin_token}` };
  const ask = async (what: string): Promise<string> => await (await fetch(`http://${first.listen.admin}${what}`, { headers })).text();
  /** Bytes that went to the other node and came from there by RDMA. */
  const moved = async (): Promise<readonly number[]> => {
    const metrics = await ask('/metrics');
    return ['sent', 'received'].map((direction) => {
      const line = new RegExp(`^openlake_peer_rdma_bytes_total\\{peer="1",direction="${direction}"\\} (\\d+)$`, 'm');
      return Number(line.exec(metrics)?.[1]);
    });
  };
  // The first bytes find libfabric being loaded, and go over the link.
  for (let round = 1; (await moved()).some((bytes) => bytes === 0); round++) {
    assert.ok(
      round < 30,
      `${await ask('/v1/info')}\n${(await ask('/metrics')).match(/^openlake_(peer_)?rdma.*$/gm)?.join('\n')}\n${machine.said()}`,
    );
    await client.send(new PutObjectCommand({ ...stored, Body }));
    assert.ok(await read());
  }
  assert.match(await ask('/v1/info'), /rxa/);

  machine.send('kill');
  await machine.printed(/^killed$/m);
  assert.ok(await read(), 'what is left of the object is enough');
});
