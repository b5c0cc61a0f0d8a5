/** Listings of objects and of versions, in one form. */
import { ListObjectsV2Command, ListObjectVersionsCommand, type S3Client } from '@aws-sdk/client-s3';
import type { InvalidateOptions, QueryClient } from '@tanstack/react-query';
import { decodeKey } from './keys.ts';

/** `Unknown`: the user may not read the bucket's versioning. */
export type Versioning = 'Off' | 'Enabled' | 'Suspended' | 'Unknown';

/** What decides the consequences of a change in a bucket. `hasObjectLock` is false if the user may not know. */
export type Traits = {
  readonly versioning: Versioning;
  readonly isCache: boolean;
  readonly hasObjectLock: boolean;
  /** Of a linked bucket. Both are false if the user may not read the link. */
  readonly isReadOnly: boolean;
  readonly mirrorsDeletes: boolean;
};

export type Entry = {
  readonly kind: 'folder' | 'object' | 'delete-marker';
  readonly key: string;
  readonly isLatest: boolean;
  readonly sizeBytes?: number | undefined;
  readonly modified?: Date | undefined;
  readonly versionId?: string | undefined;
  readonly etag?: string | undefined;
};

/** `token`: a continuation token, or in a listing of versions the key marker. */
export type Cursor = { readonly token?: string | undefined; readonly versionId?: string | undefined };
export type ListingPage = { readonly entries: readonly Entry[]; readonly next: Cursor | undefined };
export type Listing = {
  readonly bucket: string;
  readonly prefix: string;
  readonly hasFolders?: boolean;
  readonly hasVersions?: boolean;
  readonly pageSize?: number;
};

type Listed = {
  readonly Key?: string | undefined;
  readonly Size?: number | undefined;
  readonly LastModified?: Date | undefined;
  readonly VersionId?: string | undefined;
  readonly ETag?: string | undefined;
  readonly IsLatest?: boolean | undefined;
};

export const FIRST_PAGE: Cursor = {};

const entriesOf = (kind: Entry['kind'], listed: readonly Listed[] = []): Entry[] =>
  listed.map((one) => ({
    kind,
    key: decodeKey(one.Key),
    isLatest: one.IsLatest ?? true,
    sizeBytes: one.Size,
    modified: one.LastModified,
    versionId: one.VersionId,
    etag: one.ETag,
  }));

const folderEntries = (prefixes: readonly { readonly Prefix?: string | undefined }[] = []): Entry[] =>
  entriesOf(
    'folder',
    prefixes.map(({ Prefix }) => ({ Key: Prefix })),
  );

/** The SDK separates versions from delete markers, and so loses their order. Among equal times, markers stay first. */
const byKeyAndAge = (one: Entry, other: Entry): number =>
  Number(one.key > other.key) - Number(one.key < other.key) ||
  Number(other.isLatest) - Number(one.isLatest) ||
  Number(other.modified) - Number(one.modified);

export async function listPage(s3: S3Client, listing: Listing, cursor: Cursor): Promise<ListingPage> {
  const { bucket: Bucket, prefix: Prefix, pageSize: MaxKeys = 1000 } = listing;
  const input = { Bucket, Prefix, MaxKeys, Delimiter: listing.hasFolders === true ? '/' : undefined, EncodingType: 'url' } as const;
  if (listing.hasVersions !== true) {
    const page = await s3.send(new ListObjectsV2Command({ ...input, ContinuationToken: cursor.token }));
    const next = page.IsTruncated === true ? { token: page.NextContinuationToken } : undefined;
    return { entries: [...folderEntries(page.CommonPrefixes), ...entriesOf('object', page.Contents)], next };
  }
  const page = await s3.send(new ListObjectVersionsCommand({ ...input, KeyMarker: cursor.token, VersionIdMarker: cursor.versionId }));
  const versions = [...entriesOf('delete-marker', page.DeleteMarkers), ...entriesOf('object', page.Versions)].toSorted(byKeyAndAge);
  const next =
    page.IsTruncated === true ? { token: decodeKey(page.NextKeyMarker), versionId: page.NextVersionIdMarker || undefined } : undefined;
  return { entries: [...folderEntries(page.CommonPrefixes), ...versions], next };
}

/** The folders that have a current object, among those on the page of versions that begins at `cursor`. */
export async function liveFolders(
  s3: S3Client,
  { bucket, prefix, pageSize }: Listing,
  cursor: Cursor,
): Promise<(folder: string) => boolean> {
  const live = new Set<string>();
  const input = { Bucket: bucket, Prefix: prefix, Delimiter: '/', MaxKeys: pageSize, EncodingType: 'url' } as const;
  const page = await s3.send(new ListObjectsV2Command({ ...input, StartAfter: cursor.token }));
  for (const { key } of folderEntries(page.CommonPrefixes)) live.add(key);
  // The folder in which the last page ended can take a place again, and push another one off this page.
  if (page.IsTruncated === true) {
    const next = await s3.send(new ListObjectsV2Command({ ...input, MaxKeys: 1, ContinuationToken: page.NextContinuationToken }));
    for (const { key } of folderEntries(next.CommonPrefixes)) live.add(key);
  }
  return (folder) => live.has(folder);
}

/** A page of the versions of the key `listing.prefix`, which come before those of longer keys. */
export async function listVersionsOfKey(s3: S3Client, listing: Listing, cursor: Cursor): Promise<ListingPage> {
  const { entries, next } = await listPage(s3, { ...listing, hasVersions: true }, cursor);
  return { entries: entries.filter(({ key }) => key === listing.prefix), next: next?.token === listing.prefix ? next : undefined };
}

export async function* listAll(s3: S3Client, listing: Listing, list = listPage): AsyncGenerator<readonly Entry[]> {
  for (let cursor: Cursor | undefined = FIRST_PAGE; cursor !== undefined;) {
    const page: ListingPage = await list(s3, listing, cursor);
    yield page.entries;
    cursor = page.next;
  }
}

/** Stops as soon as it has more than `limit` entries. */
export async function collect(pages: AsyncIterable<readonly Entry[]>, limit: number): Promise<Entry[]> {
  const entries: Entry[] = [];
  for await (const page of pages) {
    entries.push(...page);
    if (entries.length > limit) break;
  }
  return entries;
}

/** Reloads listings and the sizes of buckets after a change. */
export async function refreshListings(queries: QueryClient, options?: InvalidateOptions): Promise<void> {
  void queries.invalidateQueries({ queryKey: ['buckets'] });
  await queries.invalidateQueries({ queryKey: ['objects'] }, options);
}
