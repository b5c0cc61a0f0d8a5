/**
 * Requests to a cluster's S3 port, signed with its owner's keys: buckets and their settings by S3, users by IAM.
 *
 * The nodes are tried in turn until one answers. All requests may be repeated.
 */
import { createHash } from 'node:crypto';
import http from 'node:http';
import type { Socket } from 'node:net';
import { type Signer, signedHeaders } from '../../node/client/sign-request.ts';
import { joinEndpoint } from '../../node/config/check.ts';
import { messageOf } from '../../node/text/message-of.ts';
import { type AdminTls, connectPinned } from '../observe/pinned-connection.ts';

export type StorageAccess = {
  /** Addresses of nodes. */
  readonly nodes: readonly string[];
  readonly port: number;
  readonly signer: Signer;
  /** How nodes are known that have a certificate; undefined where they have none. */
  readonly tls: AdminTls | undefined;
  readonly nowMs: () => number;
};

type Send = {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly query?: string;
  readonly body?: string;
};

export type StorageClient = {
  /** The body of the answer. Throws StorageRefusal or NoAnswer. */
  readonly s3: (request: Send) => Promise<string>;
  /** The same for an operation of IAM. */
  readonly iam: (action: string, parameters?: Readonly<Record<string, string>>) => Promise<string>;
};

/** The cluster answered with an error. */
export class StorageRefusal extends Error {
  readonly status: number;
  /** The code of S3 or IAM, such as NoSuchBucket. */
  readonly code: string;

  constructor(answer: { readonly status: number; readonly code: string; readonly message: string }) {
    super(answer.message);
    this.name = 'StorageRefusal';
    this.status = answer.status;
    this.code = answer.code;
  }
}

/** No node answered. Whether the request was carried out is unknown. */
export class NoAnswer extends Error {
  constructor(cause: unknown) {
    super(`no node answers: ${messageOf(cause)}`, { cause });
    this.name = 'NoAnswer';
  }
}

/** Longer than a node itself waits for drives. */
const TIMEOUT_MS = 20_000;
/** How many nodes are tried. More than one is rarely away at a time. */
const TRIES = 3;
const MAXIMUM_BODY_BYTES = 16 * 1024 * 1024;
const IAM_VERSION = '2010-05-08';

export function createStorageClient(access: StorageAccess): StorageClient {
  const send = async (request: Send, service: 's3' | 'iam'): Promise<string> => {
    let last: unknown = new Error('the cluster has none');
    for (const node of access.nodes.slice(0, TRIES)) {
      try {
        return await sendTo(node, { ...request, service }, access);
      } catch (error) {
        if (error instanceof StorageRefusal && error.status !== 503) throw error;
        last = error;
      }
    }
    throw last instanceof StorageRefusal ? last : new NoAnswer(last);
  };
  return {
    s3: (request) => send(request, 's3'),
    iam: (action, parameters) => {
      const body = new URLSearchParams({ Action: action, Version: IAM_VERSION, ...parameters }).toString();
      return send({ method: 'POST', path: '/', body }, 'iam');
    },
  };
}

/** The texts of all elements of this name, in order. */
export function elementsOf(document: string, name: string): readonly string[] {
  return [...document.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g'))].map(([, text = '']) => unescapeXml(text));
}

const ENTITIES: Readonly<Record<string, string>> = { lt: '<', gt: '>', quot: '"', apos: "'", amp: '&' };

function unescapeXml(text: string): string {
  return text.replace(/&(?:#(\d+)|#x([0-9a-fA-F]+)|(\w+));/g, (whole, decimal?: string, hex?: string, name?: string) => {
    if (decimal !== undefined) return String.fromCodePoint(Number(decimal));
    if (hex !== undefined) return String.fromCodePoint(Number.parseInt(hex, 16));
    return ENTITIES[name ?? ''] ?? whole;
  });
}

async function sendTo(node: string, request: Send & { readonly service: 's3' | 'iam' }, access: StorageAccess): Promise<string> {
  const { method, path, query = '', body = '', service } = request;
  const host = joinEndpoint(node, access.port);
  const signed = signedHeaders(access.signer, { host, method, path, query, body, service, nowMs: access.nowMs() });
  const digest = body === '' ? {} : { 'content-md5': createHash('md5').update(body).digest('base64') };
  const form = service === 'iam' ? { 'content-type': 'application/x-www-form-urlencoded' } : {};
  const place = { address: node, port: access.port, timeoutMs: TIMEOUT_MS };
  const answer = await exchange(`http://${host}${path}${query === '' ? '' : `?${query}`}`, {
    secured: access.tls === undefined ? undefined : await connectPinned(place, access.tls),
    method,
    headers: { ...signed, ...digest, ...form, 'content-length': Buffer.byteLength(body) },
    body,
  });
  if (answer.status < 400) return answer.text;
  const [code = String(answer.status)] = elementsOf(answer.text, 'Code');
  const texts = [...elementsOf(answer.text, 'Message'), ...elementsOf(answer.text, 'Detail')];
  throw new StorageRefusal({ status: answer.status, code, message: `${code}: ${texts.join(' ')}` });
}

function exchange(
  url: string,
  request: {
    readonly secured: Socket | undefined;
    readonly method: string;
    readonly headers: http.OutgoingHttpHeaders;
    readonly body: string;
  },
): Promise<{ readonly status: number; readonly text: string }> {
  const { secured, method, headers, body } = request;
  // An agent would make another connection.
  const connection = secured === undefined ? { agent: false } : { createConnection: () => secured };
  return new Promise((resolve, reject) => {
    const outgoing = http.request(url, { method, headers, timeout: TIMEOUT_MS, ...connection }, (response) => {
      const chunks: Buffer[] = [];
      let length = 0;
      response.on('data', (chunk: Buffer) => {
        length += chunk.length;
        chunks.push(chunk);
        if (length > MAXIMUM_BODY_BYTES) outgoing.destroy(new Error(`${url} answers more than ${MAXIMUM_BODY_BYTES} bytes`));
      });
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString('utf8') }));
      response.on('error', reject);
    });
    outgoing.on('timeout', () => outgoing.destroy(new Error(`${url} does not answer within ${TIMEOUT_MS} ms`)));
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}
