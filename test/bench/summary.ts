/** Combines the independent runs of `npm run bench`, or its rounds, into medians and ranges. Pure. */
import { median } from './median.ts';
import { type Column, formatRatio, markdownTable, type Row, ratioOf, time, totalRatioOf } from './table.ts';
import type { Workload } from './workloads.ts';

export type Spread = { readonly median: number; readonly min: number; readonly max: number };

/** What the medians and ranges are of. */
export type Samples = 'runs' | 'rounds';

export type Summary = {
  readonly workload: Workload;
  /** The runs or rounds in which the row had no failure. Only they count. */
  readonly runs: number;
  /** Each ratio is from one of them, because the machine's speed drifts. So their median need not be the ratio of the median times. */
  readonly ratio: Spread | undefined;
  readonly totalRatio: Spread | undefined;
  readonly oursUs: Spread | undefined;
  readonly peerUs: Spread | undefined;
};

export function spreadOf(values: readonly number[]): Spread | undefined {
  return values.length === 0 ? undefined : { median: median(values), min: Math.min(...values), max: Math.max(...values) };
}

/** A row for each round, in which the stores ran one right after the other. */
export function splitRounds(rows: readonly Row[]): readonly Row[] {
  return rows.flatMap(({ rounds = [], ...row }) => (rounds.length === 0 ? [row] : rounds.map((round) => ({ ...row, ...round }))));
}

/** `rows`: those of all runs. */
export function summarize(rows: readonly Row[]): readonly Summary[] {
  const workloads = new Map(rows.map(({ workload }) => [workload.work, workload]));
  return Array.from(workloads.values(), (workload) => {
    const passed = rows.filter((row) => row.workload.work === workload.work && row.failures.length === 0);
    const spread = (figure: (row: Row) => number | undefined): Spread | undefined => spreadOf(passed.flatMap((row) => figure(row) ?? []));
    return {
      workload,
      runs: passed.length,
      ratio: spread(ratioOf),
      totalRatio: spread(totalRatioOf),
      oursUs: spread(({ ours }) => ours?.processorUs),
      peerUs: spread(({ peer }) => peer?.processorUs),
    };
  });
}

/** For example `2.0 x (1.8 to 2.3)`. */
export function formatSpread(ratio: Spread | undefined): string {
  if (ratio === undefined || ratio.min === ratio.max) return formatRatio(ratio?.median);
  return `${formatRatio(ratio.median)} (${formatRatio(ratio.min, '')} to ${formatRatio(ratio.max, '')})`;
}

const COLUMNS: readonly Column<Summary>[] = [
  ['Workload', 0, ({ workload }) => workload.work],
  ['Ratio (range)', 0, ({ ratio }) => formatSpread(ratio)],
  ["With the client's time", 0, ({ totalRatio }) => formatSpread(totalRatio)],
  ['CPU per', 0, ({ workload }) => workload.unit],
  ['OpenLake', 0, ({ oursUs }) => time(oursUs?.median)],
  ['MinIO', 0, ({ peerUs }) => time(peerUs?.median)],
];

export function formatSummary(summaries: readonly Summary[], samples: Samples = 'runs'): string {
  return markdownTable([...COLUMNS, [samples === 'runs' ? 'Runs' : 'Rounds', 0, ({ runs }) => String(runs)]], summaries);
}
