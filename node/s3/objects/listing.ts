/** What ListObjects and ListObjectsV2 share: parameters, entries and encoding. */
import type { ListPage, ListRow } from '../../engine/list-page.ts';
import type { ControlRequest } from '../../engine/requests.ts';
import type { RowVersion } from '../../engine/version-page.ts';
import { escapeText, type XmlValue } from '../../xml/writer.ts';
import { invalidArgument } from '../errors.ts';
import type { BucketRequest } from '../operation.ts';
import { isoTime, type S3Service } from '../service.ts';
import { urlEncode } from './url.ts';

/** AWS's page, and ours. */
const PAGE_LIMIT = 1000;
/** For objects without a storage class. */
export const DEFAULT_STORAGE_CLASS = 'STANDARD';
/** No key is longer. */
export const KEY_BYTES = 1024;

/** Query parameters that all lists of objects know. */
export const LIST_PARAMETERS = ['prefix', 'delimiter', 'max-keys', 'encoding-type'] as const;

export type ListParameters = {
  readonly prefix: string;
  /** Empty: no groups. */
  readonly delimiter: string;
  /** 0 to 1000. */
  readonly maxKeys: number;
  /** Encodes names where the client asked for it. */
  readonly encode: (name: string) => string;
  readonly isEncoded: boolean;
};

/** Parameters of a request; `count` is about the one that limits the page. Throws InvalidArgument. */
export function readListParameters(request: ControlRequest, count: Omit<Count, 'limit'> = { name: 'max-keys' }): ListParameters {
  const encoding = request.query.get('encoding-type');
  if (encoding !== undefined && encoding !== 'url') {
    throw invalidArgument('encoding-type', encoding, 'Invalid Encoding Method specified in Request');
  }
  return {
    prefix: request.query.get('prefix') ?? '',
    delimiter: request.query.get('delimiter') ?? '',
    maxKeys: readCount(request, { ...count, limit: PAGE_LIMIT }),
    encode: encoding === 'url' ? urlEncode : (name) => name,
    isEncoded: encoding === 'url',
  };
}

type Count = {
  readonly name: string;
  readonly limit: number;
  /** S3's message for a negative value, if it differs from the usual one. */
  readonly negative?: string;
};

/** A number from 0 to `limit`, which is also the default and the cap. Throws InvalidArgument. */
export function readCount(request: ControlRequest, count: Count): number {
  return readCountText(request.query.get(count.name), count);
}

/** The same for a given text. */
export function readCountText(text: string | undefined, { name, limit, negative }: Count): number {
  if (text === undefined || text === '') return limit;
  if (!/^-?\d{1,10}$/.test(text) || Math.abs(Number(text)) > 2147483647) {
    throw invalidArgument(name, text, `Provided ${name} not an integer or within integer range`);
  }
  if (Number(text) < 0) {
    // Here S3 writes the name of a query parameter in another way.
    const argument = name.startsWith('x-amz-') ? name : name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
    throw invalidArgument(argument, text, negative ?? `Argument ${argument} must be an integer between 0 and 2147483647`);
  }
  return Math.min(Number(text), limit);
}

/** One page after `after` (exclusive). A page of no entries is not truncated, as on AWS, but its bucket must exist. */
export async function readPage(
  request: BucketRequest,
  options: { readonly service: S3Service; readonly parameters: ListParameters; readonly after: string | Buffer },
): Promise<ListPage> {
  const { parameters, after } = options;
  const { primitives } = options.service;
  const { bucket } = request;
  const { prefix, delimiter, maxKeys: limit } = parameters;
  // No key is longer, so nothing can match; but whether the bucket exists still matters.
  if (limit === 0 || Buffer.byteLength(prefix) > KEY_BYTES) {
    await primitives.headBucket(bucket);
    return { rows: [], prefixes: [], next: undefined };
  }
  return await primitives.listObjects({ bucket, prefix, delimiter, after: Buffer.from(after), limit });
}

/**
 * The same for lists that continue after the last name of a page. Among deleted keys, a page may end before its first entry; the next one
 * is then read immediately, because the client would have no marker.
 */
export async function readPageBehind(
  marker: string,
  request: BucketRequest,
  options: { readonly service: S3Service; readonly parameters: ListParameters },
): Promise<{ readonly page: ListPage; readonly next: string | undefined }> {
  let page = await readPage(request, { ...options, after: placeBehind(marker, options.parameters) });
  while (page.next !== undefined && lastName(page) === undefined) page = await readPage(request, { ...options, after: page.next });
  return { page, next: page.next === undefined ? undefined : lastName(page) };
}

