/** Starts uploads from file pickers and by drag and drop, and asks before one replaces an object for good. */
import type { S3Client } from '@aws-sdk/client-s3';
import { Button, Group, List, Stack, Text } from '@mantine/core';
import { useMutation } from '@tanstack/react-query';
import { FolderUp, Upload } from 'lucide-react';
import { type ChangeEvent, type DragEvent, type JSX, type ReactNode, useRef, useState } from 'react';
import { useConsole } from '../session/context.ts';
import { notifyError, openDialog } from '../ui/dialogs.tsx';
import { countOf, formatCount } from '../ui/format.ts';
import { UserText } from '../ui/user-text.tsx';
import { foldersOf } from './keys.ts';
import { collect, FIRST_PAGE, listAll, listPage, type Versioning } from './listing.ts';
import { mapConcurrently } from './parts.ts';
import { CONCURRENT_REQUESTS } from './transfers.ts';
import { uploadQueue } from './upload-queue.ts';

const MAX_SEPARATE_LISTINGS = 32;
const MAX_CHECKED_KEYS = 5000;
const MAX_NAMED = 8;

/** `path` is relative to the open folder. */
type Chosen = { readonly path: string; readonly file: File };
type Destination = { readonly bucket: string; readonly prefix: string; readonly versioning: Versioning; readonly mayList: boolean };
export type Uploader = { readonly start: (chosen: Promise<readonly Chosen[]>) => void; readonly isPreparing: boolean };

/** This search is bounded. If-None-Match protects the objects that it misses, and those that appear later. */
async function existingKeys(s3: S3Client, { bucket, prefix }: Destination, chosen: readonly Chosen[]): Promise<ReadonlySet<string>> {
  const tops = [...new Set(chosen.map(({ path }) => prefix + (foldersOf(path)[0]?.name ?? '')))];
  const found = await mapConcurrently(tops.length > MAX_SEPARATE_LISTINGS ? [prefix] : tops, CONCURRENT_REQUESTS, async (top) =>
    top === prefix || top.endsWith('/')
      ? await collect(listAll(s3, { bucket, prefix: top }), MAX_CHECKED_KEYS)
      : (await listPage(s3, { bucket, prefix: top, pageSize: 1 }, FIRST_PAGE)).entries,
  );
  return new Set(found.flat().map(({ key }) => key));
}

export function useUploader(destination: Destination): Uploader {
  const { s3 } = useConsole().api;
  const { bucket, prefix, versioning, mayList } = destination;
  const preparation = useMutation({
    mutationFn: async (pending: Promise<readonly Chosen[]>) => {
      const chosen = await pending;
      if (chosen.length === 0) throw new Error('The selection contains no files.');
      const isKept = versioning === 'Enabled';
      const existing = isKept || !mayList ? new Set<string>() : await existingKeys(s3, destination, chosen).catch(() => new Set<string>());
      const all = chosen.map(({ path, file }) => ({ bucket, key: prefix + path, file, mayReplace: isKept || existing.has(prefix + path) }));
      const taken = all.map(({ key }) => key).filter((key) => existing.has(key));
      if (taken.length === 0) return uploadQueue.add(s3, all);
      const others = all.filter(({ key }) => !existing.has(key));
      const answer = (uploads: typeof all, close: () => void) => (): void => {
        close();
        uploadQueue.add(s3, uploads);
      };
      openDialog(`Replace ${countOf(taken.length, 'object')}?`, (close) => (
        <Stack gap="sm">
          <List listStyleType="none" className="name-list">
            {taken.slice(0, MAX_NAMED).map((key) => (
              <List.Item key={key}>
                <UserText>{key}</UserText>
              </List.Item>
            ))}
            {taken.length > MAX_NAMED && <List.Item>and {formatCount(taken.length - MAX_NAMED)} more</List.Item>}
          </List>
          <Text>
            {versioning === 'Suspended'
              ? 'Versioning is suspended, so only versions written while it was enabled are kept.'
              : 'Without versioning, replaced contents cannot be recovered.'}
          </Text>
          <Group justify="flex-end" gap="xs">
            <Button variant="default" data-autofocus onClick={answer([], close)}>
              Cancel
            </Button>
            {others.length > 0 && (
              <Button variant="default" onClick={answer(others, close)}>
                Skip existing
              </Button>
            )}
            <Button color="red.9" onClick={answer(all, close)}>
              Replace
            </Button>
          </Group>
        </Stack>
      ));
    },
    onError: (error) => notifyError('Nothing was uploaded', error),
  });
  return { start: preparation.mutate, isPreparing: preparation.isPending };
}

