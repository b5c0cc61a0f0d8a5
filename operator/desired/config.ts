/**
 * The configuration (TOML) of each node, from the resource, the members and the layout.
 *
 * It is a node's only source of information about its cluster: nodes do not use the Kubernetes API.
 */
import { createHash } from 'node:crypto';
import { joinEndpoint } from '../../node/config/check.ts';
import { defaultMaxConnections } from '../../node/config/connections.ts';
import {
  DEFAULT_BODY_TIMEOUT_MS,
  DEFAULT_DRAIN_DELAY_MS,
  DEFAULT_DRAIN_TIMEOUT_MS,
  DEFAULT_HEAD_TIMEOUT_MS,
  DEFAULT_IDLE_TIMEOUT_MS,
  DEFAULT_PEER_TIMEOUT_MS,
} from '../../node/config/defaults.ts';
import { joinParts, SHARED_FILE } from '../../node/config/file.ts';
import { hashOfLaterKeys, LATER_FILE } from '../../node/config/later-keys.ts';
import { layoutKeysOf } from '../../node/config/layout-record.ts';
import { LOCAL_RDMA_CLIENTS } from '../../node/config/rdma-clients.ts';
import type { RemoteConfig } from '../../node/config/remotes.ts';
import { renderLaterKeys, renderOwnPart, renderSharedPart } from '../../node/config/render.ts';
import type { DriveConfig, KmsConfig, NodeConfig } from '../../node/config/schema.ts';
import type { ClusterSpec, OpenLakeCluster } from '../api/cluster.ts';
import type { PoolSpec } from '../api/pool.ts';
import { parseBytes } from '../api/quantity.ts';
import type { LayoutStatus, MemberStatus } from '../api/status.ts';
import { splitConfig } from './config-compatibility.ts';
import { consoleTable } from './console.ts';
import { decodeLayout } from './layout.ts';
import { nodeKeysOf } from './node-keys.ts';
import { type PeerTlsSettings, peerTlsFiles, peerTlsTable } from './peer-tls.ts';
import type { Platform } from './platform.ts';
import type { LastTemplate } from './revision.ts';
import { type S3TlsSettings, s3TlsFiles, s3TlsTable } from './s3-tls.ts';

/** Secrets that the operator generated or read from Secret objects. They are never part of the resource or its status. */
export type ClusterSecrets = {
  readonly peerSecrets: readonly string[];
  readonly adminToken: string;
  readonly credentials: readonly { readonly accessKey: string; readonly secretKey: string }[];
  /** For encryption at rest, as `ID:KEY`. The first one encrypts new objects. */
  readonly masterKeys?: readonly string[] | undefined;
  /** If absent, SSE-KMS is refused. */
  readonly kms?: KmsConfig | undefined;
  readonly remotes?: readonly RemoteConfig[] | undefined;
  /** The console's OIDC client secret. If the resource references one and it is absent, OIDC sign-in is disabled. */
  readonly consoleSecret?: string | undefined;
  /** If absent, links between nodes are authenticated, but not encrypted. */
  readonly peerTls?: PeerTlsSettings | undefined;
  /** If absent, S3 and the admin API are served without TLS. */
  readonly s3Tls?: S3TlsSettings | undefined;
};

/** Added to the ports of nodes that share an address, by node name. Only `openlake up` needs them, on macOS. */
export type PortOffsets = Readonly<Record<string, number>>;

/** The ports of one node. */
export function portsOf(network: ClusterSpec['network'], offset = 0): Pick<ClusterSpec['network'], 's3Port' | 'peerPort' | 'adminPort'> {
  return { s3Port: network.s3Port + offset, peerPort: network.peerPort + offset, adminPort: network.adminPort + offset };
}

/** Names of device plugin resources. A pool that has none is absent. */
export type ResourcesByPool = Readonly<Record<string, readonly string[]>>;

