/** Cross-field validation of the short form (schema.ts). Each rule is a function from a schema-valid file to its problems. */
import { type Problem, splitEndpoint, Unshown } from '../check.ts';
import { DEFAULT_POOL, poolsOf } from './pools.ts';
import type { HostFile, HostFileNode } from './schema.ts';

type Rule = (file: HostFile) => Problem[];

const rules: readonly Rule[] = [
  parityIsBelowSetSize,
  nodesAreDistinct,
  poolsAreListed,
  disksFillSets,
  selfIsListed,
  selfIsWhereItIsListed,
  adminPortIsFree,
  foldersAreThere,
  tlsIsComplete,
];

/** Every rule that this file breaks; it must have passed its schema. */
export function checkHostRules(file: HostFile): Problem[] {
  return rules.flatMap((rule) => rule(file));
}

/**
 * The admin port of a node: the one after that of rpc_addr, or a thousand further on if nodes of one address have their ports next to
 * each other. Every host has to find the same one.
 */
export function adminPort(node: HostFileNode, nodes: readonly HostFileNode[]): number {
  if (node.admin_port !== undefined) return node.admin_port;
  const taken = new Set(nodes.map(({ rpc_addr }) => rpc_addr));
  const areNeighbours = nodes.some(({ rpc_addr }) => taken.has(rpc_addr.replace(/\d+$/, (port) => String(Number(port) + 1))));
  const port = splitEndpoint(node.rpc_addr)?.port ?? 0;
  const step = areNeighbours ? 1000 : 1;
  return port + step > 65535 ? port - step : port + step;
}

function parityIsBelowSetSize(file: HostFile): Problem[] {
  return poolsOf(file).flatMap(({ path, size, parity }): Problem[] => {
    if (parity < size) return [];
    return [{ path: `${path}default_parity_count`, value: parity, expected: `fewer than set_drive_count, ${size}: the others hold data` }];
  });
}

function poolsAreListed(file: HostFile): Problem[] {
  const { nodes, pools = [] } = file;
  const names = pools.map(({ name }) => name);
  const unlisted = nodes.flatMap(({ pool = DEFAULT_POOL }, index): Problem[] =>
    pool === DEFAULT_POOL || names.includes(pool) ? [] : [{ path: `nodes[${index}].pool`, value: pool, expected: 'a name in [[pools]]' }],
  );
  const unused = names.flatMap((name, index): Problem[] => {
    const place = { path: `pools[${index}].name`, value: name };
    if (names.indexOf(name) < index) return [{ ...place, expected: `a name that pools[${names.indexOf(name)}] does not have` }];
    return nodes.some(({ pool = DEFAULT_POOL }) => pool === name) ? [] : [{ ...place, expected: 'the pool of some entry of [[nodes]]' }];
  });
  return [...unlisted, ...unused, ...layoutHostStays(file)];
}

/** A host that decided its own removal would exit, perhaps before any other has copied that layout. */
function layoutHostStays({ nodes, pools = [], layout_host: host }: HostFile): Problem[] {
  if (host === undefined) return [];
  const node = nodes.find(({ id }) => id === host);
  if (node === undefined) return [{ path: 'layout_host', value: host, expected: 'an id listed in [[nodes]]' }];
  const isLeaving = pools.some(({ name, decommission }) => decommission === true && name === (node.pool ?? DEFAULT_POOL));
  return isLeaving ? [{ path: 'layout_host', value: host, expected: 'a host of a pool that is not decommissioned' }] : [];
}

function nodesAreDistinct({ nodes }: HostFile): Problem[] {
  return nodes.flatMap((node, index): Problem[] => {
    const before = nodes.slice(0, index);
    const sameId = before.findIndex((other) => other.id === node.id);
    const samePlace = before.findIndex((other) => other.rpc_addr === node.rpc_addr);
    return [
      ...(sameId < 0 ? [] : [{ path: `nodes[${index}].id`, value: node.id, expected: `an id that nodes[${sameId}] does not have` }]),
      ...(samePlace < 0
        ? []
        : [{ path: `nodes[${index}].rpc_addr`, value: node.rpc_addr, expected: `an address that nodes[${samePlace}] does not have` }]),
    ];
  });
}

function disksFillSets(file: HostFile): Problem[] {
  return poolsOf(file).flatMap(({ name, path, size, nodes }): Problem[] => {
    const disks = nodes.reduce((sum, node) => sum + node.disk_count, 0);
    if (disks % size === 0) return [];
    const fitting = Array.from({ length: 15 }, (_, index) => index + 2).filter((candidate) => disks % candidate === 0);
    const choice = fitting.length === 0 ? 'no number from 2 to 16 does' : fitting.join(' or ');
    const whose = nodes.length === file.nodes.length ? 'all [[nodes]]' : `pool ${name}`;
    return [{ path: `${path}set_drive_count`, value: size, expected: `a number that divides the ${disks} disks of ${whose}: ${choice}` }];
  });
}

function selfIsListed({ self_id: id, nodes }: HostFile): Problem[] {
  if (nodes.some((node) => node.id === id)) return [];
  return [{ path: 'self_id', value: id, expected: `an id listed in [[nodes]] (${nodes.map((node) => node.id).join(', ')})` }];
}

/** A file that was copied from another host, and changed in part, shows here. */
function selfIsWhereItIsListed({ self_id: id, nodes, rpc_addr }: HostFile): Problem[] {
  const listed = nodes.find((node) => node.id === id);
  const own = splitEndpoint(rpc_addr);
  const place = splitEndpoint(listed?.rpc_addr ?? '');
  if (listed === undefined || own === undefined || place === undefined) return [];
  const isEverywhere = own.address === '0.0.0.0' || own.address === '::';
  if (own.port === place.port && (isEverywhere || own.address === place.address)) return [];
  const other = nodes.find((node) => node.rpc_addr === rpc_addr);
  const hint = other === undefined ? ' (0.0.0.0 for all addresses of the host)' : `; this is the address of node ${other.id}`;
  return [{ path: 'rpc_addr', value: rpc_addr, expected: `the one that [[nodes]] has for node ${id}, ${listed.rpc_addr}${hint}` }];
}

function adminPortIsFree({ self_id: id, nodes, s3_addr }: HostFile): Problem[] {
  const index = nodes.findIndex((node) => node.id === id);
  const node = nodes[index];
  if (node === undefined) return [];
  const port = adminPort(node, nodes);
  if (port !== splitEndpoint(s3_addr)?.port && port !== splitEndpoint(node.rpc_addr)?.port) return [];
  return [
    { path: `nodes[${index}].admin_port`, value: port, expected: 'a port that differs from those of s3_addr and rpc_addr, in all files' },
  ];
}

function foldersAreThere({ self_id: id, nodes, data_dirs: folders }: HostFile): Problem[] {
  const count = nodes.find((node) => node.id === id)?.disk_count;
  if (count === undefined || count === folders.length) return [];
  const expected = `${count}, the disk_count of node ${id} in [[nodes]]`;
  return [{ path: 'data_dirs', value: new Unshown(` has ${folders.length} folders`), expected }];
}

function tlsIsComplete({ rpc_tls: tls, peer_tls: given, nodes }: HostFile): Problem[] {
  if (tls === undefined || nodes.length === 1) return [];
  if (given !== undefined)
    return [{ path: 'rpc_tls', value: new Unshown(''), expected: 'either rpc_tls or peer_tls, which mean the same' }];
  if (tls.client_ca !== undefined) return [];
  return [{ path: 'rpc_tls.client_ca', value: undefined, expected: 'the file of the CAs that issue the certificates of all nodes' }];
}
