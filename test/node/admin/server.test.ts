/** The admin API through its routes, without a socket. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Value } from 'typebox/value';
import { bucketLabel } from '../../../node/admin/bucket-labels.ts';
import { NotStartedError } from '../../../node/admin/node-state.ts';
import { BucketsView, ConfigView, HealView, InfoView, SetsView } from '../../../node/admin/schemas.ts';
import { createAdminServer } from '../../../node/admin/server.ts';
import { metricDefinitions } from '../../../node/metrics/definitions.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { healthyStatus, nodeState, sampleUsage, TOKEN } from './node-fixture.ts';

const authorized = { authorization: `Bearer ${TOKEN}` };

test('readyz tells the truth and its reason', async () => {
  const ready = await (await createAdminServer(nodeState())).inject('/readyz');
  assert.deepEqual([ready.statusCode, ready.body], [200, 'ready\n']);
  const state = nodeState({ readiness: () => ({ ready: false, reason: 'joining: waiting: 1 of 4 drives answered' }) });
  const waiting = await (await createAdminServer(state)).inject('/readyz');
  assert.deepEqual([waiting.statusCode, waiting.body], [503, 'joining: waiting: 1 of 4 drives answered\n']);
});

test('wholez fails with the reason of the first own drive that failed', async () => {
  assert.equal((await (await createAdminServer(nodeState())).inject('/wholez')).statusCode, 200);
  const status = healthyStatus();
  const drives = status.drives.map((drive) => ({ ...drive, state: 'Failed' as const, reason: 'drive 0 is foreign' }));
  const failed = await (await createAdminServer(nodeState({ status: async () => ({ ...status, drives }) }))).inject('/wholez');
  assert.deepEqual([failed.statusCode, failed.body], [503, 'drive 0 is foreign\n']);
});

test('redundancyz and wholez fail while a drive needs healing, each with its own name for the state', async () => {
  const status = healthyStatus();
  for (const [healState, ...bodies] of [
    ['whole', '200 fully redundant\n', '200 whole\n'],
    ['healing', '503 drive 0 (set 0) is Healing\n', '503 drive 0 (set 0) is Healing\n'],
    ['dirty', '503 drive 0 (set 0) is Backfilling\n', '503 drive 0 (set 0) is Dirty\n'],
    ['blank', '503 drive 0 (set 0) is Blank\n', '503 drive 0 (set 0) is Blank\n'],
  ] as const) {
    const drives = status.drives.map((drive) => ({ ...drive, healState }));
    const server = await createAdminServer(nodeState({ status: async () => ({ ...status, drives }) }));
    const replies = [await server.inject('/redundancyz'), await server.inject('/wholez')];
    assert.deepEqual(
      replies.map(({ statusCode, body }) => `${statusCode} ${body}`),
      bodies,
    );
  }
});

for (const [name, header] of [
  ['no token', undefined],
  ['a wrong token', 'Bearer wrong'],
  ['a token of the right length', `Bearer ${'x'.repeat(TOKEN.length)}`],
  ['another scheme', `Basic ${TOKEN}`],
  ['a prefix of the token', `Bearer ${TOKEN.slice(0, -1)}`],
] as const) {
  test(`/v1 is closed to ${name}`, async () => {
    let drained = false;
    const server = await createAdminServer(nodeState({ drain: () => (drained = true) }));
    const headers = header === undefined ? {} : { authorization: header };
    for (const [method, url] of [
      ['GET', '/v1/info'],
      ['GET', '/v1/sets'],
      ...['/v1/heal', '/v1/buckets', '/v1/lifecycle'].map((route) => ['GET', route] as const),
      ['GET', '/v1/config'],
      ['GET', '/v1/openapi.json'],
      ['POST', '/v1/accept-rollback'],
      ['POST', '/v1/drain'],
    ] as const) {
      const reply = await server.inject({ method, url, headers });
      assert.deepEqual([reply.statusCode, reply.headers['www-authenticate']], [401, 'Bearer'], url);
    }
    assert.equal(drained, false);
  });
}

test('the usage of buckets fits its schema', async () => {
  const server = await createAdminServer(nodeState());
  const usage = (await server.inject({ url: '/v1/buckets', headers: authorized })).json();
  assert.ok(Value.Check(BucketsView, usage), JSON.stringify(usage));
  const aliases = { olderVersions: 0, olderVersionBytes: 0 };
  const metricsLabel = bucketLabel('photos', sampleConfig());
  assert.deepEqual(usage, {
    buckets: [{ ...sampleUsage('photos', 3, 500), ...aliases, metricsLabel, maxObjects: 10, maxBytes: 1000 }],
    missingSets: 0,
  });
});

test('views fit their schemas and show the node', async () => {
  const server = await createAdminServer(nodeState());
  const get = async (url: string): Promise<unknown> => (await server.inject({ url, headers: authorized })).json();
  const info = await get('/v1/info');
  assert.ok(Value.Check(InfoView, info), JSON.stringify(info));
  assert.deepEqual([info.version, info.engine.kind, info.cores, info.node.name], ['1.2.3', 'uring', 2, 'p0-0']);
  const { frames: _frames, ...rdma } = info.rdma ?? {};
  assert.deepEqual(rdma, {
    loaded: true,
    reason: 'libfabric 1.17 with mlx5_0',
    devices: [{ name: 'mlx5_0', provider: 'verbs;ofi_rxm', endpoints: 2 }],
    declined: [{ reason: 'no route', requests: 1 }],
  });
  assert.deepEqual(info.drives[0], {
    index: 0,
    path: '/data/p0-0/d0',
    state: 'Healthy',
    reason: '',
    warnings: [],
    setId: 0,
    slot: 0,
    capacityBytes: 1000,
    usedBytes: 100,
    full: false,
    durabilityClass: 'flush',
  });
  const config = await get('/v1/config');
  assert.ok(Value.Check(ConfigView, config));
  assert.deepEqual(config, {
    hash: 'abc',
    epoch: 1,
    restartKeys: ['io.cores'],
    refusal: '',
    later: { hash: '', ignored: [] },
    masterKeys: [],
  });
  const view = await get('/v1/sets');
  assert.ok(Value.Check(SetsView, view));
  assert.deepEqual(view.peers?.[0], { nodeId: 1, connected: true, encrypted: false });
});

for (const [connected, ownState, expected, voting] of [
  [[1, 2, 3], 'Healthy', 'Healthy', 4],
  [[1, 2, 3], 'Suspect', 'Healthy', 4],
  [[1, 2], 'Healthy', 'Degraded', 3],
  [[1, 2, 3], 'Failed', 'Degraded', 3],
  [[1, 2, 3], 'Rebuilding', 'Degraded', 3],
  [[1], 'Healthy', 'ReadOnly', 2],
  [[], 'Healthy', 'Offline', 1],
  [[], 'Failed', 'Offline', 0],
] as const) {
  test(`a 2+2 set with links to [${connected.join(', ')}] and a ${ownState} drive is ${expected}`, async () => {
    const status = healthyStatus();
    const seen = {
      ...status,
      drives: status.drives.map((drive) => ({
        ...drive,
        state: ownState,
        reason: ['Failed', 'Rebuilding'].includes(ownState) ? 'broken' : '',
      })),
      peers: status.peers.map((peer) =>
        (connected as readonly number[]).includes(peer.node) ? peer : { ...peer, connected: false, reason: 'refused' },
      ),
    };
    const server = await createAdminServer(nodeState({ status: async () => seen }));
    const { sets } = (await server.inject({ url: '/v1/sets', headers: authorized })).json<SetsView>();
    assert.deepEqual(
      sets.map((set) => [set.state, set.voting, set.writeQuorum, set.readQuorum]),
      [[expected, voting, 3, 2]],
    );
    for (const slot of sets[0]?.slots ?? []) assert.equal(slot.state === 'Serving', slot.reason === '');
  });
}

/** The healthy node with its drive being healed: so many objects and seconds left. */
function healingStatus(left: number, seconds: number): ReturnType<typeof healthyStatus> {
  const status = healthyStatus();
  const counters = Object.entries({
    heal_objects_left: left,
    heal_seconds_left: seconds,
    scrub_due_ms: 5000,
    heal_unrecoverable: 1,
    heal_shards_least: 3,
    heal_shards_all: 4,
    hints_held: 2,
  });
  const healing = {
    healState: 'dirty' as const,
    healReason: '',
    healUnrecoverable: ['photos/lost.jpg'],
    counters: counters.map(([name, value]) => ({ name, value })),
  };
  return { ...status, drives: status.drives.map((drive) => ({ ...drive, ...healing })) };
}

