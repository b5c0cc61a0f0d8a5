/** Four nodes with two interfaces each, TLS and mTLS: which network the bytes cross as the storage network is named, fails and is removed. */
import assert from 'node:assert/strict';
import { createHash, randomBytes, X509Certificate } from 'node:crypto';
import { Agent } from 'node:https';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import type { InfoView } from '../../node/admin/schemas.ts';
import { joinEndpoint } from '../../node/config/check.ts';
import type { LoadConfig, LoadResult } from '../../node/engine/addon.ts';
import { CertificateAuthority, P256, placeCertificate } from '../certificates.ts';
import { runProgram } from '../cluster/cluster.ts';
import { clientOf, clusterConfigs, NodeProcess, temporaryFolder } from '../node/engine/node-process.ts';
import { waitForValue } from '../support/wait.ts';
import { type Machine, type Network, STORAGE, startTwoNetworks } from './two-networks.ts';

const [Bucket, SERVER_NAME] = ['networks', 'lake.example'];
const Body = randomBytes(2 ** 20);

const stack = new AsyncDisposableStack();
const folder = stack.use(temporaryFolder()).path;
const networks = stack.use(startTwoNetworks(5));
const machines = networks.machines.slice(0, 4);
const [last, outsider] = networks.machines.slice(3) as [Machine, Machine];
const ca = new CertificateAuthority(folder, 'ca');
// No certificate has an address of the storage network.
const server = ca.issue({ names: `DNS:${SERVER_NAME}`, key: P256 });
let nodes: readonly NodeProcess[] = [];

before(async () => {
  outsider.ip('link set dev storage down');
  const { certificate_file, key_file } = placeCertificate(path.join(folder, 's3'), { ...server, ca: ca.pem });
  const members = machines.map(({ address }, id) => ({ id, address, s3_port: 9000, peer_port: 9001, admin_port: 9002 }));
  nodes = (await clusterConfigs(folder, { nodes: 4, drivesPerNode: 1, cores: 2 })).map((config, id) => {
    const { address, under } = machines[id] as Machine;
    const peerFiles = placeCertificate(path.join(folder, address), { ...ca.issue({ names: `IP:${address}` }), ca: ca.pem });
    const placed = {
      node: { ...config.node, address },
      nodes: members,
      listen: { s3: `${address}:9000`, peer: `${address}:9001`, admin: `${address}:9002` },
      peer_tls: { mode: 'require', ...peerFiles },
      s3_tls: { mode: 'accept', certificate_file, key_file },
    } as const;
    return stack.use(new NodeProcess(folder, { ...config, ...placed }, { under }));
  });
  for (const node of nodes) await node.ready();
  await clientAt(last.address).send(new CreateBucketCommand({ Bucket }));
});
after(() => stack.disposeAsync());

/** It does not retry. */
function clientAt(address: string): S3Client {
  const httpsAgent = new Agent({ ca: ca.pem, servername: SERVER_NAME, keepAlive: true });
  const options = { endpoint: `https://${joinEndpoint(address, 9000)}`, maxAttempts: 1, requestHandler: { httpsAgent } };
  return stack.adopt(clientOf((nodes[0] as NodeProcess).config, options), (client) => client.destroy());
}

async function writeAndRead(client: S3Client, Key: string): Promise<void> {
  await client.send(new PutObjectCommand({ Bucket, Key, Body }));
  await verify(client, Key);
}

async function verify(client: S3Client, Key: string): Promise<void> {
  const reply = await client.send(new GetObjectCommand({ Bucket, Key }));
  assert.ok(Body.equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)));
}

/** Runs a new client of the library, whose endpoint is on the management network. None of its operations may fail. */
async function runLibrary(under: readonly string[], changes: Partial<LoadConfig> & Pick<LoadConfig, 'work'>): Promise<LoadResult> {
  const { credentials, cluster } = (nodes[0] as NodeProcess).config;
  const load: LoadConfig = {
    endpoints: [`${machines[0]?.address}:9000`],
    certificateDigests: [createHash('sha256').update(new X509Certificate(server.certificate).raw).digest('hex')],
    accessKey: credentials[0]?.access_key ?? '',
    secretKey: credentials[0]?.secret_key ?? '',
    region: cluster.region,
    bucket: Bucket,
    prefix: 'direct/',
    transport: 'direct',
    sizeBytes: 32 * 2 ** 20,
    objects: 1,
    batchKeys: 0,
    streams: 1,
    threads: 1,
    startMs: 0,
    warmUpMs: 0,
    durationMs: 200,
    ...changes,
  };
  const [program, ...args] = [...under, process.execPath, path.join(import.meta.dirname, 'library-load.ts'), JSON.stringify(load)];
  const { code, stdout, stderr } = await runProgram(program, { args });
  assert.equal(code, 0, stderr);
  const result = JSON.parse(stdout) as LoadResult;
  assert.deepEqual(result.failures, []);
  return result;
}

