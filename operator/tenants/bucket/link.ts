/**
 * Reconciles `spec.remote`, the link of a bucket to a remote bucket.
 *
 * Unless `spec.omittedSettings` is `Remove`, the operator ends only a link that the resource's status records, so one that an administrator
 * made is left alone. With `Keep`, it begins no unlink.
 * A pass takes one step of an unlink, because all buckets and users share one worker.
 */
import { isDeepStrictEqual } from 'node:util';
import { AwsError } from '../../../node/client/aws-client.ts';
import { hasReason } from '../../../node/client/error-reasons.ts';
import {
  type LinkedBucket,
  type LinkOperation,
  putLinkRequest,
  readLink,
  type Send,
  sendStep,
} from '../../../node/client/link-requests.ts';
import { describeProblem } from '../../../node/config/check.ts';
import { FORMER_UPLOAD_LAST, imports, type Link, optionsOf, targetOf, uploads, withStoredGuard } from '../../../node/text/link-options.ts';
import { formatTimestamp } from '../../../node/text/time.ts';
import type { BucketSpec, BucketStatus, LinkSpec, LinkStatus } from '../../api/bucket.ts';
import { checkLinkSpec, linkOf } from '../../api/bucket-rules.ts';
import { type Finding, no } from '../../plan/conditions.ts';
import { NoAnswer, type StorageClient } from '../storage-client.ts';
import type { Removal, Tenant, TenantEvent } from '../tenant.ts';

export type LinkPass = {
  readonly bucket: Tenant<BucketSpec, BucketStatus>;
  readonly name: string;
  readonly storage: StorageClient;
  readonly nowMs: number;
  /** The continuation tokens of operations in progress. After a restart of the operator they begin again. */
  readonly tokens: Map<string, string>;
  /** Warns at once that the pass removes a setting or link that the resource never applied. */
  readonly warnOfRemoval?: (field: string, what?: string) => void;
};

export type LinkOutcome = {
  readonly status: LinkStatus | undefined;
  /** Why the bucket is not ready. */
  readonly waitsFor?: Finding | undefined;
  readonly isStalled?: boolean;
  /** Why a link that leaves the bucket ready needs a person. */
  readonly stalledBy?: TenantEvent | undefined;
  /** Whether the next pass would undo a change of the link. */
  readonly isEnforced?: boolean;
  readonly events: readonly TenantEvent[];
  readonly requeueAfterMs?: number | undefined;
};

/** How often the status of a link is read. Also the delay after a request that may have kept the worker for seconds. */
const POLL_MS = 30_000;
/** Nodes load a changed `spec.remotes` some seconds after the resource. */
const REFUSED_MS = 5_000;
/** The recovery point of an idle link advances all the time, which is not worth a write of the status. */
const IDLE_UPDATE_MS = 300_000;
/** The Event for a link that enters a state. */
const WARNINGS: Readonly<Record<string, TenantEvent['reason']>> = {
  Stuck: 'RemoteFailing',
  Unavailable: 'RemoteFailing',
  Denied: 'RemoteFailing',
  Diverged: 'LinkDiverged',
  Degraded: 'LinkDegraded',
};
/** These states take precedence over Diverged, and Denied includes a remote bucket that no longer exists. */
const UNCONFIRMED: readonly string[] = ['Unavailable', 'Denied', 'Suspended'];
/** Retries do not end these states. */
const NEEDS_PERSON: readonly string[] = ['Stuck', 'Denied', 'Suspended', 'Diverged'];
/** Older nodes take the request for a CreateBucket. */
const TOO_OLD: readonly string[] = ['NotImplemented', 'MalformedXML', 'BucketAlreadyOwnedByYou'];
/** How nodes of 0.3.0 and 0.4.0 refuse a newer option. */
const UNKNOWN_OPTION = /RemoteConfiguration has an element/;