test('healing shows what is left, and how long that takes at the pace so far', async () => {
  const idle = await (await createAdminServer(nodeState())).inject({ url: '/v1/heal', headers: authorized });
  assert.deepEqual([idle.json<HealView>().whole, idle.json<HealView>().drives[0]?.secondsLeft], [true, null]);
  let status = healingStatus(900, 0);
  const server = await createAdminServer(nodeState({ status: async () => status }));
  const get = async (): Promise<HealView> => (await server.inject({ url: '/v1/heal', headers: authorized })).json<HealView>();
  const first = await get();
  assert.ok(Value.Check(HealView, first), JSON.stringify(first));
  assert.deepEqual([first.fullyRedundant, first.whole, first.hintsHeld], [false, false, 2]);
  const { state, objectsLeft, secondsLeft, leastShards, allShards, redundancy, unrecoverable, irreparable } = first.drives[0] ?? {};
  assert.deepEqual([state, objectsLeft, secondsLeft, leastShards, allShards], ['Dirty', 900, null, 3, 4]);
  assert.deepEqual([redundancy, unrecoverable, irreparable], ['Backfilling', ['photos/lost.jpg'], ['photos/lost.jpg']]);
  status = healingStatus(700, 14);
  assert.equal((await get()).drives[0]?.secondsLeft, 14);
  const { body } = await server.inject('/metrics');
  for (const line of [
    'openlake_drive_heal_state{drive="0",state="dirty"} 1',
    'openlake_heal_left_objects{drive="0"} 700',
    'openlake_heal_left_seconds{drive="0"} 14',
    'openlake_scrub_due_timestamp_seconds{drive="0"} 5',
    'openlake_heal_irreparable_objects{drive="0"} 1',
    'openlake_heal_unrecoverable_objects{drive="0"} 1',
    'openlake_hints_held 2',
  ])
    assert.ok(body.split('\n').includes(line), line);
});

