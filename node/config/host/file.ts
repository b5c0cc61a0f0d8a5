/**
 * Expands the short form of a node's file (schema.ts) into the full form, which is then validated like any other.
 *
 * Every host derives the same result from the same `[[nodes]]`, in any order, and from its record of the cluster. Settings that the short form
 * lacks get safe values: this file alone never formats a blank disk, for a new cluster or as a replacement.
 */

import { createHash } from 'node:crypto';
import { totalmem } from 'node:os';
import path from 'node:path';
import { isObject } from '../../text/json.ts';
import { readWholeNumber } from '../../text/number.ts';
import { check, describeProblem, joinEndpoint, type Problem, splitEndpoint, Unshown } from '../check.ts';
import { MINIMUM_MEMORY_BYTES } from '../defaults.ts';
import { layoutKeysOf } from '../layout-record.ts';
import { defaultMemoryBytes, driveBytesOf } from '../memory.ts';
import { LOCAL_RDMA_CLIENTS } from '../rdma-clients.ts';
import type { NodeConfig } from '../schema.ts';
import { DERIVED, DISABLED, openChoices } from './choices.ts';
import { changedPools, firstLayout, type HostWishes, membersOf, wishesOf } from './pools.ts';
import type { HostRecord } from './record.ts';
import { adminPort, checkHostRules } from './rules.ts';
import { type HostFile, HostFileSchema } from './schema.ts';
import { deriveSecrets } from './secrets.ts';

type Table = Readonly<Record<string, unknown>>;

export type ExpandedFile =
  | {
      readonly kind: 'ok';
      readonly document: Table;
      readonly warnings: readonly string[];
      readonly wishes: HostWishes;
      readonly unchosen: readonly Problem[];
    }
  | { readonly kind: 'invalid'; readonly problems: readonly Problem[] };

/** Any of these top-level keys identifies the short form; the full form has only tables there. */
const MARKS = ['self_id', 'data_dirs', 'data_dir', 's3_addr', 'rpc_addr', 'set_drive_count', 'replication', 'default_parity_count'];

/** Other names of keys. */
const ALIASES = { data_dir: 'data_dirs', replication: 'set_drive_count' } as const;

/** Keys of the original project's files that have no effect here. */
const MEANINGLESS: Readonly<Record<string, string>> = {
  s3_port: 'the port of s3_addr is used',
  kv_slab: 'there is no mode "kv"',
  rdma: 'nodes find their RDMA devices automatically',
};

const LONG_NAMES: readonly (readonly [RegExp, string])[] = [
  [/\bs3_tls\.certificate_file\b/g, 's3_tls.cert_path'],
  [/\bs3_tls\.key_file\b/g, 's3_tls.key_path'],
  [/\bdrives(\[\d+\])(\.path)?/g, 'data_dirs$1'],
  [/\bnode\.incarnation\b/g, 'self_incarnation'],
  [/\blisten\.s3\b/g, 's3_addr'],
  [/\blisten\.peer\b/g, 'rpc_addr'],
];

/** Whether a parsed file has the short form. */
export function isHostFile(document: Table): boolean {
  return MARKS.some((key) => document[key] !== undefined);
}

/** The full form. `record` has the cluster's id, and its layout if that has changed since it was formed. */
export function expandHostFile(document: Table, record?: HostRecord): ExpandedFile {
  const { given, warnings, problems } = normalize(document);
  const checked = check(HostFileSchema, given);
  problems.push(...checked.problems);
  if (problems.length > 0) return { kind: 'invalid', problems };
  const file = checked.value as HostFile;
  problems.push(...checkHostRules(file));
  if (problems.length > 0) return { kind: 'invalid', problems };
  const wishes = wishesOf(file, hostsOf(file));
  const unchosen = openChoices(file, document);
  if (record?.explicit === true) problems.push(...unchosen);
  if (record?.layout !== undefined) problems.push(...changedPools(record.layout, wishes));
  if (problems.length > 0) return { kind: 'invalid', problems };
  for (const name of new Set(record?.layout?.sets.map(({ pool }) => pool))) {
    if (!wishes.pools.some((pool) => pool.name === name)) warnings.push(`pool ${name} is in the cluster, but not in this file`);
  }
  if (file.rpc_tls !== undefined && file.nodes.length === 1) warnings.push('rpc_tls is ignored: the cluster has only one node');
  if (file.s3_tls?.client_ca !== undefined) warnings.push('s3_tls.client_ca is ignored: clients authenticate with request signatures');
  for (const folder of file.data_dirs.filter((place) => /[,;:]\s*\.{0,2}\/|\s\/|\{\d+\.{2,3}\d+\}|\*/.test(place))) {
    warnings.push(
      `data_dirs has the single folder ${JSON.stringify(folder)}: for several disks, write a list such as ["/data/disk0", "/data/disk1"]`,
    );
  }
  const consequence = record === undefined ? 'a new cluster does not start like this' : 'this cluster is not protected';
  warnings.push(...unchosen.map((problem) => `${consequence}: ${describeProblem(problem)}`));
  return { kind: 'ok', document: longForm(file, wishes, record), warnings, wishes, unchosen };
}

