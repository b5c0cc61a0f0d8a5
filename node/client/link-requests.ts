/** The requests for linked buckets, and the loops that repeat them until an operation is complete. */

import { uriEncode } from '../text/escape.ts';
import { type Link, type LinkOptions, readLinkOptions } from '../text/link-options.ts';
import { buildXml } from '../xml/writer.ts';
import { AwsError, type AwsRequest, parseResponse } from './aws-client.ts';
import {
  type Difference,
  LINK_ROOT,
  linkElements,
  numberIn,
  type RemoteStatus,
  readDifference,
  readLinkElements,
  readStatus,
  STEP_ROOT,
} from './link-documents.ts';

/** For an error response it rejects with AwsError, or with an Error whose cause is one. */
export type Send = (request: AwsRequest) => Promise<{ readonly body: string }>;
export type LinkedBucket = { readonly link: Link; readonly status: RemoteStatus };

export type LinkOperation = {
  readonly bucket: string;
  readonly operation: 'flush' | 'sync' | 'warm' | 'evict' | 'unlink' | 'verify';
  readonly prefix?: string;
  readonly isForced?: boolean;
  readonly repairs?: boolean;
  readonly downloads?: boolean;
};

/** `token`: for the next step; undefined once the operation is complete. Only a flush, or that of a repair, has a `status`. */
export type LinkProgress = {
  readonly token: string | undefined;
  readonly phase: string;
  readonly objects: number;
  readonly bytes: number;
  readonly status: RemoteStatus | undefined;
  /** Those that this step of a verification found. */
  readonly differences: readonly Difference[];
};

/** `onRetry` gets the failure of a request that will be repeated. `signal` ends the retries. */
export type LinkSession = {
  readonly send: Send;
  readonly nowMs: () => number;
  readonly sleep: (milliseconds: number) => Promise<void>;
  readonly onRetry?: (error: unknown) => void;
  readonly signal?: AbortSignal | undefined;
};

/** Long enough for a node to restart, or for another one to take over as the leader. */
const RETRY_MS = 60_000;
/** The user waits for a link, and its remote may be mistyped. */
const LINK_RETRY_MS = 15_000;
/** An endpoint that has never responded is more likely mistyped than restarting. */
const FIRST_CONTACT_MS = 3000;
const BLOCKED_MS = 30_000;
/** An import reports its progress every few seconds, and another node takes over from a failed leader within a minute. */
const IMPORT_STALL_MS = 120_000;
const POLL_MS = 250;

function responseOf(error: unknown): AwsError | undefined {
  return [error, error instanceof Error && error.cause].find((one) => one instanceof AwsError);
}

/** The response is not that of the operation, so repeating the request cannot help. */
class UnexpectedResponse extends Error {}

export function putLinkRequest(bucket: string, options: LinkOptions, { isForced = false } = {}): AwsRequest {
  return {
    method: 'PUT',
    path: `/${bucket}`,
    query: isForced ? 'remote&force=true' : 'remote',
    body: buildXml(LINK_ROOT, linkElements(options)),
  };
}

/** Undefined if the bucket is not linked. */
export async function readLink(send: Send, bucket: string): Promise<LinkedBucket | undefined> {
  const response = await send({ method: 'GET', path: `/${bucket}`, query: 'remote' }).catch((error: unknown) => {
    if (responseOf(error)?.code !== 'NoSuchConfiguration') throw error;
  });
  const document = parseResponse(response?.body ?? '');
  // Another S3 server ignores the parameter, and lists the bucket.
  if (document.name !== LINK_ROOT) return undefined;
  return { link: readLinkOptions(readLinkElements(document)), status: readStatus(document.only('Status')) };
}

export async function requireLink(send: Send, bucket: string): Promise<LinkedBucket> {
  const found = await readLink(send, bucket);
  if (found === undefined) throw new Error(`bucket ${bucket} is not linked to a remote`);
  return found;
}

/** One step of an operation. `token`: that of the previous step. Read the link before an unlink: other stores may delete the bucket. */
export async function sendStep(send: Send, request: LinkOperation, token?: string): Promise<LinkProgress> {
  const { bucket, operation, prefix, isForced, repairs, downloads } = request;
  const flags = Object.entries({ force: isForced, repair: repairs, download: downloads }).filter(([, isSet]) => isSet === true);
  const parameters = [['prefix', prefix], ...flags, ['continuation-token', token]] as const;
  const pairs = parameters.flatMap(([name, value = '']) => (value === '' ? [] : [`${name}=${uriEncode(String(value))}`]));
  const [method, selector] = operation === 'unlink' ? ['DELETE', 'remote'] : ['POST', `remote-${operation}`];
  const result = parseResponse((await send({ method, path: `/${bucket}`, query: [selector, ...pairs].join('&') })).body);
  const phase = result.text('Phase');
  // A listing has IsTruncated too, and would pass for a verification without differences.
  if (result.name !== STEP_ROOT || (operation === 'verify' && phase !== 'verify' && (phase !== 'flush' || repairs !== true)))
    throw new UnexpectedResponse(`the endpoint does not support ${operation}: its response is not a step of that operation`);
  return {
    token: result.only('IsTruncated').ownText() === 'true' ? result.only('NextContinuationToken').ownText() : undefined,
    phase: phase ?? operation,
    objects: numberIn(result, 'Objects'),
    bytes: numberIn(result, 'Bytes'),
    status: result.all('Status').map(readStatus)[0],
    differences: result.all('Difference').map(readDifference),
  };
}

/** Repeats requests after a server's or a connection's failure, until `limitMs` after the first failure since the last reset. */
class Retries {
  readonly #session: LinkSession;
  readonly #limitMs: number;
  #failedMs = Number.POSITIVE_INFINITY;
  #hasResponded: boolean;