/** Writes an object and reads it. Returns why that was not direct. */
async function transferDirectly(under: readonly string[]): Promise<string> {
  for (const work of ['write', 'read'] as const) {
    const { fallbackShare, fallbackReason } = await runLibrary(under, { work });
    if (fallbackShare > 0) return `${work}: ${fallbackReason}`;
  }
  return '';
}

/** The share of the bytes on all interfaces that crossed `network` meanwhile. */
async function shareOf(network: Network, work: () => Promise<unknown>): Promise<number> {
  const first = networks.bytes();
  await work();
  const second = networks.bytes();
  return (second[network] - first[network]) / (second.manage - first.manage + second.storage - first.storage);
}

/** Waits until a new client's transfers are direct, and the share of `network` in them is above `least`. Returns that share. */
async function awaitDirectOn(
  network: Network,
  { under = [], least = 0.995 }: { under?: readonly string[]; least?: number } = {},
): Promise<number> {
  const measure = async (): Promise<{ readonly share: number; readonly fallback: string }> => {
    let fallback = '';
    const share = await shareOf(network, async () => (fallback = await transferDirectly(under)));
    return { share, fallback };
  };
  return (await waitForValue(`direct transfers over ${network}`, measure, ({ share, fallback }) => fallback === '' && share > least)).share;
}

/** Each core notices a failed network on its own, and until then its requests fail. */
async function awaitService({ address }: Machine): Promise<void> {
  const client = clientAt(address);
  const attempt = (): Promise<string> => writeAndRead(client, 'after-failure').then(() => '', String);
  await waitForValue(`${address} to serve`, attempt, (error) => error === '');
}

/** Waits until ordinary requests to these addresses, and what the nodes exchange for them, stay on `network`. */
async function awaitRelayedOn(network: Network, addresses: readonly string[]): Promise<void> {
  const clients = addresses.map(clientAt);
  // Connections of their own, so that all cores take part.
  const relay = (): Promise<unknown> =>
    Promise.all([...clients, ...clients].map((client, index) => writeAndRead(client, `relayed/${index}`)));
  await waitForValue(
    `the bytes to cross ${network}`,
    () => shareOf(network, relay),
    (share) => share > 0.995,
  );
}

async function viewOf(node: NodeProcess): Promise<string | undefined> {
  const { network } = (await node.admin('/v1/info')) as InfoView;
  return network?.problem?.reason ?? network?.storageAddress;
}

/** `wanted`: each node's problem, or else its address. */
async function awaitViews(wanted: readonly (string | undefined)[]): Promise<void> {
  await waitForValue(
    `the nodes to report ${wanted.join()}`,
    () => Promise.all(nodes.map(viewOf)),
    (seen) => seen.join() === wanted.join(),
  );
}

/** Changes the configuration while clients write and read through every node, none of which may fail. */
async function nameUnderLoad(family: keyof typeof STORAGE | undefined): Promise<void> {
  const state = { isOver: false };
  const load = machines.map(async ({ address }) => {
    const client = clientAt(address);
    while (!state.isOver) await writeAndRead(client, `steady/${address}`);
  });
  const change = async (): Promise<void> => {
    for (const node of nodes) node.writeConfig({ ...node.config, ...(family && { network: { storage_networks: [STORAGE[family]] } }) });
    await awaitViews(machines.map(({ storage }) => family && storage[family]));
    // A node's peer connections come from and go to the same network.
    const prefix = { IPv4: '10.82.', IPv6: '[fd82:', none: '10.81.' }[family ?? 'none'];
    for (const { under } of machines) {
      const read = async (): Promise<string[]> => {
        const { stdout } = await runProgram('ip', { args: [...under.slice(1), 'ss', '-Htn', 'state', 'established', 'dport', '9001'] });
        return stdout.split(/\s+/).filter((word) => word.includes(':'));
      };
      await waitForValue('the peer connections to move', read, (ends) => ends.length === 12 && ends.every((end) => end.startsWith(prefix)));
    }
  };
  await Promise.all([...load, change().finally(() => (state.isOver = true))]);
}

const addresses = { member: machines.map(({ address }) => address), storage: machines.map(({ storage }) => storage.IPv4) };

