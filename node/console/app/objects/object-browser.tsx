/** The objects of a bucket, by folder. It lists one page at a time, so the size of the bucket does not matter. */
import { ActionIcon, Anchor, Button, Group, Stack, Switch, Text, Tooltip } from '@mantine/core';
import { useInfiniteQuery, useQueryClient } from '@tanstack/react-query';
import { FolderOpen, Lock, RefreshCw, SearchX, Trash2 } from 'lucide-react';
import { type JSX, useState } from 'react';
import { Link, useNavigate } from 'react-router';
import { useConsole } from '../session/context.ts';
import { bucketArn, objectArn, usePermissions } from '../session/permissions.ts';
import { countOf, formatCount } from '../ui/format.ts';
import { Section } from '../ui/page.tsx';
import { EmptyState, ErrorAlert, explainPath, Loading } from '../ui/states.tsx';
import { useDeletion } from './deletion.tsx';
import { FolderPath, GoToFolder, NewFolderButton, SearchField } from './folder-controls.tsx';
import { FIRST_PAGE, listPage, refreshListings, type Versioning } from './listing.ts';
import { ObjectDrawer } from './object-drawer.tsx';
import { ObjectTable } from './object-table.tsx';
import { linkTo, type Place, usePlace } from './place.ts';
import { DropZone, UploadButtons, useUploader } from './upload-controls.tsx';
import './objects.css';

const PAGE_SIZE = 100;

type Props = { readonly bucket: string; readonly versioning: Versioning };

export function ObjectBrowser({ bucket, versioning }: Props): JSX.Element {
  const place = usePlace();
  const navigate = useNavigate();
  const queries = useQueryClient();
  const { prefix, hasVersions } = place;
  const [contents, context] = [objectArn(bucket, `${prefix}*`), { 's3:prefix': prefix, 's3:delimiter': '/' }];
  const may = usePermissions({
    list: { action: 's3:ListBucket', resource: bucketArn(bucket), context: { 's3:prefix': prefix } },
    listVersions: { action: 's3:ListBucketVersions', resource: bucketArn(bucket), context },
    put: { action: 's3:PutObject', resource: contents },
    delete: { action: hasVersions ? 's3:DeleteObjectVersion' : 's3:DeleteObject', resource: contents },
  });
  const uploader = useUploader({ bucket, prefix, versioning, mayList: may.list });
  return (
    <>
      <DropZone uploader={may.put ? uploader : undefined}>
        <Section isFlush>
          <Stack gap="xs" px="md" py="sm">
            <Group justify="space-between" gap="xs" mih={36}>
              <FolderPath bucket={bucket} place={place} />
              {may.put && (
                <Group gap="xs">
                  <NewFolderButton bucket={bucket} place={place} />
                  <UploadButtons uploader={uploader} />
                </Group>
              )}
            </Group>
            <Group gap="sm">
              <SearchField key={prefix} place={place} />
              {(hasVersions || (versioning !== 'Off' && may.listVersions)) && (
                <Switch
                  label="Show deleted objects"
                  checked={hasVersions}
                  onChange={() => void navigate(linkTo({ ...place, hasVersions: !hasVersions }), { replace: true })}
                />
              )}
              <Tooltip label="Refresh">
                <ActionIcon aria-label="Refresh" onClick={() => void refreshListings(queries)}>
                  <RefreshCw size={15} aria-hidden />
                </ActionIcon>
              </Tooltip>
            </Group>
          </Stack>
          <Folder
            key={bucket + linkTo({ ...place, key: '' }).search}
            bucket={bucket}
            versioning={versioning}
            place={place}
            mayPut={may.put}
            mayDelete={may.delete}
          />
        </Section>
      </DropZone>
      <ObjectDrawer bucket={bucket} versioning={versioning} place={place} />
    </>
  );
}

type FolderProps = Props & { readonly place: Place; readonly mayPut: boolean; readonly mayDelete: boolean };

