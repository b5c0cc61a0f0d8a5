/** Formats the rows of `npm run bench`: as lines of fixed width, which can be printed one at a time, and as Markdown. Pure. */
import { type Floor, totalUs } from './floor-model.ts';
import type { Figures } from './measure.ts';
import { TABLES, type Workload } from './workloads.ts';

/** Figures are undefined if they were not requested or have failed. */
export type Row = {
  readonly workload: Workload;
  readonly ours: Figures | undefined;
  readonly peer: Figures | undefined;
  /** The build of `--addon`. */
  readonly other: Figures | undefined;
  /** What the figures above are the medians of. */
  readonly rounds?: readonly Pick<Row, 'ours' | 'peer' | 'other'>[];
  /** The row that it is compared with, measured again between its own rounds. */
  readonly base?: Figures;
  readonly floor: Floor | undefined;
  readonly failures: readonly string[];
};

/** Three significant digits, or all digits before the point. */
function digits(value: number): string {
  return value >= 99.95 ? Math.round(value).toLocaleString('en-US') : value.toFixed(value >= 9.995 ? 1 : 2);
}

export function time(microseconds: number | undefined): string {
  if (microseconds === undefined || Number.isNaN(microseconds)) return '-';
  return microseconds < 999.5 ? `${digits(microseconds)} us` : `${digits(microseconds / 1000)} ms`;
}

/** Work per CPU second, relative to MinIO. */
export function ratioOf({ ours, peer }: Row): number | undefined {
  return ours && peer && peer.processorUs / ours.processorUs;
}

/** The same with the client's CPU time added on both sides. */
export function totalRatioOf({ ours, peer }: Row): number | undefined {
  if (ours?.clientUs === undefined || peer?.clientUs === undefined) return undefined;
  return (peer.processorUs + peer.clientUs) / (ours.processorUs + ours.clientUs);
}

/** Rounds down, so that it never overstates. */
export function formatRatio(ratio: number | undefined, suffix = ' x'): string {
  return ratio === undefined ? '-' : `${(Math.floor(ratio * 10 + 1e-9) / 10).toFixed(1)}${suffix}`;
}

export type Column<T = Row> = readonly [heading: string, width: number, cell: (row: T) => string];

const NAME: Column = ['Workload', 34, ({ workload }) => workload.work];
const CONCURRENCY: Column = ['c', 3, ({ workload }) => String(workload.concurrency)];
const UNIT: Column = ['CPU per', 7, ({ workload }) => workload.unit];
const FLOOR: Column = ['Floor', 7, ({ floor }) => time(floor && totalUs(floor))];
const CPU: readonly Column[] = [
  UNIT,
  ['OpenLake', 8, ({ ours }) => time(ours?.processorUs)],
  ['MinIO', 7, ({ peer }) => time(peer?.processorUs)],
  ['Ratio', 6, (row) => formatRatio(ratioOf(row))],
  FLOOR,
];

function speed(side: 'ours' | 'peer' | 'base', heading: string): readonly [Column, Column, Column] {
  const rate = ({ workload, [side]: figures }: Row): string =>
    figures === undefined ? '-' : `${digits(figures.perSecond)}${workload.unit === 'MiB' ? ' MiB' : ''}/s`;
  return [
    [heading, 12, rate],
    ['p50', 8, (row) => time(row[side]?.p50Us)],
    ['p99', 8, (row) => time(row[side]?.p99Us)],
  ];
}

