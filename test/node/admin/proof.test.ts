/** Nodes authenticate to each other without sending the admin token. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import http from 'node:http';
import { test } from 'node:test';
import { PROOF_VALID_MS, proofFor } from '../../../node/admin/proof.ts';
import { createAdminServer } from '../../../node/admin/server.ts';
import { whyNotLost } from '../../../node/layout/safety.ts';
import { askHostsForSets, askRoute } from '../../../node/main/hosts/other-hosts.ts';
import { Overview } from '../../../node/overview/overview.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { listen } from '../listen.ts';
import { nodeState, TOKEN } from './node-fixture.ts';

const proofOfReport = (node: number, time: number): string =>
  `${time}.${createHmac('sha256', TOKEN).update(`openlake-report ${node} ${time}`).digest('hex')}`;

test('a proof allows a GET of one URL on one node for a limited time, and that of a report any report', async () => {
  const server = await createAdminServer(nodeState());
  new Overview(nodeState()).addRoute(server);
  const subject = { token: TOKEN, route: '/v1/sets?scope=own', node: 0, nowMs: Date.now() };
  const statusOf = async (proof: string, url = subject.route, method: 'GET' | 'POST' = 'GET'): Promise<number> =>
    (await server.inject({ method, url, headers: { authorization: `Bearer ${proof}` } })).statusCode;
  assert.equal(await statusOf(proofFor(subject)), 200);
  const times = [-2, 2].map((factor) => ({ nowMs: subject.nowMs + factor * PROOF_VALID_MS }));
  for (const change of [{ token: 'another' }, { node: 1 }, { route: '/v1/sets' }, { route: '/v1/info' }, ...times])
    assert.equal(await statusOf(proofFor({ ...subject, ...change })), 401, JSON.stringify(change));
  assert.equal(await statusOf(proofFor({ ...subject, route: '/v1/drain' }), '/v1/drain', 'POST'), 401);
  const old = proofOfReport(0, subject.nowMs);
  assert.deepEqual([await statusOf(old, '/report?run=a'), await statusOf(old), await statusOf(TOKEN)], [200, 401, 200]);
});

test('a node that rejects proofs never gets the token, and does not count as lost', async () => {
  const sent: string[] = [];
  await using server = http.createServer(({ url = '', headers }, response) => {
    sent.push(JSON.stringify([url, headers]));
    const expected = url.startsWith('/report') ? proofOfReport(1, Number(/\d+/.exec(headers.authorization ?? ''))) : TOKEN;
    response.writeHead(headers.authorization === `Bearer ${expected}` ? 200 : 401).end();
  });
  const old = { id: 1, address: '127.0.0.1', s3_port: 0, peer_port: 0, admin_port: await listen(server) };
  const config = { ...sampleConfig(), nodes: [0, 1, 2, 3].map((id) => ({ ...old, id })) };
  assert.equal((await askRoute(config, old, '/report?run=a')).status, 200);
  assert.match(whyNotLost(await askHostsForSets(config), [0]) ?? '', /^set 0 is not lost/);
  for (const request of sent) assert.match(request, /"Bearer \d+\.[0-9a-f]{64}"/);
  assert.ok(!sent.join().includes(TOKEN));
});
