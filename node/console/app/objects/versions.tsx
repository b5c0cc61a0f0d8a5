/** The versions of one object, to download, tag, restore and delete. */
import { DeleteObjectCommand } from '@aws-sdk/client-s3';
import { ActionIcon, Button, Group, Stack, Text } from '@mantine/core';
import { type InfiniteData, type UseInfiniteQueryResult, useInfiniteQuery, useMutation, useQueryClient } from '@tanstack/react-query';
import { Download, Tags, Trash2 } from 'lucide-react';
import type { JSX } from 'react';
import { useConsole } from '../session/context.ts';
import type { Permissions } from '../session/permissions.ts';
import { StatusBadge } from '../ui/badges.tsx';
import { confirmDeletion, notifySuccess } from '../ui/dialogs.tsx';
import { formatBytes, formatExactTime } from '../ui/format.ts';
import { ErrorAlert } from '../ui/states.tsx';
import {
  collect,
  type Entry,
  FIRST_PAGE,
  type ListingPage,
  listAll,
  listVersionsOfKey,
  refreshListings,
  type Versioning,
} from './listing.ts';
import { hidingMarkers } from './removal.ts';
import { openVersionTags } from './tags.tsx';
import { download, type ObjectName, restoreVersion } from './transfers.ts';

const PAGE_SIZE = 50;
/** What deleting the current version does, by the kind of the one before it. */
const AFTER_THE_CURRENT: Readonly<Record<string, string>> = {
  object: ' The previous version becomes the current one.',
  'delete-marker': ' The previous version is a delete marker, so the object is then deleted.',
  none: ' No other version remains.',
};

type VersionPages = UseInfiniteQueryResult<InfiniteData<ListingPage>>;

export function useVersions(name: ObjectName, enabled: boolean): VersionPages {
  const { s3 } = useConsole().api;
  return useInfiniteQuery({
    queryKey: ['objects', 'versions', name],
    enabled,
    gcTime: 0,
    initialPageParam: FIRST_PAGE,
    queryFn: ({ pageParam }) => listVersionsOfKey(s3, { bucket: name.bucket, prefix: name.key, pageSize: PAGE_SIZE }, pageParam),
    getNextPageParam: ({ next }) => next,
  });
}

type Props = {
  readonly name: ObjectName;
  readonly versioning: Versioning;
  readonly versions: VersionPages;
  readonly may: Permissions<'getVersion' | 'getVersionTags' | 'put' | 'deleteVersion'>;
};

