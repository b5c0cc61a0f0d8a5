/**
 * Reconciles the settings of a bucket with its resource.
 *
 * The cluster normalizes a setting, so the desired and the stored document cannot be compared directly. Instead, the status keeps a hash of
 * both as of the last write: if the hash is unchanged, there is nothing to do. A hash of the stored document alone follows, which shows
 * whether it is still the resource's after the spec has changed.
 */

import { AwsError } from '../../../node/client/aws-client.ts';
import { hasReason } from '../../../node/client/error-reasons.ts';
import { hashOf } from '../../desired/hash.ts';
import type { StorageClient } from '../storage-client.ts';
import { isEmpty, type WantedSetting } from './wanted-settings.ts';

type Hashes = Readonly<Record<string, string>>;

export type AppliedSettings = {
  /** By field of the resource: the hash for the status. */
  readonly marks: Hashes;
  /** Fields that had drifted. */
  readonly restored: readonly string[];
  /** `isRestricted`: by an administrator. */
  readonly refused: readonly { readonly field: string; readonly message: string; readonly isRestricted?: boolean }[];
  /** Changes that were not sent. */
  readonly held: AppliedSettings['refused'];
};

/** Why a changed setting must not be written yet, if so. `found` is the stored document. */
export type Hold = (setting: WantedSetting, found: string) => Promise<string | undefined>;

type Bucket = {
  readonly name: string;
  readonly wanted: readonly WantedSetting[];
  readonly marks: Hashes;
  /** For the removal of a setting that the resource never applied. Called at once, because the rest of the pass may fail. */
  readonly onForeignRemoval?: ((field: string) => void) | undefined;
};

/** A rejected setting does not prevent the others from being written. */
export async function applySettings(storage: StorageClient, bucket: Bucket, hold?: Hold): Promise<AppliedSettings> {
  const marks: Record<string, string> = {};
  const restored: string[] = [];
  const refused: AppliedSettings['refused'][number][] = [];
  const held: typeof refused = [];
  for (const setting of bucket.wanted) {
    const { field, parameter, document } = setting;
    const known = bucket.marks[field];
    try {
      const found = await readSetting(storage, bucket.name, parameter);
      if (isMarkOf(known, document, found)) {
        marks[field] = markOf(document, found);
        continue;
      }
      const message = await hold?.(setting, found);
      if (message !== undefined) {
        held.push({ field, message });
        continue;
      }
      if (document !== '' || found !== '') await writeSetting(storage, bucket, { ...setting, found });
      const stored = await readSetting(storage, bucket.name, parameter);
      marks[field] = markOf(document, stored);
      if (isMarkOf(known, document, stored)) restored.push(field);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      refused.push({ field, message: error.message, isRestricted: hasReason(error, 'SetByAdministrator') });
    }
  }
  return { marks, restored, refused, held };
}

async function writeSetting(storage: StorageClient, bucket: Bucket, setting: WantedSetting & { readonly found: string }): Promise<void> {
  const { field, parameter, document, found } = setting;
  const written = storage.s3({ method: document === '' ? 'DELETE' : 'PUT', path: `/${bucket.name}`, query: parameter, body: document });
  const removesForeign = isEmpty(field, document) && !isEmpty(field, found) && !wasApplied(bucket.marks[field], found);
  // A request that failed otherwise may have taken effect.
  if (removesForeign && !(await written.then(() => false, isRefusal))) bucket.onForeignRemoval?.(field);
  await written;
}

export function wasApplied(mark: string | undefined, found: string): boolean {
  // A mark of release 0.4.0 has no second hash.
  return mark !== undefined && (mark.includes('.') ? mark.endsWith(driftHash('', found)) : !isRemoved(mark, ''));
}

function isRefusal(error: unknown): error is AwsError {
  return error instanceof AwsError && error.status !== 503 && error.code !== 'NoSuchBucket';
}

function driftHash(document: string, found: string): string {
  return hashOf([document, found]).slice(0, 16);
}

export function markOf(document: string, found: string): string {
  return `${driftHash(document, found)}.${driftHash('', found)}`;
}

export function isMarkOf(mark: string | undefined, document: string, found: string): boolean {
  return mark?.startsWith(driftHash(document, found)) === true;
}

/** Whether the mark is that of a deletion, and the setting has not changed since. */
export function isRemoved(mark: string | undefined, found: string): boolean {
  return isMarkOf(mark, '', found);
}

/** Undefined if a bucket policy denies this read, as it can even to the root user. */
export async function readIfAllowed(storage: StorageClient, bucket: string, parameter: string): Promise<string | undefined> {
  return await readSetting(storage, bucket, parameter).catch((error: unknown) => {
    if (error instanceof AwsError && error.code === 'AccessDenied') return undefined;
    throw error;
  });
}

/** The setting as the cluster returns it; empty if the bucket has none. */
export async function readSetting(storage: StorageClient, bucket: string, parameter: string): Promise<string> {
  try {
    const document = await storage.s3({ method: 'GET', path: `/${bucket}`, query: parameter });
    // The usage of a cache changes constantly, and is no drift.
    return parameter === 'cache' ? document.replace(/<Usage>.*<\/Usage>/s, '') : document;
  } catch (error) {
    if (error instanceof AwsError && error.status === 404 && error.code !== 'NoSuchBucket') return '';
    throw error;
  }
}
