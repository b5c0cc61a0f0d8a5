/**
 * The admin server: readiness and metrics without authentication, `/v1` with the admin token or another node's proof of it.
 *
 * Every route reads NodeState and responds with a schema of schemas.ts. The liveness probe is on the S3 port instead, where the data plane
 * answers it without JavaScript.
 */
import { timingSafeEqual } from 'node:crypto';
import swagger from '@fastify/swagger';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { wallMs } from '../engine/clock.ts';
import type { NodeState } from './node-state.ts';
import { isProven } from './proof.ts';
import { addHealthRoutes, type TypedServer } from './routes/health.ts';
import { addViewRoutes } from './routes/views.ts';
import { isRefused, takeTls } from './secured-port.ts';

/** No admin request needs a larger body. */
const BODY_LIMIT_BYTES = 64 * 1024;
/** Time for a request head and body; the callers are an operator and a scraper. */
const REQUEST_TIMEOUT_MS = 10_000;

/** The server with all routes, not listening yet. `addMore` adds others under `/v1`, in a scope of their own. */
export async function createAdminServer(state: NodeState, addMore?: (server: TypedServer) => void): Promise<FastifyInstance> {
  const server = fastify({ bodyLimit: BODY_LIMIT_BYTES, requestTimeout: REQUEST_TIMEOUT_MS, forceCloseConnections: true });
  takeTls(server.server, () => state.s3Tls());
  await server.register(swagger, {
    openapi: {
      info: { title: 'OpenLake node', description: 'Admin API of a storage node', version: state.version },
      components: { securitySchemes: { token: { type: 'http', scheme: 'bearer' } } },
    },
  });
  server.setErrorHandler((error: Error & { readonly statusCode?: number }, _request, reply) => {
    const status = error.statusCode ?? 500;
    return reply.code(status).send({ error: error.message });
  });
  server.setNotFoundHandler((request, reply) =>
    reply.code(404).send({ error: `There is no ${request.method} ${request.url.split('?')[0]}` }),
  );
  const typed = server.withTypeProvider<TypeBoxTypeProvider>();
  addHealthRoutes(typed, state);
  await server.register(
    async (scope) => {
      scope.addHook('onRequest', authentication(state));
      addViewRoutes(scope.withTypeProvider<TypeBoxTypeProvider>(), state);
      await scope.register(async (own) => addMore?.(own.withTypeProvider<TypeBoxTypeProvider>()));
      scope.get('/openapi.json', { schema: { hide: true } }, () => server.swagger());
    },
    { prefix: '/v1' },
  );
  return server;
}

/** Authenticates the routes of `scope`, whose handlers get the body as text, because a proof covers that. */
export function acceptProvenPosts(scope: FastifyInstance, state: NodeState): void {
  scope.removeAllContentTypeParsers();
  scope.addContentTypeParser('*', { parseAs: 'string' }, (_request, body, done) => done(null, body));
  scope.addHook('preValidation', authentication(state));
}

/** The hook of every route that is not public. A POST can have a proof only where this runs after its body was read as text. */
export function authentication(state: NodeState): (request: FastifyRequest, reply: FastifyReply) => Promise<void> {
  return async ({ raw, method, url, headers, body }, reply) => {
    if (isRefused(raw, state.s3Tls())) {
      await reply.code(403).send({ error: 'Expected a request over TLS: use https://' });
      return;
    }
    const { secrets, node } = state.config();
    const given = /^Bearer (.+)$/i.exec(headers.authorization ?? '')?.[1] ?? '';
    if (isToken(given, secrets.admin_token)) return;
    const subject = { token: secrets.admin_token, route: url, node: node.id, nowMs: wallMs() };
    if (method === 'GET' && isProven(given, subject)) return;
    if (method === 'POST' && typeof body === 'string' && isProven(given, { ...subject, body })) return;
    reply.header('www-authenticate', 'Bearer');
    await reply.code(401).send({ error: 'Expected "Authorization: Bearer" with the admin token' });
  };
}

/** Compares in constant time; the length is not secret. */
function isToken(text: string, token: string): boolean {
  const [given, expected] = [Buffer.from(text), Buffer.from(token)];
  return given.length === expected.length && timingSafeEqual(given, expected);
}
