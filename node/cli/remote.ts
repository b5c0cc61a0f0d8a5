/** `openlake remote`: links buckets to remotes, shows their state, and runs the operations of a link, through the S3 API. */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  type LinkOperation,
  type LinkProgress,
  type LinkSession,
  putLinkRequest,
  readLink,
  requireLink,
  retryingSend,
  runOperation,
  type Send,
  waitForImport,
} from '../client/link-requests.ts';
import { formatDuration } from '../text/duration.ts';
import { printable } from '../text/escape.ts';
import { imports, type Link, type LinkOptions, optionsOf, readMode } from '../text/link-options.ts';
import { messageOf } from '../text/message-of.ts';
import { mapConcurrently, runEndpointCommand } from './endpoint-command.ts';
import { progressLine } from './progress-line.ts';
import { checkLinkOptions, type Invocation, parseRemoteArguments, REMOTE_HELP } from './remote-options.ts';
import { describeImport, describeLink, describeLinks, describeProgress, describeResult, noteOnUnguardedCopies } from './remote-report.ts';
import { describeDifference, Verification } from './remote-verification.ts';
import { errorResponseOf, listBucketNames, type S3Access, sendS3 } from './s3-request.ts';

const progress = progressLine();
const onRetry = (error: unknown): void => progress.show(`Retrying: ${messageOf(error)}`);

function sessionOf(access: S3Access, signal?: AbortSignal): LinkSession {
  return { send: (request) => sendS3(access, request, signal), nowMs: () => performance.now(), sleep, onRetry, signal };
}

async function status({ access, bucket, json }: Invocation, send = sessionOf(access).send): Promise<string> {
  if (bucket !== undefined) {
    const found = { name: bucket, ...(await requireLink(send, bucket)) };
    return json ? JSON.stringify({ buckets: [found] }) : describeLink(found);
  }
  const denied: string[] = [];
  const all = await mapConcurrently(await listBucketNames(access), async (name) => {
    const found = await readLink(send, name).catch((error: unknown) => {
      const failure = errorResponseOf(error)?.status;
      if (failure === 403) denied.push(name);
      else if (failure !== 404) throw error;
    });
    return found === undefined ? [] : [{ name, ...found }];
  });
  if (denied.length > 0) console.error(`Left out for lack of s3:GetBucketRemote: ${denied.toSorted().join(', ')}`);
  return json ? JSON.stringify({ buckets: all.flat() }) : describeLinks(all.flat());
}

/** PutBucketRemote replaces all options but the guard, so those that are not given are kept, if they apply to the new mode. */
function changeLink(current: Link | undefined, given: LinkOptions): Link {
  const fitting = current === undefined ? {} : optionsOf({ ...current, mode: readMode(given.mode ?? current.mode) });
  const kept = Object.entries(current === undefined ? {} : optionsOf(current)).filter(([option]) => option in fitting);
  const options: LinkOptions = { ...Object.fromEntries(kept), guard: undefined, ...given };
  if (options.mode !== 'Backup' || options.maxBytes === undefined) return checkLinkOptions(options);
  console.error('Note: --max-size has no effect, because the mode Backup evicts nothing.');
  return checkLinkOptions({ ...options, maxBytes: undefined });
}

async function writeLink(send: Send, bucket: string, { options: given, isForced }: Invocation): Promise<void> {
  const current = await readLink(send, bucket).catch((error: unknown) => {
    if (errorResponseOf(error)?.code !== 'NoSuchBucket') throw error;
    return 'missing' as const;
  });
  const request = putLinkRequest(bucket, optionsOf(changeLink(current === 'missing' ? undefined : current?.link, given)), { isForced });
  if (current !== 'missing') {
    await send(request);
    return;
  }
  await send({ method: 'PUT', path: `/${bucket}` }).catch((error: unknown) => {
    // The response to an earlier attempt was lost.
    if (errorResponseOf(error)?.code !== 'BucketAlreadyOwnedByYou') throw error;
  });
  try {
    await send(request);
  } catch (error) {
    // A mistyped target leaves no bucket behind. The link's failure is the one to report.
    const remove = async (): Promise<unknown> => (await readLink(send, bucket)) ?? (await send({ method: 'DELETE', path: `/${bucket}` }));
    await remove().catch(() => undefined);
    throw error;
  }
  console.error(`Created bucket ${bucket}.`);
}

