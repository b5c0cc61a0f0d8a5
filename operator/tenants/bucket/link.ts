/**
 * Reconciles `spec.remote`, the link of a bucket to a remote bucket.
 *
 * Unless `spec.omittedSettings` is `Remove`, the operator ends only a link that the resource's status records, so one that an administrator
 * made is left alone. With `Keep`, it begins no unlink.
 * A pass takes one step of an unlink, because all buckets and users of a cluster share one worker.
 */
import { isDeepStrictEqual } from 'node:util';
import { AwsError } from '../../../node/client/aws-client.ts';
import { hasReason } from '../../../node/client/error-reasons.ts';
import type { LinkedBucket, LinkOperation, Send } from '../../../node/client/link-requests.ts';
import { putLinkRequest, readLink, sendStep } from '../../../node/client/link-requests.ts';
import { describeProblem, type Problem } from '../../../node/config/check.ts';
import { FORMER_UPLOAD_LAST, imports, type Link, optionsOf, targetOf, uploads, withStoredGuard } from '../../../node/text/link-options.ts';
import { formatTimestamp } from '../../../node/text/time.ts';
import { checkScope } from '../../api/all-keys.ts';
import type { LinkSpec, LinkStatus } from '../../api/bucket.ts';
import { checkLinkSpec, linkOf } from '../../api/bucket-rules.ts';
import { describeUnknown, within } from '../../api/unknown-fields.ts';
import type { PlannedEvent } from '../../plan/actions.ts';
import { type Finding, no } from '../../plan/conditions.ts';
import { explainLateRemote } from '../find-cluster.ts';
import { isTransient, NoAnswer } from '../storage-client.ts';
import { type BucketPass, clientOf, removalWarning } from './bucket-pass.ts';

export type LinkOutcome = {
  readonly status?: LinkStatus | undefined;
  /** Why the bucket is not ready. */
  readonly waitsFor?: Finding | undefined;
  readonly isStalled?: boolean;
  /** Why a link that leaves the bucket ready needs a person. */
  readonly stalledBy?: PlannedEvent | undefined;
  /** Whether the next pass would undo a change of the link. */
  readonly isEnforced?: boolean;
  readonly requeueAfterMs?: number | undefined;
};

/** How often the status of a link is read. Also the delay after a request that may have kept the worker for seconds. */
const POLL_MS = 30_000;
/** Nodes load a changed `spec.remotes` some seconds after the resource. */
const REFUSED_MS = 5_000;
/** The recovery point of an idle link advances all the time, which is not worth a write of the status. */
const IDLE_UPDATE_MS = 300_000;
/** The Event for a link that enters a state. */
const WARNINGS: Readonly<Record<string, PlannedEvent['reason']>> = {
  Stuck: 'RemoteFailing',
  Unavailable: 'RemoteFailing',
  Denied: 'RemoteFailing',
  Diverged: 'LinkDiverged',
  Degraded: 'LinkDegraded',
};
/** Retries do not end these states. */
export const NEEDS_PERSON: readonly string[] = ['Stuck', 'Denied', 'Suspended', 'Diverged'];

/**
 * Links, changes or unlinks. A failure is part of the outcome, so that the bucket's other settings are still applied.
 * `hasUnwantedRules`: the lifecycle rules of an earlier spec are still in effect.
 */
export async function applyLink(pass: BucketPass, hasUnwantedRules: boolean): Promise<LinkOutcome> {
  const { bucket, name } = pass;
  const { spec, status } = bucket;
  const removesAny = spec.remote === undefined && spec.omittedSettings === 'Remove' && spec.cache === undefined;
  if (spec.remote === undefined && status.remote === undefined && !removesAny) return {};
  let known = status.remote;
  try {
    const found = await readLink(sender(pass), name);
    const problems = linkProblems(bucket, found?.link);
    const wanted = spec.remote === undefined || problems !== '' ? undefined : wantedLink(spec.remote, found);
    // A link that the resource never applied enters the status only once its unlink has begun, or it would pass for the resource's.
    const ownTargets = [status.remote?.target, wanted && targetOf(wanted)];
    const isManaged = found !== undefined && ownTargets.includes(targetOf(found.link));
    known = isManaged ? describeLink(found, pass) : undefined;
    if (problems !== '') return { status: known, waitsFor: no('SettingRefused', problems), isStalled: true };
    if (wanted === undefined) return await unlinkUnlessKept(found && removesAny ? describeLink(found, pass) : known, pass);
    // Linking again cancels an unlink that has begun.
    if (found !== undefined && isInEffect(wanted, found) && found.status.state !== 'Unlinking') return outcomeOf(found, pass);
    const refusal = findConflict(pass, { wanted, stored: found?.link, hasUnwantedRules });
    if (refusal !== undefined) return { status: known, waitsFor: refusal, isStalled: true, requeueAfterMs: REFUSED_MS };
    return outcomeOf(await writeLink(pass, wanted), pass);
  } catch (error) {
    return explainFailure(error, known, pass);
  }
}

