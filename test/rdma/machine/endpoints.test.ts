/** One core's endpoint on Soft-RoCE, with the node's own libfabric settings: its pinned memory, and clients that it cannot reach. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { InfoView } from '../../../node/admin/schemas.ts';
import { type RawClient, type Reply, rawClient } from '../../cluster/signed-request.ts';
import { scratchFolder } from '../../drive/torture.ts';
import { clusterConfigs } from '../../node/engine/node-process.ts';
import { patternByte } from '../programs.ts';
import { bootRdmaMachine, CLIENT_SETTINGS, type RdmaMachine, SHELL } from './machine.ts';

const BYTES = 1_000_000;
const MIB = 2 ** 20;
const VERBS = 'verbs;ofi_rxm';
const CONTENT = Buffer.from(Uint8Array.from({ length: BYTES }, (_, index) => patternByte(index)));

const scratch = scratchFolder();
let machine: RdmaMachine;
let client: RawClient;

before(async () => {
  const [config] = await clusterConfigs(scratch.folder, { nodes: 1, drivesPerNode: 4, engine: 'auto', cores: 1 });
  assert.ok(config !== undefined);
  machine = await bootRdmaMachine(
    scratch.folder,
    [{ source: '../window-program.c', libraries: ['fabric', 'pthread'], start: `${SHELL} &` }],
    {
      // RDMA between nodes would open a second endpoint.
      config: { ...config, network: { rdma_devices: ['rxa', 'rxc', 'va'], rdma_links: 'off' } },
      // A device has 3 s to connect, which is too little under emulation on a busy host.
      hasSlowClock: true,
    },
  );
  const [credential] = config.credentials;
  client = rawClient({
    AWS_ENDPOINT_URL: `http://${config.listen.s3}`,
    AWS_ACCESS_KEY_ID: credential?.access_key ?? '',
    AWS_SECRET_ACCESS_KEY: credential?.secret_key ?? '',
  });
  assert.equal((await client.send('PUT', '/bucket')).status, 200);
  assert.equal((await client.send('PUT', '/bucket/object', { body: CONTENT })).status, 200);
});
after(async () => {
  client?.[Symbol.dispose]();
  await machine?.[Symbol.asyncDispose]();
  scratch.remove();
});

/** Starts a client process, and returns the token of its empty region. */
async function startClient(provider: string, address = '10.0.0.2'): Promise<string> {
  const command = `${CLIENT_SETTINGS} /bin/window-program '${provider}' ${address} rxm.1 ${BYTES} & last=$!`;
  const [, token = ''] = await machine.run(command, /^target (\S+)\n/m);
  return token;
}

const get = (token: string): Promise<Reply> => client.send('GET', '/bucket/object', { headers: { 'x-amz-rdma-token': token } });

async function assertTransferred(token: string): Promise<void> {
  const from = machine.length();
  const { headers } = await get(token);
  assert.equal(headers['x-amz-rdma-reply'], '200', String(headers['x-amz-rdma-detail']));
  await machine.printed(/^whole$/m, from);
}

async function assertFellBack(token: string): Promise<void> {
  const { headers, body } = await get(token);
  assert.equal(headers['x-amz-rdma-reply'], '501');
  assert.ok(body.equals(CONTENT));
}

async function admin(path: string): Promise<string> {
  const { listen, secrets } = machine.config;
  return await (await fetch(`http://${listen.admin}${path}`, { headers: { authorization: `Bearer ${secrets.admin_token}` } })).text();
}

const info = async (): Promise<InfoView> => JSON.parse(await admin('/v1/info')) as InfoView;
const metric = async (name: string): Promise<number> => Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(await admin('/metrics'))?.[1]);

/** The kernel's count for the process that pins the most, which is the node. */
const pinnedBytes = async (): Promise<number> => (await machine.pinnedBytes())[0] ?? 0;

test('clients at further addresses pin no further pools, and transfers register no buffers', async () => {
  await assertTransferred(await startClient(VERBS));
  const [pinned, registrations] = [await pinnedBytes(), await metric('openlake_rdma_registrations_total')];
  assert.equal(registrations, 1, "the core's arena");
  // An endpoint of 36 MiB, and an arena of up to 32 MiB, which io_uring registers too.
  assert.ok(pinned > 32 * MIB && pinned <= 100 * MIB, `${pinned}`);
  const counted = await metric('openlake_rdma_pinned_bytes');
  assert.ok(counted >= pinned / 2 && counted <= pinned + 4 * MIB, `${counted} of ${pinned}`);
  for (let host = 10; host < 16; host++) {
    // A stopped client keeps its connection, and no longer takes the machine's CPU.
    await machine.run(`kill -STOP $last; /bin/ip address add 10.0.0.${host}/24 dev vb; echo added`, /^added$/m);
    await assertTransferred(await startClient(VERBS, `10.0.0.${host}`));
  }
  assert.ok((await pinnedBytes()) < pinned + 16 * MIB);
  assert.equal(await metric('openlake_rdma_registrations_total'), registrations);
  assert.equal((await info()).rdma?.devices.find(({ name }) => name === 'rxa')?.endpoints, 1);
});

test('a killed client affects neither the other clients at its address nor the choice of the NIC', async () => {
  const [survivor, killed] = [await startClient(VERBS), await startClient(VERBS)];
  for (const token of [survivor, killed]) await assertTransferred(token);
  await machine.run('kill -9 $last; wait $last; echo killed', /^killed$/m);
  await Promise.all([assertFellBack(killed), assertTransferred(survivor)]);
  await assertTransferred(survivor);
  await assertTransferred(await startClient(VERBS));
  assert.equal(await metric('openlake_rdma_registrations_total'), 1, 'the endpoint was not reopened');
});

test('a client of the TCP provider is served although a NIC has a route to it', async () => {
  await assertTransferred(await startClient('tcp;ofi_rxm', '10.0.0.1'));
});

test('the core serves other requests while it resolves an address that no host has', async () => {
  // 10.0.0.77, port 4096.
  const token = `0:${BYTES.toString(16)}:ofi1:rxm.1:020010000a00004d${'0'.repeat(16)}:1`;
  const progress = { isDeclined: false, served: 0 };
  const declined = assertFellBack(token).finally(() => {
    progress.isDeclined = true;
  });
  for (; !progress.isDeclined; progress.served++) assert.equal((await client.send('HEAD', '/bucket/object')).status, 200);
  await declined;
  assert.ok(progress.served > 3, `${progress.served}`);
});

test('a device that appears later is used, or reported as needing a restart', async () => {
  const steps = [
    '/bin/ip link add vc type veth peer name vd',
    '/bin/ip link set vc up',
    '/bin/ip link set vd up',
    '/bin/ip address add 10.0.1.1/24 dev vc',
    '/bin/rdma link add rxc type rxe netdev vc',
  ];
  await machine.run(`${steps.join('; ')}; echo added`, /^added$/m);
  await assertTransferred(await startClient(VERBS));
  assert.match((await info()).rdma?.reason ?? '', /with rxa(, rxc|; rxc appeared after)/);
});
