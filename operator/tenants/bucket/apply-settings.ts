/**
 * Reconciles a setting of a bucket with its resource.
 *
 * The cluster normalizes a setting, so the desired and the stored document cannot be compared directly. Instead, the status keeps a hash of
 * both as of the last write: if the hash is unchanged, there is nothing to do. A hash of the stored document alone follows, which shows
 * whether it is still the resource's after the spec has changed.
 */
import { AwsError } from '../../../node/client/aws-client.ts';
import { hasReason } from '../../../node/client/error-reasons.ts';
import { describeUnknown, within } from '../../api/unknown-fields.ts';
import { hashOf } from '../../desired/hash.ts';
import { unless } from '../../kube/errors.ts';
import { whyListed } from '../limits/listed.ts';
import { hasCode, isTransient, type StorageClient } from '../storage-client.ts';
import { type BucketPass, clientOf, removalWarning } from './bucket-pass.ts';
import { complianceProblem } from './compliance-lock.ts';
import { whyHeld } from './hold-settings.ts';
import { isEmpty, type WantedSetting } from './wanted-settings.ts';

export type SettingResult = {
  readonly field: string;
  /** `restricted`: refused because of an administrator's setting. `held`: the change has to wait. */
  readonly state: 'applied' | 'refused' | 'restricted' | 'held';
  /** For the status, which keeps recording that the resource applied a setting while a change of it is rejected or held back. */
  readonly mark: string | undefined;
  /** Why it is not applied. */
  readonly message?: string;
};

/** A setting with an unknown field stays as it is, except that lifecycle rules are written without those that have one. */
export async function applySetting(pass: BucketPass, setting: WantedSetting): Promise<SettingResult> {
  const { field } = setting;
  const { unknown = [], status } = pass.bucket;
  const problem = describeUnknown(within(unknown, `spec.${field}`));
  if (problem === undefined) return await writeSetting(pass, setting);
  if (field !== 'lifecycle') return { field, state: 'refused', mark: status.settings?.[field], message: problem };
  const { mark, message } = await writeSetting(pass, setting);
  const effect = message === undefined ? 'only the other rules are in effect' : `the previous rules are still in effect: ${message}`;
  return { field, state: 'refused', mark, message: `${problem}; ${effect}` };
}

async function writeSetting(pass: BucketPass, setting: WantedSetting): Promise<SettingResult> {
  const { field, parameter, document } = setting;
  const storage = clientOf(pass);
  const mark = pass.bucket.status.settings?.[field];
  const listed = field === 'rateLimit' ? whyListed(pass.cluster, pass.name) : undefined;
  if (listed !== undefined) return { field, state: 'restricted', mark, message: listed };
  try {
    const found = await readSetting(storage, pass.name, parameter);
    if (isMarkOf(mark, document, found)) return { field, state: 'applied', mark: markOf(document, found) };
    const denied = field === 'objectLock' ? complianceProblem(pass, found) : undefined;
    if (denied !== undefined) return { field, state: 'refused', mark, message: denied };
    const held = await whyHeld(pass, setting, found);
    if (held !== undefined) return { field, state: 'held', mark, message: held };
    if (document !== '' || found !== '') await replaceSetting(pass, setting, found);
    return noteWritten(pass, setting, await readSetting(storage, pass.name, parameter));
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return { field, state: hasReason(error, 'SetByAdministrator') ? 'restricted' : 'refused', mark, message: error.message };
  }
}

/** Warns if that removes a setting which the resource never applied. `found` is the stored document. */
async function replaceSetting(pass: BucketPass, { field, parameter, document }: WantedSetting, found: string): Promise<void> {
  const mark = pass.bucket.status.settings?.[field];
  const removesForeign = isEmpty(field, document) && !isEmpty(field, found) && !wasApplied(mark, found);
  const method = document === '' ? 'DELETE' : 'PUT';
  const written = clientOf(pass).s3({ method, path: `/${pass.name}`, query: parameter, body: document });
  // A request that failed otherwise may have taken effect.
  const isRefused = await written.then(() => false, isRefusal);
  if (removesForeign && !isRefused) pass.record(removalWarning(field));
  await written;
}

/** A write that leaves the mark as it was has ended a drift. */
export function noteWritten({ bucket, record }: BucketPass, { field, document }: WantedSetting, stored: string): SettingResult {
  const message = `spec.${field} was changed outside this resource and has been restored`;
  if (isMarkOf(bucket.status.settings?.[field], document, stored)) record({ type: 'Normal', reason: 'SettingRestored', message });
  return { field, state: 'applied', mark: markOf(document, stored) };
}

const isRefusal = (error: unknown): error is AwsError => error instanceof AwsError && !isTransient(error) && error.code !== 'NoSuchBucket';
const isUnset = (error: unknown): boolean => error instanceof AwsError && error.status === 404 && error.code !== 'NoSuchBucket';
const driftHash = (document: string, found: string): string => hashOf([document, found]).slice(0, 16);

export const markOf = (document: string, found: string): string => `${driftHash(document, found)}.${driftHash('', found)}`;

/** With an empty `document`: whether the mark is that of a deletion, and the setting has not changed since. */
export function isMarkOf(mark: string | undefined, document: string, found: string): boolean {
  return mark?.startsWith(driftHash(document, found)) === true;
}

export function wasApplied(mark: string | undefined, found: string): boolean {
  // A mark that release 0.4.0 stored has no second hash.
  return mark !== undefined && (mark.includes('.') ? mark.endsWith(driftHash('', found)) : !isMarkOf(mark, '', ''));
}

/** Undefined if a bucket policy denies this read, as it can even to the root user. */
export function readIfAllowed({ storage, name }: BucketPass, parameter: string): Promise<string | undefined> {
  return unless([hasCode('AccessDenied')], readSetting(storage, name, parameter));
}

/** The setting as the cluster returns it; empty if the bucket has none. */
export async function readSetting(storage: StorageClient, bucket: string, parameter: string): Promise<string> {
  const document = (await unless([isUnset], storage.s3({ method: 'GET', path: `/${bucket}`, query: parameter }))) ?? '';
  // The usage of a cache changes constantly, and is no drift.
  return parameter === 'cache' ? document.replace(/<Usage>.*<\/Usage>/s, '') : document;
}
