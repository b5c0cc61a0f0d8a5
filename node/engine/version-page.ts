/**
 * Reads a page of versions. Its writer is `native/addon/src/version_page.rs`.
 *
 *     page of keys (list-page.ts)
 *     each row, 17 bytes:   flags u8 (1: the newest version, 2: a delete marker, 4: its id is `null`) | id 16 bytes
 *
 * The id of `null` is zeros, except in the last row: there it may be the version marker of the next page.
 */
import { type ListPage, type ListRow, readListPage } from './list-page.ts';

/** Which version of its key a row is. */
export type RowVersion = { readonly id: string; readonly isNewest: boolean; readonly isMarker: boolean };
export type VersionRow = ListRow & { readonly version: RowVersion };
/** `next`: where the next page starts if this one is empty. Otherwise it starts behind the last entry, if there is a next one at all. */
export type VersionPage = Pick<ListPage, 'prefixes' | 'next'> & {
  readonly rows: readonly VersionRow[];
  /** If the page ends with `null` among other versions of its key: a marker that stays valid when that version is removed. */
  readonly nullMarker?: string;
};

const NEWEST = 1;
const MARKER = 2;
const NULL = 4;
const VERSION_BYTES = 17;

/** The page. */
export function readVersionPage(buffer: Buffer): VersionPage {
  const versionsAt = buffer.length - buffer.readUInt32LE(0) * VERSION_BYTES;
  const { rows, prefixes, next } = readListPage(buffer.subarray(0, versionsAt));
  const versionOf = (index: number): RowVersion => {
    const at = versionsAt + index * VERSION_BYTES;
    const flags = buffer.readUInt8(at);
    const id = (flags & NULL) === 0 ? buffer.toString('hex', at + 1, at + VERSION_BYTES) : 'null';
    return { id, isNewest: (flags & NEWEST) !== 0, isMarker: (flags & MARKER) !== 0 };
  };
  const page = { rows: rows.map((row, index) => ({ ...row, version: versionOf(index) })), prefixes, next };
  const lastId = buffer.subarray(1 - VERSION_BYTES);
  const hasMarker = page.rows.at(-1)?.version.id === 'null' && lastId.some((byte) => byte !== 0);
  return hasMarker ? { ...page, nullMarker: lastId.toString('hex') } : page;
}
