/** Moving between folders, searching in one, and creating one. */

import { PutObjectCommand } from '@aws-sdk/client-s3';
import { Button, type ButtonProps, Group, Stack, TextInput } from '@mantine/core';
import { useDebouncedCallback } from '@mantine/hooks';
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { FolderPlus, Search } from 'lucide-react';
import { type JSX, useEffect, useRef, useState } from 'react';
import { Link, useNavigate } from 'react-router';
import { useConsole } from '../session/context.ts';
import { CopyUriIcon } from '../ui/copy.tsx';
import { openDialog } from '../ui/dialogs.tsx';
import { ErrorAlert } from '../ui/states.tsx';
import { readFolder } from '../ui/typed-paths.ts';
import { UserText } from '../ui/user-text.tsx';
import { foldersOf, keyProblem } from './keys.ts';
import { refreshListings } from './listing.ts';
import { linkTo, linkToFolder, type Place } from './place.ts';
import { requireStored } from './transfers.ts';

const TYPING_PAUSE_MS = 250;

type Props = { readonly bucket: string; readonly place: Place };

export function FolderPath({ bucket, place }: Props): JSX.Element {
  return (
    <nav aria-label="Folders" className="folder-path">
      {[{ name: `${bucket}/`, prefix: '' }, ...foldersOf(place.prefix)].map(({ name, prefix }) => (
        <Link key={prefix} to={linkToFolder(place, prefix)} aria-current={prefix === place.prefix ? 'location' : undefined}>
          <UserText isTruncated>{name}</UserText>
        </Link>
      ))}
      <CopyUriIcon uri={`s3://${bucket}/${place.prefix}`} label="folder URI" />
    </nav>
  );
}

export function SearchField({ place }: { readonly place: Place }): JSX.Element {
  const navigate = useNavigate();
  const [text, setText] = useState(place.search);
  const submitted = useRef(place.search);
  const submit = useDebouncedCallback((search: string) => {
    submitted.current = search;
    void navigate(linkTo({ ...place, search }), { replace: true });
  }, TYPING_PAUSE_MS);
  // Follows links and the history, but not its own searches, which may be behind what was typed since.
  useEffect(() => {
    if (place.search !== submitted.current) setText(place.search);
    submitted.current = place.search;
  }, [place.search]);
  return (
    <TextInput
      type="search"
      aria-label="Search by prefix"
      placeholder="Search by prefix"
      flex="1 1 200px"
      autoCapitalize="none"
      spellCheck={false}
      leftSection={<Search size={15} aria-hidden />}
      value={text}
      onChange={({ target }) => {
        setText(target.value);
        submit(target.value);
      }}
    />
  );
}

export function OwnFolders({
  place,
  folders,
  ...look
}: { readonly place: Place; readonly folders: readonly string[] } & ButtonProps): JSX.Element {
  return (
    <Group component="nav" aria-label="Your folders" justify="inherit" gap="xs">
      {folders.map((own) => (
        <Button key={own} {...look} component={Link} to={linkToFolder({ ...place, hasVersions: false }, own)} maw="80vw">
          <UserText isTruncated>{own}</UserText>
        </Button>
      ))}
    </Group>
  );
}

/** For a user whose policy allows listing only some prefixes. */
export function GoToFolder({ bucket, place, folders }: Props & { readonly folders: readonly string[] }): JSX.Element {
  const navigate = useNavigate();
  const [text, setText] = useState('');
  const { folder, problem } = readFolder(text, bucket);
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (folder !== undefined) void navigate(linkToFolder(place, folder));
      }}
    >
      {folders.length > 0 && (
        <Group justify="center" mb="sm">
          <OwnFolders place={place} folders={folders} />
        </Group>
      )}
      <Group gap="xs" wrap="nowrap" justify="center" align="flex-start">
        <TextInput
          aria-label="Folder to open"
          placeholder="team/data/"
          value={text}
          error={problem}
          onChange={({ target }) => setText(target.value)}
        />
        <Button type="submit" variant="default" disabled={problem !== undefined}>
          Open
        </Button>
      </Group>
    </form>
  );
}

export function NewFolderButton({ bucket, place }: Props): JSX.Element {
  const open = (): void => openDialog('New folder', (close) => <NewFolderForm bucket={bucket} place={place} close={close} />);
  return (
    <Button variant="default" leftSection={<FolderPlus size={15} aria-hidden />} onClick={open}>
      New folder
    </Button>
  );
}

function NewFolderForm({ bucket, place, close }: Props & { readonly close: () => void }): JSX.Element {
  const { s3 } = useConsole().api;
  const queries = useQueryClient();
  const [name, setName] = useState('');
  const typed = readFolder(name);
  const key = `${place.prefix}${typed.folder ?? ''}`;
  const problem = typed.problem ?? keyProblem(key);
  const creation = useMutation({
    mutationFn: async () => {
      // An object whose key ends with a slash can have contents.
      const input = { Bucket: bucket, Key: key, Body: '', ContentType: 'application/x-directory', IfNoneMatch: '*' };
      await s3.send(requireStored(new PutObjectCommand(input))).catch((error: unknown) => {
        throw error instanceof Error && error.name === 'PreconditionFailed' ? new Error('This folder already exists.') : error;
      });
      await refreshListings(queries);
    },
    onSuccess: close,
  });
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        creation.mutate();
      }}
    >
      <Stack gap="sm">
        <TextInput
          label="Folder name"
          description="A folder is an empty object whose key ends with a slash."
          data-autofocus
          value={name}
          error={problem}
          onChange={({ target }) => setName(target.value)}
        />
        <ErrorAlert error={creation.error} />
        <Group justify="flex-end" gap="xs">
          <Button variant="default" onClick={close}>
            Cancel
          </Button>
          <Button type="submit" loading={creation.isPending} disabled={typed.folder === '' || problem !== undefined}>
            Create folder
          </Button>
        </Group>
      </Stack>
    </form>
  );
}
