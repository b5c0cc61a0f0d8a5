/**
 * Chooses the users or buckets that a node reports. Pure.
 *
 * If each node reported only its busiest, a user who is spread over 256 nodes could lead the cluster and be in no report. So a node adds a
 * sample of the others, in which each has a chance in proportion to its load, and a weight that makes up for that chance (priority
 * sampling, by Duffield, Lund and Thorup). Up to MAX_REPORTED, all are reported as they are.
 */
import { createHash } from 'node:crypto';
import type { ReportedLoad } from '../report.ts';
import { sum } from '../traffic.ts';
import { busiest, type Load, MEASURES } from './counts.ts';

const BUSIEST = 12;
const SAMPLED = 20;
export const MAX_REPORTED: number = BUSIEST + SAMPLED;

/** The multiples of this fraction are spread evenly between 0 and 1, however many there are. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/** `node` is the ID of the reporting node. */
export function selectLoads(loads: readonly Load[], node: number): ReportedLoad[] {
  if (loads.length <= MAX_REPORTED) return [...loads];
  const certain = busiest(loads, BUSIEST);
  const others = loads.filter((load) => !certain.includes(load));
  const totals = MEASURES.map((of) => ({ of, total: Math.max(1, sum(others, of)) }));
  const ranked = others
    .map((load) => {
      const share = sum(totals, ({ of, total }) => of(load) / total);
      return { load, share, priority: share / drawOf(load.name, node) };
    })
    .toSorted((left, right) => right.priority - left.priority);
  const threshold = ranked[SAMPLED]?.priority ?? 0;
  const sampled = ranked
    .slice(0, SAMPLED)
    .map(({ load, share }) => (share >= threshold ? load : { ...load, weight: Number((threshold / share).toFixed(2)) }));
  return [...certain, ...sampled];
}

/** In (0, 1]. The draws of all nodes for one name are evenly spaced, so that the number of nodes that report it does not depend on luck. */
function drawOf(name: string, node: number): number {
  const start = createHash('sha256').update(name).digest().readUInt32BE() / 2 ** 32;
  return 1 - ((start + node * GOLDEN_RATIO) % 1);
}