test('drain is passed on', async () => {
  let drained = 0;
  const server = await createAdminServer(nodeState({ drain: () => (drained += 1) }));
  const reply = await server.inject({ method: 'POST', url: '/v1/drain', headers: authorized });
  assert.deepEqual([reply.statusCode, reply.json(), drained], [200, { draining: true }, 1]);
});

test('metrics of which nothing is known are absent, not zero', async () => {
  const server = await createAdminServer(nodeState());
  const { body } = await server.inject('/metrics');
  assert.doesNotMatch(body, /^openlake_peer_certificate_not_after_seconds/m);
  const told = nodeState({ samples: () => [{ metric: 'peerCertificateEnd', labels: {}, value: 1_800_000_000 }] });
  const { body: later } = await (await createAdminServer(told)).inject('/metrics');
  assert.match(later, /^openlake_peer_certificate_not_after_seconds 1800000000$/m);
});

test('metrics hold samples of node, engine and control plane, the same on every scrape', async () => {
  const server = await createAdminServer(nodeState());
  await server.inject('/metrics');
  const { body, headers } = await server.inject('/metrics');
  assert.match(String(headers['content-type']), /^text\/plain/);
  for (const line of [
    'openlake_info{version="1.2.3",engine="uring",node="0"} 1',
    'openlake_ready 1',
    'openlake_s3_requests_total{operation="GetObject"} 4',
    'openlake_s3_request_seconds_total{operation="GetObject"} 2',
    'openlake_s3_request_duration_seconds_bucket{operation="GetObject",le="0.00025"} 3',
    'openlake_s3_request_duration_seconds_bucket{operation="GetObject",le="+Inf"} 4',
    'openlake_s3_request_duration_seconds_count{operation="GetObject"} 4',
    'openlake_s3_request_duration_seconds_sum{operation="GetObject"} 2',
    'openlake_s3_slow_requests_total{operation="GetObject"} 1',
    'openlake_s3_aborted_responses_total{cause="unavailable"} 2',
    'openlake_control_requests_total{operation="ListBuckets",status="200"} 2',
    'openlake_drive_healthy{drive="0",set="0",slot="0"} 1',
    'openlake_drive_bytes{drive="0",kind="capacity"} 1000',
    'openlake_drive_transfer_bytes_total{drive="0",direction="read"} 28672',
    'openlake_peer_connected{peer="3"} 1',
  ]) {
    assert.ok(body.split('\n').includes(line), line);
  }
});

test('before the data plane has started, metrics are served and /v1/info returns 503', async () => {
  const server = await createAdminServer(
    nodeState({ status: () => Promise.reject(new NotStartedError('starting')), readiness: () => ({ ready: false, reason: 'starting' }) }),
  );
  const { statusCode, body } = await server.inject('/metrics');
  assert.deepEqual([statusCode, body.includes('openlake_ready 0')], [200, true]);
  const info = await server.inject({ url: '/v1/info', headers: authorized });
  assert.deepEqual([info.statusCode, info.json()], [503, { error: 'starting' }]);
});

test('only connected peers have a round-trip time', async () => {
  const status = healthyStatus();
  const peers = status.peers.map((peer) => ({ ...peer, connected: peer.node === 2 }));
  const { body } = await (await createAdminServer(nodeState({ status: async () => ({ ...status, peers }) }))).inject('/metrics');
  assert.deepEqual(body.match(/^openlake_peer_round_trip_seconds.*/gm), ['openlake_peer_round_trip_seconds{peer="2"} 0.00015']);
});

