/** Which rows of `npm run bench` a command line selects. Pure. */
import { headlineRows } from './headline.ts';
import { hasShortRounds, type Scale, TABLES, type Workload, workloads } from './workloads.ts';

export type Selection = {
  /** Selects among the rows of the README. Those with the same setup share a cluster, whatever their table. */
  readonly headline: boolean;
  /** Tables, names of rows, or parts of names. Empty: all tables but `extra`. */
  readonly only: readonly string[];
  readonly oneNode: boolean;
  readonly withoutSha: boolean;
};

function matching(all: readonly Workload[], text: string): readonly Workload[] {
  const exact = all.filter(({ work, table }) => work === text || table === text);
  const found = exact.length > 0 ? exact : all.filter(({ work }) => work.includes(text));
  if (found.length === 0) throw new Error(`--only is '${text}': expected ${TABLES.join(', ')}, or a part of a name in --list`);
  return found;
}

export function selectWorkloads(scale: Scale, { headline, only, oneNode, withoutSha }: Selection): readonly Workload[] {
  const all = headline ? headlineRows(scale) : workloads(scale);
  const wanted = new Set(only.length > 0 ? only.flatMap((text) => matching(all, text)) : all.filter(({ table }) => table !== 'extra'));
  const rows = all.filter((row) => wanted.has(row));
  const repeated = rows
    .filter((row) => withoutSha && row.unit === 'MiB' && !hasShortRounds(row) && row.table !== 'client')
    .map((row): Workload => ({ ...row, work: `${row.work}, no SHA`, table: 'extra', setup: { ...row.setup, sha: false } }));
  if (!oneNode) return [...rows, ...repeated];
  return [...rows.filter(({ nodeDown }) => nodeDown !== true), ...repeated].map((row) => ({
    ...row,
    setup: { ...row.setup, nodes: 1, drivesPerNode: row.setup.nodes * row.setup.drivesPerNode },
  }));
}
