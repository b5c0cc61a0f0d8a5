/** A cluster of 256 nodes: what the operator writes fits into the API server, what it reads is bounded, and existing pools keep their coding. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import http from 'node:http';
import { test } from 'node:test';
import { createAdminServer } from '../../../node/admin/server.ts';
import { check } from '../../../node/config/check.ts';
import type { Survey } from '../../../node/config/layout-recovery.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import { MAX_NODES } from '../../../operator/api/pool.ts';
import { type LayoutStatus, StatusSchema } from '../../../operator/api/status.ts';
import { bytesOf } from '../../../operator/desired/config.ts';
import { decodeSets } from '../../../operator/desired/layout.ts';
import { fetchAnswers } from '../../../operator/observe/admin-client.ts';
import { mergeSetViews } from '../../../operator/plan/health/sets.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../operator/plan/snapshot.ts';
import { healthyStatus, nodeState } from '../../node/admin/node-fixture.ts';
import { listen } from '../../node/listen.ts';
import { type sampleDocument, wholeConfigs } from '../sample-cluster.ts';
import { answersOf, carryOut, freshSnapshot, NOW_MS, revisionsOf, runningSnapshot, samplePod } from '../sample-snapshot.ts';
import { condition, withSpec } from './pass-views.ts';

const SECRET_BYTES = 2 ** 20;
/** etcd's default limit for a request is 1.5 MiB. The rest is for the spec and for managed fields. */
const OBJECT_BYTES = 2 ** 20;

type Change = NonNullable<Parameters<typeof sampleDocument>[0]>;

const shape =
  (count: number, drives: number): Change =>
  ({ pool }) => {
    const names = Array.from({ length: drives }, (_, index) => `nvme${index}`);
    Object.assign(pool, { nodes: { count, gpu: 'Ignore', rdma: 'Ignore' }, drives: { directories: { parent: '/mnt/openlake', names } } });
    delete pool['erasure'];
  };

