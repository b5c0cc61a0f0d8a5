/** Turns the measurements of a benchmark into its report, which is also its JSON. Pure. */
import { mergeSlowMembers } from '../../layout/slow-members.ts';
import { count } from '../../text/count.ts';
import { firstFew } from '../../text/first-few.ts';
import { causeOf, SLOW_REMEDIES, slowEvidence, slowPart } from '../../text/slow-member.ts';
import type { Profile } from '../contract.ts';
import { type Core, coresOf, describeCores, isSaturated, percent } from '../cores.ts';
import { type Limit, limitOf, type Platform } from '../limits.ts';
import { dataBytesOf, highest, isSmall, type Measurement, nodeRates, secondsOf, sumOf, type Totals, totalsOf } from '../measurement.ts';
import type { Absent } from '../members.ts';
import type { Plan, Skipped } from '../plan.ts';
import { type Ranking, rankParts, starvedNodes } from '../slowest.ts';
import { bestWithinTarget } from '../sweep.ts';
import { MAX_FALLBACK_SHARE, TITLES } from '../workloads.ts';

/** A cluster of 256 nodes has 65,280 links. */
const RANKED_PARTS = 16;
/** Of the measured time. */
const LATE_SHARE = 0.1;

export type Row = Totals & {
  /** The size of all objects that it read from, listed or wrote. */
  readonly dataBytes: number;
  readonly limit: Limit;
  /** Null if no node reports its cores. */
  readonly busiestCore: Core | null;
  readonly saturatedCores: readonly Core[];
  /** The rates of each node's load generator, and the CPUs that the storage node used. */
  readonly nodes: readonly (Pick<Totals, 'bytesPerSecond' | 'objectsPerSecond'> & { readonly name: string; readonly cpus: number })[];
};

export type Report = {
  readonly cluster: string;
  readonly startedAt: string;
  readonly tls: boolean;
  /** The shards of an object. Pools may differ. */
  readonly erasureCoding: readonly { readonly data: number; readonly parity: number }[];
  readonly nodes: readonly (Pick<Profile, 'name' | 'version' | 'cpus' | 'cores' | 'ioEngine' | 'nic'> & { readonly drives: number })[];
  /** The fastest step of small reads with a p99 of at most 1 ms. Null if there is none. */
  readonly iopsAtP99Of1Ms: number | null;
  /** For small reads, the step with the highest rate. */
  readonly rows: readonly Row[];
  /** All steps of small reads. */
  readonly sweep: readonly Totals[];
  readonly slowest: Ranking;
  readonly skipped: readonly Skipped[];
  readonly warnings: readonly string[];
};

export type Observed = {
  readonly platform: Platform;
  readonly startedMs: number;
  readonly profiles: readonly Profile[];
  readonly absent: readonly Absent[];
  readonly plan: Pick<Plan, 'shortOfMemory'>;
  readonly measurements: readonly Measurement[];
  readonly skipped: readonly Skipped[];
};

/** What makes the results differ from those of the same cluster in good health. */
export function clusterWarnings({ profiles, absent }: Pick<Observed, 'profiles' | 'absent'>): string[] {
  const unhealthy = profiles.flatMap(({ drives }) => drives.filter(({ isHealthy }) => !isHealthy)).length;
  const machines = new Set(profiles.map(({ machine }) => machine)).size;
  const polling = profiles.filter(({ ioEngine }) => ioEngine === 'poll').length;
  return [
    ...absent.map(({ name, reason }) => `${name} takes no part: ${reason}`),
    ...(unhealthy > 0 ? [`Failed or healing: ${count(unhealthy, 'drive')}.`] : []),
    ...(profiles.some(({ isRebalancing }) => isRebalancing) ? ['Objects are moving between pools.'] : []),
    ...(machines < profiles.length ? [`${profiles.length} nodes share the CPUs of ${count(machines, 'machine')}.`] : []),
    ...(polling > 0 ? [`The I/O engine of ${count(polling, 'node')} is poll, which costs more CPU time than io_uring.`] : []),
  ];
}

/** A member that is avoided has too few operations to be ranked. */
function slowMemberWarnings({ profiles, measurements }: Observed): string[] {
  const nameOf = (id: number): string => profiles.find((profile) => profile.id === id)?.name ?? `node ${id}`;
  const usages = measurements.flatMap(({ nodes }) => nodes.map(({ usage }) => usage));
  return mergeSlowMembers(usages).map((slow) => {
    const finding = `${nameOf(slow.node)}: requests avoided ${slowPart(slow)}, because ${slowEvidence(slow, nameOf)}.`;
    return `${finding} To correct that, ${SLOW_REMEDIES[causeOf(slow)]}.`;
  });
}

