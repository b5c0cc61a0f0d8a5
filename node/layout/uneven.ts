/**
 * Assigns drives to erasure sets where nodes have different numbers of them.
 *
 * Distributes the drives over the sets round-robin, node by node. A node with d drives gives each of S sets at most ceil(d / S), which is
 * optimal, so a set is confined to one node only if that node has most of all drives.
 *
 *     nodes with 4, 3 and 1 drives, N = 4:   set 0   0.0  0.2  1.0  1.2
 *                                            set 1   0.1  0.3  1.1  2.0   (rotated by one)
 *
 * Clusters without an operator recompute their layout at every start. So the result of this function, and of layoutPool, must never change
 * for a given input.
 */
import { type ErasureSet, layoutPool, rotate, type SlotAssignment } from './layout.ts';
import type { Coding } from './quorum.ts';

export type NodeDrives = { readonly id: number; readonly drives: number };

export type UnevenLayoutInput = Coding & { readonly pool: string; readonly nodes: readonly NodeDrives[]; readonly weight: number };

/**
 * The sets of a cluster, from layoutPool if all nodes have the same number of drives. Independent of the order of `nodes`.
 *
 * Throws RangeError if the number of drives is not a multiple of the set size.
 */
export function layoutNodes({ pool, nodes, weight, ...coding }: UnevenLayoutInput): ErasureSet[] {
  const ordered = nodes.toSorted((left, right) => left.id - right.id);
  const drivesPerNode = ordered[0]?.drives ?? 0;
  if (ordered.every((node) => node.drives === drivesPerNode)) {
    const members = ordered.map(({ id }) => ({ id, zone: '' }));
    return layoutPool({ pool, nodes: members, drivesPerNode, ...coding, weight, firstSetId: 0 });
  }
  const size = coding.data + coding.parity;
  const drives = ordered.flatMap(({ id, drives: count }) =>
    Array.from({ length: count }, (_, drive): SlotAssignment => ({ node: id, drive })),
  );
  if (drives.length % size !== 0) throw new RangeError(`Cannot lay out ${drives.length} drives: they do not fill whole sets of ${size}`);
  const count = drives.length / size;
  return Array.from({ length: count }, (_, id) => {
    const slots = Array.from({ length: size }, (_slot, round) => drives[id + round * count] as SlotAssignment);
    return { id, pool, ...coding, weight, slots: rotate(slots, id % size) };
  });
}
