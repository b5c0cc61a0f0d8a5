/** Drain guards, and the resource requests and priority of pods. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REVISION } from '../../../operator/api/annotations.ts';
import type { Children } from '../../../operator/desired/desired.ts';
import type { Platform } from '../../../operator/desired/platform.ts';
import { planCluster } from '../../../operator/plan/members/plan-cluster.ts';
import { sampleCandidates, sampleCluster, samplePlanInput } from '../sample-cluster.ts';

type Change = NonNullable<Parameters<typeof sampleCluster>[0]>;

function childrenOf(
  change: Change,
  from: { readonly nodes?: number; readonly rdma?: Record<string, string[]>; readonly platform?: Platform | undefined } = {},
): Children {
  const input = samplePlanInput(sampleCluster(change), sampleCandidates(from.nodes ?? 4));
  const result = planCluster({ ...input, platform: from.platform, ...(from.rdma === undefined ? {} : { rdmaResources: from.rdma }) });
  if (result.kind === 'blocked') throw new Error(result.message);
  return result.children;
}

const setOf =
  (nodes: number, drives: number, erasure: object): Change =>
  ({ pool }) =>
    Object.assign(pool, {
      nodes: { count: nodes, gpu: 'Ignore', rdma: 'Ignore' },
      drives: { directories: { parent: '/mnt', names: Array.from({ length: drives }, (_, index) => `d${index}`) } },
      erasure,
    });

test('one guard for every member, ready when its node is fully redundant', () => {
  const [guard, ...others] = childrenOf(() => undefined).guards;
  assert.deepEqual(others, []);
  const spec = guard?.deployment.spec;
  assert.equal(spec?.replicas, 4);
  const pod = spec.template.spec;
  assert.equal(pod?.hostNetwork, true);
  assert.equal(pod.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms.length, 4);
  assert.equal(pod.affinity.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.[0]?.topologyKey, 'kubernetes.io/hostname');
  assert.deepEqual(pod.containers[0]?.readinessProbe?.httpGet, { path: '/redundancyz', port: 9002 });
  assert.equal(pod.containers[0].ports, undefined);
  assert.deepEqual(guard?.budget.spec?.selector?.matchLabels, spec.selector.matchLabels);
  assert.equal(guard?.budget.spec?.unhealthyPodEvictionPolicy, 'IfHealthyBudget');
});

test('guard pods are never taken for storage nodes', () => {
  const { guards, services, daemonSets } = childrenOf(() => undefined);
  const labels = guards[0]?.deployment.spec?.template.metadata?.labels ?? {};
  for (const selector of [...services.map((service) => service.spec?.selector), daemonSets[0]?.spec?.selector.matchLabels]) {
    assert.ok(Object.entries(selector ?? {}).some(([key, value]) => labels[key] !== value));
  }
});

test('guards inherit no label with which a platform would not wait for them', () => {
  const given = { team: 'storage', 'qos.coreweave.cloud/interruptable': 'true', 'cluster.x-k8s.io/drain': 'skip' };
  const { guards } = childrenOf(({ spec }) => Object.assign(spec, { pod: { labels: given } }));
  const labels = guards[0]?.deployment.spec?.template.metadata?.labels ?? {};
  assert.deepEqual(
    Object.keys(given).filter((key) => key in labels),
    ['team'],
  );
});

function budgetsOf(change: Change, disruption: object, nodes: number): unknown {
  const { guards } = childrenOf(
    (draft) => {
      change(draft);
      Object.assign(draft.spec, { disruption });
    },
    { nodes },
  );
  return guards.map((guard) => guard.budget.spec?.maxUnavailable);
}

test('as many nodes may be drained as the layout spares, and always one', () => {
  assert.deepEqual(budgetsOf(setOf(4, 1, { setSize: 4, parity: 2 }), {}, 4), [1]);
  assert.deepEqual(budgetsOf(setOf(16, 1, { setSize: 16, parity: 4 }), { maxUnavailableNodes: 5 }, 16), [2]);
  assert.deepEqual(budgetsOf(setOf(16, 1, { setSize: 16, parity: 4 }), { maxUnavailableNodes: 5, keep: 'Readable' }, 16), [4]);
  assert.deepEqual(budgetsOf(setOf(4, 4, { setSize: 16, parity: 4 }), {}, 4), [1]);
});

test('members that have no set in common have guards and budgets of their own', () => {
  const { guards } = childrenOf(setOf(64, 8, { setSize: 16, parity: 2 }), { nodes: 64 });
  const placed = guards.map(({ deployment, budget }) => {
    const { replicas, selector, template } = deployment.spec ?? {};
    assert.deepEqual(budget.spec?.selector, selector);
    assert.deepEqual(template?.metadata?.labels, selector?.matchLabels);
    const terms = template?.spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
    assert.equal(terms.length, replicas);
    return terms.map((term) => term.matchFields?.[0]?.values?.[0]);
  });
  assert.deepEqual(
    guards.map(({ budget }) => budget.metadata?.name),
    ['sample-guard-0', 'sample-guard-16', 'sample-guard-32', 'sample-guard-48'],
  );
  assert.deepEqual(
    placed.flat(),
    Array.from({ length: 64 }, (_, index) => `node-${index}`),
  );
});

test('the guard can be turned off', () => {
  assert.deepEqual(childrenOf(({ spec }) => Object.assign(spec, { disruption: { guard: false } })).guards, []);
});

function resourcesOf(change: Change, rdma?: Record<string, string[]>): unknown {
  return childrenOf(change, rdma === undefined ? {} : { rdma }).daemonSets[0]?.spec?.template.spec?.containers[0]?.resources;
}

test('pods request a CPU and the memory for io.memory, unless the user overrides that', () => {
  assert.deepEqual(
    resourcesOf(({ spec }) => Object.assign(spec, { io: { memory: '2Gi' } })),
    { requests: { cpu: '1', memory: '2560Mi' } },
  );
  const limits = { cpu: 2, memory: '2Gi' };
  assert.deepEqual(
    resourcesOf(({ spec }) => Object.assign(spec, { pod: { resources: { limits } } })),
    { requests: {}, limits: { cpu: '2', memory: '2Gi' } },
  );
  const written = { requests: { memory: '3Gi', cpu: 4 }, limits: { memory: '4Gi', 'hugepages-2Mi': '1Gi' } };
  assert.deepEqual(
    resourcesOf(({ spec }) => Object.assign(spec, { pod: { resources: written } })),
    {
      requests: { memory: '3Gi', cpu: '4' },
      limits: { memory: '4Gi', 'hugepages-2Mi': '1Gi' },
    },
  );
});

test('the RDMA device of the pool is asked for', () => {
  const seen = resourcesOf(({ spec }) => Object.assign(spec, { transport: { rdma: { count: 2 } } }), { p0: ['rdma/hca'] });
  assert.deepEqual(seen, { requests: { cpu: '1', memory: '8704Mi', 'rdma/hca': '2' }, limits: { 'rdma/hca': '2' } });
});

test('a pod requests every rail', () => {
  const rails = { 'rdma/rail0': '1', 'rdma/rail1': '1' };
  const seen = resourcesOf(() => undefined, { p0: Object.keys(rails) });
  assert.deepEqual(seen, { requests: { cpu: '1', memory: '8704Mi', ...rails }, limits: rails });
});

/** Capabilities of pods that use no io_uring. */
function capabilitiesOf(rdma: Record<string, string[]>): unknown {
  const { daemonSets } = childrenOf(({ spec }) => Object.assign(spec, { io: { engine: 'Poll' } }), { rdma });
  return daemonSets[0]?.spec?.template.spec?.containers[0]?.securityContext?.capabilities?.add;
}

