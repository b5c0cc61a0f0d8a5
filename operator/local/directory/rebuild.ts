/**
 * Rebuilds state.json and secrets.json, if they are lost or damaged, from the configurations of the nodes.
 *
 * Each configuration has the cluster's ID, secrets, nodes and erasure sets, so nothing that determines data placement is guessed.
 */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { joinEndpoint } from '../../../node/config/check.ts';
import { defaultMaxConnections } from '../../../node/config/connections.ts';
import { layoutOf } from '../../../node/config/layout-record.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import type { RemoteConfig } from '../../../node/config/remotes.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { GROUP, KIND, VERSION } from '../../api/cluster.ts';
import type { MemberStatus } from '../../api/status.ts';
import { validateCluster } from '../../api/validate.ts';
import { encodeLayout } from '../../desired/layout.ts';
import { specFieldsOf } from '../../desired/node-keys.ts';
import type { GeneratedSecrets } from '../../observe/generate-secrets.ts';
import { controlPort } from '../addresses.ts';
import { readIfPresent } from './files.ts';
import type { LocalState } from './local-state.ts';
import type { DataPaths } from './paths.ts';
import { runningNodes } from './running-nodes.ts';

const ENGINES = { auto: 'Auto', uring: 'Uring', poll: 'Poll' } as const;

/** The secrets in a node's configuration; undefined if none is left. */
export function rebuildSecrets(paths: DataPaths): GeneratedSecrets | undefined {
  const config = readNodeConfigs(paths)[0];
  if (config === undefined) return undefined;
  const { cluster, secrets, credentials, encryption } = config;
  return {
    clusterId: cluster.id,
    peerSecrets: secrets.peer_secrets,
    adminToken: secrets.admin_token,
    credentials: credentials.map(({ access_key, secret_key }) => ({ accessKey: access_key, secretKey: secret_key })),
    ...(encryption?.keys === undefined ? {} : { masterKeys: encryption.keys }),
  };
}

/**
 * The state derived from the configurations of the nodes; undefined if the cluster was never in service, so that a first start does no harm.
 *
 * Only the fields of the resource that reach the nodes can be recovered.
 */
export function rebuildState(paths: DataPaths): LocalState | undefined {
  const configs = readNodeConfigs(paths);
  const [newest] = configs;
  if (newest === undefined || configs.every((config) => config.cluster.bootstrap)) return undefined;
  const members = newest.nodes.map(({ id, address, incarnation }): MemberStatus => {
    const pool = newest.sets.find((set) => set.slots.some((slot) => slot.node === id))?.pool ?? '';
    const own = configs.find((config) => config.node.id === id);
    return {
      id,
      pool,
      nodeName: own?.node.name ?? `${pool}-${id}`,
      address,
      zone: '',
      ...(own?.node.joining === true ? { joining: true } : {}),
      ...(incarnation === undefined ? {} : { incarnation }),
    };
  });
  const offsets = newest.nodes.map((node) => node.s3_port - (newest.nodes[0]?.s3_port ?? 0));
  const portOffsets = Object.fromEntries(members.map(({ nodeName }, index) => [nodeName, offsets[index] ?? 0]));
  const isCertificate = (name: string): number => Number(existsSync(path.join(paths.secret(name), 'tls.crt')));
  const secrets = foldersOf(path.dirname(paths.secret('any'))).toSorted((left, right) => isCertificate(right) - isCertificate(left));
  const cluster = validateCluster(describeCluster(newest, { members, configs, secrets }));
  if (cluster.kind === 'invalid') return undefined;
  const layout = encodeLayout(layoutOf(newest));
  const pods = runningNodes(paths).map(({ name, process }) => {
    return { name, phase: 'Running' as const, ready: false, restarts: 0, stoppedOnPurpose: false, process, lastExit: undefined };
  });
  return {
    format: 1,
    cluster: cluster.cluster,
    phase: 'Stopped',
    supervisor: undefined,
    control: joinEndpoint(members[0]?.address ?? '', controlPort(cluster.cluster.spec)),
    clusterId: newest.cluster.id,
    bootstrapped: true,
    members,
    ...(offsets.some((offset) => offset !== 0) ? { portOffsets } : {}),
    layout,
    driveBytes: newest.drives[0]?.capacity_bytes,
    pods,
  };
}