export function Versions({ name, versioning, versions, may }: Props): JSX.Element {
  const { api } = useConsole();
  const queries = useQueryClient();
  const entries = versions.data?.pages.flatMap((page) => page.entries) ?? [];
  const remove = async ({ kind, modified, etag, versionId = 'null' }: Entry): Promise<void> => {
    // While versioning is suspended, every write takes the ID null, so it may no longer name what the list shows.
    if (versionId === 'null') {
      const stored = await collect(listAll(api.s3, { bucket: name.bucket, prefix: name.key }, listVersionsOfKey), Infinity);
      const found = stored.find((one) => one.versionId === versionId);
      if (found?.kind !== kind || found.etag !== etag || Number(found.modified) !== Number(modified)) {
        await refreshListings(queries);
        throw new Error('The null version has changed since it was listed. Nothing was deleted.');
      }
    }
    await api.s3.send(new DeleteObjectCommand({ Bucket: name.bucket, Key: name.key, VersionId: versionId }));
    await refreshListings(queries);
  };
  /** Removing a delete marker restores the version below it without a copy. */
  const undelete = async (): Promise<void> => {
    // An object that was deleted twice has two markers.
    for (const marker of await collect(hidingMarkers([entries]), Infinity)) await remove(marker);
    const now = await listVersionsOfKey(api.s3, { bucket: name.bucket, prefix: name.key, pageSize: 1 }, FIRST_PAGE);
    if (now.entries[0]?.kind !== 'object') throw new Error('The object is still deleted, because its versions have changed meanwhile.');
  };
  const restore = async (entry: Entry): Promise<void> => {
    if (entry.kind === 'delete-marker') await undelete();
    else await restoreVersion(api.s3, name, entry.versionId ?? 'null').then(() => refreshListings(queries));
    notifySuccess(`Restored ${name.key}.`);
  };
  const restoration = useMutation({ mutationFn: restore });
  const askToRestore = (entry: Entry): void => {
    // The null version can be on a page that is not loaded.
    const mayHaveNull = versions.hasNextPage || entries.some(({ kind, versionId }) => kind === 'object' && versionId === 'null');
    const isLossy = versioning !== 'Enabled' && entry.kind === 'object' && mayHaveNull;
    if (!isLossy) return restoration.mutate(entry);
    const description = 'While versioning is suspended, the restored copy replaces the version with the ID null. This cannot be undone.';
    confirmDeletion({
      title: 'Replace the null version?',
      names: [name.key],
      description,
      confirmLabel: 'Restore',
      run: () => restore(entry),
    });
  };
  const askToDelete = (entry: Entry): void =>
    confirmDeletion({
      title: entry.kind === 'object' ? 'Delete this version?' : 'Delete this delete marker?',
      names: [`${name.key} (version ${entry.versionId})`],
      description: `This cannot be undone.${entry.isLatest ? AFTER_THE_CURRENT[entries[1]?.kind ?? 'none'] : ''}`,
      run: () => remove(entry),
    });
  const mayRestore = ({ kind, isLatest }: Entry): boolean =>
    kind === 'object'
      ? !isLatest && may.getVersion && may.put
      : isLatest && may.deleteVersion && entries.some((one) => one.kind === 'object');
  return (
    <Stack gap="sm">
      <ErrorAlert error={versions.error ?? restoration.error} />
      {versions.isSuccess && entries.length === 0 && <Text c="dimmed">This key has no versions.</Text>}
      <ul className="version-list" aria-label="Versions">
        {entries.map((entry) => (
          <li key={entry.versionId}>
            <Stack gap={0} flex="1 1 200px" miw={0}>
              <Group gap="xs">
                <Text fw={500}>{entry.modified && formatExactTime(entry.modified)}</Text>
                {entry.kind === 'delete-marker' && <StatusBadge>Delete marker</StatusBadge>}
                {entry.isLatest && <StatusBadge tone="busy">Current</StatusBadge>}
              </Group>
              <Text size="xs" c="dimmed" className="user-text">
                {entry.sizeBytes !== undefined && `${formatBytes(entry.sizeBytes)} · `}
                {entry.versionId}
              </Text>
            </Stack>
            {mayRestore(entry) && (
              <Button
                variant="default"
                size="xs"
                disabled={restoration.isPending}
                loading={restoration.isPending && restoration.variables === entry}
                onClick={() => askToRestore(entry)}
              >
                {entry.kind === 'object' ? 'Restore' : 'Undelete'}
              </Button>
            )}
            {entry.kind === 'object' && may.getVersion && (
              <ActionIcon aria-label={`Download version ${entry.versionId}`} onClick={() => download(api, name, entry.versionId)}>
                <Download size={15} aria-hidden />
              </ActionIcon>
            )}
            {entry.kind === 'object' && may.getVersionTags && (
              <ActionIcon
                aria-label={`Tags of version ${entry.versionId}`}
                onClick={() => openVersionTags(name, entry.versionId ?? 'null')}
              >
                <Tags size={15} aria-hidden />
              </ActionIcon>
            )}
            {may.deleteVersion && (
              <ActionIcon aria-label={`Delete version ${entry.versionId}`} onClick={() => askToDelete(entry)}>
                <Trash2 size={15} aria-hidden />
              </ActionIcon>
            )}
          </li>
        ))}
      </ul>
      {versions.hasNextPage && (
        <Button variant="default" loading={versions.isFetchingNextPage} onClick={() => void versions.fetchNextPage()}>
          Load older versions
        </Button>
      )}
    </Stack>
  );
}