/** What the children of a cluster are made from. */
export type DesiredInput = {
  readonly cluster: OpenLakeCluster;
  readonly clusterId: string;
  /** Whether the cluster was in service once. Only until then do blank drives form a new cluster. */
  readonly bootstrapped: boolean;
  readonly members: readonly MemberStatus[];
  readonly layout: LayoutStatus;
  readonly secrets: ClusterSecrets;
  /** The RDMA resources that pods request. */
  readonly rdmaResources?: ResourcesByPool;
  /** Those of them that new pods temporarily omit. */
  readonly omittedResources?: ResourcesByPool;
  /** If absent, children use only what every Kubernetes cluster has. */
  readonly platform?: Platform | undefined;
  /** Of the pools that have pods already. */
  readonly templates?: ReadonlyMap<string, LastTemplate> | undefined;
  readonly portOffsets?: PortOffsets | undefined;
  /** Whether the drain guard of a cluster with only one group exists (guard.ts). */
  readonly hasUnnamedGuard?: boolean | undefined;
  /** Whether nodes serve only local RDMA clients while the spec declares no networks. Otherwise they then serve any. */
  readonly restrictsRdmaClients?: boolean | undefined;
};

export type RenderedConfigs = {
  /** By file name: the part of each node, the part that all share, and the files that these name. */
  readonly files: Readonly<Record<string, string>>;
  /** SHA-256 of each node's entire configuration, by node name. The node reports it when it uses that configuration. */
  readonly hashes: ReadonlyMap<string, string>;
  readonly later: LaterPart;
};

/** The hash that a node reports when it has read the later keys (config-compatibility.ts). */
export type LaterPart = { readonly hash: string };

/** The size of a Secret, for which the API server has a limit. */
export function bytesOf(files: Readonly<Record<string, string>>): number {
  return Object.values(files).reduce((sum, text) => sum + Buffer.byteLength(text), 0);
}

export function renderConfigs(input: DesiredInput): RenderedConfigs {
  const files: Record<string, string> = {};
  const hashes = new Map<string, string>();
  const [first] = input.members;
  if (first === undefined) return { files, hashes, later: { hash: '' } };
  // Built once, because it lists all nodes and sets.
  const split = splitConfig(nodeConfig(input, first));
  const shared = renderSharedPart(split.base);
  if (Object.keys(split.later).length > 0) files[LATER_FILE] = renderLaterKeys(split.later);
  const later = { hash: hashOfLaterKeys(files[LATER_FILE]) };
  for (const member of input.members) {
    const own = renderOwnPart(ownTables(input, member));
    files[`${member.nodeName}.toml`] = own;
    hashes.set(member.nodeName, createHash('sha256').update(joinParts(own, shared)).digest('hex'));
  }
  const { peerTls, s3Tls } = input.secrets;
  const certificates = { ...(peerTls === undefined ? {} : peerTlsFiles(peerTls)), ...(s3Tls === undefined ? {} : s3TlsFiles(s3Tls)) };
  return { files: { ...files, [SHARED_FILE]: shared, ...certificates }, hashes, later };
}

