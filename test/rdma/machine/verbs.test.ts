/** S3 over RDMA with Soft-RoCE in a virtual machine. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import type { InfoView } from '../../../node/admin/schemas.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { scratchFolder } from '../../drive/torture.ts';
import { clientOf, clusterConfigs } from '../../node/engine/node-process.ts';
import { patternByte } from '../programs.ts';
import { bootRdmaMachine, CLIENT_SETTINGS, type Program, type RdmaMachine } from './machine.ts';

const BYTES = 1_000_000;

const HOST_CLASS = 98;
/** Sets the class of libfabric's connections, as docs/operating/rdma.md, "Traffic class" instructs. */
const SET_HOST_CLASS = `
/bin/busybox mount -t configfs configfs /sys/kernel/config
(cd /sys/kernel/config/rdma_cm && /bin/busybox mkdir -p rxa && echo ${HOST_CLASS} > rxa/ports/1/default_roce_tos)
`;

const scratch = scratchFolder();
let machine: RdmaMachine;
let client: S3Client;

before(async () => {
  const [lone] = await clusterConfigs(scratch.folder, { nodes: 1, drivesPerNode: 4, engine: 'auto', cores: 2 });
  assert.ok(lone !== undefined);
  // Clients use the other device, so that their bytes cross the cable. TCP must not hide that the NIC is not used.
  // Nor must the endpoints for other nodes, which are open from the start.
  const config: NodeConfig = {
    ...lone,
    network: { rdma: 'required', rdma_devices: ['rxa'], rdma_links: 'off' },
  };
  const programs: readonly Program[] = [
    { source: 'class-program.c', libraries: [], start: '/bin/class-program > /dev/ttyS1 &' },
    {
      source: '../window-program.c',
      libraries: ['fabric', 'pthread'],
      start: `${CLIENT_SETTINGS} /bin/window-program 'verbs;ofi_rxm' 10.0.0.2 rxm.1 ${BYTES} > /dev/ttyS1 || echo 'there is no window' &`,
    },
  ];
  machine = await bootRdmaMachine(scratch.folder, programs, { config, start: SET_HOST_CLASS });
  client = clientOf(machine.config);
  await client.send(new CreateBucketCommand({ Bucket: 'bucket' }));
});
after(async () => {
  await machine?.[Symbol.asyncDispose]();
  scratch.remove();
});

/** Sends a request with a token. */
async function withToken<T>(token: string, send: () => Promise<T>): Promise<T> {
  client.middlewareStack.add(
    (next) => async (args) => {
      const { headers } = args.request as { readonly headers: Record<string, string> };
      headers['x-amz-rdma-token'] = token;
      return await next(args);
    },
    { step: 'build', name: 'token', override: true },
  );
  try {
    return await send();
  } finally {
    client.middlewareStack.remove('token');
  }
}

/** The traffic class of the node's first write on the cable. */
async function trafficClass(): Promise<number> {
  return Number((await machine.printed(/^class 10\.0\.0\.1 (\d+)\n/m))[1]);
}

/** The content of an object, over HTTP. */
async function contentOf(key: string): Promise<Uint8Array> {
  const { Body } = await client.send(new GetObjectCommand({ Bucket: 'bucket', Key: key }));
  return (await Body?.transformToByteArray()) ?? new Uint8Array();
}

test('objects are transferred over RoCE from and into a memory region', async () => {
  const [, source = ''] = await machine.printed(/^source (\S+)$/m);
  const [, target = ''] = await machine.printed(/^target (\S+)$/m);
  await withToken(source, () => client.send(new PutObjectCommand({ Bucket: 'bucket', Key: 'window', Body: '' })));
  const stored = await contentOf('window');
  assert.deepEqual([stored.length, stored[1000]], [BYTES, patternByte(1000)]);
  const moved = await withToken(target, () => client.send(new GetObjectCommand({ Bucket: 'bucket', Key: 'window' })));
  assert.equal(moved.ContentLength, 0, 'the bytes went into the window');
  await machine.printed(/^whole$/m);
  assert.equal(await trafficClass(), HOST_CLASS);
  const { listen, secrets } = machine.config;
  const answer = await fetch(`http://${listen.admin}/v1/info`, { headers: { authorization: `Bearer ${secrets.admin_token}` } });
  const { rdma } = (await answer.json()) as InfoView;
  assert.ok(rdma !== undefined);
  const isInUse = rdma.devices.some(({ name, provider, endpoints }) => name === 'rxa' && provider === 'verbs;ofi_rxm' && endpoints > 0);
  assert.ok(isInUse, JSON.stringify(rdma));
  assert.match(rdma.reason, /with rxa$/);
  assert.deepEqual(rdma.frames, [
    { interface: 'va', mtuBytes: 9000 },
    { interface: 'vb', mtuBytes: 9000 },
  ]);
});