/** After the passes that create the children, on nodes with names and addresses of the length that clouds use. */
function largest(drives: number): Snapshot {
  const fresh = freshSnapshot(shape(MAX_NODES, drives), MAX_NODES + 1);
  const nodes = fresh.nodes.map((node, index) => {
    const address = `10.128.${100 + (index >> 7)}.${100 + (index & 127)}`;
    return { ...node, address, name: `ip-${address.replaceAll('.', '-')}.ap-southeast-2.compute.internal` };
  });
  let snapshot: Snapshot = { ...fresh, nodes };
  for (let turn = 0; turn < 4; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  return snapshot;
}

test('256 nodes with 16 drives: every object fits, a steady pass changes nothing, and a node is replaced', (context) => {
  const created = largest(16);
  const revision = revisionsOf(planPass(created))['p0'] ?? '';
  const members = created.cluster.status.members ?? [];
  const pods = members.map(({ nodeName }) => samplePod(nodeName, { revision }));
  const observe = (snapshot: Snapshot, away: readonly number[]): Snapshot => {
    const answers = [...answersOf(snapshot.cluster.status, { away: new Set(away), nowMs: NOW_MS })].map(
      ([id, answer]) => [id, { ...answer, config: undefined, info: answer.info && { ...answer.info, version: '0.6.1' } }] as const,
    );
    return { ...snapshot, pods, answers: new Map(answers) };
  };
  let snapshot = observe(created, []);
  snapshot = carryOut(snapshot, planPass(snapshot));
  const startedMs = performance.now();
  const steady = planPass(snapshot);
  context.diagnostic(`a steady pass is planned in ${Math.round(performance.now() - startedMs)} ms`);
  assert.deepEqual([steady.status, steady.events], [snapshot.cluster.status, []]);
  assert.deepEqual([steady.status.membersReady, steady.status.setsHealthy], ['256/256', '256/256']);
  assert.deepEqual([steady.status.layout?.pools[0]?.setSize, steady.status.layout?.pools[0]?.parity], [16, 4]);

  const spare = snapshot.nodes.find(({ name }) => members.every(({ nodeName }) => nodeName !== name))?.name;
  const replacement = { members: [{ id: 255, incarnation: 1, nodeName: spare }] };
  snapshot = observe(
    withSpec(snapshot, (spec) => Object.assign(spec, { replacement })),
    [255],
  );
  for (let turn = 0; turn < 2; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  const { actions, status } = planPass(snapshot);
  assert.equal(status.members?.[255]?.nodeName, spare);
  assert.deepEqual(check(StatusSchema, status).problems, []);
  const applied = actions.flatMap((action) => {
    assert.ok(action.kind === 'apply' || action.kind === 'try-apply', action.kind);
    return action.kind === 'apply' ? [action.object] : action.objects;
  });
  for (const object of applied) {
    const { stringData } = object as { stringData?: Record<string, string> };
    const bytes = stringData === undefined ? JSON.stringify(object).length : bytesOf(stringData);
    if (stringData !== undefined) context.diagnostic(`Secret ${object.metadata?.name}: ${bytes} bytes`);
    assert.ok(bytes < SECRET_BYTES, `${object.metadata?.name} has ${bytes} bytes`);
  }
  const talkative = status.members?.map((member) => ({ ...member, message: 'm'.repeat(512), rdma: 'r'.repeat(256) }));
  const statusBytes = JSON.stringify({ ...status, members: talkative }).length;
  context.diagnostic(`status with the longest messages: ${statusBytes} bytes`);
  assert.ok(statusBytes < OBJECT_BYTES);

  const files = carryOut(snapshot, { ...steady, actions }).secrets.find(({ name }) => name === 'sample-config')?.data ?? {};
  const parsed = parseNodeConfig(wholeConfigs(files).get(spare ?? '') ?? '');
  assert.ok(parsed.kind === 'ok', JSON.stringify(parsed).slice(0, 500));
  assert.deepEqual([parsed.config.nodes.length, parsed.config.sets.length], [256, 256]);
});

/**
 * Queries 256 members with 16 drives of 30 TB as a pass does, from the real admin routes. `isLinked`: which members reach each other.
 * `isEarlier`: the nodes ignore the scope, as earlier releases do.
 */
async function queryLargest(options: { readonly isLinked: (from: number, to: number) => boolean; readonly isEarlier: boolean }) {
  const { cluster, secrets } = largest(16);
  const { members = [], layout } = cluster.status;
  const [text = ''] = wholeConfigs(secrets.find(({ name }) => name === 'sample-config')?.data ?? {}).values();
  const parsed = parseNodeConfig(text);
  const sample = healthyStatus();
  const [[drive], [peer]] = [sample.drives, sample.peers];
  assert.ok(parsed.kind === 'ok' && layout !== undefined && drive !== undefined && peer !== undefined);
  const drives = parsed.config.drives.map((entry) => ({ ...entry, capacity_bytes: 30e12 }));
  const asked = new AsyncLocalStorage<number>();
  const own = (): number => asked.getStore() ?? -1;
  const state = nodeState({
    config: () => ({ ...parsed.config, drives, node: { ...parsed.config.node, id: own() } }),
    status: async () => ({
      ...sample,
      drives: drives.map((_, index) => ({ ...drive, index })),
      peers: members.flatMap(({ id }) => (id === own() ? [] : [{ ...peer, node: id, connected: options.isLinked(own(), id) }])),
    }),
  });
  await using admin = await createAdminServer(state);
  const counts = { requests: 0, bytes: 0 };
  // One port serves all members. The token names the member.
  await using server = http.createServer(async ({ url = '', headers }, response) => {
    const authorization = `Bearer ${parsed.config.secrets.admin_token}`;
    const request = { url: options.isEarlier ? url.replace(/\?.*/, '') : url, headers: { authorization } };
    const reply = await asked.run(Number(headers.authorization?.split(' ')[1]), async () => await admin.inject(request));
    counts.requests += 1;
    counts.bytes += reply.rawPayload.length;
    response.writeHead(reply.statusCode).end(reply.rawPayload);
  });
  const access = { adminPort: await listen(server), timeoutMs: 120_000, nowMs: () => NOW_MS };
  const answers = await fetchAnswers(
    members.map((member) => [
      { ...member, address: '127.0.0.1' },
      { ...access, token: `${member.id}` },
    ]),
  );
  const views = [...answers.values()].flatMap(({ view }) => view ?? []);
  const sets = mergeSetViews(layout, { views, nowMs: NOW_MS, nodes: members.length });
  return { counts, answers, sets: sets.map((set) => ({ ...set, agreeing: set.agreeing.toSorted((left, right) => left - right) })) };
}

const isCutOff = (id: number): boolean => id < 20 || id === 100;
const isLinked = (from: number, to: number): boolean => isCutOff(from) === isCutOff(to);

test('a pass at 256 nodes reads only their own sets, and concludes the same as from all, also during a partition', async (context) => {
  const own = await queryLargest({ isLinked, isEarlier: false });
  const all = await queryLargest({ isLinked, isEarlier: true });
  context.diagnostic(`${own.counts.requests} requests, ${own.counts.bytes} bytes; with every set ${all.counts.bytes} bytes`);
  assert.equal(own.counts.requests, 4 * MAX_NODES);
  assert.ok(own.counts.bytes < 12 * 2 ** 20 && all.counts.bytes > 64 * 2 ** 20);
  assert.deepEqual(own.sets, all.sets);
  assert.ok(['Healthy', 'Degraded', 'Offline'].every((state) => own.sets.some((set) => set.state === state)));
  assert.equal(own.answers.get(0)?.info?.recommendedMemoryBytes, 60 * 2 ** 30);
});

test('256 nodes with 64 drives do not fit into a Secret, and are refused before any pod starts', () => {
  const { status } = largest(64).cluster;
  assert.deepEqual([condition(status, 'SpecValid'), status.members], ['False LayoutImpossible', undefined]);
});

test('a cluster that got 14+2 by default keeps it, also after its status was lost', () => {
  const created = runningSnapshot((document) => {
    shape(16, 1)(document);
    Object.assign(document.pool, { erasure: { setSize: 16, parity: 2 } });
  }, 16);
  const snapshot = withSpec(created, (spec) => delete (spec['pools'] as Record<string, unknown>[])[0]?.['erasure']);
  const lost = { ...snapshot, pods: [], cluster: { ...snapshot.cluster, status: { observedGeneration: -1 } } };
  for (const seen of [snapshot, lost]) assert.deepEqual(planPass(seen).status.layout, created.cluster.status.layout);
});

/** The parity with which 16 nodes are adopted, after each has reported its drive. Without `stored`, the drives have no layout record. */
function adoptedParity(stored?: LayoutStatus): number | undefined {
  const id = 'a'.repeat(32);
  let snapshot = freshSnapshot((document) => {
    shape(16, 1)(document);
    Object.assign(document.spec, { adopt: id });
  }, 16);
  for (let turn = 0; turn < 3; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  const { layout: provisional, members = [] } = snapshot.cluster.status;
  assert.ok(provisional?.provisional === true);
  const { epoch, hash } = stored ?? provisional;
  const sets = decodeSets(stored ?? provisional).map((set) => ({ ...set, slots: [...set.slots] }));
  const known = members.map((member) => ({ id: member.id, address: member.address, incarnation: 0 }));
  const answers = members.map((member) => {
    const path = '/mnt/openlake/nvme0';
    const place = { cluster: id, set: 0, slot: sets[0]?.slots.findIndex(({ node }) => node === member.id) ?? 0 };
    const writer = { id: member.id, name: member.nodeName, incarnation: 0, drives: [path] };
    const record = { format: 1, cluster: { id, name: 'old', region: 'us-east-1' }, epoch, hash, sets, members: known, writer };
    const survey: Survey = { drives: [{ path, place, problem: '' }], ...(stored && { record }) };
    const surveys = [survey];
    return [member.id, { info: undefined, config: undefined, view: undefined, error: 'status 503', surveys }] as const;
  });
  const { layout } = planPass({ ...snapshot, answers: new Map(answers) }).status;
  assert.equal(layout?.provisional, undefined);
  return layout?.sets[0]?.parity;
}

test('a large pool without erasure is adopted with the coding that its drives store, or else with the default of 0.1.0', () => {
  assert.equal(adoptedParity(runningSnapshot(shape(16, 1), 16).cluster.status.layout), 4);
  assert.equal(adoptedParity(), 2);
});
