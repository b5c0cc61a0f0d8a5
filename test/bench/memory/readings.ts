/** Reads the memory of a node from its metrics, and evaluates a run's readings against the bounds. */
import { readFileSync } from 'node:fs';
import type { NodeProcess } from '../../node/engine/node-process.ts';
import { median } from '../median.ts';

export const MIB = 2 ** 20;
/** What a pod requests in addition to `io.memory` (docs/operating/sizing.md, "Memory"). */
const POD_OVERHEAD_BYTES = 512 * MIB;
const MAX_UNEXPLAINED = 0.1;
const MAX_GROWTH = 0.1;
/** Below this, the load did not test the limits of the index and the cache. */
const MIN_FILL = 0.9;

export type Reading = {
  readonly node: string;
  /** Of the run, from 0 to 1. */
  readonly progress: number;
  readonly residentBytes: number;
  /** The kernel's high-water mark, which also covers the time between readings. */
  readonly peakResidentBytes: number;
  readonly dataPlaneBytes: number;
  /** Bytes by part. */
  readonly parts: Readonly<Record<string, number>>;
  /** The difference between the resident memory and the sum of the parts, as a share of the former. */
  readonly unexplained: number;
  /** The index or the cache, whichever is emptier, as a share of its budget. */
  readonly fill: number;
};

async function scrape(node: NodeProcess, progress: number): Promise<Reading> {
  const text = await (await fetch(`http://${node.config.listen.admin}/metrics`, { headers: { connection: 'close' } })).text();
  const sum = (series: string): number => {
    const values = Array.from(text.matchAll(new RegExp(`^openlake_${series} (\\S+)$`, 'gm')), ([, value]) => Number(value));
    if (values.length === 0) throw new Error(`node ${node.config.node.name} exports no series that matches openlake_${series}`);
    return values.reduce((total, value) => total + value);
  };
  const series = text.matchAll(/^openlake_process_memory_bytes\{.*part="(\w+)".*\} (\S+)$/gm);
  const parts = Object.fromEntries(Array.from(series, ([, part = '', bytes]) => [part, Number(bytes)]));
  const fillOf = (pool: string): number => (parts[pool] ?? 0) / sum(`drive_memory_limit_bytes\\{.*pool="${pool}".*\\}`);
  const residentBytes = sum('resident_memory_bytes');
  return {
    node: node.config.node.name,
    progress,
    residentBytes,
    peakResidentBytes: Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))?.[1]) * 1024,
    dataPlaneBytes: sum('process_memory_bytes\\{.*scope="data_plane".*\\}'),
    parts,
    unexplained: Math.abs(1 - sum('process_memory_bytes\\{.*\\}') / residentBytes),
    fill: Math.min(fillOf('index'), fillOf('cache')),
  };
}

/** A node that is preempted during a scrape reads the parts and the total at different times, so a large difference is read twice. */
export async function readMemory(node: NodeProcess, progress: number): Promise<Reading> {
  const first = await scrape(node, progress);
  return first.unexplained <= MAX_UNEXPLAINED ? first : { ...first, unexplained: (await scrape(node, progress)).unexplained };
}

export function largest(readings: readonly Reading[], value: (reading: Reading) => number): number {
  return readings.reduce((most, reading) => Math.max(most, value(reading)), Number.NEGATIVE_INFINITY);
}

/** The index and the cache are left out: they have their own limits, and on a slow machine a restarted node is still filling them. */
function growthOf(readings: readonly Reading[]): number {
  const second = readings.filter(({ progress }) => progress >= 1 / 3 && progress < 2 / 3);
  const last = readings.filter(({ progress }) => progress >= 2 / 3);
  if (second.length === 0 || last.length === 0) return Number.NaN;
  const uncached = ({ residentBytes, parts }: Reading): number => residentBytes - (parts['index'] ?? 0) - (parts['cache'] ?? 0);
  return (median(last.map(uncached)) - median(second.map(uncached))) / median(second.map(({ residentBytes }) => residentBytes));
}

export const percent = (share: number): string => `${(share * 100).toFixed(1)}%`;
export const mebibytes = (bytes: number): string => `${(bytes / MIB).toFixed(0)} MiB`;

export type Check = { readonly name: string; readonly value: string; readonly bound: string; readonly holds: boolean };

/** Each figure is that of the worst node, except the fill. */
export function evaluate(readings: readonly Reading[], memoryBytes: number): readonly Check[] {
  const atMost = (name: string, value: number, bound: number, format = percent): Check => ({
    name,
    value: format(value),
    bound: `at most ${format(bound)}`,
    holds: Number.isFinite(value) && value <= bound,
  });
  const peak = (field: 'dataPlaneBytes' | 'peakResidentBytes' | 'unexplained' | 'fill'): number => largest(readings, (one) => one[field]);
  const growths = Array.from(Map.groupBy(readings, ({ node }) => node).values(), growthOf);
  const fill = peak('fill');
  return [
    atMost('Peak data plane memory, of io.memory', peak('dataPlaneBytes') / memoryBytes, 1),
    atMost('Peak resident memory', peak('peakResidentBytes'), memoryBytes + POD_OVERHEAD_BYTES, mebibytes),
    atMost('Growth, last third over second third', Math.max(...growths), MAX_GROWTH),
    atMost('Resident memory that metrics do not explain', peak('unexplained'), MAX_UNEXPLAINED),
    { name: 'Peak fill of index and cache', value: percent(fill), bound: `at least ${percent(MIN_FILL)}`, holds: fill >= MIN_FILL },
  ];
}

export function formatChecks(checks: readonly Check[]): string {
  return checks
    .map(({ name, value, bound, holds }) => `${name.padEnd(44)}${value.padStart(8)}  ${bound.padEnd(17)}${holds ? 'ok' : 'FAILED'}`)
    .join('\n');
}

/** The reading with the most data plane memory, by part. */
export function formatPeak(readings: readonly Reading[]): string {
  const peakBytes = largest(readings, ({ dataPlaneBytes }) => dataPlaneBytes);
  const parts = Object.entries(readings.find(({ dataPlaneBytes }) => dataPlaneBytes === peakBytes)?.parts ?? {});
  return `${parts.map(([part, bytes]) => `${part} ${(bytes / MIB).toFixed(0)}`).join(', ')} MiB`;
}
