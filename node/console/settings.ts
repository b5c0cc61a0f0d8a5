/** What a browser is told, depending on the host by which it reached the node: its settings and its content security policy. */
import { joinEndpoint, splitEndpoint } from '../config/check.ts';
import { consoleOf } from '../config/console.ts';
import type { NodeConfig } from '../config/schema.ts';
import { accountIdOf } from '../policy/account-id.ts';
import { INLINE_SCRIPT_SOURCE } from './page.ts';
import type { PublicSettings } from './public-settings.ts';

/** More nodes than this rarely fail together. */
const MAX_FALLBACKS = 4;

/** Nothing that could end a directive of the policy. */
const HOST = /^([\w.-]{1,253}|\[[0-9a-f:.]{2,45}\])(:\d{1,5})?$/i;

export type S3Endpoints = Pick<PublicSettings, 's3Url' | 's3Port' | 'fallbackUrls'>;

/** The origin in the browser's address bar; undefined if the Host header is invalid. */
export function pageOrigin(config: NodeConfig, request: { readonly host: string; readonly isTls: boolean }): URL | undefined {
  const direct = `${request.isTls ? 'https' : 'http'}://${request.host}`;
  if (!HOST.test(request.host) || !URL.canParse(direct)) return undefined;
  // A proxy may have ended TLS.
  const { url } = consoleOf(config);
  return url !== undefined && new URL(`${new URL(url).protocol}//${request.host}`).origin === url ? new URL(url) : new URL(direct);
}

export function s3Endpoints(config: NodeConfig, page: URL): S3Endpoints {
  const { url, s3Url } = consoleOf(config);
  const s3Port = splitEndpoint(config.listen.s3)?.port ?? 0;
  const isPublic = url === undefined ? !isLoopback(page.hostname) : url === page.origin;
  if (s3Url !== undefined && isPublic) return { s3Url, s3Port, fallbackUrls: [] };
  // A browser that came through a proxy or a forwarded port has no route to the members, and is not told their addresses.
  const isDirect = config.nodes.some(({ address }) => {
    const member = hostnameOf(address);
    return member === page.hostname || (isLoopback(member) && isLoopback(page.hostname));
  });
  const own = config.nodes.findIndex(({ id }) => id === config.node.id);
  const others = isDirect ? [...config.nodes.slice(own + 1), ...config.nodes.slice(0, own)].slice(0, MAX_FALLBACKS) : [];
  const fallbackUrls = others.map(({ address, s3_port }) => new URL(`${page.protocol}//${joinEndpoint(address, s3_port)}`).origin);
  return { s3Url: null, s3Port, fallbackUrls };
}

/** The settings that are the same for every browser, and change only with the configuration. */
export function clusterSettings(config: NodeConfig): Pick<PublicSettings, 'clusterName' | 'region' | 'platform' | 'namespace' | 'oidc'> {
  const { platform, namespace, oidc } = consoleOf(config);
  const arnOf = (role: string): string => (role.startsWith('arn:') ? role : `arn:aws:iam::${accountIdOf(config.cluster.id)}:role/${role}`);
  return {
    clusterName: config.cluster.name,
    region: config.cluster.region,
    platform,
    namespace: namespace ?? null,
    oidc: oidc === undefined ? null : { name: oidc.name, roleArns: oidc.roles.map(arnOf) },
  };
}

export function contentSecurityPolicy(page: URL, { s3Url, s3Port, fallbackUrls }: S3Endpoints, nonce: string): string {
  // `kubectl openlake console` forwards S3 to a local port that the node does not know, and may add TLS on the way. `http` covers both.
  const own = isLoopback(page.hostname) ? `http://${page.hostname}:*` : `${page.protocol}//${page.hostname}:${s3Port}`;
  const origins = [s3Url ?? own, ...fallbackUrls];
  // The policy's grammar has no IPv6 literals, so only the port can be restricted for them.
  const sources = [...new Set(origins.map((origin) => origin.replace(/\[.*\]/, '*')))].join(' ');
  return [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    `script-src-elem 'self' ${INLINE_SCRIPT_SOURCE}`,
    "font-src 'self'",
    "img-src 'self' data: blob:",
    `media-src ${sources}`,
    `connect-src 'self' ${sources}`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');
}

/** As `URL` writes it. Addresses with a zone have no such form. */
function hostnameOf(address: string): string {
  const url = `http://${joinEndpoint(address, 80)}`;
  return URL.canParse(url) ? new URL(url).hostname : address;
}

/** `host`: an IP address, or the host name of a URL. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d+){3}|::1|\[::1\])$/.test(host);
}
