/**
 * Requests to the API server.
 *
 * KubeConfig of @kubernetes/client-node supplies address, certificates and credentials, and reads tokens again when they rotate. The
 * library's calls are not used. In 2.0.3, its watch ends after 30 s without an event and drops lines that it cannot parse, and its typed
 * clients declare every patch a JSON Patch, also a server-side apply, unless each call overrides the header.
 */
import http from 'node:http';
import https from 'node:https';
import type { KubeConfig } from '@kubernetes/client-node';
import { parseJson } from '../../node/text/json.ts';
import { ApiError, ConnectionError } from './errors.ts';

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

export type ApiRequest = {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly query?: Query;
  readonly body?: unknown;
  readonly contentType?: string;
  readonly signal?: AbortSignal;
};

export type KubeClient = {
  /** The response, parsed from JSON. Throws ApiError or ConnectionError. */
  readonly request: (request: ApiRequest) => Promise<unknown>;
  /** The response as text, for logs and for requests proxied to pods. Throws like `request`. */
  readonly text: (request: ApiRequest) => Promise<string>;
  /**
   * Opens a watch, and calls `onLine` for each line with its JSON parsed. Resolves when the server ends the watch, or when nothing arrives
   * for `silenceMs`, as the connection may be dead. Throws as `request` does.
   */
  readonly stream: (request: ApiRequest, watch: { readonly silenceMs: number; readonly onLine: (line: unknown) => void }) => Promise<void>;
  /** Clock skew: how far the API server's clock is ahead of the local one. 0 if request latency can explain the difference. */
  readonly clockOffsetMs: () => number;
  readonly close: () => void;
};

/** For all requests except watches. */
const REQUEST_TIMEOUT_MS = 30_000;
/** The server's time has a resolution of one second, and the response adds latency. */
const CLOCK_TOLERANCE_MS = 3_000;
/** Far above any real response: a page of 500 objects has a few MiB, a watch event at most 3 MiB. */
const MAX_BODY_BYTES = 256 * 1024 * 1024;

/** A client for the current cluster of the kubeconfig. */
export function createClient(config: KubeConfig, nowMs: () => number = Date.now): KubeClient {
  const server = config.getCurrentCluster()?.server;
  if (server === undefined) throw new Error('Cannot connect: the kubeconfig has no current cluster');
  const base = new URL(server);
  const secure = base.protocol === 'https:';
  const agents = new Map<string, http.Agent>();
  let offsetMs = 0;

  const open = async (request: ApiRequest, silenceMs: number, accept = 'application/json'): Promise<http.IncomingMessage> => {
    const action = describe(request);
    const options: https.RequestOptions = {};
    // Credentials never travel in plain text.
    if (secure) await config.applyToHTTPSOptions(options);
    const agent = agentFor(agents, { secure, options });
    const body = request.body === undefined ? undefined : Buffer.from(JSON.stringify(request.body));
    const url = new URL(`${base.pathname.replace(/\/$/, '')}${request.path}${encodeQuery(request.query)}`, base);
    return await new Promise((resolve, reject) => {
      const outgoing = (secure ? https : http).request(url, {
        method: request.method,
        agent,
        ...(options.auth === undefined ? {} : { auth: options.auth }),
        ...(request.signal === undefined ? {} : { signal: request.signal }),
        headers: {
          ...(options.headers as http.OutgoingHttpHeaders | undefined),
          accept,
          'user-agent': 'openlake-operator',
          ...(body === undefined ? {} : { 'content-type': request.contentType ?? 'application/json', 'content-length': body.length }),
        },
      });
      let answer: http.IncomingMessage | undefined;
      outgoing.setTimeout(silenceMs, () => (answer ?? outgoing).destroy(new Silence(silenceMs)));
      outgoing.once('error', (error) => reject(new ConnectionError(action, error)));
      outgoing.once('response', (response) => {
        answer = response;
        const ahead = Date.parse(response.headers.date ?? '') - nowMs();
        if (Number.isFinite(ahead)) offsetMs = Math.abs(ahead) > CLOCK_TOLERANCE_MS ? ahead : 0;
        resolve(response);
      });
      outgoing.end(body);
    });
  };

  const read = async (request: ApiRequest, accept?: string): Promise<string> => {
    const response = await open(request, REQUEST_TIMEOUT_MS, accept);
    const text = await readBody(response, request);
    if ((response.statusCode ?? 0) >= 300) throw asApiError(request, { response, text });
    return text;
  };

  return {
    request: async (request) => {
      const text = await read(request);
      return text === '' ? undefined : readJson(text, request);
    },
    text: (request) => read(request, '*/*'),
    stream: async (request, watch) => {
      const response = await open(request, watch.silenceMs);
      if ((response.statusCode ?? 0) >= 300) throw asApiError(request, { response, text: await readBody(response, request) });
      let rest = '';
      response.setEncoding('utf8');
      try {
        for await (const chunk of response) {
          rest += chunk as string;
          const lines = rest.split('\n');
          rest = lines.pop() ?? '';
          for (const line of lines) if (line.trim() !== '') watch.onLine(readJson(line, request));
        }
      } catch (error) {
        if (error instanceof Silence) return;
        if (error instanceof ApiError) throw error;
        throw new ConnectionError(describe(request), error);
      }
    },
    clockOffsetMs: () => offsetMs,
    close: () => {
      for (const agent of agents.values()) agent.destroy();
    },
  };
}

