/** The rows of a folder, a page at a time and in any order, with what the user may do with each. */
import { useInfiniteQuery, useQuery } from '@tanstack/react-query';
import { useEffect, useMemo, useRef, useState } from 'react';
import type { Api } from '../api/api.ts';
import { areAllowed, objectArn } from '../session/permissions.ts';
import { type Cursor, type Entry, FIRST_PAGE, type Listing, listPage, liveFolders } from './listing.ts';
import { LISTED_ORDER, type Order, sortEntries } from './order.ts';

export const PAGE_SIZE = 100;
/** Fifty requests. With deleted objects shown, every version counts. */
export const MAX_SORTED = 50_000;
const LARGEST_PAGE = 1000;

/** A folder is deleted if it has no current object. */
type Item = Entry & { readonly isDeleted: boolean };
export type FolderRow = Item & { readonly mayDelete: boolean; readonly mayDownload: boolean };
type Reader = { readonly api: Api; readonly openFolder: string; readonly mayList: boolean; readonly mayListObjects: boolean };

type FolderRows = {
  /** Undefined while they load. */
  readonly rows: readonly FolderRow[] | undefined;
  readonly error: Error | null;
  /** While the whole folder is listed for sorting: how far that is. */
  readonly listedCount: number | undefined;
  /** Known only in a sorted folder. */
  readonly totalCount: number | undefined;
  readonly isTooLarge: boolean;
  readonly loadMore: (() => void) | undefined;
  readonly isLoadingMore: boolean;
};

async function listItems({ api, openFolder, mayListObjects }: Reader, listing: Listing, cursor: Cursor) {
  const { entries, next } = await listPage(api.s3, listing, cursor);
  // The object that marks the open folder is shown only if it has contents.
  const current = entries.filter(({ key, isLatest, sizeBytes = 0 }) => isLatest && (key !== openFolder || sizeBytes > 0));
  const mayHaveDeletedFolders = listing.hasVersions === true && mayListObjects && current.some(({ kind }) => kind === 'folder');
  const isLive = mayHaveDeletedFolders ? await liveFolders(api.s3, listing, cursor) : () => true;
  const items = current.map(
    (entry): Item => ({ ...entry, isDeleted: entry.kind === 'folder' ? !isLive(entry.key) : entry.kind === 'delete-marker' }),
  );
  return { items, listedCount: entries.length, next };
}

/** Null if the folder is too large, because sorting a part of it would present the wrong objects as the largest or newest. */
async function listWhole(reader: Reader, listing: Listing, onListed: (count: number) => void): Promise<Item[] | null> {
  const items: Item[] = [];
  let count = 0;
  for (let cursor: Cursor | undefined = FIRST_PAGE; cursor !== undefined;) {
    onListed(count);
    const page = await listItems(reader, { ...listing, pageSize: LARGEST_PAGE }, cursor);
    items.push(...page.items);
    count += page.listedCount;
    if (count > MAX_SORTED) return null;
    cursor = page.next;
  }
  return items;
}

async function withPermissions(api: Api, { bucket, hasVersions }: Listing, items: readonly Item[]): Promise<readonly FolderRow[]> {
  const queries = items.flatMap(({ kind, key }) =>
    [hasVersions === true ? 's3:DeleteObjectVersion' : 's3:DeleteObject', 's3:GetObject'].map((action) =>
      kind === 'folder'
        ? { action, resource: objectArn(bucket, `${key}*`), hasWildcards: true }
        : { action, resource: objectArn(bucket, key) },
    ),
  );
  // If the cluster cannot tell, the action itself shows the error.
  const allowed = await areAllowed(api, queries).catch(() => undefined);
  return items.map((item, index) => ({
    ...item,
    mayDelete: allowed?.[2 * index] ?? true,
    mayDownload: !item.isDeleted && (allowed?.[2 * index + 1] ?? true),
  }));
}

export function useFolderRows(reader: Reader, listing: Listing, order: Order): FolderRows {
  const isSorted = order !== LISTED_ORDER;
  const [listedCount, setListedCount] = useState(0);
  const whole = useQuery({
    queryKey: ['objects', 'whole', isSorted && listing],
    enabled: reader.mayList && isSorted,
    gcTime: 0,
    // Only a change or Refresh lists it again.
    staleTime: Infinity,
    queryFn: ({ signal }) =>
      listWhole(reader, listing, (count) => {
        signal.throwIfAborted();
        setListedCount(count);
      }),
  });
  const sorted = useMemo(() => (whole.data ? sortEntries(whole.data, order) : undefined), [whole.data, order]);
  const nextItems = async (cursor: Cursor) => {
    if (sorted === undefined) return await listItems(reader, listing, cursor);
    const end = Number(cursor.token ?? 0) + PAGE_SIZE;
    return { items: sorted.slice(end - PAGE_SIZE, end), next: end < sorted.length ? { token: String(end) } : undefined };
  };
  const pages = useInfiniteQuery({
    queryKey: isSorted ? ['sorted-objects', listing, order] : ['objects', listing],
    enabled: reader.mayList && (!isSorted || sorted !== undefined),
    gcTime: 0,
    initialPageParam: FIRST_PAGE,
    queryFn: async ({ pageParam }) => {
      const { items, next } = await nextItems(pageParam);
      return { rows: await withPermissions(reader.api, listing, items), next };
    },
    getNextPageParam: ({ next }) => next,
  });
  // Unlike a new query, this keeps all pages that are shown, and so the selection.
  const { refetch } = pages;
  const cutFrom = useRef(whole.data);
  useEffect(() => {
    if (cutFrom.current && whole.data && cutFrom.current !== whole.data) void refetch();
    cutFrom.current = whole.data;
  }, [whole.data, refetch]);
  return {
    rows: pages.data?.pages.flatMap((page) => page.rows),
    error: whole.error ?? pages.error,
    listedCount: whole.isFetching ? listedCount : undefined,
    totalCount: sorted?.length,
    isTooLarge: whole.data === null,
    loadMore: pages.hasNextPage ? () => void pages.fetchNextPage() : undefined,
    isLoadingMore: pages.isFetchingNextPage,
  };
}