const COLUMNS = [NAME, CONCURRENCY, ...CPU, ...speed('ours', 'Throughput'), ...speed('peer', 'MinIO')];
const CLIENT_COLUMNS: readonly Column[] = [
  NAME,
  ['Sent', 7, ({ workload }) => workload.sent ?? '-'],
  UNIT,
  ['Servers', 8, ({ ours }) => time(ours?.processorUs)],
  ['MinIO', 7, ({ peer }) => time(peer?.processorUs)],
  ['Ratio', 6, (row) => formatRatio(ratioOf(row))],
  FLOOR,
  ['Client', 7, ({ ours }) => time(ours?.clientUs)],
  ['With MinIO', 10, ({ peer }) => time(peer?.clientUs)],
  ['Both', 6, (row) => formatRatio(totalRatioOf(row))],
  speed('ours', 'Throughput')[0],
  speed('peer', 'MinIO')[0],
  ['Elapsed', 8, ({ ours }) => time(ours?.p50Us)],
  ['MinIO', 8, ({ peer }) => time(peer?.p50Us)],
];
const LINKED_COLUMNS: readonly Column[] = [
  NAME,
  UNIT,
  ['OpenLake', 8, ({ ours }) => time(ours?.processorUs)],
  ['Baseline', 8, ({ base }) => time(base?.processorUs)],
  speed('ours', 'Throughput')[0],
  speed('base', 'Baseline')[0],
];
const OWN_COLUMNS: Partial<Record<Workload['table'], readonly Column[]>> = { client: CLIENT_COLUMNS, linked: LINKED_COLUMNS };
const columnsOf = (table: Workload['table']): readonly Column[] => OWN_COLUMNS[table] ?? COLUMNS;
const FLOOR_COLUMNS: readonly Column[] = [
  NAME,
  UNIT,
  ['Client', 0, ({ floor }) => time(floor?.clientUs)],
  ['Between nodes', 0, ({ floor }) => time(floor?.peersUs)],
  ['Drives', 0, ({ floor }) => time(floor?.drivesUs)],
  ['Digests', 0, ({ floor }) => time(floor?.digestsUs)],
  FLOOR,
  ['OpenLake / floor', 0, ({ ours, floor }) => (ours && floor ? `${(ours.processorUs / totalUs(floor)).toFixed(1)} x` : '-')],
  ['Ratio at the floor', 0, ({ peer, floor }) => formatRatio(peer && floor && peer.processorUs / totalUs(floor))],
];

const FIGURE_NAMES = { processorUs: 'CPU time', p99Us: 'p99', perSecond: 'throughput' } as const;

function times(figures: Figures, base: Figures, figure: keyof typeof FIGURE_NAMES = 'processorUs'): string {
  return `${(figures[figure] / base[figure]).toFixed(2)} x the ${FIGURE_NAMES[figure]} of`;
}

/** The comparisons that have no column, and failures. */
function notes(row: Row, all: readonly Row[]): readonly string[] {
  const { workload, ours, other } = row;
  const plain = row.base ?? all.find((candidate) => candidate.workload.work === workload.relativeTo)?.ours;
  return [
    ...(ours && plain ? [`${times(ours, plain, workload.relativeFigure)} ${workload.relativeTo}`] : []),
    ...(ours && other && workload.beside === undefined
      ? [`${times(ours, other)} the other build (${time(other.processorUs)}, p99 ${time(other.p99Us)})`]
      : []),
    ...row.failures.map((failure) => `failed: ${failure.replaceAll(/\s+/g, ' ')}`),
  ];
}

function line(table: Workload['table'], cell: (column: Column) => string): string {
  return columnsOf(table)
    .map((column) => (column === NAME ? cell(column).padEnd(column[1]) : cell(column).padStart(column[1])))
    .join('  ');
}

export function formatHeader(table: Workload['table']): string {
  return line(table, ([heading]) => heading);
}

/** A row below its table's header, and its notes. `all`: the rows so far. */
export function formatRow(row: Row, all: readonly Row[]): string {
  return [line(row.workload.table, (column) => column[2](row)), ...notes(row, all).map((note) => `  ${note}`)].join('\n');
}

export function markdownTable<T>(columns: readonly Column<T>[], rows: readonly T[]): string {
  const cells = [
    columns.map(([heading]) => heading),
    columns.map(() => '---'),
    ...rows.map((row) => columns.map((column) => column[2](row))),
  ];
  return cells.map((own) => `| ${own.join(' | ')} |`).join('\n');
}

const TITLES = {
  client: 'The Python client',
  main: 'Other clients',
  production: 'Other clients, 12 + 4 on eight servers',
  further: 'Further workloads',
  protection: 'Encryption at rest and policies',
  cache: 'Cache buckets',
  linked: 'Linked buckets',
  extra: 'Additional workloads',
} as const;

/** `conditions`: a paragraph about the machine and the run. */
export function formatMarkdown(rows: readonly Row[], conditions: string): string {
  const sections = TABLES.flatMap((table) => {
    const own = rows.filter(({ workload }) => workload.table === table);
    if (own.length === 0) return [];
    const list = own.flatMap((row) => notes(row, rows).map((note) => `- ${row.workload.work}: ${note}`));
    return [`### ${TITLES[table]}`, markdownTable(columnsOf(table), own), ...(list.length > 0 ? [list.join('\n')] : [])];
  });
  const floors = rows.filter(({ floor }) => floor !== undefined);
  return `${[conditions, ...sections, ...(floors.length > 0 ? ['### Floors', markdownTable(FLOOR_COLUMNS, floors)] : [])].join('\n\n')}\n`;
}
