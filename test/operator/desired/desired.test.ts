/** The Kubernetes objects and configuration files for a resource. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parse as parseToml } from 'smol-toml';
import { configHash } from '../../../node/config/hash.ts';
import { LATER_FILE } from '../../../node/config/later-keys.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { parseBytes } from '../../../operator/api/quantity.ts';
import { decodeSets, desiredLayout } from '../../../operator/desired/layout.ts';
import { type ClusterPlan, planCluster } from '../../../operator/plan/members/plan-cluster.ts';
import { sampleCandidates, sampleCluster, samplePlanInput, wholeConfigs } from '../sample-cluster.ts';

function applied(result: ClusterPlan): Extract<ClusterPlan, { kind: 'apply' }> {
  if (result.kind !== 'apply') throw new Error(`the plan is blocked: ${result.message}`);
  return result;
}

function configs(result: ClusterPlan): NodeConfig[] {
  return [...wholeConfigs(applied(result).children.config.stringData).values()].map((text) => {
    const parsed = parseNodeConfig(text);
    if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
    return parsed.config;
  });
}

const anyCluster = fc
  .record({
    nodes: fc.integer({ min: 3, max: 12 }),
    drives: fc.integer({ min: 1, max: 6 }),
    zones: fc.integer({ min: 1, max: 4 }),
    pools: fc.integer({ min: 1, max: 3 }),
  })
  .map(({ nodes, drives, zones, pools }) => ({
    cluster: sampleCluster(({ spec }) => {
      spec['pools'] = Array.from({ length: pools }, (_, index) => ({
        name: `p${index}`,
        nodes: { count: nodes, gpu: 'Ignore', rdma: 'Ignore' },
        drives: { directories: { parent: '/mnt', names: Array.from({ length: drives }, (__, drive) => `d${drive}`) } },
      }));
    }),
    candidates: sampleCandidates(nodes * pools, zones),
  }));

test('every node gets a valid configuration that agrees with all others on everything but itself', async () => {
  await fc.assert(
    fc.property(anyCluster, ({ cluster, candidates }) => {
      const all = configs(planCluster(samplePlanInput(cluster, candidates)));
      assert.equal(all.length, candidates.length);
      const shared = all.map(({ node: _node, listen: _listen, ...rest }) => rest);
      for (const rest of shared) assert.deepEqual(rest, shared[0]);
      assert.equal(new Set(all.map((config) => config.node.id)).size, all.length);
    }),
  );
});

/** What the files of the configuration say of a receive window. */
function receiveWindows(network: object): string[] {
  const cluster = sampleCluster(({ spec }) => Object.assign(spec, { network }));
  const files = applied(planCluster(samplePlanInput(cluster, sampleCandidates(4)))).children.config.stringData;
  return Object.values(files).flatMap((file) => file.match(/^receive_window_bytes.*$/gm) ?? []);
}

test('nodes get a receive window only if the resource sets one', () => {
  assert.deepEqual(receiveWindows({ receiveWindow: '16Mi' }), ['receive_window_bytes = 16777216']);
  assert.deepEqual(receiveWindows({}), []);
});

test('the traffic class is in the file whose unknown keys older nodes ignore, even if it is 0', () => {
  for (const rdmaTrafficClass of [0, 106]) {
    const cluster = sampleCluster(({ spec }) => Object.assign(spec, { network: { rdmaTrafficClass } }));
    const files = applied(planCluster(samplePlanInput(cluster, sampleCandidates(4)))).children.config.stringData;
    const holders = Object.entries(files).filter(([, text]) => text.includes(`rdma_traffic_class = ${rdmaTrafficClass}`));
    assert.deepEqual(
      holders.map(([name]) => name),
      [LATER_FILE],
    );
  }
});

test('nodes are configured with what to log, and the target bucket', () => {
  const service = { accessLog: 'All', accessLogBucket: 'logs/all/', logDeliverySeconds: 9 };
  const cluster = sampleCluster(({ spec }) => Object.assign(spec, { service }));
  const files = applied(planCluster(samplePlanInput(cluster, sampleCandidates(4)))).children.config.stringData;
  const { log } = JSON.parse(JSON.stringify(parseToml(files[LATER_FILE] ?? ''))) as { log?: object };
  assert.deepEqual(log, {
    access_log: 'all',
    access_log_bucket: 'logs/all/',
    access_log_namespace: cluster.metadata.namespace,
    delivery_seconds: 9,
  });
});

