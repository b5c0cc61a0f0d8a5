/** Combinations of fields with which pods cannot run, and specs that are refused as a whole. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SKIP_HOST_CHECKS } from '../../../operator/api/annotations.ts';
import type { Pass } from '../../../operator/plan/actions.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../operator/plan/snapshot.ts';
import { runningSnapshot } from '../sample-snapshot.ts';
import { condition, conditionText, withFields } from './pass-views.ts';

const limited = (resources: object): object => ({ pod: { resources } });
const TOO_SMALL = { io: { memory: '8Gi' }, ...limited({ limits: { memory: '1Gi' } }) };

/** The snapshot after a pass has written its status. */
function afterPass(snapshot: Snapshot): Snapshot {
  return { ...snapshot, cluster: { ...snapshot.cluster, status: planPass(snapshot).status } };
}

/** As an operator finds it that has recorded no spec yet. */
function withoutRecord({ cluster, ...snapshot }: Snapshot): Snapshot {
  const { lastValidSpec: _, ...status } = cluster.status;
  return { ...snapshot, cluster: { ...cluster, status } };
}

const applied = ({ actions }: Pass): readonly unknown[] => actions.filter(({ kind }) => kind === 'apply');
const restarts = (snapshot: Snapshot): boolean => planPass(afterPass(snapshot)).actions.some(({ kind }) => kind === 'delete-pod');

test('each combination that a pod cannot run with is named', () => {
  const rdma = { transport: { rdma: { resource: 'rdma/shared' } } };
  const cases = [
    [TOO_SMALL, 'pod.resources.limits.memory = "1Gi": expected at least 8704Mi, for spec.io.memory (8Gi)'],
    [{ ...rdma, io: { memory: '1Gi', cores: 32 }, ...limited({ limits: { memory: '2Gi' } }) }, 'at least 2816Mi, for the RDMA endpoints'],
    [limited({ requests: { cpu: 4 }, limits: { cpu: '1500m' } }), 'pod.resources.requests.cpu = 4: expected at most limits.cpu'],
    [limited({ requests: { cpu: '-1' } }), 'pod.resources.requests.cpu = "-1"'],
    [limited({ limits: { memroy: '16Gi' } }), 'limits.memroy = "16Gi": expected memory'],
    [limited({ requests: { 'hugepages-2Mi': '1Gi' } }), 'the same amount in limits.hugepages-2Mi'],
    [limited({ limits: { 'hugepages-1Gi': '512Mi' } }), 'a multiple of the page size'],
    [limited({ limits: { 'rdma/shared': '500m' } }), 'a whole number'],
    [{ disruption: { guardPod: { resources: { limits: { memory: '96m' } } } } }, 'guardPod.resources.limits.memory = "96m"'],
    [{ console: { url: 'https://lake.example.com', s3Url: 'https://lake.example.com:443' } }, 'spec.console.s3Url'],
    [{ network: { s3Port: 443 } }, 'spec.network.s3Port = 443'],
    [{ network: { adminPort: 10250 } }, 'the kubelet'],
    [{ io: { engine: 'Uring' }, pod: { seccompProfile: 'RuntimeDefault' } }, 'spec.io.engine = "Uring"'],
    [{ network: { rdma: 'Required' } }, 'spec.network.rdma = "Required"'],
  ] as const;
  for (const [fields, part] of cases) {
    const text = conditionText(planPass(withFields(runningSnapshot(), fields)).status, 'Stalled');
    assert.ok(text.startsWith('True FieldsConflict: ') && text.includes(part), text);
  }
});

test('a limit that suffices is no conflict, nor is what the hosts are declared to allow', () => {
  const snapshot = withFields(runningSnapshot(), {
    io: { memory: '8Gi' },
    ...limited({ limits: { memory: '8.5Gi' } }),
    network: { s3Port: 443 },
  });
  const pass = planPass({ ...snapshot, cluster: { ...snapshot.cluster, annotations: { [SKIP_HOST_CHECKS]: 'true' } } });
  assert.equal(condition(pass.status, 'SpecValid'), 'True Valid');
});

test('a new conflict changes no child, and starts no rollout until it is corrected', () => {
  const running = afterPass(runningSnapshot());
  const changed = withFields(running, TOO_SMALL);
  assert.deepEqual(applied(planPass(changed)), applied(planPass(running)));
  assert.equal(planPass(afterPass(changed)).status.rollout, undefined);
  assert.ok(restarts(withFields(afterPass(changed), limited({ limits: { memory: '9Gi' } }))));
});

test('a cluster that has a conflict already is reconciled, but not restarted', () => {
  const running = afterPass(withFields(withoutRecord(runningSnapshot()), TOO_SMALL));
  assert.ok(!restarts(running));
  const pass = planPass(withFields(running, { service: { type: 'NodePort' } }));
  assert.match(JSON.stringify(applied(pass)), /NodePort/);
  assert.match(condition(pass.status, 'Ready'), /^True/);
});

test('a cluster without pods gets none while it has a conflict', () => {
  assert.deepEqual(planPass({ ...withFields(withoutRecord(runningSnapshot()), TOO_SMALL), children: [], pods: [] }).actions, []);
});

test('with a misspelled field, the last valid spec is reconciled and nothing of the new one', () => {
  const running = afterPass(withFields(runningSnapshot(), { service: { type: 'NodePort' } }));
  const cases = [
    [{ tls: { s3: { mod: 'Require' } } }, 'spec.tls.s3.mod is an unknown key: expected mode'],
    [{ disruption: { guard: false }, servce: {} }, 'spec.servce is an unknown key: expected service'],
    [{ allowedNamespaces: { encryption: { masterKey: 'next' } } }, 'spec.allowedNamespaces.encryption is an unknown key'],
  ] as const;
  for (const [fields, part] of cases) {
    const pass = planPass(afterPass(withFields(running, { service: {}, ...fields })));
    const text = conditionText(pass.status, 'Stalled');
    assert.ok(text.startsWith(`True UnknownField: ${part}`), text);
    assert.deepEqual(applied(pass), applied(planPass(running)));
  }
});

test('a misspelled field changes nothing if no valid spec is known, or the cluster is paused', () => {
  assert.deepEqual(planPass(withFields(withoutRecord(runningSnapshot()), { tsl: {} })).actions, []);
  assert.deepEqual(planPass(withFields(afterPass(runningSnapshot()), { tsl: {}, paused: true })).actions, []);
});

test('a pool of a refused spec is Pending, so that it can be removed', () => {
  const running = afterPass(runningSnapshot());
  const { pools } = running.cluster.spec as { readonly pools: readonly object[] };
  const { status } = planPass(withFields(running, { pools: [...pools, { ...pools[0], name: 'next', wieght: 50 }] }));
  assert.equal(status.pools?.find(({ name }) => name === 'next')?.state, 'Pending');
});
