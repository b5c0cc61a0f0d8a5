/** The tables of `npm run bench:loader`. */

/** Of one round, or the medians of several. */
export type Times = {
  readonly wallSeconds: number;
  readonly clientSeconds: number;
  readonly serverSeconds: number;
  /** The largest growth of the client's resident set, for steps that measure it. */
  readonly memoryMib?: number;
};

export type Contender = { readonly name: string; readonly times: Times };

/** The ratios refer to the first contender. */
export type Comparison = { readonly title: string; readonly contenders: readonly Contender[] };

const FIGURES = ['wallSeconds', 'clientSeconds', 'serverSeconds'] as const;
const LABELS = { wallSeconds: 'elapsed time', clientSeconds: 'client CPU', serverSeconds: 'server CPU' } as const;
const COLUMN = 24;

export function formatComparison({ title, contenders }: Comparison): string {
  const [ours] = contenders;
  if (ours === undefined) return title;
  const rows = contenders.map(({ name, times }) => [
    name,
    ...FIGURES.map((figure) => `${times[figure].toFixed(3)} s (${(times[figure] / ours.times[figure]).toFixed(2)} x)`),
    times.memoryMib === undefined ? '' : `${times.memoryMib.toFixed(0)} MiB`,
  ]);
  const header = ['', ...FIGURES.map((figure) => LABELS[figure]), ours.times.memoryMib === undefined ? '' : 'peak memory'];
  const table = [header, ...rows].map((cells) => cells.map((cell) => cell.padEnd(COLUMN)));
  return [title, ...table.map((cells) => cells.join('').trimEnd())].join('\n');
}
