/** Reconciles a setting of a bucket with its resource. */
import { AwsError } from '../../../node/client/aws-client.ts';
import { hasReason } from '../../../node/client/error-reasons.ts';
import { describeUnknown, within } from '../../api/unknown-fields.ts';
import { unless } from '../../kube/errors.ts';
import { whyListed } from '../limits/listed.ts';
import { hasCode, isTransient, type StorageClient } from '../storage-client.ts';
import { lostPrefix, ruleProblems, rulesWithIds } from './accepted-rules.ts';
import { type BucketPass, clientOf, removalWarning, reversionEvent } from './bucket-pass.ts';
import { complianceProblem } from './compliance-lock.ts';
import { whyHeld } from './hold-settings.ts';
import { isMarkOf, markOf, wasApplied } from './marks.ts';
import { withoutRules } from './stored-rules.ts';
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

/** A setting with an unknown field stays as it is. */
export async function applySetting(pass: BucketPass, setting: WantedSetting): Promise<SettingResult> {
  const { field } = setting;
  const { unknown = [], status } = pass.bucket;
  if (field === 'lifecycle') return await applyLifecycle(pass, setting);
  const problem = describeUnknown(within(unknown, `spec.${field}`));
  if (problem === undefined) return await writeSetting(pass, setting);
  return { field, state: 'refused', mark: status.settings?.[field], message: problem };
}

/** `setting` has only the accepted rules. */
async function applyLifecycle(pass: BucketPass, setting: WantedSetting): Promise<SettingResult> {
  const written = await writeSetting(pass, setting);
  const isKept = written.state === 'refused' || written.state === 'held';
  const mark = (isKept ? await stopUnfilteredRules(pass) : undefined) ?? written.mark;
  const problem = describeUnknown(ruleProblems(pass.bucket));
  if (problem === undefined) return { ...written, mark };
  const { message } = written;
  const effect = message === undefined ? 'only the other rules are in effect' : `the previous rules are still in effect: ${message}`;
  return { field: setting.field, state: 'refused', mark, message: `${problem}; ${effect}` };
}

/** While the previous rules stay, those that expire all objects without `allKeys` must not. Returns the new mark, if it removes any. */
export function stopUnfilteredRules(pass: BucketPass): Promise<string | undefined> {
  return unless([isRefusal], removeUnfilteredRules(pass));
}

async function removeUnfilteredRules(pass: BucketPass): Promise<string | undefined> {
  const { bucket, name, storage } = pass;
  const found = await readSetting(storage, name, 'lifecycle');
  const isOwn = wasApplied(bucket.status.settings?.['lifecycle'], found);
  const declared = rulesWithIds(bucket.spec);
  const document = withoutRules(found, ({ id, expiresAll }) => {
    const rule = declared.find((one) => one.id === id);
    return expiresAll && (isOwn || rule !== undefined) && rule?.filter.allKeys !== true;
  });
  if (document === found) return undefined;
  await sendSetting(pass, { parameter: 'lifecycle', document });
  if (!isOwn) return undefined;
  const mark = markOf(document, await readSetting(storage, name, 'lifecycle'));
  pass.remember?.('lifecycle', mark);
  return mark;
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
    const denied = whyDenied(pass, field, found);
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

function whyDenied(pass: BucketPass, field: string, found: string): string | undefined {
  if (field === 'objectLock') return complianceProblem(pass, found);
  return field === 'lifecycle' ? lostPrefix(pass.bucket, found) : undefined;
}

/** Reports it if that removes a setting which the resource never applied, or omits. `found` is the stored document. */
async function replaceSetting(pass: BucketPass, setting: WantedSetting, found: string): Promise<void> {
  const { field, document } = setting;
  const { spec, status } = pass.bucket;
  const written = sendSetting(pass, setting);
  // A request that failed otherwise may have taken effect.
  const isRefused = await written.then(() => false, isRefusal);
  if (!isRefused && isEmpty(field, document) && !isEmpty(field, found)) {
    if (!wasApplied(status.settings?.[field], found)) pass.record(removalWarning(field));
    else if (!(field in spec)) pass.record(reversionEvent(field, found));
  }
  await written;
}

export function sendSetting(pass: BucketPass, { parameter, document }: Omit<WantedSetting, 'field'>): Promise<string> {
  return clientOf(pass).s3({ method: document === '' ? 'DELETE' : 'PUT', path: `/${pass.name}`, query: parameter, body: document });
}

/** A write that leaves the mark as it was has ended a drift. */
export function noteWritten({ bucket, record, remember }: BucketPass, { field, document }: WantedSetting, stored: string): SettingResult {
  const message = `spec.${field} was changed outside this resource and has been restored`;
  if (isMarkOf(bucket.status.settings?.[field], document, stored)) record({ type: 'Normal', reason: 'SettingRestored', message });
  const mark = markOf(document, stored);
  remember?.(field, mark);
  return { field, state: 'applied', mark };
}

export const isRefusal = (error: unknown): error is AwsError =>
  error instanceof AwsError && !isTransient(error) && error.code !== 'NoSuchBucket';
const isUnset = (error: unknown): boolean => error instanceof AwsError && error.status === 404 && error.code !== 'NoSuchBucket';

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