test('a recorded layout is returned unchanged, and another pool only adds to it', async () => {
  await fc.assert(
    fc.property(anyCluster, ({ cluster, candidates }) => {
      const first = applied(planCluster(samplePlanInput(cluster, candidates)));
      const again = desiredLayout({ pools: cluster.spec.pools, members: first.members }, first.layout);
      assert.deepEqual(again.kind === 'ok' && again.layout, first.layout);

      const before = desiredLayout({ pools: cluster.spec.pools.slice(0, 1), members: first.members });
      assert.ok(before.kind === 'ok');
      const after = desiredLayout({ pools: cluster.spec.pools, members: first.members }, before.layout);
      assert.ok(after.kind === 'ok');
      assert.deepEqual(after.layout.sets.slice(0, before.layout.sets.length), before.layout.sets);
      assert.equal(after.layout.epoch, cluster.spec.pools.length > 1 ? 2 : 1);
      const ids = decodeSets(after.layout).map((set) => set.id);
      assert.equal(new Set(ids).size, ids.length);
    }),
  );
});

test('bootstrap is in the configuration until the latch, and never with adopted drives', () => {
  const cluster = sampleCluster();
  const input = samplePlanInput(cluster, sampleCandidates(4));
  assert.ok(configs(planCluster(input)).every((config) => config.cluster.bootstrap));
  assert.ok(
    configs(planCluster({ ...input, recorded: { ...input.recorded, bootstrapped: true } })).every((config) => !config.cluster.bootstrap),
  );
  const adopting = sampleCluster(({ spec }) => Object.assign(spec, { adopt: 'd'.repeat(32) }));
  assert.ok(configs(planCluster({ ...input, cluster: adopting })).every((config) => !config.cluster.bootstrap));
});

test('a pool becomes an OnDelete DaemonSet on exactly its members', () => {
  const { children, members } = applied(planCluster(samplePlanInput(sampleCluster(), sampleCandidates(6))));
  const [daemonSet] = children.daemonSets;
  assert.equal(children.daemonSets.length, 1);
  assert.equal(daemonSet?.spec?.updateStrategy?.type, 'OnDelete');
  const pod = daemonSet?.spec?.template.spec;
  assert.equal(pod?.hostNetwork, true);
  const terms = pod?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  // The API server allows one value in each requirement.
  assert.deepEqual(
    terms.map((term) => term.matchFields),
    members.map((member) => [{ key: 'metadata.name', operator: 'In', values: [member.nodeName] }]),
  );
});

test('liveness asks the data plane, readiness the control plane', () => {
  const { children } = applied(planCluster(samplePlanInput(sampleCluster(), sampleCandidates(4))));
  const container = children.daemonSets[0]?.spec?.template.spec?.containers[0];
  assert.deepEqual(container?.livenessProbe?.httpGet, { path: '/-/live', port: 9000 });
  const asked = [{ name: 'x-openlake-probe', value: 'ready' }];
  assert.deepEqual(container?.readinessProbe?.httpGet, { path: '/-/live', port: 9000, httpHeaders: asked });
  assert.deepEqual(container?.startupProbe?.httpGet, { path: '/readyz', port: 9002 });
  assert.deepEqual(container?.args, ['--config', '/etc/openlake/$(NODE_NAME).toml']);
  assert.equal(container?.volumeMounts?.find((mount) => mount.name === 'drives')?.mountPropagation, 'HostToContainer');
});

test('only raw devices make a pod privileged', () => {
  const directories = applied(planCluster(samplePlanInput(sampleCluster(), sampleCandidates(4))));
  assert.equal(directories.children.daemonSets[0]?.spec?.template.spec?.containers[0]?.securityContext?.privileged, undefined);
  const cluster = sampleCluster(({ pool }) => Object.assign(pool, { drives: { devices: { paths: ['/dev/nvme0n1'] } } }));
  const devices = applied(planCluster(samplePlanInput(cluster, sampleCandidates(4))));
  assert.equal(devices.children.daemonSets[0]?.spec?.template.spec?.containers[0]?.securityContext?.privileged, true);
  assert.equal(configs(devices)[0]?.drives[0]?.device, '/dev/nvme0n1');
});

