/** Sends one HTTP request and reads the whole response. Every outgoing request goes through here, except those to the Kubernetes API. */
import http from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';

export type HttpRequest = Pick<https.RequestOptions, 'method' | 'path' | 'headers' | 'signal' | 'ca' | 'rejectUnauthorized'> & {
  readonly body?: string;
  /** Accepts a chain that ends at any certificate in `ca`, not only at a root. */
  readonly allowPartialTrustChain?: boolean;
  /** How long the connection may be silent. `signal` limits the total time. */
  readonly idleTimeoutMs?: number;
  /** Limit of the response body. */
  readonly maximumBytes?: number;
  /** An established connection, an agent, or `pooled` for Node's global agent (keep-alive, proxy settings). Default: a new connection. */
  readonly connection?: Socket | http.Agent | 'pooled' | undefined;
};

export type HttpResponse = { readonly status: number; readonly headers: http.IncomingHttpHeaders; readonly body: string };

/** Agents that use no proxy, and keep an unused connection open for `idleMs`. */
export function keepAliveAgents(idleMs: number): Readonly<Record<'http' | 'https', http.Agent>> {
  return { http: new http.Agent({ keepAlive: true, timeout: idleMs }), https: new https.Agent({ keepAlive: true, timeout: idleMs }) };
}

function transportOf(connection: HttpRequest['connection']): http.RequestOptions {
  if (connection === 'pooled') return {};
  // Node ignores `createConnection` if `agent` is set, even to false.
  return connection === undefined || connection instanceof http.Agent
    ? { agent: connection ?? false }
    : { createConnection: () => connection };
}

/** Resolves for every status, and follows no redirect. Rejects with the socket's own error, so that callers can read its `code`. */
export function httpRequest(url: string, request: HttpRequest = {}): Promise<HttpResponse> {
  const { body, idleTimeoutMs, maximumBytes = Infinity, connection, ...options } = request;
  const transport = transportOf(connection);
  const timeout = idleTimeoutMs === undefined ? {} : { timeout: idleTimeoutMs };
  return new Promise((resolve, reject) => {
    const fail = (problem: string): void => {
      reject(new Error(`${url} ${problem}`));
      outgoing.destroy();
    };
    const outgoing = (/^https:/i.test(url) ? https : http).request(url, { ...options, ...transport, ...timeout }, (response) => {
      const chunks: Buffer[] = [];
      let length = 0;
      response.on('data', (chunk: Buffer) => {
        length += chunk.length;
        if (length > maximumBytes) fail(`returned more than ${maximumBytes} bytes`);
        else chunks.push(chunk);
      });
      response.on('end', () =>
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(chunks).toString() }),
      );
      response.on('error', reject);
    });
    // The global agent has an idle timeout of its own, which must not end a slow request.
    if (idleTimeoutMs !== undefined) outgoing.on('timeout', () => fail(`did not respond within ${idleTimeoutMs} ms`));
    outgoing.on('error', reject).end(body);
  });
}
