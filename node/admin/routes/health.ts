/** The routes for probes and scrapers, which need no token: readiness, redundancy and metrics. */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import type { FastifyBaseLogger, FastifyInstance, RawServerDefault } from 'fastify';
import { Type } from 'typebox';
import { wallMs } from '../../engine/clock.ts';
import { slownessOf } from '../../layout/slow-members.ts';
import { renderMetrics } from '../../metrics/registry.ts';
import { withBucketLabels } from '../bucket-labels.ts';
import { bucketSamples } from '../bucket-samples.ts';
import { memorySamples } from '../memory-samples.ts';
import type { NodeState } from '../node-state.ts';
import { cpuSamples, engineSamples, sample, transferSamples } from '../samples.ts';
import { viewSets } from '../sets.ts';

/** A server whose routes are typed by their schemas. */
export type TypedServer = FastifyInstance<RawServerDefault, IncomingMessage, ServerResponse, FastifyBaseLogger, TypeBoxTypeProvider>;

const REDUNDANCY_ROUTES = [
  { route: '/redundancyz', success: 'fully redundant', field: 'redundancy' },
  { route: '/wholez', success: 'whole', field: 'heal' },
] as const;

const RedundancyQuery = Type.Object({ slow: Type.Enum(['count', 'ignore'], { default: 'count' }) });

/** /readyz, /redundancyz, /metrics */
export function addHealthRoutes(server: TypedServer, state: NodeState): void {
  server.get('/readyz', { schema: { summary: '200 if the S3 port is serving; otherwise 503 and the reason' } }, (_request, reply) => {
    const { ready, reason } = state.readiness();
    return reply
      .code(ready ? 200 : 503)
      .type('text/plain')
      .send(`${ready ? 'ready' : reason}\n`);
  });

  for (const { route, success, field } of REDUNDANCY_ROUTES) {
    const summary = '200 if the node is ready and its drives are fully redundant; otherwise 503 and the reason';
    server.get(route, { schema: { summary, querystring: RedundancyQuery, deprecated: field === 'heal' } }, async ({ query }, reply) => {
      const problem = await findProblem(state, { field, ...query });
      return await reply
        .code(problem === undefined ? 200 : 503)
        .type('text/plain')
        .send(`${problem ?? success}\n`);
    });
  }

  server.get('/metrics', { schema: { summary: 'Metrics in the Prometheus text format' } }, async (_request, reply) => {
    const clock = wallMs() / 1000;
    const { ready } = state.readiness();
    const status = await state.status().catch(() => undefined);
    const info = { version: state.version, engine: status?.engineKind ?? '', node: String(state.config().node.id) };
    const samples = [
      sample('info', info, 1),
      sample('clock', {}, clock),
      sample('ready', {}, ready ? 1 : 0),
      sample('memoryLimit', {}, state.config().io.memory_bytes),
      ...memorySamples(status, state.memory()),
      ...cpuSamples(),
      ...state.samples(),
      ...(status === undefined ? [] : transferSamples(status, state.config())),
      ...(status === undefined ? [] : [...engineSamples(status), ...(await bucketSamples(state, status))]),
    ];
    const { contentType, text } = await renderMetrics(withBucketLabels(samples, state.config()));
    return await reply.type(contentType).send(text);
  });
}

type Question = Type.Static<typeof RedundancyQuery> & { readonly field: 'redundancy' | 'heal' };

/**
 * Why the node is not fully redundant; undefined if it is. A returning drive counts as healing until it has been compared with its set, so
 * no missed write is overlooked. A slow drive misses writes too: its drain guard then uses up the budget, which only its own drain
 * does not need.
 */
async function findProblem(state: NodeState, { field, slow }: Question): Promise<string | undefined> {
  const { ready, reason } = state.readiness();
  if (!ready) return reason;
  const status = await state.status();
  const own = viewSets(state.config(), status).flatMap((set) =>
    set.slots.filter((slot) => slot.nodeId === state.config().node.id).map((slot) => ({ ...slot, set: set.id })),
  );
  const problems = own.flatMap((slot) => {
    if (slot.state !== 'Serving') return [slot.reason];
    const name = `drive ${slot.drive} (set ${slot.set})`;
    const isSlow = slownessOf({ node: slot.nodeId, drive: slot.drive }, status.slowMembers ?? []) !== undefined;
    // A slow drive reports that it is healing, which it does only after its recovery.
    if (isSlow && (slot.redundancy === 'Redundant' || slot.redundancy === 'Healing')) return slow === 'ignore' ? [] : [`${name} is slow`];
    return slot.redundancy === 'Redundant' ? [] : [`${name} is ${slot[field]}`];
  });
  return problems.length === 0 ? undefined : problems.join('; ');
}
