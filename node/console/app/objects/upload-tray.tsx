/** The progress of uploads, on every page. */
import { ActionIcon, Button, Group, Paper, Progress, Text } from '@mantine/core';
import { useDisclosure, useThrottledCallback, useWindowEvent } from '@mantine/hooks';
import { useQueryClient } from '@tanstack/react-query';
import { Check, ChevronDown, ChevronUp, X } from 'lucide-react';
import { type JSX, useEffect, useSyncExternalStore } from 'react';
import { countOf, formatBytes, formatCount } from '../ui/format.ts';
import { UserText } from '../ui/user-text.tsx';
import { baseNameOf } from './keys.ts';
import { refreshListings } from './listing.ts';
import { isActive, type Upload, type UploadState, uploadQueue } from './upload-queue.ts';
import './objects.css';

const MAX_ROWS = 30;
const REFRESH_MS = 1500;
const ROW_ORDER: readonly UploadState[] = ['running', 'failed', 'exists', 'waiting', 'cancelled', 'done'];

export function UploadTray(): JSX.Element | null {
  const uploads = useSyncExternalStore(uploadQueue.subscribe, uploadQueue.snapshot);
  const queries = useQueryClient();
  const [isOpen, { toggle }] = useDisclosure(true);
  const groups = Object.groupBy(uploads, ({ state }) => state);
  const { done = [], failed = [], exists = [] } = groups;
  const isBusy = uploads.some(isActive);
  const lastId = uploads.at(-1)?.id;
  // Listing a large folder to sort it may take longer than the interval.
  const refresh = useThrottledCallback(() => void refreshListings(queries, { cancelRefetch: false }), REFRESH_MS);
  useEffect(() => {
    if (lastId === undefined || done.length === 0) return;
    if (isBusy) refresh();
    else void refreshListings(queries);
  }, [done.length, lastId, isBusy, refresh, queries]);
  useEffect(() => () => uploadQueue.clear(), []);
  useWindowEvent('beforeunload', (event) => {
    if (uploadQueue.isBusy) event.preventDefault();
  });
  if (uploads.length === 0) return null;

  const counted = uploads.filter((upload) => isActive(upload) || upload.state === 'done');
  const totalBytes = counted.reduce((sum, { request }) => sum + request.file.size, 0);
  const sentBytes = counted.reduce((sum, upload) => sum + upload.sentBytes, 0);
  const share = done.length === uploads.length ? '' : `${formatCount(done.length)} of `;
  const rows = ROW_ORDER.flatMap((state) => groups[state]?.slice(0, MAX_ROWS) ?? []).slice(0, MAX_ROWS);
  return (
    <Paper component="section" aria-label="Uploads" className="section upload-tray" shadow="lg">
      <Group gap={4} wrap="nowrap" p="sm" pb="xs">
        <Text component="div" flex={1}>
          <Text fw={600} role="status">
            {isBusy ? `Uploading ${countOf(counted.length, 'file')}` : `Uploaded ${share}${countOf(uploads.length, 'file')}`}
          </Text>
          <Text size="xs" c="dimmed">
            {isBusy ? `${formatCount(done.length)} done · ${formatBytes(sentBytes)} of ${formatBytes(totalBytes)}` : formatBytes(sentBytes)}
          </Text>
        </Text>
        {isBusy && (
          <Button variant="default" size="compact-sm" onClick={() => uploadQueue.cancel(uploads)}>
            Cancel all
          </Button>
        )}
        <ActionIcon aria-label="List of uploads" aria-expanded={isOpen} onClick={toggle}>
          {isOpen ? <ChevronDown size={16} aria-hidden /> : <ChevronUp size={16} aria-hidden />}
        </ActionIcon>
        {!isBusy && (
          <ActionIcon aria-label="Dismiss uploads" onClick={() => uploadQueue.clear()}>
            <X size={16} aria-hidden />
          </ActionIcon>
        )}
      </Group>
      {isBusy && <Progress aria-label="Upload progress" size="sm" mx="sm" mb="xs" value={(100 * sentBytes) / Math.max(1, totalBytes)} />}
      {Math.max(failed.length, exists.length) > 1 && (
        <Group gap="xs" px="sm" pb="xs">
          {failed.length > 1 && (
            <Button variant="default" size="compact-sm" onClick={() => uploadQueue.retry(failed)}>
              Retry {formatCount(failed.length)} failed
            </Button>
          )}
          {exists.length > 1 && (
            <Button variant="default" size="compact-sm" onClick={() => uploadQueue.retry(exists)}>
              Replace {formatCount(exists.length)} existing
            </Button>
          )}
        </Group>
      )}
      {isOpen && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll it.
        <ul className="upload-list" aria-label="Files" tabIndex={0}>
          {rows.map((upload) => (
            <UploadRow key={upload.id} upload={upload} />
          ))}
          {uploads.length > rows.length && (
            <Text component="li" size="xs" c="dimmed">
              and {formatCount(uploads.length - rows.length)} more
            </Text>
          )}
        </ul>
      )}
    </Paper>
  );
}

function UploadRow({ upload }: { readonly upload: Upload }): JSX.Element {
  const { state, sentBytes, problem, request } = upload;
  const name = baseNameOf(request.key);
  const size = formatBytes(request.file.size);
  const details = {
    waiting: 'Waiting',
    running: `${formatBytes(sentBytes)} of ${size}`,
    done: size,
    failed: problem,
    exists: 'An object with this key exists.',
    cancelled: problem || 'Cancelled',
  };
  const action = isActive(upload) ? 'Cancel' : state === 'exists' ? 'Replace' : 'Retry';
  const act = (): void => (action === 'Cancel' ? uploadQueue.cancel([upload]) : uploadQueue.retry([upload]));
  return (
    <li>
      <Text component="div" size="sm" flex={1} miw={0}>
        <UserText isTruncated>{name}</UserText>
        <Text size="xs" c={state === 'failed' || state === 'exists' ? 'var(--critical-text)' : 'dimmed'}>
          <UserText>{details[state]}</UserText>
        </Text>
      </Text>
      {state === 'done' ? (
        <Check size={16} color="var(--good)" role="img" aria-label="Uploaded" />
      ) : (
        <Button variant="default" size="compact-xs" aria-label={`${action} ${name}`} onClick={act}>
          {action}
        </Button>
      )}
    </li>
  );
}