function Folder({ bucket, versioning, place, mayPut, mayDelete }: FolderProps): JSX.Element {
  const { s3 } = useConsole().api;
  const { hasVersions } = place;
  const listing = { bucket, prefix: place.prefix + place.search, hasFolders: true, hasVersions, pageSize: PAGE_SIZE };
  const context = { 's3:prefix': listing.prefix, 's3:delimiter': '/', 's3:max-keys': String(PAGE_SIZE) };
  const action = hasVersions ? 's3:ListBucketVersions' : 's3:ListBucket';
  const may = usePermissions({ list: { action, resource: bucketArn(bucket), context } });
  const pages = useInfiniteQuery({
    queryKey: ['objects', listing],
    enabled: may.list,
    gcTime: 0,
    initialPageParam: FIRST_PAGE,
    queryFn: ({ pageParam }) => listPage(s3, listing, pageParam),
    getNextPageParam: ({ next }) => next,
  });
  const [selectedKeys, select] = useState<ReadonlySet<string>>(new Set());
  const deletion = useDeletion({ bucket, versioning, hasVersions }, () => select(new Set()));
  if (!may.isPending && !may.list) {
    return (
      <EmptyState icon={Lock} title="You may not list this folder" action={<GoToFolder place={place} />}>
        If you have access to a folder in this bucket, enter its path.{' '}
        <Anchor component={Link} to={explainPath(action, objectArn(bucket, listing.prefix))} inherit underline="always">
          Why is this denied?
        </Anchor>
      </EmptyState>
    );
  }
  if (pages.isPending) return <Loading />;
  const listed = (pages.data?.pages ?? []).flatMap((page) => page.entries).filter(({ isLatest }) => isLatest);
  // The object that marks a folder is shown only if it has contents.
  const entries = listed.filter(({ key, sizeBytes = 0 }) => key !== place.prefix || !key.endsWith('/') || sizeBytes > 0);
  const selected = entries.filter(({ key }) => selectedKeys.has(key));
  if (entries.length === 0 && pages.isSuccess && !pages.hasNextPage) return <EmptyFolder place={place} mayPut={mayPut} />;
  return (
    <>
      {pages.isError && (
        <Stack px="md" pb="sm">
          <ErrorAlert error={pages.error} title="The objects could not be listed" />
        </Stack>
      )}
      {entries.length > 0 && (
        <ObjectTable entries={entries} place={place} selected={selectedKeys} select={mayDelete ? select : undefined} />
      )}
      <Group justify="space-between" gap="xs" className="object-footer">
        <Text size="sm" c="dimmed">
          {pages.hasNextPage && 'First '}
          {countOf(entries.length, 'item')}
        </Text>
        {pages.hasNextPage && (
          <Button variant="default" size="xs" loading={pages.isFetchingNextPage} onClick={() => void pages.fetchNextPage()}>
            Load more
          </Button>
        )}
      </Group>
      {selected.length > 0 && (
        <Group gap="xs" wrap="nowrap" className="selection-bar">
          <Text size="sm" fw={500} px={6}>
            {formatCount(selected.length)} selected
          </Text>
          <Button variant="default" size="xs" onClick={() => select(new Set())}>
            Clear
          </Button>
          <Button
            color="red.9"
            size="xs"
            leftSection={<Trash2 size={14} aria-hidden />}
            loading={deletion.isPending}
            onClick={() => deletion.mutate(selected)}
          >
            {hasVersions ? 'Delete all versions' : 'Delete selected'}
          </Button>
        </Group>
      )}
    </>
  );
}

function EmptyFolder({ place, mayPut }: Pick<FolderProps, 'place' | 'mayPut'>): JSX.Element {
  if (place.search !== '') {
    return (
      <EmptyState icon={SearchX} title="No name starts with this prefix">
        The search is case-sensitive. To search in a subfolder, include its path.
      </EmptyState>
    );
  }
  return (
    <EmptyState icon={FolderOpen} title={place.prefix === '' ? 'This bucket is empty' : 'This folder is empty'}>
      {mayPut && 'Drop files or folders here to upload them.'}
    </EmptyState>
  );
}
