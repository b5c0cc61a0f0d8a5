/**
 * The routes of the console's port: the page, its assets, the public settings, and sign-in with OpenID Connect.
 *
 * None of them reads an object or needs credentials: the browser sends its signed requests to the S3 port.
 */
import { randomBytes } from 'node:crypto';
import { extname } from 'node:path';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import type { NodeState } from '../admin/node-state.ts';
import { isRefused, takeTls } from '../admin/secured-port.ts';
import { consoleOf } from '../config/console.ts';
import { wallMs } from '../engine/clock.ts';
import { BUNDLE_FILE, type Bundle, bundleReader } from './bundle.ts';
import { addOidcRoutes, type OidcSource } from './oidc.ts';
import { counterpartOf, pageOf } from './page.ts';
import type { PublicSettings } from './public-settings.ts';
import { Refusal } from './refusal.ts';
import { clusterSettings, contentSecurityPolicy, isLoopback, pageOrigin, s3Endpoints } from './settings.ts';

/** The largest body is an authorization code. */
const BODY_LIMIT_BYTES = 16 * 1024;
const REQUEST_TIMEOUT_MS = 10_000;
/** Above the time that a sign-in waits for its provider. */
const SILENCE_TIMEOUT_MS = 30_000;

/** The paths that the application routes in the browser. */
const PAGES = ['/', '/overview', '/buckets', '/buckets/*', '/access', '/access/*', '/oidc/callback'];

const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
};

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
  '.woff2': 'font/woff2',
};

export type ConsoleSource = Pick<NodeState, 'version' | 'config' | 's3Tls' | 'readiness'> & Pick<OidcSource, 'provider'>;

/** The server with all routes. It does not listen: listener.ts hands it connections. */
export async function createConsoleServer(source: ConsoleSource, bundleFile: string = BUNDLE_FILE): Promise<FastifyInstance> {
  const server = fastify({
    bodyLimit: BODY_LIMIT_BYTES,
    requestTimeout: REQUEST_TIMEOUT_MS,
    connectionTimeout: SILENCE_TIMEOUT_MS,
    routerOptions: { ignoreTrailingSlash: true },
  });
  takeTls(server.server, () => source.s3Tls());
  // Pages of other origins can send this type without a preflight.
  server.removeContentTypeParser('text/plain');
  server.setErrorHandler((error: Error & { readonly statusCode?: number }, _request, reply) =>
    reply.code(error.statusCode ?? 500).send({ message: error.message }),
  );
  server.setNotFoundHandler((request) => {
    const { s3Url, s3Port } = s3Endpoints(source.config(), originOf(request));
    throw new Refusal(404, `This is the console, which has no such page. S3 is served at ${s3Url ?? `port ${s3Port}`}.`);
  });

  function originOf({ headers: { host = '' }, raw }: FastifyRequest): URL {
    const origin = pageOrigin(source.config(), { host, isTls: 'encrypted' in raw.socket });
    if (origin === undefined) throw new Refusal(400, `Host is ${JSON.stringify(host)}, expected a host name or an IP address`);
    return origin;
  }

  server.addHook('onRequest', async (request, reply) => {
    reply.headers(HEADERS);
    const { protocol, host, hostname } = originOf(request);
    // Elsewhere, browsers ignore it and log an error.
    if (protocol === 'https:' || isLoopback(hostname)) reply.header('cross-origin-opener-policy', 'same-origin');
    // Behind a proxy that ends TLS, the browser has used https already.
    if (!isRefused(request.raw, source.s3Tls()) || protocol === 'https:') return;
    if (request.method !== 'GET' && request.method !== 'HEAD') throw new Refusal(403, 'Expected a request over TLS: use https://');
    await reply.redirect(`https://${host}${request.url.startsWith('/') ? request.url : '/'}`, 307);
  });

  const readBundle = bundleReader(bundleFile);
  const bundle = async (): Promise<Bundle> => {
    const found = await readBundle();
    if (found === undefined) throw new Refusal(503, 'The console is not built. Run `npm run build` in the checkout, and reload this page.');
    return found;
  };
  for (const path of PAGES) {
    server.get(path, async (request, reply) => {
      const [page, nonce] = [originOf(request), randomBytes(18).toString('base64')];
      const html = pageOf(await bundle(), nonce);
      reply.header('content-security-policy', contentSecurityPolicy(page, s3Endpoints(source.config(), page), nonce));
      return await reply.type('text/html; charset=utf-8').send(html);
    });
  }
  for (const path of ['/assets/*', '/licenses.txt']) server.get(path, async (request, reply) => sendFile(await bundle(), request, reply));
  server.get('/settings.json', (request): PublicSettings => {
    const [config, { ready, reason }] = [source.config(), source.readiness()];
    return {
      ...clusterSettings(config),
      ...s3Endpoints(config, originOf(request)),
      version: source.version,
      timeMs: wallMs(),
      notReadyReason: ready ? '' : reason,
    };
  });
  const oidc = { config: () => consoleOf(source.config()), provider: source.provider };
  addOidcRoutes(server.withTypeProvider<TypeBoxTypeProvider>(), oidc, originOf);
  await server.ready();
  // Node starts to enforce `requestTimeout` on this event.
  server.server.emit('listening');
  return server;
}

async function sendFile(bundle: Bundle, request: FastifyRequest, reply: FastifyReply): Promise<Buffer> {
  const [path = ''] = request.url.split('?');
  const own = bundle.gzipped.get(path);
  const content = own ?? bundle.gzipped.get(counterpartOf(path, bundle) ?? '');
  if (content === undefined) throw new Refusal(404, 'This release of the console has no such file. Reload the page.');
  reply.type(CONTENT_TYPES[extname(path)] ?? 'application/octet-stream').header('vary', 'accept-encoding');
  // A worker has the policy of its script. That of PDF.js may import its image decoders, and connect nowhere.
  if (path.endsWith('.worker.js')) reply.header('content-security-policy', `${HEADERS['content-security-policy']}; script-src 'self'`);
  // Their names contain a hash of their content, or their library's version.
  if (own !== undefined && path.startsWith('/assets/')) reply.header('cache-control', 'public, max-age=31536000, immutable');
  if (!/\bgzip\b(?!;\s*q=0(\.0*)?\s*(,|$))/.test(request.headers['accept-encoding'] ?? '')) return await promisify(gunzip)(content);
  reply.header('content-encoding', 'gzip');
  return content;
}
