/** Compares OpenLake with the build of `--addon`. Ratios are of neighboring rounds, because the machine's speed drifts. Pure. */
import type { Figures } from './measure.ts';
import { splitRounds, spreadOf } from './summary.ts';
import { type Column, markdownTable, type Row, time } from './table.ts';
import type { Workload } from './workloads.ts';

type Pair = { readonly ours: Figures; readonly other: Figures };
type Comparison = { readonly workload: Workload; readonly pairs: readonly Pair[] };

function ratios({ pairs }: Comparison, figure: keyof Figures): string {
  const all = pairs.map(({ ours, other }) => (ours[figure] ?? Number.NaN) / (other[figure] ?? Number.NaN));
  const spread = spreadOf(all.filter(Number.isFinite));
  if (spread === undefined) return '-';
  const range = spread.min === spread.max ? '' : ` (${spread.min.toFixed(2)} to ${spread.max.toFixed(2)})`;
  return `${spread.median.toFixed(2)} x${range}`;
}

function serverTime({ pairs }: Comparison, side: keyof Pair): string {
  return time(spreadOf(pairs.map((pair) => pair[side].processorUs))?.median);
}

const COLUMNS: readonly Column<Comparison>[] = [
  ['Relative to the other build', 0, ({ workload }) => workload.work],
  ['Server CPU time (range)', 0, (row) => ratios(row, 'processorUs')],
  ['Client CPU time', 0, (row) => ratios(row, 'clientUs')],
  ['Throughput', 0, (row) => ratios(row, 'perSecond')],
  ['CPU per', 0, ({ workload }) => workload.unit],
  ['This build', 0, (row) => serverTime(row, 'ours')],
  ['Other build', 0, (row) => serverTime(row, 'other')],
  ['Rounds', 0, ({ pairs }) => String(pairs.length)],
];

/** `rows`: those of all runs. Empty if none was compared. */
export function formatOtherBuild(rows: readonly Row[]): string {
  const byName = Map.groupBy(rows, ({ workload }) => workload.work);
  const comparisons = [...byName.values()].flatMap((own) => {
    const pairs = splitRounds(own).flatMap(({ ours, other }) => (ours && other ? [{ ours, other }] : []));
    return own[0] === undefined || pairs.length === 0 ? [] : [{ workload: own[0].workload, pairs }];
  });
  return comparisons.length === 0 ? '' : markdownTable(COLUMNS, comparisons);
}