test('once it is named, under load, the bytes of peers and of direct transfers cross the storage network', async (context) => {
  await awaitDirectOn('manage');
  await nameUnderLoad('IPv4');
  await awaitRelayedOn('storage', addresses.storage);
  context.diagnostic(`share of direct transfers: ${await awaitDirectOn('storage')}`);
});

test('a client that cannot reach it keeps its direct transfers', async () => {
  await awaitDirectOn('manage', { under: outsider.under, least: 0.99 });
});

async function causeAt(node: NodeProcess): Promise<string> {
  return ((await node.admin('/v1/info')) as InfoView).network?.problem?.cause ?? '';
}

/** Waits until every node reports a problem that names the MTU. */
async function awaitMtuNamed(): Promise<void> {
  await waitForValue(
    'the nodes to name the MTU',
    () => Promise.all(nodes.map(causeAt)),
    (causes) => causes.every((cause) => cause.includes('MTU')),
  );
}

async function repairMtu(): Promise<void> {
  for (const machine of networks.machines) machine.dropLarge(undefined);
  await awaitViews(addresses.storage);
}

test('no transfer of the library fails if the network begins to drop large packets, and all move to the other one', async (context) => {
  outsider.ip('link set dev storage up');
  const loads = [
    { work: 'write', prefix: 'whole/', sizeBytes: 8 * 2 ** 20, objects: 16, durationMs: 3_600_000 },
    { work: 'write', prefix: 'parts/', objects: 4, durationMs: 3_600_000 },
    { work: 'read', durationMs: 5_000 },
  ] as const;
  const idleBytes = networks.bytes().storage;
  const running = Promise.all(loads.map((load) => runLibrary(outsider.under, load)));
  await waitForValue(
    'the transfers to begin',
    () => Promise.resolve(networks.bytes().storage - idleBytes),
    (bytes) => bytes > 64 * 2 ** 20,
  );
  for (const machine of networks.machines) machine.dropLarge(STORAGE.IPv4);
  const slowestMs = (await running).map(({ latencies }) => Math.max(...latencies.map(([us]) => us)) / 1000);
  context.diagnostic(`the slowest operations took ${slowestMs.join(', ')} ms`);
  await awaitMtuNamed();
  await awaitRelayedOn('manage', addresses.member);
  await awaitDirectOn('manage', { under: outsider.under, least: 0.98 });
  await repairMtu();
});

test('no request of a client without retries fails if the network begins to drop large packets between nodes', async () => {
  await writeAndRead(clientAt(last.address), 'before the drops');
  await awaitRelayedOn('storage', addresses.storage);
  const clients = machines.map(({ address }) => clientAt(address));
  for (const machine of machines) machine.dropLarge(STORAGE.IPv4);
  await Promise.all(clients.flatMap((client, index) => [writeAndRead(client, `dropped/${index}`), verify(client, 'before the drops')]));
  await awaitMtuNamed();
  await repairMtu();
});

test('idle nodes notice that the large packets of one host are dropped, and clients that theirs are, in one direction', async () => {
  for (const machine of machines) machine.dropLarge(last.storage.IPv4);
  await awaitMtuNamed();
  await repairMtu();
  for (const machine of machines) machine.dropLarge(outsider.storage.IPv4);
  await awaitDirectOn('manage', { under: outsider.under, least: 0.98 });
  await repairMtu();
  outsider.dropLarge(STORAGE.IPv4);
  await awaitDirectOn('manage', { under: outsider.under, least: 0.98 });
  await repairMtu();
  await awaitDirectOn('storage', { under: outsider.under });
});

test('a node whose interface leads nowhere, or loses its address, is reported and serves over its own address until that is repaired', async () => {
  const others = addresses.storage.slice(0, 3);
  last.patch('nothing');
  await awaitViews(machines.map(() => 'StorageNetworkUnreachable'));
  await awaitService(last);
  last.ip(`address del ${last.storage.IPv4}/24 dev storage`);
  await awaitViews([...others, 'StorageAddressMissing']);
  await awaitService(last);
  await awaitDirectOn('storage', { least: 0.5 });
  last.patch('switch');
  last.ip('address add 10.82.0.99/24 dev storage');
  await awaitViews([...others, '10.82.0.99']);
  await awaitRelayedOn('storage', [...others, '10.82.0.99']);
});

test('it can be changed to IPv6, and removed, under load', async () => {
  await nameUnderLoad('IPv6');
  await nameUnderLoad(undefined);
  await awaitRelayedOn('manage', addresses.member);
  for (const node of nodes) assert.doesNotMatch(node.log, /restart=\S*network/);
});
