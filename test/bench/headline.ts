/** The rows of `npm run bench -- --headline`, and their tables as the README and docs/performance.md have them. Pure. */
import { formatSpread, type Summary } from './summary.ts';
import { type Column, markdownTable, time } from './table.ts';
import { type Scale, type Workload, workloads } from './workloads.ts';

/** The heading of each cluster, and what ends the names of its rows. */
const SHAPES = [
  ['12 + 4 with TLS', ', 12 + 4, TLS'],
  ['12 + 4', ', 12 + 4'],
  ['2 + 2', ''],
] as const;

/** The name of each load in the tables, and what begins the names of its rows. */
const LOADS = [
  ['Python client, read', 'Read'],
  ['Python client, write', 'Write'],
  ['Python client, 4 KiB in batches', 'Read 4 KiB in batches'],
  ['Range of 4 KiB', 'Range 4 KiB'],
  ['GET 4 KiB', 'GET 4 KiB'],
  ['PUT 4 KiB', 'PUT 4 KiB'],
  ['GET 16 MiB', 'GET 16 MiB'],
  ['PUT 16 MiB, unsigned', 'PUT 16 MiB, unsigned'],
] as const;
type NamedLoad = (typeof LOADS)[number];

/** Leaves out what takes MinIO long and changes no figure: a second object that no cache holds either, and batches, which it lacks. */
function shortened(row: Workload): Workload {
  if (row.client !== 'python') return row;
  return row.unit === 'MiB' ? { ...row, objects: 1 } : { ...row, withoutPeer: true };
}

/** Cluster by cluster. */
export function headlineRows(scale: Scale): readonly Workload[] {
  const all = workloads(scale);
  const names = SHAPES.flatMap(([, suffix]) => LOADS.map(([, name]) => `${name}${suffix}`));
  return names.flatMap((name) => all.filter(({ work }) => work === name)).map(shortened);
}

function serverTimes({ workload, oursUs, peerUs }: Summary): string | undefined {
  const ours = oursUs && `${time(oursUs.median)}${workload.unit === 'MiB' ? '/MiB' : ''}`;
  return ours && peerUs ? `${ours} (${time(peerUs.median)})` : ours;
}

/** Omits the loads without a figure, and the whole table if that is all of them. */
function byShape(summaries: readonly Summary[], title: string, figure: (row: Summary) => string | undefined): readonly string[] {
  const cell = ([, name]: NamedLoad, suffix: string): string | undefined => {
    const row = summaries.find(({ workload }) => workload.work === `${name}${suffix}`);
    return row && figure(row);
  };
  const loads = LOADS.filter((load) => SHAPES.some(([, suffix]) => cell(load, suffix) !== undefined));
  const shapes = SHAPES.map(([heading, suffix]): Column<NamedLoad> => [heading, 0, (load) => cell(load, suffix) ?? '-']);
  return loads.length === 0 ? [] : [markdownTable([[title, 0, ([label]) => label], ...shapes], loads)];
}

export function formatHeadline(summaries: readonly Summary[]): string {
  return [
    ...byShape(summaries, 'Ratio to MinIO', ({ ratio }) => ratio && formatSpread(ratio)),
    ...byShape(summaries, "With the client's CPU time", ({ totalRatio }) => totalRatio && formatSpread(totalRatio)),
    ...byShape(summaries, "Server CPU time (MinIO's)", serverTimes),
  ].join('\n\n');
}