function serviceOf(policy: object, prefersSameNode: boolean): object {
  const cluster = sampleCluster(({ spec }) => Object.assign(spec, { service: policy }));
  const platform = { prefersSameNode, priorityClass: undefined, hasCertManager: false };
  const { children } = applied(planCluster({ ...samplePlanInput(cluster, sampleCandidates(4)), platform }));
  const { internalTrafficPolicy, trafficDistribution } = children.services.find(({ metadata }) => metadata?.name === 'sample')?.spec ?? {};
  return { internalTrafficPolicy, trafficDistribution };
}

test('clients are routed to their own node first, or only, as the resource specifies and the cluster supports', () => {
  assert.deepEqual(serviceOf({}, true), { internalTrafficPolicy: 'Cluster', trafficDistribution: 'PreferSameNode' });
  assert.deepEqual(serviceOf({}, false), { internalTrafficPolicy: 'Cluster', trafficDistribution: undefined });
  assert.deepEqual(serviceOf({ internalTrafficPolicy: 'Local' }, true), { internalTrafficPolicy: 'Local', trafficDistribution: undefined });
});

function seccompProfile(engine: string): string | undefined {
  const cluster = sampleCluster(({ spec }) => Object.assign(spec, { io: { engine } }));
  const { children } = applied(planCluster(samplePlanInput(cluster, sampleCandidates(4))));
  return children.daemonSets[0]?.spec?.template.spec?.securityContext?.seccompProfile?.type;
}

test('the seccomp profile follows the engine', () => {
  assert.deepEqual(['Auto', 'Uring', 'Poll'].map(seccompProfile), ['Unconfined', 'Unconfined', 'RuntimeDefault']);
});

function confinementOf(pod: object): unknown {
  const cluster = sampleCluster(({ spec }) => Object.assign(spec, { pod }));
  const { children } = applied(planCluster(samplePlanInput(cluster, sampleCandidates(4))));
  const { seccompProfile: profile, seLinuxOptions } = children.daemonSets[0]?.spec?.template.spec?.securityContext ?? {};
  return { profile, seLinuxOptions };
}

test('a profile of the node, and SELinux, as the resource specifies', () => {
  const ours = { type: 'Localhost', localhostProfile: 'openlake/node.json' };
  assert.deepEqual(confinementOf({ seccompProfile: 'Localhost' }), { profile: ours, seLinuxOptions: undefined });
  assert.deepEqual(confinementOf({ seccompProfile: 'Localhost', localhostProfile: 'mine.json', seLinuxOptions: { type: 'spc_t' } }), {
    profile: { type: 'Localhost', localhostProfile: 'mine.json' },
    seLinuxOptions: { type: 'spc_t' },
  });
  assert.throws(() => confinementOf({ localhostProfile: 'mine.json' }), /localhostProfile only if seccompProfile is Localhost/);
});

/** The capabilities of a storage pod, and its user. */
function rights(spec: object): unknown {
  const cluster = sampleCluster((sample) => Object.assign(sample.spec, spec));
  const pod = applied(planCluster(samplePlanInput(cluster, sampleCandidates(4)))).children.daemonSets[0]?.spec?.template.spec;
  const { runAsUser, fsGroup } = pod?.securityContext ?? {};
  return { runAsUser, fsGroup, add: pod?.containers[0]?.securityContext?.capabilities?.add };
}

test('root gets locked memory for io_uring only; another user gets its configuration by its group, and no capabilities', () => {
  assert.deepEqual(rights({}), { runAsUser: 0, fsGroup: undefined, add: ['DAC_OVERRIDE', 'IPC_LOCK'] });
  assert.deepEqual(rights({ io: { engine: 'Poll' } }), { runAsUser: 0, fsGroup: undefined, add: ['DAC_OVERRIDE'] });
  assert.deepEqual(rights({ pod: { runAsUser: 65532 } }), { runAsUser: 65532, fsGroup: 65532, add: undefined });
});

test('pods request SYS_RESOURCE, which some nodes lack, only if the resource sets an OOM score', () => {
  const add = ['DAC_OVERRIDE', 'SYS_RESOURCE', 'IPC_LOCK'];
  assert.deepEqual(rights({ pod: { env: [{ name: 'OOM_SCORE_ADJUST', value: '0' }] } }), { runAsUser: 0, fsGroup: undefined, add });
  assert.deepEqual(rights({ pod: { env: [{ name: 'TZ', value: 'UTC' }] } }), rights({}));
});

