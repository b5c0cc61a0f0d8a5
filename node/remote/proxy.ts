/** The HTTP proxy of a remote, and the control plane's own requests through it. The environment's proxy settings are never used. */
import { Agent } from 'node:http';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { type HttpRequest, type HttpResponse, httpRequest } from '../client/http-request.ts';
import { joinEndpoint } from '../config/check.ts';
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
export function requestThrough(proxy: Proxy | undefined, url: URL, request: Sent): Promise<HttpResponse> {
  if (proxy === undefined) return httpRequest(url.href, request);
  const origin = `http://${joinEndpoint(proxy.host, proxy.port)}`;
  if (url.protocol === 'http:') {
    const connection = new Agent({ proxyEnv: { HTTP_PROXY: origin } });
    return httpRequest(url.href, { ...request, headers: { ...request.headers, ...proxy.headers }, connection });
  }
  // Node's own agent ignores the signal until the tunnel is up, and leaves the connection open after a refusal.
  const connection = new HttpsProxyAgent(origin, { headers: proxy.headers, signal: request.signal });
  const refusal = Promise.withResolvers<never>();
  connection.on('proxyConnect', ({ statusCode: status }: { readonly statusCode: number }) => {
    if (status === 200) return;
    refusal.reject(new AccessError(isTransient(status) ? 'unavailable' : 'denied', `the proxy answers CONNECT with status ${status}`));
  });
  return Promise.race([refusal.promise, httpRequest(url.href, { ...request, connection })]);
}

export function isTransient(status: number): boolean {
  return status === 408 || status === 429 || (status >= 500 && status !== 501);
}