function describeCluster(
  config: NodeConfig,
  from: { readonly members: readonly MemberStatus[]; readonly configs: readonly NodeConfig[]; readonly secrets: readonly string[] },
): unknown {
  const pools = [...new Set(config.sets.map((set) => set.pool))].map((name) => {
    const members = from.members.filter((member) => member.pool === name);
    const one = from.configs.find(({ node }) => members.some((member) => member.id === node.id));
    // One that was written off has weight 0.
    const [set] = config.sets.filter((candidate) => candidate.pool === name).toSorted((left, right) => right.weight - left.weight);
    const namesOf = (isSpare: boolean): string[] =>
      one?.drives.filter(({ spare = false }) => spare === isSpare).map((drive) => path.basename(drive.path ?? '')) ?? [];
    const isRetired = config.sets.some(({ id, pool }) => pool === name && config.layout.retired_sets?.includes(id));
    const size = set?.slots.length ?? 0;
    return {
      name,
      nodes: { count: members.length, gpu: 'Ignore', rdma: 'Ignore', names: members.map((member) => member.nodeName) },
      drives: {
        directories: {
          parent: '/mnt/openlake',
          names: namesOf(false),
          mountCheck: 'Directory',
        },
        ...(namesOf(true).length === 0 ? {} : { spares: namesOf(true) }),
      },
      erasure: { setSize: size, parity: set?.parity ?? 0, ...(set?.write_quorum !== undefined && { writeQuorum: 'Minimal' }) },
      // The sets of a pool that joins, or is decommissioned, have no weight.
      weight: set?.weight || (config.layout.epoch > 1 ? 100 : 0),
      ...(isRetired ? { decommission: true } : {}),
    };
  });
  const [own] = config.nodes;
  // The limit is always rendered. At its default, it must go on following the memory budget.
  const isDefault = config.limits.max_connections === defaultMaxConnections(config.io.memory_bytes);
  const { io, network, ...otherSections } = specFieldsOf(isDefault ? { ...config, limits: {} } : config);
  const { peer_tls, s3_tls } = config;
  // If the name is wrong, the next start asks for the missing folder. It must not start without TLS.
  const peer = {
    mode: peer_tls?.mode === 'require' ? 'Require' : 'Accept',
    name: peer_tls?.name,
    secretRef: { name: from.secrets[0] ?? 'peer' },
  };
  // Where there is no such folder, the next start reuses the previous certificate and logs that.
  const s3 = { mode: s3_tls?.mode === 'require' ? 'Require' : 'Accept', secretRef: { name: 's3' } };
  return {
    apiVersion: `${GROUP}/${VERSION}`,
    kind: KIND,
    metadata: { name: config.cluster.name },
    spec: {
      version: '0.0.0',
      region: config.cluster.region,
      pools,
      io: { engine: ENGINES[config.io.engine], memory: `${Math.floor(config.io.memory_bytes / 2 ** 20)}Mi`, ...io },
      network: { s3Port: own?.s3_port, peerPort: own?.peer_port, adminPort: own?.admin_port, ...network },
      tls: { ...(peer_tls === undefined ? {} : { peer }), ...(s3_tls === undefined ? {} : { s3 }) },
      ...(config.remotes && { remotes: config.remotes.map(describeRemote) }),
      ...otherSections,
    },
  };
}

/** The name of its Secret is unknown. As there is none of this name, the next start keeps the nodes' settings, and logs that. */
function describeRemote({ name, provider, endpoint, allow }: RemoteConfig): unknown {
  return { name, provider, endpoint, allow, credentials: { secretRef: { name: `${name}.unknown` } } };
}

/** All valid configurations in the directory, newest layout first, except those that replaced and decommissioned nodes have left. */
export function readNodeConfigs(paths: DataPaths): NodeConfig[] {
  const configs = foldersOf(paths.root).flatMap((name) => {
    const text = readIfPresent(path.join(paths.node(name).config, `${name}.toml`));
    const result = text === undefined ? undefined : parseNodeConfig(text);
    return result?.kind === 'ok' ? [result.config] : [];
  });
  const members = configs.flatMap(({ nodes }) => nodes);
  const sorted = configs.toSorted((left, right) => right.layout.epoch - left.layout.epoch);
  return sorted
    .filter(({ node }) => sorted[0]?.nodes.some(({ id }) => id === node.id))
    .filter(({ node }) => members.every(({ id, incarnation = 0 }) => id !== node.id || incarnation <= (node.incarnation ?? 0)));
}

function foldersOf(folder: string): string[] {
  try {
    const entries = readdirSync(folder, { withFileTypes: true });
    return entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name);
  } catch {
    return [];
  }
}