/**
 * Links, changes or unlinks. A failure is part of the outcome, so that the bucket's other settings are still applied.
 * `hasUnwantedRules`: the lifecycle rules of an earlier spec are still in effect.
 */
export async function applyLink(pass: LinkPass, hasUnwantedRules: boolean): Promise<LinkOutcome> {
  const { bucket, name } = pass;
  const { spec, status } = bucket;
  const problems = checkLinkSpec(spec).map(describeProblem).join('; ');
  const removesAny = spec.remote === undefined && spec.omittedSettings === 'Remove' && spec.cache === undefined;
  if (spec.remote === undefined && status.remote === undefined && !removesAny) return { status: undefined, events: [] };
  let known = status.remote;
  try {
    let found = await readLink(sender(pass), name);
    const wanted = spec.remote === undefined || problems !== '' ? undefined : wantedLink(spec.remote, found);
    const target = found && targetOf(found.link);
    // A link that the resource never applied enters the status only once its unlink has begun, or it would pass for the resource's.
    const isManaged = [status.remote?.target, wanted && targetOf(wanted)].includes(target);
    known = found && isManaged ? describeLink(found, pass) : undefined;
    if (problems !== '') return { status: known, waitsFor: no('SettingRefused', problems), isStalled: true, events: [] };
    if (wanted === undefined) return await unlinkUnlessKept(found && removesAny ? describeLink(found, pass) : known, pass);
    // Linking again cancels an unlink that has begun.
    if (found !== undefined && isInEffect(wanted, found.link) && found.status.state !== 'Unlinking') return outcomeOf(found, pass);
    if (target !== undefined && target !== targetOf(wanted)) {
      const remedy = howToUnlink(pass, known);
      throw new AwsError({ status: 409, code: 'InvalidBucketState', message: `the bucket is linked to ${target}: ${remedy}` });
    }
    if (hasUnwantedRules) refuseNewDeletes(wanted, found);
    await sender(pass)(putLinkRequest(name, optionsOf(wanted)));
    found = await readLink(sender(pass), name);
    if (found === undefined) throw new AwsError({ status: 501, code: 'NotImplemented', message: 'the request had no effect' });
    const message = `linked the bucket ${name} to ${targetOf(wanted)} as ${wanted.mode}`;
    return { ...outcomeOf(found, pass), events: [{ type: 'Normal', reason: 'BucketLinked', message }] };
  } catch (error) {
    return failureOf(error, { spec, known });
  }
}

function howToUnlink({ bucket, name }: LinkPass, known: LinkStatus | undefined): string {
  if (known === undefined) return `ask an administrator to run 'openlake remote unlink ${name}'`;
  return `remove spec.remote first${bucket.spec.omittedSettings === 'Keep' ? ', with spec.omittedSettings set to Warn' : ''}`;
}

function failureOf(error: unknown, { spec, known }: { readonly spec: BucketSpec; readonly known: LinkStatus | undefined }): LinkOutcome {
  // The link is an administrator's, or the nodes are too old to have one.
  const isNoneOfOurs = hasReason(error, 'SetByAdministrator') || (error instanceof AwsError && TOO_OLD.includes(error.code) && !known);
  if (spec.remote === undefined && isNoneOfOurs) return { status: undefined, events: [] };
  // A node that restarts is no reason to report a link that nothing has shown.
  if (spec.remote === undefined && known === undefined && !(error instanceof AwsError && error.status < 500)) throw error;
  const [waitsFor, requeueAfterMs] = explain(error, spec);
  return { status: known, waitsFor, isStalled: waitsFor.reason !== 'RemoteUnavailable', events: [], requeueAfterMs };
}

function refuseNewDeletes(wanted: Link, found: LinkedBucket | undefined): void {
  // Unlike a Backup, WriteBack also expires objects that others wrote to the remote.
  const deletesAsMuch = found?.link.mirrorsDeletes === true && (imports(found.link) || !imports(wanted));
  if (!wanted.mirrorsDeletes || deletesAsMuch) return;
  const message = 'held back until spec.lifecycle is applied, because the earlier rules could delete objects at the remote';
  throw new AwsError({ status: 409, code: 'InvalidBucketState', message });
}

