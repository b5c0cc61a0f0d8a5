/**
 * Brings the settings of a bucket to what its resource names.
 *
 * A cluster answers a setting in its own words, so what was asked for and what is there can't be compared. Instead, the status keeps a hash of
 * both as they were after the last write: if neither changed, nothing is to be done.
 */

import { AwsError } from '../../../node/client/aws-client.ts';
import { hashOf } from '../../desired/hash.ts';
import type { StorageClient } from '../storage-client.ts';
import type { WantedSetting } from './wanted-settings.ts';

type Marks = Readonly<Record<string, string>>;

export type AppliedSettings = {
  /** By field of the resource: the hash for the status. */
  readonly marks: Marks;
  /** Fields that somebody else had changed. */
  readonly restored: readonly string[];
  readonly refused: readonly { readonly field: string; readonly message: string }[];
};

/** A setting that is refused does not keep the others from being written. */
export async function applySettings(
  storage: StorageClient,
  bucket: { readonly name: string; readonly wanted: readonly WantedSetting[]; readonly marks: Marks },
): Promise<AppliedSettings> {
  const marks: Record<string, string> = {};
  const restored: string[] = [];
  const refused: { field: string; message: string }[] = [];
  for (const setting of bucket.wanted) {
    const { field, parameter, document } = setting;
    const known = bucket.marks[field];
    try {
      const found = await readSetting(storage, bucket.name, parameter);
      const mark = markOf(document, found);
      if (known === mark) {
        marks[field] = mark;
        continue;
      }
      if (document !== '') await storage.s3({ method: 'PUT', path: `/${bucket.name}`, query: parameter, body: document });
      else if (found !== '') await storage.s3({ method: 'DELETE', path: `/${bucket.name}`, query: parameter });
      marks[field] = markOf(document, await readSetting(storage, bucket.name, parameter));
      if (known === marks[field]) restored.push(field);
    } catch (error) {
      if (!(error instanceof AwsError) || error.status === 503 || error.code === 'NoSuchBucket') throw error;
      refused.push({ field, message: error.message });
    }
  }
  return { marks, restored, refused };
}

function markOf(document: string, found: string): string {
  return hashOf([document, found]).slice(0, 16);
}

/** What the cluster answers; empty if the bucket has no such setting. */
export async function readSetting(storage: StorageClient, bucket: string, parameter: string): Promise<string> {
  try {
    return await storage.s3({ method: 'GET', path: `/${bucket}`, query: parameter });
  } catch (error) {
    if (error instanceof AwsError && error.status === 404 && error.code !== 'NoSuchBucket') return '';
    throw error;
  }
}
