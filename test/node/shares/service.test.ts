/** Nodes divide a limit through their real admin ports. The data planes are stand-ins. */
import assert from 'node:assert/strict';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import type { FastifyInstance } from 'fastify';
import { createAdminServer } from '../../../node/admin/server.ts';
import type { RawRateShare } from '../../../node/engine/addon.ts';
import { SHARES_ROUTE } from '../../../node/shares/messages.ts';
import { ShareService } from '../../../node/shares/service.ts';
import { waitUntil } from '../../support/wait.ts';
import { nodeState, TOKEN } from '../admin/node-fixture.ts';

type Node = { readonly server: FastifyInstance; readonly service: ShareService };

const SILENT_LOG = { info: () => undefined, warn: () => undefined };

/** Four connected nodes. */
async function startNodes(context: TestContext): Promise<Node[]> {
  const sample = nodeState().config();
  const ports = new Map<number, number>();
  const members = () => sample.nodes.map((member) => ({ ...member, address: '127.0.0.1', admin_port: ports.get(member.id) ?? 0 }));
  const start = async (id: number): Promise<Node> => {
    const state = nodeState({ config: () => ({ ...sample, node: { ...sample.node, id }, nodes: members() }) });
    const [server, service] = [await createAdminServer(state), new ShareService(state, SILENT_LOG)];
    await service.addRoute(server);
    await server.listen({ host: '127.0.0.1', port: 0 });
    ports.set(id, (server.server.address() as AddressInfo).port);
    service.seePeers([0, 1, 2, 3, 9].map((node) => ({ node, connected: true })));
    context.after(async () => {
      service.close();
      await server.close();
    });
    return { server, service };
  };
  return await Promise.all([0, 1, 2, 3].map(start));
}

test('the only busy node gets the whole limit from the lowest member', async (context) => {
  const nodes = await startNodes(context);
  let applied: { idleShare: number; shares: readonly RawRateShare[] } | undefined;
  nodes[3]?.service.start({
    takeRateDemands: () => [{ kind: 'bucket', name: 'logs', bytes: { limitPerSecond: 2 ** 20, used: 1, isThrottled: true } }],
    setRateShares: (idleShare, shares) => {
      applied = { idleShare, shares };
    },
  });
  await waitUntil('a share', () => (applied?.shares[0]?.bytes ?? 0) > 0.9);
  assert.equal(applied?.idleShare, 0.25);
  assert.deepEqual({ ...applied?.shares[0], bytes: 1 }, { kind: 'bucket', name: 'logs', requests: 0.25, bytes: 1 });
});

test('the route needs the token and a valid report, and only the allocator answers it', async (context) => {
  const nodes = await startNodes(context);
  const post = async (id: number, report: object, token = TOKEN): Promise<string> => {
    const headers = { authorization: `Bearer ${token}` };
    const response = await nodes[id]?.server.inject({ method: 'POST', url: SHARES_ROUTE, headers, payload: report });
    return `${response?.statusCode} ${response?.body}`;
  };
  const claim = { limit: 'bytes bucket logs', usedSeconds: 0, elapsedSeconds: 1, isThrottled: false };
  // As a node of 0.6.0 sends it.
  const report = { node: 3, unsupported: [], claims: [claim] };
  assert.match(await post(0, report), /^200 {"grants":\[{"share":/);
  assert.match(await post(0, report, 'wrong'), /^401/);
  assert.match(await post(0, { ...report, claims: [{ ...claim, usedSeconds: -1 }] }), /^400 .*claims\/0\/usedSeconds/);
  assert.match(await post(2, report), /^409/);
  nodes[0]?.service.seePeers([{ node: 3, connected: true }]);
  assert.match(await post(0, report), /^409/);
});
