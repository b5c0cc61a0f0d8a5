/**
 * Reconciles the settings of a bucket with its resource.
 *
 * The cluster normalizes a setting, so the desired and the stored document cannot be compared directly. Instead, the status keeps a hash of
 * both as of the last write: if the hash is unchanged, there is nothing to do. A hash of the stored document alone follows, which shows
 * whether it is still the resource's after the spec has changed.
 */

import { AwsError } from '../../../node/client/aws-client.ts';
import { hasReason } from '../../../node/client/error-reasons.ts';
import { KEEP_DELETED_PRINCIPALS } from '../../../node/names/namespace-protocol.ts';
import { hashOf } from '../../desired/hash.ts';
import type { StorageClient } from '../storage-client.ts';
import { isEmpty, type WantedSetting } from './wanted-settings.ts';

const DELETED_PRINCIPAL = 'The rest of the policy is in effect: restore the deleted principal, or remove it from the policy.';
/** Records that the resource applied such a policy. It equals no hash, so the policy is written again. */
export const UNBOUND_MARK = 'unbound';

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
      const isInEffect = error.code === 'MalformedPolicy' && (await applyWithDeletedPrincipals(storage, bucket.name, document));
      if (isInEffect) marks[field] = UNBOUND_MARK;
      const message = isInEffect ? `${error.message} ${DELETED_PRINCIPAL}` : error.message;
      refused.push({ field, message, isRestricted: hasReason(error, 'SetByAdministrator') });
    }
  }
  const hasNewPolicy = ![undefined, UNBOUND_MARK, bucket.marks['policy']].includes(marks['policy']);
  if (!hasNewPolicy || refused.length === 0) return { marks, restored, refused, held };
  // The previous policy may have denied them.
  const wanted = bucket.wanted.filter(({ field }) => refused.some((one) => one.field === field));
  const again = await applySettings(storage, { ...bucket, wanted }, hold);
  return {
    marks: { ...marks, ...again.marks },
    restored: [...restored, ...again.restored],
    refused: again.refused,
    held: [...held, ...again.held],
  };
}

async function writeSetting(storage: StorageClient, bucket: Bucket, setting: WantedSetting & { readonly found: string }): Promise<void> {
  const { field, parameter, document, found } = setting;
  const written = storage.s3({ method: document === '' ? 'DELETE' : 'PUT', path: `/${bucket.name}`, query: parameter, body: document });
  const removesForeign = isEmpty(field, document) && !isEmpty(field, found) && !wasApplied(bucket.marks[field], found);
  // A request that failed otherwise may have taken effect.
  if (removesForeign && !(await written.then(() => false, isRefusal))) bucket.onForeignRemoval?.(field);
  await written;
}

function wasApplied(mark: string | undefined, found: string): boolean {
  // A mark of release 0.4.0 has no second hash.
  return mark !== undefined && (mark.includes('.') ? mark.endsWith(driftHash('', found)) : !isRemoved(mark, ''));
}

function isRefusal(error: unknown): error is AwsError {
  return error instanceof AwsError && error.status !== 503 && error.code !== 'NoSuchBucket';
}

/**
 * A pruned user must not keep the previous policy in effect, which may be public. The setting still counts as refused, so that it is
 * written again once the user is restored.
 */
async function applyWithDeletedPrincipals(storage: StorageClient, bucket: string, body: string): Promise<boolean> {
  try {
    await storage.s3({ method: 'PUT', path: `/${bucket}`, query: `policy&${KEEP_DELETED_PRINCIPALS}=true`, body });
    return true;
  } catch (error) {
    if (isRefusal(error)) return false;
    throw error;
  }
}

/** UNBOUND_MARK in the status, which also says which `spec.policy` it is. */
export function unboundMarkOf(policy: string): string {
  return `${UNBOUND_MARK}-${driftHash(policy, '')}`;
}

function driftHash(document: string, found: string): string {
  return hashOf([document, found]).slice(0, 16);
}

function markOf(document: string, found: string): string {
  return `${driftHash(document, found)}.${driftHash('', found)}`;
}

function isMarkOf(mark: string | undefined, document: string, found: string): boolean {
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