/** A spec without `guard` accepts either value, and its requests leave that to the nodes. */
const isInEffect = (wanted: Link, stored: Link): boolean => isDeepStrictEqual(withStoredGuard(wanted, stored), stored);

/** An upgrade of the operator must not change a link whose resource has not changed. */
function wantedLink(spec: LinkSpec, found: LinkedBucket | undefined): Link {
  const link = linkOf(spec);
  const keepsDefault = spec.uploadLast === undefined && uploads(link) && isDeepStrictEqual(found?.link.uploadLast, FORMER_UPLOAD_LAST);
  return keepsDefault ? { ...link, uploadLast: FORMER_UPLOAD_LAST } : link;
}

/**
 * For a bucket that is to be deleted, and is not empty: what that waits for, unless the bucket is not linked. Its objects must not be
 * deleted before then, because the link may repeat that at the remote. Stubs are dropped only once nothing is pending. A link that
 * uploads stays while the remote may lack objects, because the user is told next to delete them here.
 */
export async function releaseLink(pass: LinkPass): Promise<Removal | undefined> {
  const { bucket, name } = pass;
  const found = await readLink(sender(pass), name).catch((error: unknown) => {
    // A bucket policy can deny even the root user this read.
    if (error instanceof AwsError && error.code === 'AccessDenied' && bucket.status.remote === undefined) return undefined;
    throw error;
  });
  if (found === undefined) return undefined;
  const { link, status } = found;
  const waits = (why: string, isStalled = NEEDS_PERSON.includes(status.state)): Removal => ({
    waitsFor: no(
      'BucketStillLinked',
      `bucket ${name} is linked to ${targetOf(link)}, where deleting its objects may delete them too. ${why}. ` +
        'To keep the bucket, set spec.deletionPolicy to Retain',
    ),
    isStalled,
    events: [],
  });
  if (targetOf(link) !== bucket.status.remote?.target) return waits(`Ask an administrator to run 'openlake remote unlink ${name}'`, true);
  const orForce = `or, to give up such objects, have the root user run 'openlake remote unlink ${name} --force'`;
  if (uploads(link) && (status.state === 'Diverged' || status.differenceCount > 0))
    return waits(
      'The remote differs, so the bucket may have the only copies of some objects. ' +
        `Upload them with 'openlake remote verify ${name} --repair', which names the remedy for any that remain, ${orForce}`,
      true,
    );
  const isPending = status.pendingObjects + status.pendingDeletes > 0;
  const isBegun = status.state === 'Unlinking' && imports(link);
  if (uploads(link) && !isPending && UNCONFIRMED.includes(status.state))
    return waits(
      `It is ${status.state}: ${status.reason.replace(/\.$/, '')}. The bucket may have the only copies of some objects. ` +
        `Restore access to the remote ${orForce}`,
    );
  if (!isBegun && link.mode !== 'ReadOnly') {
    const why = `It is unlinked once all writes have reached the remote${status.reason === '' ? '' : `; it is ${status.state}: ${status.reason}`}`;
    // The counts may be seconds old, so only the flush proves it.
    if (isPending || !(await step(pass, { operation: 'flush' }))) return waits(why);
  }
  try {
    return (await step(pass, { operation: 'unlink', isForced: imports(link) })) ? undefined : waits('It is being unlinked', false);
  } catch (error) {
    if (!(error instanceof AwsError) || error.status !== 409) throw error;
    return waits(error.message.replace(/\.$/, ''));
  }
}

/** After any other failure, the request may have taken effect. */
const isRefusal = (error: unknown): boolean => error instanceof AwsError && error.status < 500;

