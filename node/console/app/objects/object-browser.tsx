/** The objects of a bucket, by folder. Unless it sorts, it lists one page at a time, so the size of the bucket does not matter. */
import { ActionIcon, Anchor, Button, Group, Stack, Switch, Text, Tooltip } from '@mantine/core';
import { useQueryClient } from '@tanstack/react-query';
import { ArrowDownUp, FolderOpen, Lock, RefreshCw, SearchX } from 'lucide-react';
import { type JSX, useState } from 'react';
import { Link, useNavigate } from 'react-router';
import { useConsole } from '../session/context.ts';
import { bucketArn, objectArn, usePermissions } from '../session/permissions.ts';
import { countOf, formatCount } from '../ui/format.ts';
import { Section } from '../ui/page.tsx';
import { EmptyState, ErrorAlert, explainPath, Loading } from '../ui/states.tsx';
import { FolderPath, GoToFolder, NewFolderButton, OwnFolders, SearchField } from './folder-controls.tsx';
import { MAX_SORTED, PAGE_SIZE, useFolderRows } from './folder-rows.ts';
import { refreshListings, type Traits } from './listing.ts';
import { ObjectDrawer } from './object-drawer.tsx';
import { ObjectTable } from './object-table.tsx';
import { LISTED_ORDER } from './order.ts';
import { linkTo, type Place, usePlace } from './place.ts';
import { SelectionBar } from './selection-bar.tsx';
import { DropZone, UploadButtons, useUploader } from './upload-controls.tsx';
import './objects.css';

/** `folders`: those that policies grant to the user by name. */
type Props = { readonly bucket: string; readonly traits: Traits; readonly folders: readonly string[] };

