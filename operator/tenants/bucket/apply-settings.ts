/**
 * Reconciles the settings of a bucket with its resource.
 *
 * The cluster normalizes a setting, so the desired and the stored document cannot be compared directly. Instead, the status keeps a hash of
 * both as of the last write: if the hash is unchanged, there is nothing to do.
 */

import { AwsError } from '../../../node/client/aws-client.ts';
import { KEEP_DELETED_PRINCIPALS } from '../../../node/names/namespace-protocol.ts';
import { hashOf } from '../../desired/hash.ts';
import type { StorageClient } from '../storage-client.ts';
import type { WantedSetting } from './wanted-settings.ts';

const DELETED_PRINCIPAL = 'The rest of the policy is in effect: restore the deleted principal, or remove it from the policy.';
/** Records that the resource applied such a policy. It equals no hash, so the policy is written again. */
export const UNBOUND_MARK = 'unbound';

type Hashes = Readonly<Record<string, string>>;

export type AppliedSettings = {
  /** By field of the resource: the hash for the status. */
  readonly marks: Hashes;
  /** Fields that had drifted. */
  readonly restored: readonly string[];
  readonly refused: readonly { readonly field: string; readonly message: string }[];
  /** Changes that were not sent. */
  readonly held: AppliedSettings['refused'];
};

/** Why a changed setting must not be written yet, if so. `found` is the stored document. */
export type Hold = (setting: WantedSetting, found: string) => Promise<string | undefined>;

/** A rejected setting does not prevent the others from being written. */
export async function applySettings(
  storage: StorageClient,
  bucket: { readonly name: string; readonly wanted: readonly WantedSetting[]; readonly marks: Hashes },
  hold?: Hold,
): Promise<AppliedSettings> {
  const marks: Record<string, string> = {};
  const restored: string[] = [];
  const refused: { field: string; message: string }[] = [];
  const held: typeof refused = [];
  for (const setting of bucket.wanted) {
    const { field, parameter, document } = setting;
    const known = bucket.marks[field];
    try {
      const found = await readSetting(storage, bucket.name, parameter);
      const mark = driftHash(document, found);
      if (known === mark) {
        marks[field] = mark;
        continue;
      }
      const message = await hold?.(setting, found);
      if (message !== undefined) {
        held.push({ field, message });
        continue;
      }
      if (document !== '') await storage.s3({ method: 'PUT', path: `/${bucket.name}`, query: parameter, body: document });
      else if (found !== '') await storage.s3({ method: 'DELETE', path: `/${bucket.name}`, query: parameter });
      marks[field] = driftHash(document, await readSetting(storage, bucket.name, parameter));
      if (known === marks[field]) restored.push(field);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      const isInEffect = error.code === 'MalformedPolicy' && (await applyWithDeletedPrincipals(storage, bucket.name, document));
      if (isInEffect) marks[field] = UNBOUND_MARK;
      refused.push({ field, message: isInEffect ? `${error.message} ${DELETED_PRINCIPAL}` : error.message });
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

/** Whether the mark is that of a deletion, and the setting has not changed since. */
export function isRemoved(mark: string | undefined, found: string): boolean {
  return mark === driftHash('', found);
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
