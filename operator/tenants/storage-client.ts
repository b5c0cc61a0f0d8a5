/**
 * Requests to a cluster's S3 port, signed with the root credentials: buckets and their settings by S3, users by IAM.
 *
 * Nodes are tried in order until one responds. All requests are safe to retry.
 */
import { AwsError, type AwsRequest, type IamCall, iamRequest, sendSigned } from '../../node/client/aws-client.ts';
import type { Signer } from '../../node/client/sign-request.ts';
import { joinEndpoint } from '../../node/config/check.ts';
import { messageOf } from '../../node/text/message-of.ts';
import { type AdminTls, connectPinned } from '../observe/pinned-connection.ts';

export type StorageAccess = {
  /** Addresses of nodes. */
  readonly nodes: readonly string[];
  readonly port: number;
  readonly signer: Signer;
  /** The pinned certificates of the nodes; undefined without TLS. */
  readonly tls: AdminTls | undefined;
  readonly nowMs: () => number;
};

/** `mayWaitForRemote`: after a slow failure no other node is tried, because it would wait for the same remote. */
type StorageRequest = AwsRequest & { readonly mayWaitForRemote?: boolean };

/** Both return the response body, and throw AwsError or NoAnswer. */
export type StorageClient = { readonly s3: (request: StorageRequest) => Promise<string>; readonly iam: IamCall };

/** No node responded. Whether the request was executed is unknown. */
export class NoAnswer extends Error {
  constructor(cause: unknown) {
    super(`no node responds: ${messageOf(cause)}`, { cause });
    this.name = 'NoAnswer';
  }
}

/** A test for an error response with one of these codes. */
export function hasCode(...codes: readonly string[]): (error: unknown) => boolean {
  return (error) => error instanceof AwsError && codes.includes(error.code);
}

/** Whether the error says nothing about the request: it arrived too slowly, was throttled, or met a fault of the cluster. */
export function isTransient({ status, code }: AwsError): boolean {
  // Nodes answer slow headers with 408, and a slow body with 400 RequestTimeout.
  const hasTimedOut = status === 408 || code === 'RequestTimeout';
  return hasTimedOut || status === 429 || (status >= 500 && status !== 501);
}

/** Longer than a node's own timeout for drives. */
const TIMEOUT_MS = 20_000;
/** How many nodes are tried. More than one is rarely down at a time. */
const TRIES = 3;
const SLOW_MS = 2_000;
const MAX_BODY_BYTES = 16 * 1024 * 1024;

export function createStorageClient({ nodes, port, signer, tls, nowMs }: StorageAccess): StorageClient {
  const send = async (request: StorageRequest): Promise<string> => {
    const startedMs = nowMs();
    let last: unknown = new Error('the cluster has none');
    for (const address of nodes.slice(0, TRIES)) {
      try {
        const connection = tls === undefined ? undefined : await connectPinned({ address, port, timeoutMs: TIMEOUT_MS }, tls);
        const transport = { connection, idleTimeoutMs: TIMEOUT_MS, maximumBytes: MAX_BODY_BYTES };
        return (await sendSigned(request, { origin: `http://${joinEndpoint(address, port)}`, signer, nowMs: nowMs(), ...transport })).body;
      } catch (error) {
        if (error instanceof AwsError && error.status !== 503) throw error;
        last = error;
        if (request.mayWaitForRemote === true && nowMs() - startedMs > SLOW_MS) break;
      }
    }
    throw last instanceof AwsError ? last : new NoAnswer(last);
  };
  return { s3: send, iam: (action, parameters) => send(iamRequest(action, parameters)) };
}