export function ObjectBrowser({ bucket, traits, folders }: Props): JSX.Element {
  const { versioning } = traits;
  const place = usePlace();
  const navigate = useNavigate();
  const queries = useQueryClient();
  const { prefix, hasVersions } = place;
  const [contents, context] = [objectArn(bucket, `${prefix}*`), { 's3:prefix': prefix, 's3:delimiter': '/' }];
  const may = usePermissions({
    list: { action: 's3:ListBucket', resource: bucketArn(bucket), context: { 's3:prefix': prefix } },
    listVersions: { action: 's3:ListBucketVersions', resource: bucketArn(bucket), context },
    put: { action: 's3:PutObject', resource: contents, hasWildcards: true },
    putFolder: { action: 's3:PutObject', resource: `${contents}/` },
    deleteVersion: { action: 's3:DeleteObjectVersion', resource: contents, hasWildcards: true },
  });
  const mayPut = may.put && !traits.isReadOnly;
  const uploader = useUploader({ bucket, prefix, versioning, mayList: may.list });
  return (
    <>
      <DropZone uploader={mayPut ? uploader : undefined}>
        <Section isFlush>
          <Stack gap="xs" px="md" py="sm">
            <Group justify="space-between" gap="xs" mih={36}>
              <FolderPath bucket={bucket} place={place} />
              {mayPut && (
                <Group gap="xs">
                  {may.putFolder && <NewFolderButton bucket={bucket} place={place} />}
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
            key={bucket + linkTo({ ...place, key: '', order: LISTED_ORDER }).search}
            bucket={bucket}
            traits={traits}
            folders={folders}
            place={place}
            mayPut={mayPut}
            mayRestore={may.listVersions && may.deleteVersion}
          />
        </Section>
      </DropZone>
      <ObjectDrawer bucket={bucket} traits={traits} place={place} />
    </>
  );
}

type FolderProps = Props & { readonly place: Place; readonly mayPut: boolean; readonly mayRestore: boolean };

function Folder({ bucket, traits, folders, place, mayPut, mayRestore }: FolderProps): JSX.Element {
  const { api } = useConsole();
  const { hasVersions } = place;
  const listing = { bucket, prefix: place.prefix + place.search, hasFolders: true, hasVersions, pageSize: PAGE_SIZE };
  const context = { 's3:prefix': listing.prefix, 's3:delimiter': '/', 's3:max-keys': String(PAGE_SIZE) };
  const action = hasVersions ? 's3:ListBucketVersions' : 's3:ListBucket';
  const may = usePermissions({
    list: { action, resource: bucketArn(bucket), context },
    listObjects: { action: 's3:ListBucket', resource: bucketArn(bucket), context },
  });
  const reader = { api, openFolder: place.prefix, mayList: may.list, mayListObjects: may.listObjects };
  const { rows, error, listedCount, totalCount, isTooLarge, loadMore, isLoadingMore } = useFolderRows(reader, listing, place.order);
  const [selectedKeys, select] = useState<ReadonlySet<string>>(new Set());
  // Another order may hide selected rows, which "Load more" would bring back into a deletion.
  const [selectedOrder, setSelectedOrder] = useState(place.order);
  if (selectedOrder !== place.order) {
    setSelectedOrder(place.order);
    select(new Set());
  }
  const others = folders.filter((folder) => folder !== place.prefix);
  if (!may.isPending && !may.list) {
    return <NotListable bucket={bucket} place={place} folders={others} mayPut={mayPut} action={action} />;
  }
  if (may.isPending) return <Loading />;
  const isEmpty = rows?.length === 0 && error === null && loadMore === undefined;
  const shown = rows ?? [];
  return (
    <>
      {place.prefix === '' && others.length > 0 && (
        <Group gap="xs" px="md" pb="sm">
          <Text size="sm" c="dimmed">
            Your folders
          </Text>
          <OwnFolders place={place} folders={others} variant="default" size="compact-sm" />
        </Group>
      )}
      {error !== null && (
        <Stack px="md" pb="sm">
          <ErrorAlert error={error} title="The objects could not be listed" />
        </Stack>
      )}
      {isEmpty ? (
        <EmptyFolder place={place} mayPut={mayPut} />
      ) : (
        <ObjectTable entries={shown} place={place} selected={selectedKeys} select={select} />
      )}
      {isTooLarge && <TooLargeToSort place={place} />}
      {rows === undefined && error === null && !isTooLarge && <Loading />}
      {(listedCount !== undefined || (rows !== undefined && !isEmpty)) && (
        <Group justify="space-between" gap="xs" className="object-footer">
          <Text size="sm" c="dimmed">
            {listedCount === undefined
              ? countText(shown.length, totalCount, loadMore !== undefined)
              : `Listing the whole folder to sort it: ${countOf(listedCount, 'item')} so far`}
          </Text>
          {loadMore !== undefined && (
            <Button variant="default" size="xs" loading={isLoadingMore} onClick={loadMore}>
              Load more
            </Button>
          )}
        </Group>
      )}
      <SelectionBar
        scope={{ bucket, traits, hasVersions, mayRestore }}
        prefix={place.prefix}
        selected={shown.filter(({ key }) => selectedKeys.has(key))}
        clear={() => select(new Set())}
      />
    </>
  );
}

function NotListable({
  bucket,
  place,
  folders,
  mayPut,
  action,
}: Omit<FolderProps, 'traits' | 'mayRestore'> & { readonly action: string }): JSX.Element {
  const choices = <GoToFolder bucket={bucket} place={place} folders={folders} />;
  const [icon, title, text] =
    folders.length > 0
      ? [FolderOpen, 'Open one of your folders', 'You may not list this one.']
      : [Lock, 'You may not list this folder', 'If you have access to a folder in this bucket, enter its path.'];
  return (
    <EmptyState icon={icon} title={title} action={choices}>
      {text} {mayPut && 'You may upload here. '}
      <Anchor component={Link} to={explainPath(action, objectArn(bucket, place.prefix + place.search))} inherit underline="always">
        Why is this denied?
      </Anchor>
    </EmptyState>
  );
}

function countText(count: number, totalCount: number | undefined, hasMore: boolean): string {
  if (!hasMore) return countOf(count, 'item');
  return totalCount === undefined ? `First ${countOf(count, 'item')}` : `First ${formatCount(count)} of ${countOf(totalCount, 'item')}`;
}

function TooLargeToSort({ place }: { readonly place: Place }): JSX.Element {
  const byName = (
    <Button variant="default" component={Link} to={linkTo({ ...place, order: LISTED_ORDER })} replace>
      List by name
    </Button>
  );
  return (
    <EmptyState icon={ArrowDownUp} title="This folder is too large to sort" action={byName}>
      It has more than {countOf(MAX_SORTED, place.hasVersions ? 'version' : 'item')}. Search by prefix to sort a part of it.
    </EmptyState>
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
