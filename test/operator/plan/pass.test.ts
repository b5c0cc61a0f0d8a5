/** Passes of the operator: what is decided once is written to the status, and acted on when it was read back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planPass } from '../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../operator/plan/snapshot.ts';
import { answersOf, carryOut, configHashes, freshSnapshot, NOW_MS, runningSnapshot, sampleNodes, secretNames } from '../sample-snapshot.ts';
import { condition, kinds, message, withSpec } from './pass-views.ts';

test('secrets come first, then members in status, and only when they were read back the children', () => {
  let snapshot = freshSnapshot();
  const first = planPass(snapshot);
  assert.deepEqual(kinds(first), ['create Secret sample-identity', 'create Secret sample-root']);
  assert.equal(first.status.members, undefined);
  snapshot = carryOut(snapshot, first);

  const second = planPass(snapshot);
  assert.deepEqual(kinds(second), ['create Secret sample-master-key-cccccccc']);
  assert.equal(second.status.clusterId, 'c'.repeat(32));
  assert.deepEqual(
    second.status.members?.map((member) => member.nodeName),
    ['node-0', 'node-1', 'node-2', 'node-3'],
  );
  // If the status was not written, the next pass decides the same.
  assert.deepEqual(planPass(snapshot).status, second.status);
  snapshot = carryOut(snapshot, second);

  const third = planPass(snapshot);
  assert.deepEqual(kinds(third), [
    'apply Secret sample-identity',
    'apply Secret sample-config',
    'apply ServiceAccount sample-node',
    'apply Service sample-nodes',
    'apply Service sample',
    'apply DaemonSet sample-p0',
    'apply Deployment sample-guard',
    'apply PodDisruptionBudget sample-guard',
    'try-apply',
  ]);
  assert.equal(condition(third.status, 'Ready'), 'False Bootstrapping');
  assert.equal(condition(third.status, 'Reconciling'), 'True Progressing');
});

test('a cluster in service is Ready by all rules, and its status is stable', () => {
  const snapshot = runningSnapshot();
  const pass = planPass(snapshot);
  assert.equal(pass.status.bootstrapped, true);
  assert.deepEqual(
    (['Ready', 'Reconciling', 'Stalled', 'Degraded'] as const).map((type) => condition(pass.status, type)),
    ['True Serving', 'False UpToDate', 'False NotStalled', 'False AllHealthy'],
  );
  assert.equal(pass.status.observedGeneration, 1);
  assert.equal(pass.status.phase, 'Ready');
  assert.equal(pass.status.membersReady, '4/4');
  assert.equal(pass.status.setsHealthy, '1/1');
  const later = { ...snapshot, nowMs: NOW_MS + 3_600_000 };
  const again = planPass({
    ...later,
    answers: answersOf(snapshot.cluster.status, { away: new Set(), nowMs: later.nowMs, hashes: configHashes(pass.actions) }),
  });
  assert.deepEqual(again.status, planPass(snapshot).status);
  assert.deepEqual(again.events, []);
});

test('a lost member makes its set Degraded, with the reason; the latch stays', () => {
  const snapshot = runningSnapshot();
  const answers = answersOf(snapshot.cluster.status, {
    away: new Set([2]),
    nowMs: NOW_MS,
    hashes: configHashes(planPass(snapshot).actions),
  });
  const { status, events } = planPass({ ...snapshot, answers });
  assert.equal(condition(status, 'Ready'), 'True Serving');
  assert.equal(condition(status, 'Degraded'), 'True SetsDegraded');
  assert.match(message(status, 'Degraded'), /set 0 is Degraded \(3 of 4 slots available\): slot \d \(node 2, drive 0\) is Unreachable/);
  assert.deepEqual(
    status.sets?.map(({ id, state, voting }) => ({ id, state, voting })),
    [{ id: 0, state: 'Degraded', voting: 3 }],
  );
  assert.equal(status.members?.[2]?.state, 'Unreachable');
  assert.equal(status.phase, 'Degraded');
  assert.ok(events.some((event) => event.reason === 'SetsDegraded'));
  const two = planPass({ ...snapshot, answers: answersOf(snapshot.cluster.status, { away: new Set([1, 2]), nowMs: NOW_MS }) }).status;
  assert.equal(condition(two, 'Ready'), 'False SetsUnavailable');
  assert.equal(two.writable, false);
  assert.equal(two.bootstrapped, true);
});

test('a new cluster goes into service without a member that never starts, once no more pods become ready', () => {
  const running = runningSnapshot();
  const status = { ...running.cluster.status, bootstrapped: false };
  const secrets = running.secrets.map((secret) => ({ ...secret, data: { ...secret.data } }));
  for (const { data } of secrets)
    if (data['cluster.json'] !== undefined)
      data['cluster.json'] = data['cluster.json'].replace('"bootstrapped":true', '"bootstrapped":false');
  const seen = (readyForMs: number, away: ReadonlySet<number>): Snapshot => ({
    ...running,
    secrets,
    cluster: { ...running.cluster, status },
    pods: running.pods.map((pod) =>
      pod.nodeName === 'node-3' ? { ...pod, ready: false, readySinceMs: undefined } : { ...pod, readySinceMs: NOW_MS - readyForMs },
    ),
    answers: answersOf(running.cluster.status, { away, nowMs: NOW_MS }),
  });
  const one = new Set([3]);
  assert.equal(condition(planPass(seen(899_000, one)).status, 'Ready'), 'False Bootstrapping');
  const pass = planPass(seen(900_000, one));
  assert.equal(condition(pass.status, 'Ready'), 'True Serving');
  assert.equal(condition(pass.status, 'Degraded'), 'True SetsDegraded');
  // A blank drive that comes later must not form another cluster.
  assert.match(JSON.stringify(pass.actions), /bootstrap = false/);
  assert.equal(condition(planPass(seen(900_000, new Set([2, 3]))).status, 'Ready'), 'False Bootstrapping');
  const refusing = withSpec(seen(900_000, one), (spec) => {
    Object.assign((spec['pools'] as { drives: object }[])[0]?.drives ?? {}, { adoptBlank: false });
  });
  assert.equal(condition(planPass(refusing).status, 'Ready'), 'False Bootstrapping');
});

test('too few nodes: each is named with its reason, and nothing is made but the secrets', () => {
  let snapshot = freshSnapshot(({ pool }) => Object.assign(pool, { nodes: { count: 4, gpu: 'Require', rdma: 'Ignore' } }));
  snapshot = carryOut(snapshot, planPass(snapshot));
  const pass = planPass(snapshot);
  assert.deepEqual(kinds(pass), ['create Secret sample-master-key-cccccccc']);
  assert.equal(condition(pass.status, 'NodesEligible'), 'False NodesNotEligible');
  assert.equal(condition(pass.status, 'Reconciling'), 'True NodesNotEligible');
  assert.equal(pass.status.candidates?.length, 4);
  assert.match(pass.status.candidates?.[0]?.reason ?? '', /^has no GPU/);
  assert.equal(pass.status.members, undefined);
});

test('an invalid resource is Stalled, and running pods continue', () => {
  const running = runningSnapshot();
  const pass = planPass(withSpec(running, (spec) => Object.assign(spec, { network: { s3Port: 9001 } })));
  assert.deepEqual(pass.actions, planPass(running).actions);
  assert.equal(condition(pass.status, 'SpecValid'), 'False Invalid');
  assert.equal(condition(pass.status, 'Stalled'), 'True Invalid');
  assert.match(message(pass.status, 'Stalled'), /three different ports/);
  assert.equal(pass.status.members?.length, 4);
  assert.equal(pass.status.observedGeneration, 2);
});

test('nothing is written while the resource is paused', () => {
  const pass = planPass(withSpec(runningSnapshot(), (spec) => Object.assign(spec, { paused: true, io: { memory: '1Gi' } })));
  assert.deepEqual(kinds(pass), []);
  assert.equal(condition(pass.status, 'Reconciling'), 'False Paused');
  const fresh = planPass(freshSnapshot(({ spec }) => Object.assign(spec, { paused: true })));
  assert.deepEqual(kinds(fresh), []);
  assert.ok(fresh.requeueAfterMs > 0);
});

test('a lost label moves nothing and is reported', () => {
  const snapshot = runningSnapshot(({ pool }) => Object.assign(pool, { nodes: { count: 4, gpu: 'Ignore', rdma: 'Ignore' } }));
  const labelled = withSpec(snapshot, (spec) => {
    const [pool] = spec['pools'] as { nodes: object }[];
    Object.assign(pool?.nodes ?? {}, { selector: { matchLabels: { tier: 'storage' } } });
  });
  const pass = planPass(labelled);
  assert.deepEqual(pass.status.members, planPass(snapshot).status.members);
  assert.equal(condition(pass.status, 'MembershipStable'), 'False LabelsLost');
  assert.ok(!kinds(pass).includes('delete-pod'));
  const gone = planPass({ ...snapshot, nodes: sampleNodes(3) });
  assert.equal(condition(gone.status, 'MembershipStable'), 'False NodeGone');
  assert.equal(gone.status.members?.length, 4);
});

test('a rotated Secret changes the configuration only; a missing or bad one keeps the last', () => {
  const named = runningSnapshot(({ spec }) => Object.assign(spec, { credentials: { root: [{ secretRef: { name: 'keys' } }] } }));
  assert.equal(condition(planPass(named).status, 'CredentialsValid'), 'False SecretMissing');
  assert.equal(condition(planPass(named).status, 'Reconciling'), 'True Progressing');
  const keys = (secretKey: string): Snapshot => ({
    ...named,
    secrets: [...named.secrets, { name: 'keys', labels: {}, data: { accessKey: 'AKIANEW', secretKey } }],
  });
  const short = planPass(keys('short'));
  assert.equal(condition(short.status, 'CredentialsValid'), 'False SecretInvalid');
  assert.match(message(short.status, 'CredentialsValid'), /^Secret ns\/keys: key secretKey is not 8 to 128 printable/);
  assert.match(message(planPass(keys('with-a-line-break\n')).status, 'CredentialsValid'), /it ends with a line break$/);
  assert.deepEqual(kinds(short), []);
  const good = planPass(keys('a-good-secret-key'));
  assert.equal(condition(good.status, 'CredentialsValid'), 'True CredentialsFound');
});

test('nodes that do not use the newest configuration yet are named', () => {
  const snapshot = runningSnapshot();
  const secrets = snapshot.secrets.map((secret) =>
    secret.name === secretNames.root ? { ...secret, data: { ...secret.data, secretKey: 'another-secret-key' } } : secret,
  );
  const { status } = planPass({ ...snapshot, secrets });
  assert.equal(condition(status, 'ConfigApplied'), 'False ConfigPending');
  assert.equal(condition(status, 'Reconciling'), 'True Progressing');
  assert.equal(condition(status, 'Ready'), 'True Serving');
});

test('a deleted generated Secret is restored from the configuration of the nodes', () => {
  const running = runningSnapshot();
  const applied = {
    peerSecrets: ['ef'.repeat(32)],
    adminToken: 'told-token',
    credentials: [{ accessKey: 'AKIATOLD', secretKey: 'told-secret-key' }],
  };
  const pass = planPass({ ...running, secrets: [], applied });
  assert.deepEqual(kinds(pass), ['create Secret sample-identity', 'create Secret sample-root']);
  const { secrets } = carryOut({ ...running, secrets: [] }, pass);
  assert.deepEqual(
    secrets.map(({ data }) => [data['clusterId'] ?? data['accessKey'], data['peerSecret'] ?? data['secretKey'], data['adminToken']]),
    [
      ['c'.repeat(32), 'ef'.repeat(32), 'told-token'],
      ['AKIATOLD', 'told-secret-key', undefined],
    ],
  );
});

test('a layout that cannot tolerate a node restart is reported from the start', () => {
  const pass = planPass(
    runningSnapshot(({ pool }) => {
      Object.assign(pool, { drives: { directories: { parent: '/mnt', names: ['d0', 'd1'] } }, erasure: { setSize: 8, parity: 2 } });
    }),
  );
  assert.equal(condition(pass.status, 'UpgradeSafe'), 'False LayoutCannotSpareNode');
  assert.match(message(pass.status, 'UpgradeSafe'), /pool p0 \(6\+2, 2 of a set's slots on one node\): writes stop while one node is down/);
  assert.equal(condition(pass.status, 'Ready'), 'True Serving');
  const chosen = planPass(
    runningSnapshot(({ pool }) => {
      Object.assign(pool, { drives: { directories: { parent: '/mnt', names: ['d0', 'd1'] } } });
      delete pool['erasure'];
    }),
  );
  assert.equal(condition(chosen.status, 'UpgradeSafe'), 'True Safe');
});

test('a pool that is removed from the spec too early keeps running', () => {
  const running = runningSnapshot();
  const gone = planPass(withSpec(running, (spec) => Object.assign((spec['pools'] as { name: string }[])[0] ?? {}, { name: 'p9' })));
  assert.equal(condition(gone.status, 'SpecValid'), 'False PoolNotDrained');
  assert.deepEqual(kinds(gone), []);
});
