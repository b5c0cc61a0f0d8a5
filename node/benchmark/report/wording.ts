/** The words and figures that the table and the page of a report share. Pure. */
import { count } from '../../text/count.ts';
import { formatLatency } from '../../text/duration.ts';
import { formatSize } from '../../text/size.ts';
import { highest, isSmall, sumOf, type Totals } from '../measurement.ts';
import type { Ranked } from '../slowest.ts';
import { TITLES } from '../workloads.ts';
import type { Report, Row } from './assess.ts';

export function formatRate(perSecond: number): string {
  return perSecond.toLocaleString('en-US', { maximumFractionDigits: perSecond < 10 ? 1 : 0 });
}

export function formatThroughput(bytesPerSecond: number): string {
  return `${formatSize(bytesPerSecond)}/s`;
}

export function titleOf({ workload, transport }: Pick<Totals, 'workload' | 'transport'>): string {
  return `${TITLES[workload]} over ${transport}`;
}

/** For each object if they are small, and otherwise for each MiB. */
function cpuTime({ workload, objectsPerSecond, bytesPerSecond, seconds }: Totals, cpuSeconds: number): string {
  const units = seconds * (isSmall(workload) ? objectsPerSecond : bytesPerSecond / 2 ** 20);
  return units === 0 ? '-' : `${formatLatency((cpuSeconds * 1e6) / units)}/${isSmall(workload) ? 'object' : 'MiB'}`;
}

export const COLUMNS = ['Workload', 'Transport', 'Throughput', 'Objects/s', 'p50', 'p99', 'Node CPU', 'Client CPU', 'Limit'] as const;

export function cellsOf(row: Row): string[] {
  return [
    TITLES[row.workload],
    row.transport,
    formatThroughput(row.bytesPerSecond),
    isSmall(row.workload) ? formatRate(row.objectsPerSecond) : '-',
    formatLatency(row.p50Us),
    formatLatency(row.p99Us),
    cpuTime(row, row.nodeCpuSeconds),
    cpuTime(row, row.generatorCpuSeconds),
    row.limit.resource,
  ];
}

export function describeCluster({ nodes, tls, startedAt }: Report): string {
  const drives = sumOf(nodes, (node) => node.drives);
  const versions = [...new Set(nodes.map(({ version }) => version))].join(' and ');
  return `${count(nodes.length, 'node')}, ${count(drives, 'drive')}, OpenLake ${versions}, ${tls ? 'with' : 'without'} TLS, ${startedAt.slice(0, 16).replace('T', ' ')} UTC`;
}

export type Headline = { readonly label: string; readonly value: string; readonly detail: string };

export function iopsHeadline({ iopsAtP99Of1Ms, sweep }: Report): Headline | undefined {
  const label = 'IOPS at a p99 of 1 ms';
  const met = sweep.find(({ objectsPerSecond }) => objectsPerSecond === iopsAtP99Of1Ms);
  if (met !== undefined)
    return {
      label,
      value: formatRate(met.objectsPerSecond),
      detail: `p99 ${formatLatency(met.p99Us)}, ${met.concurrency} in flight on each node`,
    };
  const quickest = highest(sweep, ({ p99Us }) => -p99Us);
  const detail = `the lowest p99 was ${formatLatency(quickest?.p99Us ?? 0)}, at ${formatRate(quickest?.objectsPerSecond ?? 0)} IOPS`;
  return quickest && { label, value: 'not reached', detail };
}

const headline = (label: string, [part]: readonly Ranked[]): Headline => {
  if (part === undefined) return { label, value: 'unknown', detail: 'too few were used to compare them' };
  return {
    label,
    value: part.name,
    detail: `${part.slowdown.toFixed(1)} times as slow as the others${part.isOutlier ? '' : ', which is no outlier'}`,
  };
};

export function slowestHeadlines({ slowest }: Report): Headline[] {
  return [headline('Slowest node', slowest.nodes), headline('Slowest drive', slowest.drives), headline('Slowest link', slowest.links)];
}

/** Rows with the same limit and advice share an entry, with the evidence of the first. */
export function limitEntries({ rows }: Report): { readonly title: string; readonly evidence: string; readonly advice: string }[] {
  return [...Map.groupBy(rows, ({ limit }) => `${limit.resource} ${limit.part} ${limit.advice}`).values()].flatMap((same) =>
    same.slice(0, 1).map(({ limit }) => ({ ...limit, title: `${limit.resource}: ${same.map(titleOf).join(', ')}` })),
  );
}

export function notesOf({ skipped, warnings }: Report): string[] {
  const notMeasured = skipped.map(
    ({ workload, transport, reason }) =>
      `Not measured: ${workload === undefined ? transport : titleOf({ workload, transport })} (${reason})`,
  );
  return [...notMeasured, ...warnings];
}
