/** The HTTP proxy of a remote, and the control plane's own requests through it. The environment's proxy settings are never used. */
import { once } from 'node:events';
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { type HttpRequest, type HttpResponse, httpRequest, requestTunnel } from '../client/http-request.ts';
import type { RemoteConfig } from '../config/remotes.ts';
import { AccessError, readSecret } from './secrets.ts';

/** `host` has no brackets. */
type Address = { readonly host: string; readonly port: number };

export type Proxy = Address & { readonly headers: { readonly 'proxy-authorization'?: string } };

export function addressOf({ hostname, port, protocol }: URL): Address {
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || (protocol === 'https:' ? 443 : 80)) };
}

/** As CONNECT names it: always with the port. */
export function targetOf(url: URL): string {
  return `${url.hostname}:${addressOf(url).port}`;
}

/** Throws AccessError. */
export function readProxy(remote: RemoteConfig): Proxy | undefined {
  if (remote.proxy === undefined) return undefined;
  const password = remote.proxy_password ?? readSecret(remote, 'proxy_password_file');
  const basic = Buffer.from(`${remote.proxy_username}:${password}`).toString('base64');
  return { ...addressOf(new URL(remote.proxy)), headers: password === undefined ? {} : { 'proxy-authorization': `Basic ${basic}` } };
}

type Sent = Pick<HttpRequest, 'method' | 'body' | 'maximumBytes'> & {
  readonly headers: Readonly<Record<string, string>>;
  readonly ca: string;
  readonly signal: AbortSignal;
};

/** Like `httpRequest`. Throws AccessError if the proxy opens no tunnel. */
export async function requestThrough(proxy: Proxy | undefined, url: URL, request: Sent): Promise<HttpResponse> {
  if (proxy === undefined) return httpRequest(url.href, request);
  const { ca, signal } = request;
  const headers = { ...request.headers, host: url.host };
  let connection: Socket = connect({ host: proxy.host, port: proxy.port });
  try {
    await once(connection, 'connect', { signal });
    if (url.protocol === 'http:') {
      return await httpRequest(url.href, { ...request, path: url.href, headers: { ...headers, ...proxy.headers }, connection });
    }
    const status = await requestTunnel(connection, targetOf(url), { headers: proxy.headers, signal });
    if (status >= 300) {
      throw new AccessError(isTransient(status) ? 'unavailable' : 'denied', `the proxy answers CONNECT with status ${status}`);
    }
    const { host } = addressOf(url);
    connection = connectTls({ socket: connection, host, ca, ...(isIP(host) === 0 && { servername: host }) });
    await once(connection, 'secureConnect', { signal });
    return await httpRequest(url.href, { ...request, headers, connection });
  } finally {
    connection.destroy();
  }
}

export function isTransient(status: number): boolean {
  return status === 408 || status === 429 || (status >= 500 && status !== 501);
}
