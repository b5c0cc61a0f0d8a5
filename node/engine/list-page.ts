/**
 * Reads a page of a list out of the one buffer in which it crosses from the data plane. Its writer is
 * `native/addon/src/list_page.rs`. All numbers are little-endian.
 *
 *     row count u32 | prefix count u32 | next offset u32 | next length u32 (0xffffffff: there is no next page)
 *     each row, 45 bytes:   key offset u32 | key length u16 | etag parts u16 | size u64 | last modified ms u64 | etag 16 bytes |
 *                           checksum u8 (0: none, else its index among the algorithms below, from 1) | checksum is composite u8 |
 *                           storage class length u8 (0: STANDARD); it follows the key |
 *                           initiator length u16 (0: none); it follows the storage class
 *     each prefix, 8 bytes: offset u32 | length u32
 *     bytes of all names; offsets count from here
 */

/** In the order of `Algorithm::ALL` of native/checksum. */
export const CHECKSUM_ALGORITHMS = [
  'CRC32',
  'CRC32C',
  'CRC64NVME',
  'MD5',
  'SHA1',
  'SHA256',
  'SHA512',
  'XXHASH128',
  'XXHASH3',
  'XXHASH64',
] as const;
export type ChecksumAlgorithm = (typeof CHECKSUM_ALGORITHMS)[number];
/** The checksum type of a multipart object: over the parts' checksums, or over all bytes. */
export type ChecksumType = 'COMPOSITE' | 'FULL_OBJECT';
/** Which checksum an object carries, or an upload was created with. */
export type ChecksumKind = { readonly algorithm: ChecksumAlgorithm; readonly type: ChecksumType };

export type ListRow = {
  readonly key: string;
  readonly size: number;
  /** Hex, with `-N` behind it for multipart objects; without quotes. */
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly checksum?: ChecksumKind | undefined;
  /** Undefined: STANDARD. */
  readonly storageClass?: string | undefined;
  /** Only of a multipart upload that the root user did not initiate. */
  readonly initiator?: string | undefined;
};

/** Rows and common prefixes, each in byte order. */
export type ListPage = {
  readonly rows: readonly ListRow[];
  readonly prefixes: readonly string[];
  /** Where the next page starts (exclusive); undefined at the end. */
  readonly next: Buffer | undefined;
};

const HEADER_BYTES = 16;
const ROW_BYTES = 45;
/** Where a row has its ETag, and the hex digits of one. */
const ETAG_AT = 24;
const CHECKSUM_AT = 40;
const CLASS_LENGTH_AT = 42;
const INITIATOR_LENGTH_AT = 43;
const ETAG_DIGITS = 32;
const PREFIX_BYTES = 8;
const NO_NEXT = 0xffffffff;

/** The page. */
export function readListPage(buffer: Buffer): ListPage {
  const rowCount = buffer.readUInt32LE(0);
  const prefixCount = buffer.readUInt32LE(4);
  const nextOffset = buffer.readUInt32LE(8);
  const nextLength = buffer.readUInt32LE(12);
  const prefixesAt = HEADER_BYTES + rowCount * ROW_BYTES;
  const namesAt = prefixesAt + prefixCount * PREFIX_BYTES;
  // One string of all names and one of all rows, of which slices are taken: a call into the engine for each would cost more than all else.
  const names = buffer.toString('utf8', namesAt);
  const isAscii = names.length === buffer.length - namesAt;
  const name = (offset: number, length: number): string =>
    isAscii ? names.slice(offset, offset + length) : buffer.toString('utf8', namesAt + offset, namesAt + offset + length);
  const digits = buffer.toString('hex', HEADER_BYTES, prefixesAt);
  const rows: ListRow[] = [];
  for (let at = HEADER_BYTES; at < prefixesAt; at += ROW_BYTES) {
    const parts = buffer.readUInt16LE(at + 6);
    const digitsAt = (at + ETAG_AT - HEADER_BYTES) * 2;
    const etag = digits.slice(digitsAt, digitsAt + ETAG_DIGITS);
    const [keyAt, keyLength] = [buffer.readUInt32LE(at), buffer.readUInt16LE(at + 4)];
    const classLength = buffer.readUInt8(at + CLASS_LENGTH_AT);
    const initiatorLength = buffer.readUInt16LE(at + INITIATOR_LENGTH_AT);
    rows.push({
      key: name(keyAt, keyLength),
      size: number64(buffer, at + 8),
      lastModifiedMs: number64(buffer, at + 16),
      etag: parts === 0 ? etag : `${etag}-${parts}`,
      checksum: readKind(buffer, at + CHECKSUM_AT),
      storageClass: classLength === 0 ? undefined : name(keyAt + keyLength, classLength),
      initiator: initiatorLength === 0 ? undefined : name(keyAt + keyLength + classLength, initiatorLength),
    });
  }
  const prefixes: string[] = [];
  for (let at = prefixesAt; at < namesAt; at += PREFIX_BYTES) {
    prefixes.push(name(buffer.readUInt32LE(at), buffer.readUInt32LE(at + 4)));
  }
  const next = nextLength === NO_NEXT ? undefined : Buffer.from(buffer.subarray(namesAt + nextOffset, namesAt + nextOffset + nextLength));
  return { rows, prefixes, next };
}

const KINDS = CHECKSUM_ALGORITHMS.map((algorithm) => [
  { algorithm, type: 'FULL_OBJECT' } as const,
  { algorithm, type: 'COMPOSITE' } as const,
]);

function readKind(buffer: Buffer, offset: number): ChecksumKind | undefined {
  return KINDS[buffer.readUInt8(offset) - 1]?.[buffer.readUInt8(offset + 1)];
}

/** Sizes and times stay far below 2^53. */
function number64(buffer: Buffer, offset: number): number {
  return buffer.readUInt32LE(offset) + buffer.readUInt32LE(offset + 4) * 2 ** 32;
}

/** The kind that a pair of names means; undefined for none. */
export function readChecksumKind([algorithm, type]: readonly string[]): ChecksumKind | undefined {
  return KINDS.flat().find((kind) => kind.algorithm === algorithm && kind.type === type);
}

/** The corresponding headers; none if `kind` is undefined. */
export function checksumKindHeaders(kind: ChecksumKind | undefined): Readonly<Record<string, string>> {
  return kind === undefined ? {} : { 'x-amz-checksum-algorithm': kind.algorithm, 'x-amz-checksum-type': kind.type };
}
