/** What a node's admin port says about slow members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { askSets } from '../../../node/admin/ask-sets.ts';
import type { SetsView } from '../../../node/admin/schemas.ts';
import { createAdminServer } from '../../../node/admin/server.ts';
import { layoutOf } from '../../../node/config/layout-record.ts';
import type { SlowMember } from '../../../node/engine/addon.ts';
import { assessSet } from '../../../node/layout/health.ts';
import { Overview } from '../../../node/overview/overview.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { sampleSlowMember } from '../sample-slow-member.ts';
import { healthyStatus, nodeState, TOKEN } from './node-fixture.ts';

/** Of node 0, whose connection to `lost` is down. */
async function get(url: string, slowMembers: readonly SlowMember[], lost?: number): Promise<{ status: number; text: string }> {
  const peers = healthyStatus().peers.map((peer) => ({ ...peer, connected: peer.node !== lost }));
  const status = { ...healthyStatus(), peers, slowMembers };
  const state = nodeState({ status: async () => status, readiness: () => ({ ready: url !== '/report', reason: '' }) });
  const server = await createAdminServer(state);
  const overview = new Overview(state);
  overview.addRoute(server);
  if (url === '/report') overview.sample(status);
  const { statusCode, body } = await server.inject({ url, headers: { authorization: `Bearer ${TOKEN}` } });
  return { status: statusCode, text: body };
}

test('a slow node is ready but not fully redundant, and its neighbors are both', async () => {
  const own = [sampleSlowMember(0, 'Link', { drive: 5 })];
  assert.equal((await get('/readyz', own)).status, 200);
  for (const route of ['/redundancyz', '/wholez']) {
    assert.deepEqual(await get(route, own), { status: 503, text: 'drive 0 (set 0) is slow\n' });
    assert.equal((await get(`${route}?slow=ignore`, own)).status, 200);
    assert.equal((await get(route, [sampleSlowMember(3, 'Node')])).status, 200);
  }
});

test('a slow drive that waits to be healed is called slow', async () => {
  const healthy = healthyStatus();
  const drives = healthy.drives.map((drive) => ({ ...drive, healState: 'healing' as const }));
  const status = { ...healthy, drives, slowMembers: [sampleSlowMember(0, 'Node')] };
  const server = await createAdminServer(nodeState({ status: async () => status }));
  assert.equal((await server.inject('/redundancyz')).body, 'drive 0 (set 0) is slow\n');
  assert.equal((await server.inject('/wholez?slow=ignore')).statusCode, 200);
});

test('the view of sets and the report list slow members, and slots keep their released values', async () => {
  const slow = [sampleSlowMember(0, 'Drive')];
  const { sets, slowMembers } = JSON.parse((await get('/v1/sets?scope=own', slow)).text) as SetsView;
  assert.deepEqual(slowMembers, slow);
  assert.deepEqual([sets[0]?.state, sets[0]?.slots[0]?.state, sets[0]?.slots[0]?.heal], ['Degraded', 'Serving', 'Whole']);
  assert.deepEqual((JSON.parse((await get('/report', slow)).text) as Partial<SetsView>).slowMembers, slow);
});

test('hosts learn of a slow member from one other host', async () => {
  const config = sampleConfig();
  const reply = await get('/v1/sets?scope=own', [sampleSlowMember(3, 'Node')]);
  const sets = await askSets({ nodes: config.nodes, layout: layoutOf(config) }, async ({ id }) =>
    id === 0 ? reply : { status: 0, text: '' },
  );
  assert.deepEqual(
    sets.map((set) => assessSet(set).reason),
    ['slot 3 (node 3, drive 0) is slow'],
  );
});

test('the gauge has a series for each slow member that is connected', async () => {
  const slow = [sampleSlowMember(0, 'Drive'), sampleSlowMember(2, 'Link'), sampleSlowMember(3, 'Node')];
  assert.deepEqual((await get('/metrics', slow, 3)).text.match(/^openlake_member_slow.*/gm), [
    'openlake_member_slow{peer="0",cause="drive",drive="0"} 1',
    'openlake_member_slow{peer="2",cause="link",drive=""} 1',
  ]);
});
