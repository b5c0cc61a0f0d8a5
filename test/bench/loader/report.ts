/** The tables of `npm run bench:loader`, and its goals. */

/** Of one round, or the medians of several. */
export type Times = { readonly wallSeconds: number; readonly clientSeconds: number; readonly serverSeconds: number };

export type Contender = { readonly name: string; readonly times: Times };

export type Goal = {
  readonly figure: keyof Times;
  /** How many times the peer's figure must be ours. */
  readonly factor: number;
  /** If absent, the peer with the lowest figure. */
  readonly peer?: string;
};

/** The ratios and goals refer to the first contender. */
export type Comparison = { readonly title: string; readonly contenders: readonly Contender[]; readonly goals: readonly Goal[] };

const FIGURES = ['wallSeconds', 'clientSeconds', 'serverSeconds'] as const;
const LABELS = { wallSeconds: 'elapsed time', clientSeconds: 'client CPU', serverSeconds: 'server CPU' } as const;
const COLUMN = 24;

function formatGoal({ figure, factor, peer }: Goal, ours: Times, peers: readonly Contender[]): string {
  const [best] = peers.filter(({ name }) => peer === undefined || name === peer).toSorted((a, b) => a.times[figure] - b.times[figure]);
  if (best === undefined) return `goal for ${LABELS[figure]}: not measured`;
  const ratio = best.times[figure] / ours[figure];
  const verdict = ratio >= factor ? 'met' : 'MISSED';
  return `goal for ${LABELS[figure]}: ${best.name} takes ${ratio.toFixed(2)} x, at least ${factor} x: ${verdict}`;
}

export function formatComparison({ title, contenders, goals }: Comparison): string {
  const [ours, ...peers] = contenders;
  if (ours === undefined) return title;
  const rows = contenders.map(({ name, times }) => [
    name,
    ...FIGURES.map((figure) => `${times[figure].toFixed(3)} s (${(times[figure] / ours.times[figure]).toFixed(2)} x)`),
  ]);
  const table = [['', ...FIGURES.map((figure) => LABELS[figure])], ...rows].map((cells) => cells.map((cell) => cell.padEnd(COLUMN)));
  return [title, ...table.map((cells) => cells.join('').trimEnd()), ...goals.map((goal) => formatGoal(goal, ours.times, peers))].join('\n');
}