/** Translates a problem of the full form to the key names of the short form. */
export function inShortForm({ path: place, value, expected }: Problem): Problem {
  return { path: translate(place), value, expected: translate(expected) };
}

function translate(text: string): string {
  return LONG_NAMES.reduce((done, [long, short]) => done.replaceAll(long, short), text);
}

/** The node identity and credentials of an invalid file, as far as they are valid. */
export function soundHostParts(document: Table): Partial<Pick<NodeConfig, 'credentials'>> & { readonly node?: { readonly id: number } } {
  const { value, problems } = check(HostFileSchema, normalize(document).given);
  const { self_id: id, credentials } = value as Partial<HostFile>;
  const isSound = (key: string): boolean => !problems.some(({ path: place }) => place.split(/[.[]/, 1)[0] === key);
  return {
    ...(id !== undefined && isSound('self_id') ? { node: { id } } : {}),
    ...(credentials !== undefined && isSound('credentials') ? { credentials } : {}),
  };
}

/** Replaces aliases by their canonical keys, and removes ignored keys. */
function normalize(document: Table): { readonly given: Table; readonly warnings: string[]; readonly problems: Problem[] } {
  const given: Record<string, unknown> = { ...document };
  const warnings: string[] = [];
  const problems: Problem[] = [];
  for (const [alias, key] of Object.entries(ALIASES)) {
    if (given[alias] === undefined) continue;
    if (given[key] !== undefined)
      problems.push({ path: alias, value: new Unshown(''), expected: `either ${alias} or ${key}, which mean the same` });
    given[key] = given[alias];
    delete given[alias];
  }
  for (const key of ['s3_tls', 'rpc_tls']) if (given[key] === DISABLED) delete given[key];
  if (typeof given['data_dirs'] === 'string') given['data_dirs'] = [given['data_dirs']];
  const self = process.env['OPENLAKE_SELF_ID'];
  if (self !== undefined) given['self_id'] = readWholeNumber(self) ?? self;
  const incarnation = process.env['OPENLAKE_SELF_INCARNATION'];
  if (incarnation !== undefined) given['self_incarnation'] = readWholeNumber(incarnation) ?? incarnation;
  for (const [key, reason] of Object.entries(MEANINGLESS)) {
    if (given[key] !== undefined) warnings.push(`${key} is ignored: ${reason}`);
    delete given[key];
  }
  const pool = given['memory_pool'];
  const unused = typeof pool === 'object' && pool !== null ? Object.keys(pool).filter((key) => key !== 'size_bytes') : [];
  if (unused.length > 0) warnings.push('memory_pool is ignored except for size_bytes');
  return { given, warnings, problems };
}

function hostsOf({ self_id: id, s3_addr, nodes }: HostFile): HostWishes['hosts'] {
  const s3Port = splitEndpoint(s3_addr)?.port ?? 0;
  return nodes.map((node) => {
    const { address = '', port = 0 } = splitEndpoint(node.rpc_addr) ?? {};
    const s3_port = node.id === id ? s3Port : (node.s3_port ?? s3Port);
    return { id: node.id, address, s3_port, peer_port: port, admin_port: adminPort(node, nodes), ...incarnationOf(node.incarnation) };
  });
}

function longForm(file: HostFile, wishes: HostWishes, record: HostRecord | undefined): Table {
  const { self_id: id } = file;
  const layout = record?.layout ?? firstLayout(wishes);
  const slotted = membersOf(layout.sets);
  // The file has the current addresses, and the record those of the members that the file lacks.
  const known = new Map([...(record?.layout?.members ?? []), ...wishes.hosts].map((host) => [host.id, host]));
  const members = [...known.values()].filter((host) => host.id === id || slotted.has(host.id));
  const self = members.find((member) => member.id === id);
  const listen = {
    s3: file.s3_addr,
    peer: file.rpc_addr,
    admin: joinEndpoint(splitEndpoint(file.rpc_addr)?.address ?? '', self?.admin_port ?? 0),
  };
  const { region, cluster: named, s3, encryption, limits, log, rebalance, remotes } = file;
  const network = networkOf(file, record);
  const passed = { s3, encryption, network, limits, log, rebalance, remotes, console: file.console };
  return {
    cluster: { id: record?.cluster ?? clusterId(file), name: 'openlake', ...named, region, bootstrap: false },
    ...layoutKeysOf(layout),
    node: { id, name: `node-${id}`, address: self?.address, ...incarnationOf(file.self_incarnation) },
    listen,
    secrets: secretsOf(file),
    credentials: file.credentials,
    drives: drivesOf(file),
    nodes: members.toSorted((left, right) => left.id - right.id),
    io: ioOf(file),
    ...peerTlsOf(file),
    ...s3TlsOf(file),
    ...Object.fromEntries(Object.entries(passed).filter(([, table]) => table !== undefined)),
  };
}

/** Without a record, the cluster is new unless the host finds it at its start. Trusted networks must always be declared. */
function networkOf({ network }: HostFile, record: HostRecord | undefined): unknown {
  const table = network ?? {};
  const servesAny = record !== undefined && record.restrictsRdmaClients !== true;
  if (servesAny || !isObject(table) || table['rdma_client_networks_trusted'] === true) return network;
  return { rdma_client_networks: [...LOCAL_RDMA_CLIENTS], ...table };
}

function incarnationOf(incarnation = 0): { readonly incarnation?: number } {
  return incarnation === 0 ? {} : { incarnation };
}

function drivesOf({ data_dirs, spare_dirs = [], adopt_blank = false, capacity_bytes }: HostFile): Table[] {
  const driveAt = (folder: string): Table => ({
    path: path.resolve(folder),
    mount_check: 'directory',
    adopt_blank,
    ...(capacity_bytes === undefined ? {} : { capacity_bytes }),
  });
  // A blank plain folder may be the mount point of a missing disk.
  const spare = { spare: true, mount_check: adopt_blank ? 'directory' : 'strict' };
  return [...data_dirs.map(driveAt), ...spare_dirs.map((folder) => ({ ...driveAt(folder), ...spare }))];
}

/**
 * Derived from what all files of a cluster share, so that one cluster rejects the disks of another. Not secret: the id appears in logs and
 * responses.
 */
function clusterId(file: HostFile): string {
  const nodes = file.nodes.toSorted((left, right) => left.id - right.id).map((node) => [node.id, node.rpc_addr, node.disk_count]);
  const identity = [
    'openlake-hosts-1',
    file.region,
    file.set_drive_count,
    file.default_parity_count,
    file.credentials[0]?.access_key,
    nodes,
  ];
  return createHash('sha256').update(JSON.stringify(identity)).digest('hex').slice(0, 32);
}

/** Those that the file omits are derived from the first two credentials, so that these can be rotated without downtime. */
function secretsOf({ credentials, secrets }: HostFile): Table {
  const derived = credentials.slice(0, 2).map(deriveSecrets);
  const { peer_secrets: given = derived.map(({ peerSecret }) => peerSecret), admin_token = derived[0]?.adminToken } = secrets ?? {};
  const peer_secrets = Array.isArray(given)
    ? given.map((secret: unknown) => (secret === DERIVED ? derived[0]?.peerSecret : secret))
    : given;
  return { peer_secrets, admin_token };
}

function ioOf({ io, memory_pool: pool, data_dirs: drives, capacity_bytes: capacity }: HostFile): unknown {
  if (io !== undefined && (typeof io !== 'object' || io === null)) return io;
  const share = defaultMemoryBytes(totalmem(), capacity === undefined ? driveBytesOf(drives) : capacity * drives.length);
  const memory_bytes = pool?.size_bytes === undefined ? share : Math.max(MINIMUM_MEMORY_BYTES, pool.size_bytes);
  return { memory_bytes, ...io };
}

function s3TlsOf({ s3_tls: tls }: HostFile): Table {
  if (tls === undefined) return {};
  const files = { certificate_file: path.resolve(tls.cert_path), key_file: path.resolve(tls.key_path) };
  return { s3_tls: { mode: tls.mode ?? 'require', ...files } };
}

function peerTlsOf({ rpc_tls: tls, peer_tls: given, nodes }: HostFile): Table {
  if (given !== undefined) return { peer_tls: given };
  if (tls === undefined || nodes.length === 1) return {};
  const files = { certificate_file: tls.cert_path, key_file: tls.key_path, ca_file: tls.client_ca ?? '' };
  const absolute = Object.entries(files).map(([key, file]) => [key, path.resolve(file)]);
  return { peer_tls: { mode: 'require', ...Object.fromEntries(absolute) } };
}
