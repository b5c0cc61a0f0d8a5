/** The table of `npm run bench:kv-cache`. */
import { MIB } from '../loads.ts';
import { median } from '../median.ts';
import { LABELS, type Row, type Sample, type Samples } from './samples.ts';

const ROWS: readonly Row[] = ['computed', 'miss', 'prefix', 'openlake', 'lmcache'];
const HEADER = ['', 'median (range) in ms', 'of computed', 'samples', 'cached tokens', 'GETs', 'MiB read'];

function medianAndRange(values: readonly number[], digits: number): string {
  return `${median(values).toFixed(digits)} (${Math.min(...values).toFixed(digits)} to ${Math.max(...values).toFixed(digits)})`;
}

function pairRatios(one: readonly Sample[], other: readonly Sample[]): readonly number[] {
  return one.map(({ seconds }, index) => seconds / (other[index]?.seconds ?? Number.NaN));
}

export function formatReport(samples: Samples): string {
  const middle = (row: Row, figure: keyof Sample): number => median(samples[row].map((sample) => sample[figure]));
  const rows = ROWS.map((row) => {
    const timesMs = samples[row].map(({ seconds }) => seconds * 1000);
    return [
      LABELS[row],
      medianAndRange(timesMs, 0),
      (middle(row, 'seconds') / middle('computed', 'seconds')).toFixed(3),
      String(timesMs.length),
      String(middle(row, 'cachedTokens')),
      String(middle(row, 'reads')),
      (middle(row, 'readBytes') / MIB).toFixed(1),
    ];
  });
  const table = [HEADER, ...rows];
  const widths = HEADER.map((_, column) => Math.max(...table.map((cells) => cells[column]?.length ?? 0)));
  const padded = table.map((cells) => cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)));
  return [
    ...padded.map((cells) => cells.join('   ').trimEnd()),
    '',
    'Ratios of neighboring samples, median (range):',
    `  the connector's load to LMCache's   ${medianAndRange(pairRatios(samples.openlake, samples.lmcache), 3)}`,
    `  a miss to no connector              ${medianAndRange(pairRatios(samples.miss, samples.computed), 3)}`,
    '',
    "A CPU's slow prefill flatters every cache: a GPU computes a prompt much sooner.",
  ].join('\n');
}
