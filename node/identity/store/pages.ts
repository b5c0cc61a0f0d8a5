/** The pages as a node keeps them in memory, and the choice of a page for each entity. Pure. */
import type { Difference } from '../identities.ts';
import { SortedMap } from '../sorted-map.ts';
import { sizeOf } from './capacity.ts';
import type { LogEntry, Row } from './root.ts';

/** New entities fill a page up to this size. */
const FILL_BYTES = 16 << 10;
/** An entity that grows its page beyond this size moves to another one. A larger entity has a page to itself. */
const MAX_PAGE_BYTES = 32 << 10;

/** `rows`: by id. */
export type Page = { readonly rows: SortedMap<Row>; readonly bytes: number };

export const emptyPage: Page = { rows: SortedMap.empty(), bytes: 0 };

export type Layout = {
  readonly pages: readonly Page[];
  /** Page numbers, by id. */
  readonly pageOf: SortedMap<number>;
};

export const emptyLayout: Layout = { pages: [], pageOf: SortedMap.empty() };

export function withRow({ rows, bytes }: Page, id: string, row: Row | undefined): Page {
  const growth = (row?.bytes ?? 0) - (rows.get(id)?.bytes ?? 0);
  return { rows: row === undefined ? rows.without(id) : rows.with(id, row), bytes: bytes + growth };
}

/** The page with exactly these rows. Unchanged ones are shared with `page`. */
export function withRows(page: Page, rows: readonly Row[]): Page {
  const ids = new Set(rows.map(({ entity }) => entity.id));
  let next = page;
  for (const { entity } of page.rows.values()) if (!ids.has(entity.id)) next = withRow(next, entity.id, undefined);
  for (const row of rows) if (page.rows.get(row.entity.id)?.change !== row.change) next = withRow(next, row.entity.id, row);
  return next;
}

/** The log entries of a change, and the sizes of all pages after it. The result depends on nothing but the arguments. */
export function logEntries(
  { pages, pageOf }: Layout,
  differences: readonly Difference[],
  change: number,
): { readonly entries: readonly LogEntry[]; readonly sizes: readonly number[] } {
  const sizes = pages.map(({ bytes }) => bytes);
  const grow = (page: number, bytes: number): void => {
    sizes[page] = (sizes[page] ?? 0) + bytes;
  };
  const choose = (bytes: number, current: number | undefined): number => {
    const fits = (size: number | undefined, limitBytes: number): boolean => size === 0 || (size ?? limitBytes) + bytes <= limitBytes;
    if (current !== undefined && fits(sizes[current], MAX_PAGE_BYTES)) return current;
    const free = sizes.findLastIndex((size) => fits(size, FILL_BYTES));
    return free < 0 ? sizes.length : free;
  };
  const entries: LogEntry[] = [];
  for (const { kind, id, after: entity } of differences) {
    const current = pageOf.get(id);
    if (current !== undefined) grow(current, -(pages[current]?.rows.get(id)?.bytes ?? 0));
    const bytes = sizeOf(entity);
    const page = entity === undefined ? undefined : choose(bytes, current);
    if (current !== undefined && page !== current) entries.push({ change, page: current, id });
    if (entity === undefined || page === undefined) continue;
    grow(page, bytes);
    entries.push({ change, page, id, row: { kind, entity, change, bytes } });
  }
  return { entries, sizes };
}