test('children belong to the resource', () => {
  const cluster = sampleCluster(({ metadata }) => Object.assign(metadata, { uid: 'uid-1' }));
  const { children } = applied(planCluster(samplePlanInput(cluster, sampleCandidates(4))));
  for (const child of [children.config, children.serviceAccount, ...children.services, ...children.daemonSets]) {
    assert.equal(child?.metadata?.ownerReferences?.[0]?.uid, 'uid-1');
    assert.equal(child?.metadata?.labels?.['app.kubernetes.io/instance'], 'sample');
  }
});

function warnings(count: number, erasure: object): readonly string[] {
  const cluster = sampleCluster(({ pool }) => Object.assign(pool, { nodes: { count, gpu: 'Ignore', rdma: 'Ignore' }, erasure }));
  return applied(planCluster(samplePlanInput(cluster, sampleCandidates(count, 2)))).warnings;
}

test('the cost of a layout is reported before anything is created', () => {
  assert.deepEqual(warnings(4, { setSize: 4, parity: 2 }), []);
  assert.deepEqual(warnings(2, { setSize: 2, parity: 1 }), [
    'pool p0: writes stop while any one node is down (1+1)',
    'pool p0: with one parity shard, an object written while a drive is down has no redundancy until it is healed',
  ]);
});

test('a pool without a sensible default reports what to specify', () => {
  const cluster = sampleCluster(({ pool }) => {
    delete pool['erasure'];
    pool['nodes'] = { count: 2, gpu: 'Ignore', rdma: 'Ignore' };
  });
  const result = planCluster(samplePlanInput(cluster, sampleCandidates(2)));
  assert.deepEqual(result, {
    kind: 'blocked',
    reason: 'LayoutImpossible',
    message:
      'pool p0: 2 nodes x 1 drives have no default erasure coding that keeps write quorum with one node down: create the pool with erasure.setSize (2) and erasure.parity',
    rejected: [],
  });
});

test('quantities are bytes', () => {
  assert.deepEqual(['1024', '512Mi', '8Gi', '1Ti', '4Ki'].map(parseBytes), [1024, 536870912, 8589934592, 1099511627776, 4096]);
});

test('the largest cluster fits into one Secret, and each node reads all of it', () => {
  // The API server counts the bytes of all values.
  const MAX_SECRET_BYTES = 1_048_576;
  const cluster = sampleCluster(({ pool }) => {
    const names = Array.from({ length: 64 }, (_, index) => `nvme-${index}`);
    Object.assign(pool, {
      nodes: { count: 128, gpu: 'Ignore', rdma: 'Ignore' },
      drives: { directories: { parent: '/mnt/openlake', names } },
    });
    pool['erasure'] = { setSize: 16, parity: 4 };
  });
  const { children } = applied(planCluster(samplePlanInput(cluster, sampleCandidates(128))));
  const bytes = Object.values(children.config.stringData).reduce((sum, text) => sum + Buffer.byteLength(text), 0);
  assert.ok(bytes < MAX_SECRET_BYTES, `${bytes} bytes`);
  const [name, text = ''] = [...wholeConfigs(children.config.stringData)].at(-1) ?? [];
  const parsed = parseNodeConfig(text);
  assert.ok(parsed.kind === 'ok');
  assert.equal(parsed.config.node.name, name);
  assert.deepEqual([parsed.config.nodes.length, parsed.config.sets.length, parsed.config.drives.length], [128, 512, 64]);
  assert.equal(children.configHashes.get(name ?? ''), configHash(parsed.config));
});

test('a cluster whose configuration no Secret can hold is refused before its nodes are chosen', () => {
  const drives = Array.from({ length: 64 }, (_, index) => `nvme${index}`);
  const cluster = sampleCluster(({ pool }) =>
    Object.assign(pool, {
      nodes: { count: 128, gpu: 'Ignore', rdma: 'Ignore' },
      drives: { directories: { parent: '/mnt/openlake', names: drives } },
      erasure: { setSize: 4, parity: 2 },
    }),
  );
  const refused = planCluster(samplePlanInput(cluster, sampleCandidates(128)));
  assert.ok(refused.kind === 'blocked');
  assert.match(refused.message, /128 nodes and 2048 sets has \d{7} bytes, but the limit for a Secret is 1032192: use larger sets/);
});