test('what lifecycle rules removed is told by set, and by metrics', async () => {
  const status = healthyStatus();
  const counted = {
    lifecycle_objects_total: 7,
    lifecycle_failed_total: 1,
    lifecycle_passes_total: 2,
    lifecycle_ended_ms: 1_700_000_000_000,
  };
  const counters = Object.entries(counted).map(([name, value]) => ({ name, value }));
  const drives = status.drives.map((drive) => ({ ...drive, lifecycleReason: 'bucket runs: too few drives answer', counters }));
  const idle = await createAdminServer(nodeState());
  const get = async (server: typeof idle, url: string): Promise<unknown> => (await server.inject({ url, headers: authorized })).json();
  assert.deepEqual(await get(idle, '/v1/lifecycle'), { sets: [] });
  const server = await createAdminServer(nodeState({ status: async () => ({ ...status, drives }) }));
  assert.deepEqual(await get(server, '/v1/lifecycle'), {
    sets: [
      {
        index: 0,
        setId: 0,
        bucket: '',
        reason: 'bucket runs: too few drives answer',
        passes: 2,
        endedAt: '2023-11-14T22:13:20.000Z',
        objects: 7,
        versions: 0,
        markers: 0,
        uploads: 0,
        failed: 1,
      },
    ],
  });
  const { body } = await server.inject('/metrics');
  assert.match(body, /^openlake_lifecycle_removed_total\{drive="0",kind="objects"\} 7$/m);
  assert.match(body, /^openlake_lifecycle_last_pass_timestamp_seconds\{drive="0"\} 1700000000$/m);
});

test('histograms are typed as histograms, and renamed metrics have both names', async () => {
  const status = healthyStatus();
  const counters = Object.entries({ read_latency_le_64us: 2, read_latency_le_inf: 3, read_latency_us: 500 });
  const drives = status.drives.map((drive) => ({ ...drive, counters: counters.map(([name, value]) => ({ name, value })) }));
  const { body } = await (await createAdminServer(nodeState({ status: async () => ({ ...status, drives }) }))).inject('/metrics');
  const expected = [
    '# TYPE openlake_s3_request_duration_seconds histogram',
    '# TYPE openlake_drive_latency_seconds histogram',
    'openlake_drive_latency_seconds_bucket{drive="0",operation="read",le="0.000064"} 2',
    'openlake_drive_latency_seconds_bucket{drive="0",operation="read",le="+Inf"} 3',
    'openlake_drive_latency_seconds_count{drive="0",operation="read"} 3',
    'openlake_drive_latency_seconds_sum{drive="0",operation="read"} 0.0005',
    'openlake_peer_in_flight_bytes 0',
    'openlake_port_under_way_bytes 0',
    'openlake_peer_delayed_grants_total{urgency="read"} 7',
    'openlake_port_turns_waited_total{urgency="read"} 7',
    'openlake_drive_redundancy_state{drive="0",state="redundant"} 1',
    'openlake_drive_heal_state{drive="0",state="whole"} 1',
    'openlake_hedged_reads_total 1',
    'openlake_failed_drive_reads_total 2',
    'openlake_read_repairs_total 3',
    'openlake_damaged_blocks_read_total 4',
    'openlake_reconstructed_blocks_total 5',
    'openlake_slot_calls_total{kind="read"} 6',
  ];
  assert.deepEqual(
    expected.filter((line) => !body.split('\n').includes(line)),
    [],
  );
  assert.doesNotMatch(body, /^# TYPE \w+_(bucket|sum|count) /m);
});

test('every metric has a conventional name', () => {
  for (const { name, kind } of Object.values(metricDefinitions)) {
    assert.match(name, /^openlake_[a-z0-9_]+$/);
    assert.equal(name.endsWith('_total'), kind === 'counter', name);
  }
});

test('an unknown route is 404 and names itself without its query', async () => {
  const server = await createAdminServer(nodeState());
  const reply = await server.inject('/nothing?secret=1');
  assert.deepEqual([reply.statusCode, reply.json()], [404, { error: 'There is no GET /nothing' }]);
});

test('metrics name every part of the memory, beside the budget', async () => {
  const { body } = await (await createAdminServer(nodeState())).inject('/metrics');
  const lines = body.split('\n');
  for (const line of [
    'openlake_transfer_bytes_total{flow="peer",path="tcp",reason="memory"} 1073741824',
    'openlake_memory_bytes{part="buffers"} 4096',
    'openlake_memory_bytes{part="kept"} 8192',
    'openlake_memory_bytes{part="index"} 560',
    'openlake_memory_bytes{part="cache"} 7000',
    'openlake_memory_bytes{part="drives"} 8',
    `openlake_memory_limit_bytes ${nodeState().config().io.memory_bytes}`,
  ])
    assert.ok(lines.includes(line), line);
});