async function unlinkUnlessKept(status: LinkStatus | undefined, pass: LinkPass): Promise<LinkOutcome> {
  const isKept = pass.bucket.spec.omittedSettings === 'Keep' && status?.state !== 'Unlinking';
  if (status === undefined || isKept) return { status: undefined, events: [] };
  const what = `the bucket ${pass.name} from ${status.target}`;
  const unlinked = step(pass, { operation: 'unlink' });
  if (status.target !== pass.bucket.status.remote?.target && !(await unlinked.then(() => false, isRefusal)))
    pass.warnOfRemoval?.('remote', `link to ${status.target}`);
  if (!(await unlinked)) return { status, waitsFor: no('Unlinking', `unlinking ${what}`), events: [] };
  return { status: undefined, events: [{ type: 'Normal', reason: 'BucketUnlinked', message: `unlinked ${what}` }] };
}

/** Returns whether the operation is complete. */
async function step(pass: LinkPass, operation: Omit<LinkOperation, 'bucket'>): Promise<boolean> {
  const key = `${pass.bucket.uid} ${JSON.stringify(operation)}`;
  const previous = pass.tokens.get(key);
  pass.tokens.delete(key);
  const { token } = await sendStep(sender(pass), { ...operation, bucket: pass.name }, previous);
  if (token !== undefined) pass.tokens.set(key, token);
  return token === undefined;
}

/** A remote that fails leaves the bucket ready, because hits and writes continue. */
function outcomeOf(found: LinkedBucket, pass: LinkPass): LinkOutcome {
  const { state, reason, imported } = found.status;
  const status = describeLink(found, pass);
  const message = `the link to ${status.target} is ${state}${reason === '' ? '' : `: ${reason}`}`;
  const warning = WARNINGS[state] && ({ type: 'Warning', reason: WARNINGS[state], message } as const);
  const events = warning === undefined || pass.bucket.status.remote?.state === state ? [] : [warning];
  const outcome = { status, events, isStalled: NEEDS_PERSON.includes(state), isEnforced: state !== 'Suspended' };
  if (state === 'Suspended') return { ...outcome, waitsFor: no('LinkSuspended', message), requeueAfterMs: REFUSED_MS };
  if (imported || !imports(found.link)) return { ...outcome, stalledBy: outcome.isStalled ? warning : undefined, requeueAfterMs: POLL_MS };
  return { ...outcome, waitsFor: no('Importing', message), requeueAfterMs: POLL_MS };
}

function describeLink({ link, status }: LinkedBucket, { bucket, nowMs }: LinkPass): LinkStatus {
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

/** The condition Ready, and when to try again. Rethrows what is no failure of the cluster. */
function explain(error: unknown, { remote }: BucketSpec): [Finding, number] {
  if (!(error instanceof AwsError || error instanceof NoAnswer)) throw error;
  if (remote === undefined) return [no('UnlinkRefused', `spec.remote is omitted, but the bucket stays linked: ${error.message}`), POLL_MS];
  if (error instanceof AwsError && error.code === 'MalformedXML' && UNKNOWN_OPTION.test(error.message))
    return [no('NodesTooOld', `spec.remote: not all nodes of the cluster support its options: ${error.message}`), POLL_MS];
  if (error instanceof AwsError && (TOO_OLD.includes(error.code) || hasReason(error, 'OlderNodes')))
    return [no('NodesTooOld', `spec.remote: not all nodes of the cluster support linked buckets: ${error.message}`), POLL_MS];
  if (error instanceof NoAnswer || error.status >= 500) return [no('RemoteUnavailable', `spec.remote: ${error.message}`), POLL_MS];
  return [no('SettingRefused', `spec.remote: ${error.message}`), REFUSED_MS];
}

export function sender({ storage }: LinkPass): Send {
  return async (request) => ({ body: await storage.s3({ ...request, mayWaitForRemote: request.method !== 'GET' }) });
}
