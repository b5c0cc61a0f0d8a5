/** The orders of a folder. S3 lists only by ascending name, so every other order needs all of the folder. */
import type { Entry } from './listing.ts';

export const COLUMNS = ['name', 'size', 'modified'] as const;
export type Column = (typeof COLUMNS)[number];
/** With a minus, descending. */
export type Order = Column | `-${Column}`;
export const LISTED_ORDER = 'name';

export function readOrder(text: string): Order {
  return COLUMNS.flatMap((column) => [column, `-${column}` as const]).find((order) => order === text) ?? LISTED_ORDER;
}

/** The order after a click on a column. The largest and the newest come first. */
export function nextOrder(order: Order, column: Column): Order {
  const [first, second]: readonly [Order, Order] = column === 'name' ? [column, `-${column}`] : [`-${column}`, column];
  return order === first ? second : first;
}

const byName = (one: Entry, other: Entry): number => Number(one.key > other.key) - Number(one.key < other.key);

/** Folders and delete markers lack values, and come last in either direction. Equal values stay in the order of their names. */
export function sortEntries<One extends Entry>(entries: readonly One[], order: Order): One[] {
  const sign = order.startsWith('-') ? -1 : 1;
  if (order.endsWith('name')) {
    return entries.toSorted((one, other) => Number(other.kind === 'folder') - Number(one.kind === 'folder') || sign * byName(one, other));
  }
  const valueIn = ({ sizeBytes, modified }: Entry): number | undefined => (order.endsWith('size') ? sizeBytes : modified?.getTime());
  return entries.toSorted((one, other) => {
    const [left, right] = [valueIn(one), valueIn(other)];
    return Number(left === undefined) - Number(right === undefined) || sign * ((left ?? 0) - (right ?? 0)) || byName(one, other);
  });
}
