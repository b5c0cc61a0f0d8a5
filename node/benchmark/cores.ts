/** How busy each data plane thread was. Their mean hides a saturated one, since only the core that owns a drive does its I/O. Pure. */
import { firstFew } from '../text/first-few.ts';
import { type Measurement, secondsOf } from './measurement.ts';

/** A resource is saturated from this share on. */
export const SATURATED_SHARE = 0.85;

export type Core = {
  readonly node: string;
  readonly core: number;
  /** The indexes of the drives that it owns. */
  readonly drives: readonly number[];
  readonly busyShare: number;
};

export function percent(share: number): string {
  return `${Math.round(share * 100)}%`;
}

/** Of the nodes that report them, the busiest first. */
export function coresOf(measurement: Measurement): Core[] {
  const seconds = secondsOf(measurement);
  const cores = measurement.nodes.flatMap(({ profile, usage }) =>
    (usage.threads?.cores ?? []).map(({ cpuSeconds, drives }, core) => ({
      node: profile.name,
      core,
      drives,
      busyShare: Math.min(1, cpuSeconds / seconds),
    })),
  );
  return cores.toSorted((left, right) => right.busyShare - left.busyShare);
}

export function isSaturated({ busyShare }: Core): boolean {
  return busyShare >= SATURATED_SHARE;
}

export function nameOf({ node, core }: Core): string {
  return `${node} core ${core}`;
}

export function ownershipOf({ drives }: Core): string {
  return drives.length === 0 ? 'owns no drive' : `owns ${drives.length === 1 ? 'drive' : 'drives'} ${drives.join(', ')}`;
}

export function describeCores(cores: readonly Core[]): string {
  return firstFew(cores.map((core) => `${nameOf(core)} (${percent(core.busyShare)} busy, ${ownershipOf(core)})`));
}
