/**
 * The format of cluster version 3. Entities are stored in pages of bounded size. The root is a write-ahead log in front of them: replacing it
 * commits a change, and a checkpoint later writes the pages and lets the log be truncated.
 */
import type { EntityOf, Kind } from '../identities.ts';
import { IdentitiesFullError } from './capacity.ts';
import { MAX_SETTING_BYTES, type Place, pack, unpack } from './hidden-settings.ts';
import type { Task } from './tasks.ts';

/** The root takes the place of the legacy document, so that one write completes the migration. */
export const ROOT: Place = { bucket: 'identities', setting: 'identities' };

/** As Base64 this begins a deflate block of the reserved type 3. So no legacy document begins with it. */
const MAGIC = '/v3/';

/** An entity as the change `change` left it. `bytes`: the length of its JSON. */
export type Row = { readonly kind: Kind; readonly entity: EntityOf<Kind>; readonly change: number; readonly bytes: number };

/** Without a row, the entity was deleted or moved to another page. */
export type LogEntry = { readonly change: number; readonly page: number; readonly id: string; readonly row?: Row };

export type Root = {
  readonly change: number;
  /** For each page, the last change to it that is no longer in the log. The stored page is at least that recent. */
  readonly pages: readonly number[];
  readonly log: readonly LogEntry[];
  readonly tasks: readonly Task[];
  /** The last write of each recent writer, the oldest first (root-writer.ts). */
  readonly receipts?: readonly { readonly writer: string; readonly write: number; readonly change: number }[];
};

/** The rows of a page after the change `change`. A stored page only ever advances. */
export type StoredPage = { readonly change: number; readonly rows: readonly Row[] };

export function placeOfPage(page: number): Place {
  return { bucket: `identities.${page}`, setting: 'page' };
}

export function isRoot(text: string): boolean {
  return text.startsWith(MAGIC);
}

/** Throws IdentitiesFullError for a single change that is too large. An entity may not grow so far that the next change of it has no room. */
export function encodeRoot(root: Root, { isGrowth = false } = {}): string {
  const text = MAGIC + pack(root);
  const limitBytes = isGrowth ? 0.75 * MAX_SETTING_BYTES : MAX_SETTING_BYTES;
  if (text.length > limitBytes) throw new IdentitiesFullError(text.length, limitBytes);
  return text;
}

export function decodeRoot(text: string): Root {
  return unpack(text.slice(MAGIC.length)) as Root;
}

/** The change comes first, so that a checkpoint can compare it without inflating the rows. */
export function encodePage({ change, rows }: StoredPage): string {
  return `${change} ${pack(rows)}`;
}

export function changeOfPage(text: string): number {
  return Number.parseInt(text, 10);
}

export function decodePage(text: string): StoredPage {
  return { change: changeOfPage(text), rows: unpack(text.slice(text.indexOf(' ') + 1)) as readonly Row[] };
}

/** A log of this size is due for a checkpoint. */
const CHECKPOINT_BYTES = 12 << 10;
/** This much survives truncation, so that a node that is a few changes behind reads no page. */
const RETAINED_BYTES = 4 << 10;
const ENTRY_OVERHEAD_BYTES = 120;

/** The number of entries that precede the last `bytes` of the log. */
function entriesBeyond(log: readonly LogEntry[], bytes: number): number {
  let sum = 0;
  const isBeyond = ({ row }: LogEntry): boolean => {
    sum += ENTRY_OVERHEAD_BYTES + (row?.bytes ?? 0);
    return sum > bytes;
  };
  return log.findLastIndex(isBeyond) + 1;
}

/** `checkpoint`: the pages are known to include all changes up to this one. */
export function needsCheckpoint(root: Root, checkpoint: number): boolean {
  return entriesBeyond(truncated(root, checkpoint).log, CHECKPOINT_BYTES) > 0;
}

export function truncated(root: Root, checkpoint: number): Root {
  const dropped = root.log.slice(0, entriesBeyond(root.log, RETAINED_BYTES)).filter(({ change }) => change <= checkpoint);
  if (dropped.length === 0) return root;
  const pages = [...root.pages];
  for (const { page, change } of dropped) pages[page] = change;
  return { ...root, pages, log: root.log.slice(dropped.length) };
}