async function link(invocation: Invocation, bucket: string): Promise<string> {
  const session = sessionOf(invocation.access);
  const send = retryingSend(session);
  await writeLink(send, bucket, invocation);
  if (invocation.waits && imports((await requireLink(send, bucket)).link)) {
    await waitForImport(session, bucket, (now) => progress.show(describeImport(now))).catch((error: unknown) => {
      throw new Error(`bucket ${bucket} is linked, but its import is not complete: ${messageOf(error)}`, { cause: error });
    });
  }
  return await status(invocation, send);
}

/** `onStep` gets every step, also the last. */
async function runSteps(
  { access, timeoutMs }: Invocation,
  operation: LinkOperation,
  onStep?: (step: LinkProgress) => void,
): Promise<LinkProgress> {
  const signal = timeoutMs === 0 ? undefined : AbortSignal.timeout(timeoutMs);
  let latest = '';
  const result = await runOperation(sessionOf(access, signal), operation, (step) => {
    onStep?.(step);
    latest = describeProgress(step);
    progress.show(latest);
  }).catch((error: unknown) => {
    if (signal?.aborted !== true) throw error;
    const uploading = operation.operation === 'flush' || operation.repairs === true ? '; the uploads continue' : '';
    throw new Error(`timed out after ${formatDuration(timeoutMs / 1000)}${uploading}. ${latest}`.trim(), { cause: error });
  });
  onStep?.(result);
  return result;
}

/** Prints the differences as they are found, because a lost backup can have millions. */
async function verify(invocation: Invocation, operation: LinkOperation): Promise<string> {
  const { access, json } = invocation;
  const verification = new Verification(operation, { keepsDifferences: json });
  await runSteps(invocation, operation, (step) => {
    verification.add(step);
    if (json || step.differences.length === 0) return;
    progress.end();
    console.log(step.differences.map(describeDifference).join('\n'));
  });
  progress.end();
  // The link only adds detail to the result, and the caller may lack s3:GetBucketRemote.
  const found = await readLink(sessionOf(access).send, operation.bucket).catch(() => undefined);
  console.log(json ? JSON.stringify(verification.document(found)) : verification.summary(found));
  const failure = verification.failure(found);
  if (failure !== undefined) throw new Error(failure);
  return '';
}

async function operate(invocation: Invocation, operation: LinkOperation): Promise<string> {
  const { json } = invocation;
  const result = await runSteps(invocation, operation, ({ differences }) => {
    if (differences.length === 0) return;
    progress.end();
    console.error(printable(differences.map(({ key, reason }) => `Kept ${key}: ${reason}`).join('\n')));
  });
  const { objects, bytes, status: after } = result;
  const figures = after === undefined ? { objects, bytes } : { status: after };
  return json ? JSON.stringify({ name: operation.bucket, operation: operation.operation, ...figures }) : describeResult(operation, result);
}

async function warnOfUnguardedCopies({ access }: Invocation, bucket: string): Promise<void> {
  // The caller may lack s3:GetBucketRemote.
  const found = await readLink(sessionOf(access).send, bucket).catch(() => undefined);
  const note = found && noteOnUnguardedCopies(bucket, found.link);
  if (note !== undefined) console.error(note);
}

async function run(invocation: Invocation): Promise<string> {
  const { command, bucket, prefix, isForced, repairs, downloads } = invocation;
  try {
    if (command === 'status' || bucket === undefined) return await status(invocation);
    if (command === 'link') return await link(invocation, bucket);
    if (command === 'verify') return await verify(invocation, { bucket, operation: command, prefix, repairs, downloads, isForced });
    if (command === 'warm' && prefix === '') await warnOfUnguardedCopies(invocation, bucket);
    return await operate(invocation, { bucket, operation: command, prefix, isForced });
  } catch (error) {
    // Keys and the remote's messages must not control the terminal.
    if (error instanceof Error) error.message = printable(error.message);
    throw error;
  } finally {
    progress.end();
  }
}

await runEndpointCommand({ name: 'remote', help: REMOTE_HELP, once: ['to'], parse: parseRemoteArguments, run });
