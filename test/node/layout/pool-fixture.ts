/** Pools of four nodes, and what their nodes report. */
import { layoutPool } from '../../../node/layout/layout.ts';
import { setsInUse, withHash } from '../../../node/layout/moves.ts';
import type { PoolWish } from '../../../node/layout/next-layout.ts';
import type { NodeReport, SetProgress } from '../../../node/layout/progress.ts';
import type { Layout } from '../../../node/layout/succession.ts';

export const GIB = 1024 ** 3;

/** Pool `a` has nodes 0 to 3, pool `b` 4 to 7, and so on. Each has two sets. */
export function pool(name: string, more: Partial<PoolWish> = {}, parity = 2): PoolWish {
  const nodes = [0, 1, 2, 3].map((place) => ({ id: 4 * (name.charCodeAt(0) - 97) + place, zone: '' }));
  const sets = layoutPool({ pool: name, nodes, drivesPerNode: 2, data: 4 - parity, parity, weight: 100, firstSetId: 0 });
  return { name, weight: 100, decommission: false, sets, ...more };
}

export const FIRST: Layout = withHash({ epoch: 1, sets: pool('a').sets ?? [] });

export type World = {
  /** Of each drive, by pool. */
  readonly capacityGib?: Readonly<Record<string, number>>;
  readonly usedGib?: Readonly<Record<string, number>>;
  readonly progress?: (set: number) => Partial<SetProgress>;
};

/** Every node has the layout, and every set has finished its moves, unless `progress` says otherwise. */
export function reportsOf(layout: Layout, { capacityGib = {}, usedGib = { a: 10 }, progress }: World = {}): NodeReport[] {
  const drives = layout.sets.flatMap(({ id, pool: name, slots }) =>
    slots.map(({ node }, slot) => {
      const space = { capacityBytes: (capacityGib[name] ?? 100) * GIB, usedBytes: (usedGib[name] ?? 0) * GIB };
      return { node, setId: id, slot, serving: true, fullyRedundant: true, ...space, liveBytes: space.usedBytes, recordBytes: 0 };
    }),
  );
  const { placementEpoch } = layout;
  const idle = {
    sequence: 1,
    complete: true,
    needsPurge: false,
    message: '',
    movedBytes: 0,
    plannedBytes: 0,
    bytesPerSecond: 0,
    stuck: [],
  };
  return [...Map.groupBy(drives, ({ node }) => node)].map(([node, own]) => {
    const led = setsInUse(layout).filter(({ slots }) => slots[0]?.node === node);
    const sets = placementEpoch === undefined ? [] : led.map(({ id }) => ({ id, placementEpoch, ...idle, ...progress?.(id) }));
    return { node, epoch: layout.epoch, clusterVersion: 7, sets, drives: own };
  });
}
