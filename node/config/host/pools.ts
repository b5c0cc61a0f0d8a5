/**
 * The pools of a host's file, and how they relate to the cluster's layout.
 *
 * The first layout follows from the file's first pool. Every later one is decided by one host and copied by the others, so the file then
 * only states wishes (node/main/hosts/layout-follower.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import type { ErasureSet } from '../../layout/layout.ts';
import { setsInUse, withHash } from '../../layout/moves.ts';
import type { PoolWish } from '../../layout/next-layout.ts';
import { chooseCoding, describeCoding } from '../../layout/quorum.ts';
import type { Layout } from '../../layout/succession.ts';
import { layoutNodes } from '../../layout/uneven.ts';
import { type Problem, Unshown } from '../check.ts';
import { DEFAULT_WEIGHT } from '../defaults.ts';
import type { NodeConfig } from '../schema.ts';
import type { HostFile, HostFileNode } from './schema.ts';

/** The pool of the nodes that name none. */
export const DEFAULT_POOL = 'hosts';

export type HostPool = {
  readonly name: string;
  /** The prefix of its keys in messages. */
  readonly path: string;
  readonly size: number;
  readonly parity: number;
  readonly hasMinimalQuorum: boolean;
  readonly weight: number;
  readonly decommission: boolean;
  readonly nodes: readonly HostFileNode[];
};

/** What a host's file says beyond the current layout. */
export type HostWishes = {
  /** All of `[[nodes]]`, also those that are not members. */
  readonly hosts: NodeConfig['nodes'];
  readonly pools: readonly (PoolWish & { readonly sets: readonly ErasureSet[] })[];
  readonly layoutHost: number | undefined;
  readonly writeOff: HostFile['write_off'];
  /** IDs of the replaced hosts that are confirmed to be lost and powered off. */
  readonly poweredOff: readonly number[];
};

/** The default pool first, if any node is in it. */
export function poolsOf(file: HostFile): HostPool[] {
  const listed = (file.pools ?? []).map((pool, index) => ({ pool, path: `pools[${index}].` }));
  const isImplied =
    file.nodes.some(({ pool = DEFAULT_POOL }) => pool === DEFAULT_POOL) && !listed.some(({ pool }) => pool.name === DEFAULT_POOL);
  const all: typeof listed = isImplied ? [{ pool: { name: DEFAULT_POOL }, path: '' }, ...listed] : listed;
  return all
    .map(({ pool, path }) => ({
      name: pool.name,
      path,
      size: pool.set_drive_count ?? file.set_drive_count,
      parity: pool.default_parity_count ?? file.default_parity_count,
      hasMinimalQuorum: (pool.write_quorum ?? file.write_quorum) === 'minimal',
      weight: pool.weight ?? DEFAULT_WEIGHT,
      decommission: pool.decommission ?? false,
      nodes: file.nodes.filter((node) => (node.pool ?? DEFAULT_POOL) === pool.name),
    }))
    .toSorted((left, right) => Number(right.name === DEFAULT_POOL) - Number(left.name === DEFAULT_POOL));
}

/** The file must have passed its rules. */
export function wishesOf(file: HostFile, hosts: HostWishes['hosts']): HostWishes {
  const pools = poolsOf(file).map(({ name, size, parity, hasMinimalQuorum, weight, decommission, nodes }) => {
    const drives = nodes.map((node) => ({ id: node.id, drives: node.disk_count }));
    const coding = chooseCoding({ data: size - parity, parity }, hasMinimalQuorum);
    const sets = layoutNodes({ pool: name, nodes: drives, ...coding, weight: DEFAULT_WEIGHT });
    return { name, weight, decommission, sets };
  });
  const poweredOff = file.nodes.flatMap(({ id, powered_off }) => (powered_off === true ? [id] : []));
  return { hosts, pools, layoutHost: file.layout_host, writeOff: file.write_off, poweredOff };
}

/** The layout with which a cluster is formed. */
export function firstLayout({ pools }: HostWishes): Layout {
  return withHash({ epoch: 1, sets: pools[0]?.sets ?? [] });
}

/** The IDs of the nodes that have a slot in these sets. */
export function membersOf(sets: readonly Pick<ErasureSet, 'slots'>[]): ReadonlySet<number> {
  return new Set(sets.flatMap(({ slots }) => slots.map(({ node }) => node)));
}

/** The host that decides the successor of this layout. It follows from the layout, so that no two hosts decide the same epoch. */
export function layoutHostOf(layout: Layout, { layoutHost }: HostWishes): number {
  return layoutHost ?? Math.min(...membersOf(setsInUse(layout)));
}

/** The pools of the file that contradict the layout. A file may lack a pool, because its host was away when the pool was added. */
export function changedPools(layout: Layout, { pools }: HostWishes): Problem[] {
  const members = membersOf(layout.sets);
  return pools.flatMap(({ name, sets }): Problem[] => {
    const own = layout.sets.filter(({ pool }) => pool === name);
    const [set] = own;
    if (set === undefined) {
      const taken = [...membersOf(sets)].find((id) => members.has(id));
      return taken === undefined ? [] : [{ path: `pool of node ${taken}`, value: name, expected: 'the pool with which the node joined' }];
    }
    if (isDeepStrictEqual(shapeOf(own), shapeOf(sets))) return [];
    const expected = `${describeShape(own)}, with which the pool joined; to add hosts, add a pool`;
    return [{ path: `pool ${name}`, value: new Unshown(` has ${describeShape(sets)}`), expected }];
  });
}

/** `2+2 on nodes 0 (2 disks), 1 (2 disks)` */
export function describeShape(sets: readonly ErasureSet[]): string {
  const disks = Map.groupBy(
    sets.flatMap(({ slots }) => slots),
    ({ node }) => node,
  );
  const nodes = [...disks].toSorted(([left], [right]) => left - right).map(([id, slots]) => `${id} (${slots.length} disks)`);
  return `${sets[0] && describeCoding(sets[0])} on nodes ${nodes.join(', ')}`;
}

function shapeOf(sets: readonly ErasureSet[]): unknown {
  return sets.map(({ data, parity, writeQuorum, slots }) => [data, parity, writeQuorum, slots]);
}
