/** `openlake remote`: links buckets to remotes, shows their state, and runs the operations of a link, through the S3 API. */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  type LinkOperation,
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
import { describeImport, describeLink, describeLinks, describeProgress, describeResult } from './remote-report.ts';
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

/** PutBucketRemote replaces all options, so those that are not given are kept, if they apply to the new mode. */
function changeLink(current: Link | undefined, given: LinkOptions): Link {
  const fitting = current === undefined ? {} : optionsOf({ ...current, mode: readMode(given.mode ?? current.mode) });
  const kept = Object.entries(current === undefined ? {} : optionsOf(current)).filter(([option]) => option in fitting);
  const options: LinkOptions = { ...Object.fromEntries(kept), ...given };
  if (options.mode !== 'Backup' || options.maxBytes === undefined) return checkLinkOptions(options);
  console.error('Note: --max-size has no effect, because the mode Backup evicts nothing.');
  return checkLinkOptions({ ...options, maxBytes: undefined });
}

async function writeLink(send: Send, bucket: string, given: LinkOptions): Promise<void> {
  const current = await readLink(send, bucket).catch((error: unknown) => {
    if (errorResponseOf(error)?.code !== 'NoSuchBucket') throw error;
    return 'missing' as const;
  });
  const request = putLinkRequest(bucket, optionsOf(changeLink(current === 'missing' ? undefined : current?.link, given)));
  if (current !== 'missing') return void (await send(request));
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
  await writeLink(send, bucket, invocation.options);
  if (invocation.waits && imports((await requireLink(send, bucket)).link)) {
    await waitForImport(session, bucket, (now) => progress.show(describeImport(now))).catch((error: unknown) => {
      throw new Error(`bucket ${bucket} is linked, but its import is not complete: ${messageOf(error)}`, { cause: error });
    });
  }
  return await status(invocation, send);
}

async function operate({ access, timeoutMs, json }: Invocation, operation: LinkOperation): Promise<string> {
  const signal = timeoutMs === 0 ? undefined : AbortSignal.timeout(timeoutMs);
  let latest = '';
  const result = await runOperation(sessionOf(access, signal), operation, (step) => {
    latest = describeProgress(step);
    progress.show(latest);
  }).catch((error: unknown) => {
    if (signal?.aborted !== true) throw error;
    throw new Error(`timed out after ${formatDuration(timeoutMs / 1000)}; the uploads continue. ${latest}`.trim(), { cause: error });
  });
  const { objects, bytes, status: after } = result;
  const figures = after === undefined ? { objects, bytes } : { status: after };
  return json ? JSON.stringify({ name: operation.bucket, operation: operation.operation, ...figures }) : describeResult(operation, result);
}

async function run(invocation: Invocation): Promise<string> {
  const { command, bucket, prefix, isForced } = invocation;
  try {
    if (command === 'status' || bucket === undefined) return await status(invocation);
    if (command === 'link') return await link(invocation, bucket);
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