export function UploadButtons({ uploader }: { readonly uploader: Uploader }): JSX.Element {
  const files = useRef<HTMLInputElement>(null);
  const folder = useRef<HTMLInputElement>(null);
  const choose = ({ target }: ChangeEvent<HTMLInputElement>): void => {
    const chosen = [...(target.files ?? [])].map((file) => ({ path: file.webkitRelativePath || file.name, file }));
    // Otherwise, choosing the same file again is no change.
    target.value = '';
    if (chosen.length > 0) uploader.start(Promise.resolve(chosen));
  };
  return (
    <>
      <input ref={files} type="file" hidden multiple aria-label="Files to upload" onChange={choose} />
      <input ref={folder} type="file" hidden aria-label="Folder to upload" onChange={choose} {...{ webkitdirectory: '' }} />
      <Button variant="default" leftSection={<FolderUp size={15} aria-hidden />} onClick={() => folder.current?.click()}>
        Upload folder
      </Button>
      <Button leftSection={<Upload size={15} aria-hidden />} loading={uploader.isPreparing} onClick={() => files.current?.click()}>
        Upload files
      </Button>
    </>
  );
}

async function filesIn(entry: FileSystemEntry, parent: string): Promise<Chosen[]> {
  const path = parent + entry.name;
  if (entry.isFile)
    return [{ path, file: await new Promise<File>((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject)) }];
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  const found: Chosen[][] = [];
  for (;;) {
    // Each call returns only some of the entries.
    const children = await new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
    if (children.length === 0) return found.flat();
    found.push(...(await Promise.all(children.map((child) => filesIn(child, `${path}/`)))));
  }
}

/** The items of a drop can be read only during its event, so this takes all before it awaits any. */
async function droppedFiles({ items }: DataTransfer): Promise<Chosen[]> {
  const pending = [...items].map(async (item) => {
    const [entry, file] = [item.webkitGetAsEntry(), item.getAsFile()];
    if (entry?.isDirectory === true) return await filesIn(entry, '');
    return file === null ? [] : [{ path: file.name, file }];
  });
  return (await Promise.all(pending)).flat();
}

/** Without an uploader, it refuses drops, which the browser would otherwise open in place of the page. */
export function DropZone({ uploader, children }: { readonly uploader: Uploader | undefined; readonly children: ReactNode }): JSX.Element {
  const [isOver, setOver] = useState(false);
  const onDragOver = (event: DragEvent): void => {
    if (!event.dataTransfer.types.includes('Files')) return;
    event.preventDefault();
    event.dataTransfer.dropEffect = uploader === undefined ? 'none' : 'copy';
    setOver(uploader !== undefined);
  };
  const onDrop = (event: DragEvent): void => {
    if (!event.dataTransfer.types.includes('Files')) return;
    event.preventDefault();
    setOver(false);
    uploader?.start(droppedFiles(event.dataTransfer));
  };
  return (
    <div className="drop-zone" onDragOver={onDragOver} onDragLeave={() => setOver(false)} onDrop={onDrop}>
      {children}
      {isOver && <div className="drop-hint">Drop to upload to this folder</div>}
    </div>
  );
}