/** Returns the link as nodes report it afterwards. */
async function writeLink(pass: BucketPass, wanted: Link): Promise<LinkedBucket> {
  const { name } = pass;
  await sender(pass)(putLinkRequest(name, optionsOf(wanted)));
  const found = await readLink(sender(pass), name);
  if (found === undefined) throw new AwsError({ status: 501, code: 'NotImplemented', message: 'the request had no effect' });
  pass.record({ type: 'Normal', reason: 'BucketLinked', message: `linked the bucket ${name} to ${targetOf(wanted)} as ${wanted.mode}` });
  return found;
}

/** What is wrong with `spec.remote`; empty if nothing is. */
export function linkProblems({ spec, unknown = [] }: BucketPass['bucket'], stored: Link | undefined): string {
  const invalid = checkLinkSpec(spec);
  const problems = spec.remote === undefined || invalid.length > 0 ? invalid : checkScopes(spec.remote, stored);
  return describeUnknown(within(unknown, 'spec.remote')) ?? problems.map(describeProblem).join('; ');
}

/** What the bucket's link has already needs no `allKeys`. Unlike a status, the link outlasts a restore of the resource. */
function checkScopes(spec: LinkSpec, stored: Link | undefined): readonly Problem[] {
  const link = linkOf(spec);
  const existing = stored !== undefined && targetOf(stored) === targetOf(link) ? stored : undefined;
  const ofRules = (spec.remoteExpirations ?? []).flatMap((rule, index) => {
    const exists = existing?.remoteExpirations.some(({ prefix, seconds }) => prefix === '' && seconds === rule.days * 86_400) === true;
    return checkScope(rule, { path: `spec.remote.remoteExpirations[${index}]`, isLimited: Boolean(rule.prefix) || exists });
  });
  return [...checkScope(spec, { path: 'spec.remote', isLimited: link.prefix !== '' || existing !== undefined }), ...ofRules];
}

type LinkChange = { readonly wanted: Link; readonly stored: Link | undefined; readonly hasUnwantedRules: boolean };

function findConflict({ bucket, name }: BucketPass, { wanted, stored, hasUnwantedRules }: LinkChange): Finding | undefined {
  const target = targetOf(stored ?? wanted);
  const own = `remove spec.remote first${bucket.spec.omittedSettings === 'Keep' ? ', with spec.omittedSettings set to Revert' : ''}`;
  const remedy = target === bucket.status.remote?.target ? own : `ask an administrator to run 'openlake remote unlink ${name}'`;
  if (target !== targetOf(wanted)) return no('SettingRefused', `spec.remote: the bucket is linked to ${target}: ${remedy}`);
  const held = 'spec.remote: held back until spec.lifecycle is applied, because the earlier rules could delete objects at the remote';
  return hasUnwantedRules && deletesMore(wanted, stored) ? no('SettingRefused', held) : undefined;
}

function explainFailure(error: unknown, status: LinkStatus | undefined, pass: BucketPass): LinkOutcome {
  if (!(error instanceof AwsError || error instanceof NoAnswer)) throw error;
  const refused = (waitsFor: Finding): LinkOutcome => ({ status, waitsFor, isStalled: true, requeueAfterMs: POLL_MS });
  if (pass.bucket.spec.remote === undefined) {
    // The link is an administrator's.
    if (hasReason(error, 'SetByAdministrator')) return {};
    // A node that restarts is no reason to report a link that nothing has shown.
    if (status === undefined && !isRefusal(error)) throw error;
    return refused(no('UnlinkRefused', `spec.remote is omitted, but the bucket stays linked: ${error.message}`));
  }
  if (isRefusal(error)) return { status, ...lackingRemote(no('SettingRefused', `spec.remote: ${error.message}`), pass) };
  return { status, waitsFor: no('RemoteUnavailable', `spec.remote: ${error.message}`), requeueAfterMs: POLL_MS };
}

/** Nodes refuse or suspend a link while they lack its remote. That needs no person if the remote's Secret may still come. */
function lackingRemote(finding: Finding, { bucket, cluster }: BucketPass): LinkOutcome {
  const late = cluster && explainLateRemote(cluster, bucket.spec.remote?.name);
  const waitsFor = late === undefined ? finding : { ...finding, message: `${finding.message}; ${late}` };
  return { waitsFor, isStalled: late === undefined, requeueAfterMs: REFUSED_MS };
}

/** Whether an expiration deletes more at the remote under `link`. Unlike a Backup, WriteBack also expires objects that others wrote. */
export function deletesMore(link: Link, other: Link | undefined): boolean {
  return link.mirrorsDeletes && !(other?.mirrorsDeletes === true && (imports(other) || !imports(link)));
}

