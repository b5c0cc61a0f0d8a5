/** What the user can do with the selected rows. An action that is allowed for only some of them says for how many. */
import { Button, Group, Text } from '@mantine/core';
import { Download, Trash2, Undo2 } from 'lucide-react';
import type { JSX } from 'react';
import { useConsole } from '../session/context.ts';
import { formatCount } from '../ui/format.ts';
import { openArchiveDialog } from './archive-dialog.tsx';
import { type Scope, useDeletion, useRestoration } from './deletion.tsx';
import type { FolderRow } from './folder-rows.ts';
import { download } from './transfers.ts';

type Props = { readonly scope: Scope; readonly prefix: string; readonly selected: readonly FolderRow[]; readonly clear: () => void };

export function SelectionBar({ scope, prefix, selected, clear }: Props): JSX.Element | null {
  const { api } = useConsole();
  const deletion = useDeletion(scope, clear);
  const restoration = useRestoration(scope, clear);
  if (selected.length === 0) return null;
  const { bucket, hasVersions } = scope;
  const readable = selected.filter(({ mayDownload }) => mayDownload);
  const deletable = selected.filter(({ mayDelete }) => mayDelete && !scope.traits.isReadOnly);
  const share = ({ length }: readonly FolderRow[]): string =>
    length === selected.length ? '' : ` (${formatCount(length)} of ${formatCount(selected.length)})`;
  const single = readable.length === 1 && readable[0]?.kind === 'object' ? readable[0] : undefined;
  return (
    <Group gap="xs" justify="center" w="max-content" maw="94vw" className="selection-bar">
      <Text size="sm" fw={500} px={6}>
        {formatCount(selected.length)} selected
      </Text>
      <Button variant="default" size="xs" onClick={clear}>
        Clear
      </Button>
      {readable.length > 0 && (
        <Button
          size="xs"
          leftSection={<Download size={14} aria-hidden />}
          onClick={() =>
            single === undefined ? openArchiveDialog({ bucket, prefix, selected: readable }) : download(api, { bucket, key: single.key })
          }
        >
          {(single === undefined ? 'Download as ZIP' : 'Download selected') + share(readable)}
        </Button>
      )}
      {hasVersions && deletable.some(({ kind }) => kind !== 'object') && (
        <Button
          size="xs"
          leftSection={<Undo2 size={14} aria-hidden />}
          loading={restoration.isPending}
          onClick={() => restoration.mutate(deletable)}
        >
          {`Restore${share(deletable)}`}
        </Button>
      )}
      {deletable.length > 0 && (
        <Button
          color="red.9"
          size="xs"
          leftSection={<Trash2 size={14} aria-hidden />}
          loading={deletion.isPending}
          onClick={() => deletion.mutate(deletable)}
        >
          {(hasVersions ? 'Delete all versions' : 'Delete selected') + share(deletable)}
        </Button>
      )}
    </Group>
  );
}
