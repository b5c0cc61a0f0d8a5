/** The cluster in which a member becomes slow: 12 + 4 on eight nodes with two drives each, every node in its own network namespace. */
import { createHash } from 'node:crypto';
import { truncateSync } from 'node:fs';
import path from 'node:path';
import { CLUSTER_API_VERSION, type ClusterStatus } from '../../node/cluster-api/contract.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { SLOW_CAUSES, type SlowCause } from '../../node/text/slow-member.ts';
import { CertificateAuthority, placeCertificate } from '../certificates.ts';
import { waitForDrives } from '../cluster/four-nodes.ts';
import { type RawClient, rawClient } from '../cluster/signed-request.ts';
import { loopDevice, run } from '../drive/torture.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../node/engine/node-process.ts';
import { metricsOf, sumOf } from '../rdma/transfers.ts';
import { waitForValue } from '../support/wait.ts';
import { type Machine, startTwoNetworks } from './two-networks.ts';

export const NODE_IDS: readonly number[] = [0, 1, 2, 3, 4, 5, 6, 7];
export const BUCKET = 'slow';
/** What the default settings give a core. */
const CORE_MEMORY_BYTES = 512 * 2 ** 20;
const DRIVE_BYTES = 2 ** 30;

export type Variant = {
  readonly mtls?: boolean;
  /** Between nodes, over libfabric's TCP provider. */
  readonly rdma?: boolean;
  /** Every drive is a loop device, because only a block device can be throttled alone. */
  readonly blockDevices?: boolean;
  /** A command that runs each node. */
  readonly under?: readonly string[];
};

export type Member = {
  readonly machine: Machine;
  readonly config: NodeConfig;
  readonly endpoint: string;
  /** The variables with which a client uses this node. */
  readonly env: Readonly<Record<string, string>>;
  readonly client: RawClient;
  /** The one that was started last. */
  readonly process: () => NodeProcess;
  /** Starts a node that has ended. */
  readonly restart: () => Promise<void>;
};

export type SlowCluster = AsyncDisposable & {
  readonly member: (id: number) => Member;
  /** As the console shows it, through the first node. */
  readonly status: () => Promise<ClusterStatus>;
  /** The sum of a metric over these nodes. */
  readonly metric: (name: string, ids: readonly number[], label?: string) => Promise<number>;
};

export type Named = { readonly node: number; readonly cause: SlowCause; readonly title: string };

const TITLES: Readonly<Record<SlowCause, RegExp>> = {
  Node: /^\S+ is slow$|nodes are slow$/,
  Link: /slow network links?$/,
  Drive: /^Drive .* is slow$|drives are slow$/,
};

/** The members that a status names as slow. */
export function namedIn({ problems }: ClusterStatus): Named[] {
  return problems.flatMap(({ title, nodes }) =>
    SLOW_CAUSES.filter((cause) => TITLES[cause].test(title)).flatMap((cause) => nodes.map((node) => ({ node, cause, title }))),
  );
}

function attachLoopDevice(stack: AsyncDisposableStack, folder: string): string {
  const { device, detach } = loopDevice(folder, DRIVE_BYTES);
  stack.defer(detach);
  return device;
}

function startMember(
  stack: AsyncDisposableStack,
  { folder, config, machine, under }: Pick<Member, 'config' | 'machine'> & { readonly folder: string; readonly under: readonly string[] },
): Member {
  const start = (): NodeProcess => new NodeProcess(folder, config, { under: [...machine.under, ...under] });
  let running = start();
  stack.defer(() => running[Symbol.asyncDispose]());
  const endpoint = `http://${config.listen.s3}`;
  const { access_key: AWS_ACCESS_KEY_ID = '', secret_key: AWS_SECRET_ACCESS_KEY = '' } = config.credentials[0] ?? {};
  const env = { AWS_ENDPOINT_URL: endpoint, AWS_REGION: config.cluster.region, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY };
  const restart = (): Promise<void> => (running = start()).ready();
  return { machine, config, endpoint, env, client: stack.use(rawClient(env)), process: () => running, restart };
}

async function statusThrough({ client }: Member): Promise<ClusterStatus> {
  const body = new URLSearchParams({ Action: 'GetClusterStatus', Version: CLUSTER_API_VERSION }).toString();
  const payload = createHash('sha256').update(body).digest('hex');
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const reply = await client.send('POST', '/', { body, headers, payload, service: 'iam' });
  if (reply.status !== 200) throw new Error(`GetClusterStatus returned ${reply.status}: ${reply.body.toString()}`);
  return JSON.parse(reply.body.toString()) as ClusterStatus;
}

/** Resolves when the cluster is healthy and has `BUCKET`. */
export async function startSlowCluster({ mtls, rdma, blockDevices, under = [] }: Variant = {}): Promise<SlowCluster> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const { machines } = stack.use(startTwoNetworks(NODE_IDS.length));
  const ca = mtls === true ? new CertificateAuthority(folder, 'ca') : undefined;
  const nodes = machines.map(({ address }, id) => ({ id, address, s3_port: 9000, peer_port: 9001, admin_port: 9002 }));
  const shape = { nodes: nodes.length, drivesPerNode: 2, coding: { data: 12, parity: 4 }, capacityBytes: DRIVE_BYTES };
  const members = (await clusterConfigs(folder, shape)).map((base, id) => {
    const machine = machines[id] as Machine;
    const { address } = machine;
    // RDMA would otherwise have a way around a slow link.
    machine.ip('link set dev storage down');
    const peerFiles = ca && placeCertificate(path.join(folder, address), { ...ca.issue({ names: `IP:${address}` }), ca: ca.pem });
    const config: NodeConfig = {
      ...base,
      node: { ...base.node, address },
      nodes,
      listen: { s3: `${address}:9000`, peer: `${address}:9001`, admin: `${address}:9002` },
      io: { ...base.io, memory_bytes: CORE_MEMORY_BYTES },
      drives: base.drives.map((drive) =>
        blockDevices === true ? { device: attachLoopDevice(stack, drive.path ?? folder), mount_check: 'strict' } : drive,
      ),
      ...(peerFiles && { peer_tls: { mode: 'require', ...peerFiles } }),
      ...(rdma === true && { network: { rdma_links: 'always' } }),
    };
    return startMember(stack, { folder, config, machine, under });
  });
  const member = (id: number): Member => members[id] as Member;
  const status = (): Promise<ClusterStatus> => statusThrough(member(0));
  for (const { process } of members) await process().ready();
  for (const { process } of members) await waitForDrives(process());
  const created = await member(0).client.send('PUT', `/${BUCKET}`);
  if (created.status !== 200) throw new Error(`CreateBucket returned ${created.status} ${created.code}`);
  await waitForValue('the cluster to be healthy', status, ({ state }) => state === 'Healthy');
  const metric: SlowCluster['metric'] = async (name, ids, label) =>
    sumOf((await Promise.all(ids.map((id) => metricsOf(member(id).config)))).join('\n'), name, label);
  const kept = stack.move();
  return { member, status, metric, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

/** Shrinks the first drive, which must be a block device, to nothing, so that all its reads and writes fail. */
export function breakFirstDrive({ config }: Member): void {
  const device = config.drives[0]?.device ?? '';
  truncateSync(run('losetup', '--noheadings', '--output', 'BACK-FILE', device).trim(), 0);
  run('losetup', '--set-capacity', device);
}
