/** The words and figures that the table and the page of a report share. Pure. */
import { count } from '../../text/count.ts';
import { formatLatency } from '../../text/duration.ts';
import { formatSize } from '../../text/size.ts';
import { nameOf, ownershipOf, percent } from '../cores.ts';
import { hasPercentile, highest, isSmall, MIN_REQUESTS, type Percentile, sumOf, type Totals } from '../measurement.ts';
import { isLarge, type Workload } from '../options.ts';
import type { Ranked } from '../slowest.ts';
import { meetsTarget } from '../sweep.ts';
import { TITLES } from '../workloads.ts';
import type { Report, Row } from './assess.ts';

export function formatRate(perSecond: number): string {
  return perSecond.toLocaleString('en-US', { maximumFractionDigits: perSecond < 10 ? 1 : 0 });
}

export function formatThroughput(bytesPerSecond: number): string {
  return `${formatSize(bytesPerSecond)}/s`;
}

/** In the unit that matters for the workload. */
export function formatSpeed(workload: Workload, rates: Pick<Totals, 'bytesPerSecond' | 'objectsPerSecond'>): string {
  if (isLarge(workload)) return formatThroughput(rates.bytesPerSecond);
  return `${formatRate(rates.objectsPerSecond)} ${workload === 'list' ? 'keys' : 'objects'}/s`;
}

function formatPercentile(totals: Totals, percentile: Percentile): string {
  return hasPercentile(totals, percentile) ? formatLatency(totals[`${percentile}Us`]) : '-';
}

export function describeTail(totals: Totals): string {
  return hasPercentile(totals, 'p99') ? `p99 ${formatLatency(totals.p99Us)}` : count(totals.requests, 'request');
}

export function titleOf({ workload, transport }: Pick<Totals, 'workload' | 'transport'>): string {
  return `${TITLES[workload]} over ${transport}`;
}

function unitOf({ workload, objectsPerSecond, bytesPerSecond }: Totals): readonly [name: string, perSecond: number] {
  if (workload === 'list') return ['1,000 keys', objectsPerSecond / 1000];
  return isSmall(workload) ? ['object', objectsPerSecond] : ['MiB', bytesPerSecond / 2 ** 20];
}

function cpuTime(totals: Totals, cpuSeconds: number): string {
  const [unit, perSecond] = unitOf(totals);
  return perSecond === 0 ? '-' : `${formatLatency((cpuSeconds * 1e6) / (totals.seconds * perSecond))}/${unit}`;
}

export const COLUMNS = ['Workload', 'Transport', 'Throughput', 'Objects/s', 'p50', 'p99', 'Node CPU', 'Client CPU', 'Limit'] as const;

export function cellsOf(row: Row): string[] {
  return [
    TITLES[row.workload],
    row.transport,
    row.workload === 'list' ? '-' : formatThroughput(row.bytesPerSecond),
    isLarge(row.workload) ? '-' : formatRate(row.objectsPerSecond),
    formatPercentile(row, 'p50'),
    formatPercentile(row, 'p99'),
    cpuTime(row, row.nodeCpuSeconds),
    cpuTime(row, row.generatorCpuSeconds),
    row.limit.resource,
  ];
}

export function describeCluster({ nodes, erasureCoding, tls, startedAt }: Report): string {
  const drives = sumOf(nodes, (node) => node.drives);
  const versions = [...new Set(nodes.map(({ version }) => version))].join(' and ');
  const codes = erasureCoding.map(({ data, parity }) => `${data} + ${parity}`).join(' and ') || 'unknown';
  return `${count(nodes.length, 'node')}, ${count(drives, 'drive')}, erasure coding ${codes}, OpenLake ${versions}, ${tls ? 'with' : 'without'} TLS, ${startedAt.slice(0, 16).replace('T', ' ')} UTC`;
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
  if (sweep.length === 0) return undefined;
  const sampled = sweep.filter((step) => hasPercentile(step, 'p99'));
  const quickest = highest(sampled, ({ p99Us }) => -p99Us);
  if (quickest === undefined || sweep.some(meetsTarget)) return { label, value: 'unknown', detail: 'too few requests; raise --duration' };
  const detail = `the lowest p99 was ${formatLatency(quickest.p99Us)}, at ${formatRate(quickest.objectsPerSecond)} IOPS`;
  return { label, value: 'not reached', detail };
}

export function coreHeadline({ rows }: Report): Headline | undefined {
  const row = highest(rows, ({ busiestCore }) => busiestCore?.busyShare ?? -1);
  if (row === undefined || row.busiestCore === null) return undefined;
  const core = row.busiestCore;
  return { label: 'Busiest core', value: nameOf(core), detail: `${percent(core.busyShare)} busy in ${titleOf(row)}, ${ownershipOf(core)}` };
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

export function notesOf({ rows, skipped, warnings }: Report): string[] {
  const notMeasured = [...Map.groupBy(skipped, ({ reason }) => reason)].map(([reason, same]) => {
    const titles = same.map(({ workload, transport }) => (workload === undefined ? transport : titleOf({ workload, transport })));
    return `Not measured: ${titles.join(', ')} (${reason})`;
  });
  const tooFew =
    `Not shown: a p50 of fewer than ${count(MIN_REQUESTS.p50, 'request')}, and a p99 of fewer than ${formatRate(MIN_REQUESTS.p99)}. ` +
    'Raise --duration, or for checkpoints --size.';
  return [...notMeasured, ...(rows.every((row) => hasPercentile(row, 'p99')) ? [] : [tooFew]), ...warnings];
}
