/** The admin API's OpenAPI document and its reference page name all routes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { createAdminServer } from '../../../node/admin/server.ts';
import { addIamRoutes } from '../../../node/iam/admin-routes.ts';
import { iamOperations } from '../../../node/iam/operations.ts';
import { nodeState, TOKEN } from './node-fixture.ts';

const authorized = { authorization: `Bearer ${TOKEN}` };

test('the OpenAPI document names every route', async () => {
  const server = await createAdminServer(nodeState());
  const document = (await server.inject({ url: '/v1/openapi.json', headers: authorized })).json<{ readonly paths: object }>();
  assert.deepEqual(Object.keys(document.paths).toSorted(), [
    '/metrics',
    '/readyz',
    '/redundancyz',
    '/v1/accept-rollback',
    '/v1/buckets',
    '/v1/config',
    '/v1/drain',
    '/v1/heal',
    '/v1/host',
    '/v1/info',
    '/v1/lifecycle',
    '/v1/load',
    '/v1/rebalance',
    '/v1/remains',
    '/v1/sets',
    '/v1/survey',
    '/wholez',
  ]);
});

test('docs/reference/admin-api.md lists exactly the routes', async () => {
  const server = await createAdminServer(nodeState(), (scope) =>
    addIamRoutes(scope, { service: () => undefined, observe: () => undefined }),
  );
  const document = (await server.inject({ url: '/v1/openapi.json', headers: authorized })).json<{
    readonly paths: Record<string, object>;
  }>();
  const routes = Object.entries(document.paths).flatMap(([route, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${route}`),
  );
  const page = readFileSync(new URL('../../../docs/reference/admin-api.md', import.meta.url), 'utf8');
  const listed = [...page.matchAll(/^\| `([A-Z]+ \S+)` \|/gm)].map((match) => match[1] ?? '');
  const all = listed.flatMap((route) =>
    route.endsWith('/OPERATION') ? iamOperations.map(({ name }) => route.replace('OPERATION', name)) : route,
  );
  assert.deepEqual(all.toSorted(), routes.toSorted());
  const early = await server.inject({ method: 'POST', url: '/v1/iam/ListUsers', headers: authorized });
  assert.deepEqual([early.statusCode, early.json<{ readonly code: string }>().code], [503, 'ServiceUnavailable']);
});