/** Where the page after a marker starts. A common prefix that contains the marker is skipped, because it does not sort after it. */
export function placeBehind(marker: string, { prefix, delimiter }: ListParameters): string {
  const end = delimiter === '' || !marker.startsWith(prefix) ? -1 : marker.indexOf(delimiter, prefix.length);
  return end < 0 ? marker : marker.slice(0, end + delimiter.length);
}

/**
 * The entries of a page as XML; an undefined `owner` is omitted. It bypasses the XML writer, because a thousand entries are most of what a
 * list costs in JavaScript.
 */
export function listContents(
  page: { readonly rows: readonly (ListRow & { readonly version?: RowVersion })[] },
  options: { readonly encode: (name: string) => string; readonly owner?: S3Service['owner'] },
): string {
  const { encode, owner } = options;
  const ownerText =
    owner === undefined ? '' : `<Owner><ID>${escapeText(owner.id)}</ID><DisplayName>${escapeText(owner.displayName)}</DisplayName></Owner>`;
  const timeOf = isoTimes();
  let text = '';
  for (const { key, lastModifiedMs, etag, size, checksum, storageClass = DEFAULT_STORAGE_CLASS, version } of page.rows) {
    const element = version === undefined ? 'Contents' : version.isMarker ? 'DeleteMarker' : 'Version';
    const versionText = version === undefined ? '' : `<VersionId>${version.id}</VersionId><IsLatest>${version.isNewest}</IsLatest>`;
    text += `<${element}><Key>${escapeText(encode(key))}</Key>${versionText}<LastModified>${timeOf(lastModifiedMs)}</LastModified>`;
    if (version?.isMarker === true) {
      text += `${ownerText}</${element}>`;
      continue;
    }
    text += `<ETag>&quot;${etag}&quot;</ETag>`;
    if (checksum !== undefined) {
      text += `<ChecksumAlgorithm>${checksum.algorithm}</ChecksumAlgorithm><ChecksumType>${checksum.type}</ChecksumType>`;
    }
    text += `<Size>${size}</Size>${ownerText}<StorageClass>${escapeText(storageClass)}</StorageClass></${element}>`;
  }
  return text;
}

const SECONDS_A_DAY = 86_400;
/** All numbers below 60 with two digits. */
const SIXTY = Array.from({ length: 60 }, (_, number) => String(number).padStart(2, '0'));

/**
 * Like `isoTime`, but caches the last day and second, because objects that are listed together were often written together. `isoTime` for
 * each row would double the time to render a page.
 */
function isoTimes(): (timeMs: number) => string {
  let [day, upToDay] = [Number.NaN, ''];
  let [second, text] = [Number.NaN, ''];
  return (timeMs) => {
    const own = Math.floor(timeMs / 1000);
    if (own !== second) {
      const ownDay = Math.floor(own / SECONDS_A_DAY);
      // The time of day has 13 characters.
      if (ownDay !== day) [day, upToDay] = [ownDay, isoTime(timeMs).slice(0, -13)];
      const rest = own - ownDay * SECONDS_A_DAY;
      const [hours, minutes, seconds] = [Math.floor(rest / 3600), Math.floor(rest / 60) % 60, rest % 60];
      [second, text] = [own, `${upToDay}${SIXTY[hours]}:${SIXTY[minutes]}:${SIXTY[seconds]}.000Z`];
    }
    return text;
  };
}

/** The common prefixes of a page. */
export function listPrefixes(page: Pick<ListPage, 'prefixes'>, encode: (name: string) => string): XmlValue[] {
  return page.prefixes.map((prefix) => ({ Prefix: encode(prefix) }));
}

/** The last name of a page, key or prefix, in byte order; undefined for an empty page. */
export function lastName(page: {
  readonly rows: readonly { readonly key: string }[];
  readonly prefixes: readonly string[];
}): string | undefined {
  const key = page.rows.at(-1)?.key;
  const prefix = page.prefixes.at(-1);
  if (key === undefined || prefix === undefined) return key ?? prefix;
  return Buffer.compare(Buffer.from(key), Buffer.from(prefix)) > 0 ? key : prefix;
}