test('pods with a device may lock memory, whatever engine they have', () => {
  assert.deepEqual(capabilitiesOf({}), ['DAC_OVERRIDE']);
  assert.deepEqual(capabilitiesOf({ p0: ['rdma/hca'] }), ['DAC_OVERRIDE', 'IPC_LOCK']);
});

const platform = { prefersSameNode: true, priorityClass: 'ns-openlake-operator-storage', hasCertManager: false };

/** Priority classes of storage pods and guards, and the revision of storage pods. */
function priorities(pod: object, from?: typeof platform): { readonly names: unknown[]; readonly revision: string | undefined } {
  const { daemonSets, guards } = childrenOf(({ spec }) => Object.assign(spec, { pod }), { platform: from });
  const template = daemonSets[0]?.spec?.template;
  return {
    names: [template?.spec?.priorityClassName, guards[0]?.deployment.spec?.template.spec?.priorityClassName],
    revision: template?.metadata?.annotations?.[REVISION],
  };
}

test('storage pods and guards get the PriorityClass of the installation, if any, or that of the resource', () => {
  assert.deepEqual(priorities({}).names, [undefined, undefined]);
  assert.deepEqual(priorities({}, platform).names, [platform.priorityClass, platform.priorityClass]);
  assert.deepEqual(priorities({ priorityClassName: 'mine' }, platform).names, ['mine', 'mine']);
});

test('a class that comes with the installation restarts no pod, one that the resource names does', () => {
  assert.equal(priorities({}).revision, priorities({}, platform).revision);
  assert.notEqual(priorities({}, platform).revision, priorities({ priorityClassName: 'mine' }, platform).revision);
});