function measurementWarnings(measurement: Measurement): string[] {
  const { workload, transport, nodes } = measurement;
  const late = highest(nodes, ({ load }) => load.lateMs);
  const drives = nodes.flatMap(({ usage }) => usage.drives);
  const hitShare = sumOf(drives, ({ cacheHits }) => cacheHits) / sumOf(drives, ({ cacheHits, cacheMisses }) => cacheHits + cacheMisses);
  return [
    ...(late !== undefined && late.load.lateMs > LATE_SHARE * 1000 * secondsOf(measurement)
      ? [`${late.profile.name} began ${TITLES[workload]} over ${transport} ${Math.round(late.load.lateMs)} ms late.`]
      : []),
    ...nodes
      .filter(({ load }) => transport !== 'http' && load.fallbackShare > MAX_FALLBACK_SHARE)
      .map(({ profile, load }) => `${profile.name} fell back from ${transport} to http in ${TITLES[workload]}: ${load.fallbackReason}`),
    ...(isSmall(workload) && hitShare >= 0.5
      ? [`The nodes' memory served ${percent(hitShare)} of the ${TITLES[workload]}. To measure the drives, raise --objects.`]
      : []),
  ];
}

/** What the limits do not tell about cores. */
function coreWarnings(measurements: readonly Measurement[], rows: readonly Row[]): string[] {
  const unknown = measurements.flatMap(({ nodes }) => nodes.filter(({ usage }) => usage.threads === undefined));
  const names = [...new Set(unknown.map(({ profile }) => profile.name))];
  return [
    ...rows
      .filter(({ saturatedCores, limit }) => saturatedCores.length > 0 && limit.resource !== 'data plane threads')
      .map((row) => `Also saturated in ${TITLES[row.workload]} over ${row.transport}: ${describeCores(row.saturatedCores)}.`),
    ...(names.length > 0
      ? [`A saturated core can go unnoticed on ${firstFew(names)}: systems other than Linux report only the sum of all cores.`]
      : []),
  ];
}

function erasureCodingOf(profiles: readonly Profile[]): Report['erasureCoding'] {
  const shards = profiles.flatMap(({ drives }) => drives.flatMap((drive) => drive.shards ?? []));
  return [...new Map(shards.map(({ read, written }) => [`${read} ${written}`, { data: read, parity: written - read }])).values()];
}

export function assess(observed: Observed): Report {
  const { platform, plan, profiles, measurements } = observed;
  const small = measurements.filter(({ workload }) => workload === 'small');
  // A step with errors must show, however slow it was.
  const peak = highest(small, (step) => (totalsOf(step).errors > 0 ? Infinity : totalsOf(step).objectsPerSecond));
  const shown = measurements.filter((measurement) => measurement.workload !== 'small' || measurement === peak);
  // The set of the shared object has all of its load, which would make healthy drives and nodes look slow.
  const even = shown.filter(({ workload }) => workload !== 'shared');
  const ranking = rankParts(even);
  const starved = starvedNodes(even);
  const ranked = shown.map((measurement) => [measurement, rankParts([measurement])] as const);
  const rowRankings = ranked.filter(([measurement]) => even.includes(measurement)).map(([, ownRanking]) => ownRanking);
  const sweep = small.map(totalsOf).toSorted((left, right) => left.concurrency - right.concurrency);
  const rows = ranked.map(([measurement, ownRanking]): Row => {
    const cores = coresOf(measurement);
    return {
      ...totalsOf(measurement),
      dataBytes: dataBytesOf(measurement),
      limit: limitOf(measurement, { platform, plan, ranking, starved, rowRankings, ownRanking }),
      busiestCore: cores[0] ?? null,
      saturatedCores: cores.filter(isSaturated),
      nodes: measurement.nodes.map((node) => ({
        name: node.profile.name,
        ...nodeRates(measurement, node),
        cpus: node.usage.cpuSeconds / secondsOf(measurement),
      })),
    };
  });
  return {
    cluster: profiles[0]?.cluster ?? '',
    startedAt: new Date(observed.startedMs).toISOString(),
    tls: profiles.every(({ certificateDigest }) => certificateDigest !== undefined),
    erasureCoding: erasureCodingOf(profiles),
    nodes: profiles.map(({ name, version, cpus, cores, ioEngine, nic, drives }) => ({
      name,
      version,
      cpus,
      cores,
      ioEngine,
      drives: drives.length,
      ...(nic && { nic }),
    })),
    iopsAtP99Of1Ms: bestWithinTarget(sweep)?.objectsPerSecond ?? null,
    rows,
    sweep,
    slowest: { nodes: ranking.nodes, drives: ranking.drives.slice(0, RANKED_PARTS), links: ranking.links.slice(0, RANKED_PARTS) },
    skipped: observed.skipped,
    warnings: [
      ...clusterWarnings(observed),
      ...slowMemberWarnings(observed),
      ...shown.flatMap(measurementWarnings),
      ...coreWarnings(shown, rows),
    ],
  };
}
