/** The progress and outcome of a download as a ZIP archive. Closing the dialog cancels it. */
import { Alert, Button, Group, Progress, Stack, Text } from '@mantine/core';
import { useThrottledState } from '@mantine/hooks';
import { useQueryClient } from '@tanstack/react-query';
import { type JSX, useEffect, useEffectEvent, useState } from 'react';
import { useConsole } from '../session/context.ts';
import { notifySuccess, openDialog } from '../ui/dialogs.tsx';
import { countOf, formatBytes, formatCount } from '../ui/format.ts';
import { ErrorAlert } from '../ui/states.tsx';
import { buildArchive, listMembers, type Member, type Selection } from './archive.ts';
import { Facts } from './facts.tsx';
import { fileNameOf } from './keys.ts';
import { refreshListings } from './listing.ts';

const RENDER_MS = 200;
const MAX_LISTED = 100;
/** The browser must have begun to save the blob before its URL is revoked. */
const SAVING_MS = 10_000;

export function openArchiveDialog(selection: Selection): void {
  openDialog('Download as ZIP', (close) => <ArchiveProgress selection={selection} close={close} />, 'lg');
}

function save(archive: Blob, { bucket, prefix, selected }: Selection): void {
  const folder = (selected.length === 1 ? selected[0]?.key : prefix) || bucket;
  const href = URL.createObjectURL(archive);
  Object.assign(document.createElement('a'), { href, download: `${fileNameOf(folder.replace(/\/$/, ''))}.zip` }).click();
  setTimeout(() => URL.revokeObjectURL(href), SAVING_MS);
}

const bytesIn = (members: readonly Member[]): number => members.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
const describe = (members: readonly Member[]): string => `${countOf(members.length, 'object')} (${formatBytes(bytesIn(members))})`;

function ArchiveProgress({ selection, close }: { readonly selection: Selection; readonly close: () => void }): JSX.Element {
  const { s3 } = useConsole().api;
  const queries = useQueryClient();
  const [members, setMembers] = useState<readonly Member[]>();
  const [writtenBytes, setWrittenBytes] = useThrottledState(0, RENDER_MS);
  const [outcome, setOutcome] = useState<{ readonly error?: unknown }>();
  const run = useEffectEvent(async (signal: AbortSignal): Promise<void> => {
    const control = { s3, bucket: selection.bucket, signal };
    try {
      const listed = await listMembers(control, selection);
      setMembers(listed);
      const archive = await buildArchive(control, listed, setWrittenBytes);
      signal.throwIfAborted();
      save(archive, selection);
      if (listed.some(({ isRenamed }) => isRenamed)) return setOutcome({});
      notifySuccess(`Downloaded ${describe(listed)}.`);
      close();
    } catch (error) {
      if (signal.aborted) return;
      setOutcome({ error });
      // An object may have changed, and the next attempt needs its new ETag.
      void refreshListings(queries);
    }
  });
  useEffect(() => {
    const closed = new AbortController();
    // It sets state only after a response.
    // oxlint-disable-next-line react/set-state-in-effect
    void run(closed.signal);
    return () => closed.abort();
  }, []);
  return (
    <Stack gap="sm">
      {outcome === undefined && (
        <>
          <Text role="status">{members === undefined ? 'Listing the selection' : `Reading ${describe(members)}`}</Text>
          <Progress aria-label="Download progress" value={Math.min(100, (100 * writtenBytes) / Math.max(1, bytesIn(members ?? [])))} />
        </>
      )}
      <ErrorAlert error={outcome?.error} title="Nothing was downloaded" />
      {outcome !== undefined && outcome.error === undefined && <Renamed members={members ?? []} />}
      <Group justify="flex-end">
        <Button variant="default" onClick={close} data-autofocus>
          {outcome === undefined ? 'Cancel' : 'Done'}
        </Button>
      </Group>
    </Stack>
  );
}

function Renamed({ members }: { readonly members: readonly Member[] }): JSX.Element {
  const renamed = members.filter(({ isRenamed }) => isRenamed);
  return (
    <>
      <Alert color="gray" title={`Downloaded ${describe(members)}`}>
        {countOf(renamed.length, 'key')} would be unsafe as a path, or would overwrite another file. The archive has these paths instead.
      </Alert>
      <Facts facts={renamed.slice(0, MAX_LISTED).map(({ key, path }) => [key, path])} />
      {renamed.length > MAX_LISTED && <Text c="dimmed">and {formatCount(renamed.length - MAX_LISTED)} more</Text>}
    </>
  );
}