class Silence extends Error {
  constructor(silenceMs: number) {
    super(`no data received for ${silenceMs / 1000} s`);
  }
}

/** Keeps connections open, and opens new ones when certificates were rotated. */
function agentFor(agents: Map<string, http.Agent>, from: { readonly secure: boolean; readonly options: https.RequestOptions }): http.Agent {
  const { ca, cert, key, rejectUnauthorized, servername } = from.options;
  const name = JSON.stringify([ca, cert, key, rejectUnauthorized, servername]);
  let agent = agents.get(name);
  if (agent === undefined) {
    for (const old of agents.values()) old.destroy();
    agents.clear();
    const tls = Object.fromEntries(
      Object.entries({ ca, cert, key, rejectUnauthorized, servername }).filter(([, value]) => value !== undefined),
    );
    agent = from.secure ? new https.Agent({ keepAlive: true, ...tls }) : new http.Agent({ keepAlive: true });
    agents.set(name, agent);
  }
  return agent;
}

async function readBody(response: http.IncomingMessage, request: ApiRequest): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of response) {
      chunks.push(chunk as Buffer);
      length += (chunk as Buffer).length;
      if (length > MAX_BODY_BYTES) throw new Error(`the response is longer than ${MAX_BODY_BYTES} bytes`);
    }
  } catch (error) {
    throw new ConnectionError(describe(request), error);
  }
  return Buffer.concat(chunks).toString('utf8');
}

function asApiError(request: ApiRequest, answer: { readonly response: http.IncomingMessage; readonly text: string }): ApiError {
  const status = answer.response.statusCode ?? 0;
  const retryAfter = Number(answer.response.headers['retry-after']);
  // Proxies, and a server that is starting, answer with plain text.
  const body = (parseJson(answer.text) ?? {}) as { reason?: string; message?: string };
  return new ApiError({
    status,
    reason: body.reason ?? http.STATUS_CODES[status] ?? '',
    message: body.message ?? answer.text.slice(0, 300),
    action: describe(request),
    retryAfterMs: Number.isFinite(retryAfter) ? retryAfter * 1000 : undefined,
  });
}

function readJson(text: string, request: ApiRequest): unknown {
  const value = parseJson(text);
  if (value === undefined) throw new ConnectionError(describe(request), new Error(`the response is not JSON: ${text.slice(0, 80)}`));
  return value;
}

/** A request for messages, such as `PATCH daemonsets openlake/lake-p0`. */
function describe(request: ApiRequest): string {
  const parts = request.path.replace(/^\/(api|apis\/[^/]+)\/[^/]+\//, '').split('/');
  if (parts[0] !== 'namespaces' || parts.length < 3) return `${request.method} ${parts.join(' ')}`;
  const [, namespace, plural, name, ...rest] = parts;
  return [request.method, plural, name === undefined ? `in ${namespace}` : `${namespace}/${name}`, ...rest].join(' ');
}

function encodeQuery(query: Query | undefined): string {
  const entries = Object.entries(query ?? {}).filter((entry): entry is [string, string | number | boolean] => entry[1] !== undefined);
  return entries.length === 0
    ? ''
    : `?${new URLSearchParams(entries.map(([key, value]): [string, string] => [key, String(value)])).toString()}`;
}
