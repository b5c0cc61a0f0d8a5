/** Deletes objects, folders and versions, after counting and naming them. */

import { DeleteObjectCommand, DeleteObjectsCommand, type S3Client } from '@aws-sdk/client-s3';
import { type UseMutationResult, useMutation, useQueryClient } from '@tanstack/react-query';
import { messageOf } from '../../../text/message-of.ts';
import { useConsole } from '../session/context.ts';
import { confirmDeletion, notifyError, notifySuccess } from '../ui/dialogs.tsx';
import { countOf, formatBytes, formatCount } from '../ui/format.ts';
import { fitsInXml } from './keys.ts';
import { collect, type Entry, listAll, listVersionsOfKey, refreshListings, type Versioning } from './listing.ts';

const MAX_COUNTED = 10_000;
const BATCH_KEYS = 1000;
const MAX_NAMED_FAILURES = 5;

const CONSEQUENCES: Readonly<Record<Versioning, string>> = {
  Off: 'Versioning is off, so this cannot be undone.',
  Enabled: 'Versioning keeps the data, which still uses space. You can restore it under “Show deleted objects”.',
  Suspended: 'Versioning is suspended: only versions written while it was enabled are kept. The rest cannot be recovered.',
  Unknown: 'Unless the bucket has versioning enabled, this cannot be undone.',
};

type Scope = { readonly bucket: string; readonly versioning: Versioning; readonly hasVersions: boolean };

/** Returns a line for each entry that failed. */
async function deleteBatch(s3: S3Client, Bucket: string, entries: readonly Entry[]): Promise<string[]> {
  const all = entries.map(({ key, versionId }) => ({ Key: key, VersionId: versionId }));
  const Objects = all.filter(({ Key }) => fitsInXml(Key));
  const { Errors = [] } = Objects.length === 0 ? {} : await s3.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects, Quiet: true } }));
  const failures = Errors.map(({ Key, Message, Code }) => `${Key} (${Message ?? Code})`);
  for (const object of all.filter(({ Key }) => !fitsInXml(Key))) {
    await s3
      .send(new DeleteObjectCommand({ Bucket, ...object }))
      .catch((error: unknown) => failures.push(`${object.Key} (${messageOf(error)})`));
  }
  return failures;
}

async function* contentsOf(s3: S3Client, { bucket, hasVersions }: Scope, selected: readonly Entry[]): AsyncGenerator<readonly Entry[]> {
  if (!hasVersions) yield selected.filter(({ kind }) => kind !== 'folder');
  for (const { kind, key: prefix } of selected) {
    if (kind === 'folder') yield* listAll(s3, { bucket, prefix, hasVersions });
    else if (hasVersions) yield* listAll(s3, { bucket, prefix }, listVersionsOfKey);
  }
}

/** Continues after keys that fail, and reports them at the end. Returns how many it deleted. */
async function deleteAll(
  s3: S3Client,
  bucket: string,
  pages: AsyncIterable<readonly Entry[]> | readonly (readonly Entry[])[],
): Promise<number> {
  const named: string[] = [];
  let [total, failed] = [0, 0];
  for await (const page of pages) {
    for (let start = 0; start < page.length; start += BATCH_KEYS) {
      const failures = await deleteBatch(s3, bucket, page.slice(start, start + BATCH_KEYS));
      named.push(...failures.slice(0, MAX_NAMED_FAILURES - named.length));
      failed += failures.length;
    }
    total += page.length;
  }
  if (failed === 0) return total;
  const rest = failed > named.length ? `, and ${formatCount(failed - named.length)} more` : '';
  throw new Error(`${formatCount(failed)} of ${formatCount(total)} could not be deleted: ${named.join(', ')}${rest}.`);
}

/** With `hasVersions`, all versions of the selection are deleted. `onDeleted` runs before listings reload. */
export function useDeletion(scope: Scope, onDeleted: () => void): UseMutationResult<void, Error, readonly Entry[]> {
  const { s3 } = useConsole().api;
  const queries = useQueryClient();
  const noun = scope.hasVersions ? 'version' : 'object';
  return useMutation({
    mutationFn: async (selected: readonly Entry[]) => {
      const counted = await collect(contentsOf(s3, scope, selected), MAX_COUNTED);
      const isComplete = counted.length <= MAX_COUNTED;
      const size = formatBytes(counted.reduce((sum, { sizeBytes = 0 }) => sum + sizeBytes, 0));
      const hasFolder = selected.some(({ kind }) => kind === 'folder');
      const consequence = scope.hasVersions
        ? 'All versions and delete markers are deleted. This cannot be undone.'
        : CONSEQUENCES[scope.versioning];
      confirmDeletion({
        title: `Delete ${isComplete ? countOf(counted.length, noun) : `more than ${countOf(MAX_COUNTED, noun)}`}?`,
        names: selected.map(({ key }) => key),
        description: `${isComplete ? size : `At least ${size}`}${hasFolder ? ', including everything in the folders' : ''}. ${consequence}`,
        ...(hasFolder || scope.hasVersions ? { typedConfirmation: 'delete' } : {}),
        run: async () => {
          try {
            // What was written after the count is kept, unless the count was cut short.
            notifySuccess(
              `Deleted ${countOf(await deleteAll(s3, scope.bucket, isComplete ? [counted] : contentsOf(s3, scope, selected)), noun)}.`,
            );
            onDeleted();
          } finally {
            void refreshListings(queries);
          }
        },
      });
    },
    onError: (error) => notifyError('Nothing was deleted', error),
  });
}
