/** The dialogs that delete and restore objects and folders, after counting and naming them. */
import { type UseMutationResult, useMutation, useQueryClient } from '@tanstack/react-query';
import { useConsole } from '../session/context.ts';
import { confirmDeletion, notifyError, notifySuccess } from '../ui/dialogs.tsx';
import { countOf, formatBytes } from '../ui/format.ts';
import { collect, type Entry, refreshListings, type Traits } from './listing.ts';
import { contentsOf, deleteObjects, deleteVersions, hidingMarkers, type Pages, undelete } from './removal.ts';

const MAX_COUNTED = 10_000;
const MIRRORED = ' The objects are also deleted at the remote.';

/** `mayRestore`: the user may list versions and delete their markers. */
export type Scope = { readonly bucket: string; readonly traits: Traits; readonly hasVersions: boolean; readonly mayRestore: boolean };
type Action = UseMutationResult<void, Error, readonly Entry[]>;

function consequenceOf({ traits: { versioning, isCache, hasObjectLock }, hasVersions, mayRestore }: Scope): string {
  if (hasVersions) {
    const locked = hasObjectLock ? ', except those that Object Lock protects' : '';
    return `All versions and delete markers are deleted${locked}. This cannot be undone.`;
  }
  if (isCache) return 'This cannot be undone. Objects on unavailable drives are not listed, and can return with their drive.';
  const restoring = mayRestore ? 'You can restore it under “Show deleted objects”' : 'You may not restore it, but an administrator can';
  return {
    Off: 'Versioning is off, so this cannot be undone.',
    Enabled: `Versioning keeps the data, which still uses space. ${restoring}, unless a lifecycle rule has removed it.`,
    Suspended: 'Versioning is suspended: only versions written while it was enabled are kept. The rest cannot be recovered.',
    Unknown: 'Unless the bucket has versioning enabled, this cannot be undone.',
  }[versioning];
}

/** Runs a confirmed change. `onDone` runs before listings reload. */
function useRun(onDone: () => void): (change: () => Promise<string>) => () => Promise<void> {
  const queries = useQueryClient();
  return (change) => async () => {
    try {
      notifySuccess(await change());
      onDone();
    } finally {
      void refreshListings(queries);
    }
  };
}

/** With `hasVersions`, all versions of the selection are deleted. */
export function useDeletion(scope: Scope, onDeleted: () => void): Action {
  const target = { s3: useConsole().api.s3, bucket: scope.bucket };
  const run = useRun(onDeleted);
  const noun = scope.hasVersions ? 'version' : 'object';
  return useMutation({
    mutationFn: async (selected: readonly Entry[]) => {
      const counted = await collect(contentsOf(target, selected, scope.hasVersions), MAX_COUNTED);
      const isComplete = counted.length <= MAX_COUNTED;
      // What was written after the count is kept, unless the count was cut short.
      const list = (): Pages => (isComplete ? [counted] : contentsOf(target, selected, scope.hasVersions));
      const bytes = formatBytes(counted.reduce((sum, { sizeBytes = 0 }) => sum + sizeBytes, 0));
      const isSized = counted.every(({ kind, sizeBytes }) => kind !== 'object' || sizeBytes !== undefined);
      const hasFolder = selected.some(({ kind }) => kind === 'folder');
      const size = `${isComplete ? bytes : `At least ${bytes}`}${hasFolder ? ', including everything in the folders' : ''}. `;
      confirmDeletion({
        title: `Delete ${isComplete ? countOf(counted.length, noun) : `more than ${countOf(MAX_COUNTED, noun)}`}?`,
        names: selected.map(({ key }) => key),
        description: `${isSized ? size : ''}${consequenceOf(scope)}${scope.traits.mirrorsDeletes ? MIRRORED : ''}`,
        ...(hasFolder || scope.hasVersions ? { typedConfirmation: 'delete' } : {}),
        run: run(() => (scope.hasVersions ? deleteVersions(target, list) : deleteObjects(target, list()))),
      });
    },
    onError: (error) => notifyError('Nothing was deleted', error),
  });
}

/** Removes the delete markers that hide the selected objects, and those in the selected folders. */
export function useRestoration({ bucket, traits }: Pick<Scope, 'bucket' | 'traits'>, onRestored: () => void): Action {
  const target = { s3: useConsole().api.s3, bucket };
  const run = useRun(onRestored);
  return useMutation({
    mutationFn: async (selected: readonly Entry[]) => {
      const markers = await collect(hidingMarkers(contentsOf(target, selected, true)), MAX_COUNTED);
      const count = countOf(new Set(markers.map(({ key }) => key)).size, 'object');
      if (markers.length === 0) throw new Error('The selection has no deleted object of which a version remains.');
      const sentences = [
        'Each deleted object returns with its newest remaining version.',
        ...(selected.some(({ kind }) => kind === 'folder') ? ['In a folder, this includes objects that were deleted at other times.'] : []),
        ...(traits.versioning === 'Enabled' ? [] : ['What was written while versioning was suspended does not return.']),
      ];
      confirmDeletion({
        title: `Restore ${markers.length > MAX_COUNTED ? 'at least ' : ''}${count}?`,
        names: selected.map(({ key }) => key),
        description: sentences.join(' '),
        confirmLabel: 'Restore',
        isHarmless: true,
        run: run(() => undelete(target, selected)),
      });
    },
    onError: (error) => notifyError('Nothing was restored', error),
  });
}