  constructor(session: LinkSession, limitMs: number, hasResponded = false) {
    this.#session = session;
    this.#limitMs = limitMs;
    this.#hasResponded = hasResponded;
  }

  reset(): void {
    this.#failedMs = Number.POSITIVE_INFINITY;
  }

  async run<Result>(request: (isRetry: boolean) => Promise<Result>): Promise<Result> {
    const { nowMs, signal, onRetry, sleep } = this.#session;
    for (let attempt = 0; ; attempt += 1) {
      try {
        const result = await request(attempt > 0);
        this.#hasResponded = true;
        return result;
      } catch (error) {
        const status = responseOf(error)?.status;
        this.#hasResponded ||= status !== undefined;
        if (error instanceof UnexpectedResponse || ![undefined, 502, 503, 504].includes(status)) throw error;
        this.#failedMs = Math.min(this.#failedMs, nowMs());
        if (signal?.aborted === true || nowMs() - this.#failedMs >= (this.#hasResponded ? this.#limitMs : FIRST_CONTACT_MS)) throw error;
        onRetry?.(error);
        await sleep(Math.min(POLL_MS * 2 ** attempt, 2000));
      }
    }
  }
}

/** For the idempotent requests that make a link. */
export function retryingSend(session: LinkSession): Send {
  const retries = new Retries(session, LINK_RETRY_MS);
  return (request) => retries.run(() => session.send(request)).finally(() => retries.reset());
}

/** Returns a check that throws, with the reason, once the link has been in these states for too long. */
function blockedBy(states: readonly string[], { nowMs }: LinkSession): (status: RemoteStatus | undefined) => void {
  let sinceMs: number | undefined;
  return (status) => {
    sinceMs = states.includes(status?.state ?? '') ? (sinceMs ?? nowMs()) : undefined;
    if (sinceMs !== undefined && nowMs() - sinceMs >= BLOCKED_MS) throw new Error(`the link is ${status?.state}: ${status?.reason}`);
  };
}

/** Runs all steps, and returns the last. `onProgress` gets the others. */
export async function runOperation(
  session: LinkSession,
  operation: LinkOperation,
  onProgress: (progress: LinkProgress) => void,
): Promise<LinkProgress> {
  const check = blockedBy(['Stuck', 'Denied', 'Suspended'], session);
  const retries = new Retries(session, RETRY_MS);
  if (operation.operation === 'unlink') await requireLink((request) => retries.run(() => session.send(request)), operation.bucket);
  const step = (previous?: LinkProgress): Promise<LinkProgress> =>
    retries.run((isRetry) =>
      sendStep(session.send, operation, previous?.token).catch(async (error: unknown) => {
        // The attempt whose response was lost may have been the last step.
        const mayBeDone = isRetry && operation.operation === 'unlink' && responseOf(error)?.code === 'InvalidBucketState';
        if (!mayBeDone || (await readLink(session.send, operation.bucket)) !== undefined) throw error;
        return { phase: 'unlink', objects: 0, bytes: 0, status: undefined, differences: [], ...previous, token: undefined };
      }),
    );
  let progress = await step();
  let best: LinkProgress | undefined;
  while (progress.token !== undefined) {
    // While the remote stalls, steps that achieve nothing alternate with those that fail. A flush waits for the remote.
    if (
      operation.operation === 'flush' ||
      progress.status !== undefined ||
      best?.phase !== progress.phase ||
      progress.objects > best.objects ||
      progress.bytes > best.bytes
    ) {
      best = progress;
      retries.reset();
    }
    onProgress(progress);
    check(progress.status);
    // A flush only waits, and a step of a blocked link may return at once.
    if (progress.status !== undefined && progress.status.reason !== '') await session.sleep(POLL_MS);
    progress = await step(progress);
  }
  return progress;
}

/**
 * Returns a check that throws once an import has failed for too long without getting further, or has stood still. An import that fails at the
 * same page each time alternates between states, and counts its objects from 0 again.
 */
function importWatch({ nowMs }: LinkSession): (status: RemoteStatus) => void {
  let [most, latest, changedMs] = [0, '', nowMs()];
  let failedMs: number | undefined;
  return ({ state, reason, remoteObjects, pendingObjects }) => {
    if (remoteObjects > most) [most, failedMs] = [remoteObjects, undefined];
    // An import also passes the bucket's own objects, which it does not count. Their uploads show that the link works.
    const counts = `${remoteObjects} ${pendingObjects}`;
    if (counts !== latest) [latest, changedMs] = [counts, nowMs()];
    // These two states concern single keys, and do not hold up an import.
    const isFailing = reason !== '' && state !== 'Stuck' && state !== 'Degraded';
    if (isFailing) failedMs ??= nowMs();
    if (isFailing && nowMs() - (failedMs ?? 0) >= LINK_RETRY_MS) throw new Error(`the link is ${state}: ${reason}`);
    if (nowMs() - changedMs >= IMPORT_STALL_MS) throw new Error(`it has made no progress for ${IMPORT_STALL_MS / 1000} seconds`);
  };
}

/** Polls until the first import is complete. */
export async function waitForImport(session: LinkSession, bucket: string, onProgress: (status: RemoteStatus) => void): Promise<void> {
  const check = importWatch(session);
  for (;;) {
    const found = await new Retries(session, LINK_RETRY_MS, true).run(() => readLink(session.send, bucket));
    if (found === undefined) throw new Error(`bucket ${bucket} was unlinked during its import`);
    if (found.status.imported) return;
    onProgress(found.status);
    check(found.status);
    await session.sleep(POLL_MS);
  }
}