/** A spec without `guard` accepts either value, and its requests leave that to the nodes. */
function isInEffect(wanted: Link, { link: stored, status }: LinkedBucket): boolean {
  // An inherited All follows expirations, which the one that a spec asks for does not.
  if (status.guardInherited && wanted.guardsFetched !== undefined) return false;
  return isDeepStrictEqual(withStoredGuard(wanted, stored), stored);
}

/** An upgrade of the operator must not change a link whose resource has not changed. */
function wantedLink(spec: LinkSpec, found: LinkedBucket | undefined): Link {
  const link = linkOf(spec);
  const keepsDefault = spec.uploadLast === undefined && uploads(link) && isDeepStrictEqual(found?.link.uploadLast, FORMER_UPLOAD_LAST);
  return keepsDefault ? { ...link, uploadLast: FORMER_UPLOAD_LAST } : link;
}

/** After any other failure, the request may have taken effect. */
const isRefusal = (error: unknown): boolean => error instanceof AwsError && error.status < 500 && !isTransient(error);

async function unlinkUnlessKept(status: LinkStatus | undefined, pass: BucketPass): Promise<LinkOutcome> {
  const isKept = pass.bucket.spec.omittedSettings === 'Keep' && status?.state !== 'Unlinking';
  if (status === undefined || isKept) return {};
  const what = `the bucket ${pass.name} from ${status.target}`;
  const unlinked = step(pass, { operation: 'unlink' });
  const isForeign = status.target !== pass.bucket.status.remote?.target;
  const isRefused = await unlinked.then(() => false, isRefusal);
  if (isForeign && !isRefused) pass.record(removalWarning('remote', `link to ${status.target}`));
  if (!(await unlinked)) return { status, waitsFor: no('Unlinking', `unlinking ${what}`) };
  pass.record({ type: 'Normal', reason: 'BucketUnlinked', message: `unlinked ${what}` });
  return {};
}

/** Returns whether the operation is complete. */
export async function step(pass: BucketPass, operation: Omit<LinkOperation, 'bucket'>): Promise<boolean> {
  const key = `${pass.bucket.uid} ${JSON.stringify(operation)}`;
  const previous = pass.tokens.get(key);
  pass.tokens.delete(key);
  const { token } = await sendStep(sender(pass), { ...operation, bucket: pass.name }, previous);
  if (token !== undefined) pass.tokens.set(key, token);
  return token === undefined;
}

/** A remote that fails leaves the bucket ready, because hits and writes continue. */
function outcomeOf(found: LinkedBucket, pass: BucketPass): LinkOutcome {
  const { state, reason, imported } = found.status;
  const status = describeLink(found, pass);
  const message = `the link to ${status.target} is ${state}${reason === '' ? '' : `: ${reason}`}`;
  const warning = WARNINGS[state] && ({ type: 'Warning', reason: WARNINGS[state], message } as const);
  if (warning !== undefined && pass.bucket.status.remote?.state !== state) pass.record(warning);
  if (state === 'Suspended') return { status, ...lackingRemote(no('LinkSuspended', message), pass) };
  const outcome = { status, isStalled: NEEDS_PERSON.includes(state), isEnforced: true, requeueAfterMs: POLL_MS };
  if (imported || !imports(found.link)) return { ...outcome, stalledBy: outcome.isStalled ? warning : undefined };
  return { ...outcome, waitsFor: no('Importing', message) };
}

function describeLink({ link, status }: LinkedBucket, { bucket, nowMs }: BucketPass): LinkStatus {
  const { state, reason, pendingObjects, pendingDeletes, pendingBytes, syncedThrough } = status;
  const { lastVerification, differenceCount, unreadableCount } = status;
  const values = {
    target: targetOf(link),
    state,
    ...(reason !== '' && { reason: reason.slice(0, 1024) }),
    pendingObjects,
    pendingDeletes,
    pendingBytes,
    ...(lastVerification !== null && { lastVerification }),
    ...(differenceCount > 0 && { differentKeys: differenceCount }),
    ...(unreadableCount > 0 && { unreadableKeys: unreadableCount }),
  };
  const previous = bucket.status.remote;
  if (previous !== undefined) {
    const { syncedThrough: wasThrough = null, lastUpdateTime, ...before } = previous;
    const isRecent = wasThrough !== null && nowMs - Date.parse(lastUpdateTime) < IDLE_UPDATE_MS;
    if (isDeepStrictEqual(values, before) && (isRecent || wasThrough === syncedThrough)) return previous;
  }
  return { ...values, ...(syncedThrough !== null && { syncedThrough }), lastUpdateTime: formatTimestamp(nowMs) };
}

export function sender(pass: BucketPass): Send {
  return async (request) => ({ body: await clientOf(pass).s3({ ...request, mayWaitForRemote: request.method !== 'GET' }) });
}