/** Throws if the pool of the member is not in the resource. The plan checks that before (plan/members/check-members.ts). */
export function nodeConfig(input: DesiredInput, member: MemberStatus): NodeConfig {
  const { spec, metadata } = input.cluster;
  const { s3, io, limits, log, console: _annotated, ...otherTables } = nodeKeysOf(spec);
  const consoleKeys = consoleTable(spec.console, {
    clientSecret: input.secrets.consoleSecret,
    sharesAddress: input.portOffsets !== undefined,
  });
  const { layout, ...placement } = layoutKeysOf(decodeLayout(input.layout));
  return {
    cluster: { id: input.clusterId, name: metadata.name, region: spec.region, bootstrap: !input.bootstrapped && spec.adopt === undefined },
    layout: { ...layout, ...(input.layout.provisional === true && { provisional: true }) },
    ...ownTables(input, member),
    ...(s3 && { s3: { domains: [], ...s3 } }),
    secrets: { peer_secrets: [...input.secrets.peerSecrets], admin_token: input.secrets.adminToken },
    ...(input.secrets.peerTls === undefined ? {} : { peer_tls: peerTlsTable(input.secrets.peerTls) }),
    ...(input.secrets.s3Tls === undefined ? {} : { s3_tls: s3TlsTable(input.secrets.s3Tls) }),
    ...encryptionTable(input.secrets),
    ...(input.secrets.remotes?.length ? { remotes: [...input.secrets.remotes] } : {}),
    credentials: input.secrets.credentials.map(({ accessKey, secretKey }) => ({ access_key: accessKey, secret_key: secretKey })),
    nodes: input.members.map((peer) => {
      const { id, address, nodeName } = peer;
      const ports = portsOf(spec.network, input.portOffsets?.[nodeName]);
      return { id, address, s3_port: ports.s3Port, peer_port: ports.peerPort, admin_port: ports.adminPort, ...incarnationOf(peer) };
    }),
    ...placement,
    io: {
      engine: lower(spec.io.engine),
      cores: spec.io.cores === 'Auto' ? 'auto' : spec.io.cores,
      pin: false,
      memory_bytes: parseBytes(spec.io.memory),
      ...io,
    },
    limits: {
      max_connections: defaultMaxConnections(parseBytes(spec.io.memory)),
      head_timeout_ms: DEFAULT_HEAD_TIMEOUT_MS,
      idle_timeout_ms: DEFAULT_IDLE_TIMEOUT_MS,
      body_timeout_ms: DEFAULT_BODY_TIMEOUT_MS,
      peer_timeout_ms: DEFAULT_PEER_TIMEOUT_MS,
      drain_delay_ms: DEFAULT_DRAIN_DELAY_MS,
      drain_timeout_ms: DEFAULT_DRAIN_TIMEOUT_MS,
      ...limits,
    },
    log: { level: 'info', ...log, ...(spec.service.accessLogBucket === undefined ? {} : { access_log_namespace: metadata.namespace }) },
    ...otherTables,
    ...(input.restrictsRdmaClients === true && { network: { rdma_client_networks: [...LOCAL_RDMA_CLIENTS], ...otherTables['network'] } }),
    ...(consoleKeys && { console: consoleKeys }),
  };
}

function ownTables({ cluster: { spec }, portOffsets }: DesiredInput, member: MemberStatus): Pick<NodeConfig, 'node' | 'listen' | 'drives'> {
  const pool = spec.pools.find((candidate) => candidate.name === member.pool);
  if (pool === undefined) throw new Error(`Cannot configure node ${member.nodeName}: its pool ${member.pool} is not in the resource`);
  const { s3Port, peerPort, adminPort } = portsOf(spec.network, portOffsets?.[member.nodeName]);
  return {
    node: {
      id: member.id,
      name: member.nodeName,
      address: member.address,
      ...incarnationOf(member),
      ...(member.joining && { joining: true }),
    },
    listen: {
      s3: joinEndpoint(member.address, s3Port),
      peer: joinEndpoint(member.address, peerPort),
      admin: joinEndpoint(member.address, adminPort),
    },
    drives: driveConfigs(pool),
  };
}

/** Omitted while it is 0, the default. */
function incarnationOf({ incarnation = 0 }: MemberStatus): { readonly incarnation?: number } {
  return incarnation === 0 ? {} : { incarnation };
}

function encryptionTable({ masterKeys = [], kms }: ClusterSecrets): Pick<NodeConfig, 'encryption'> {
  const encryption = { ...(masterKeys.length === 0 ? {} : { keys: [...masterKeys] }), ...(kms === undefined ? {} : { kms }) };
  return Object.keys(encryption).length === 0 ? {} : { encryption };
}

function driveConfigs(pool: PoolSpec): DriveConfig[] {
  const { directories, devices, spares = [], adoptBlank } = pool.drives;
  const driveAt = (place: string): DriveConfig =>
    directories === undefined
      ? { device: place, mount_check: 'strict', adopt_blank: adoptBlank }
      : { path: `${directories.parent}/${place}`, mount_check: lower(directories.mountCheck), adopt_blank: adoptBlank };
  return [...(directories?.names ?? devices?.paths ?? []).map(driveAt), ...spares.map((place) => ({ ...driveAt(place), spare: true }))];
}

function lower<T extends string>(text: T): Lowercase<T> {
  return text.toLowerCase() as Lowercase<T>;
}
