/** `kubectl openlake` with the API server in memory and a running operator. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { stringify } from 'yaml';
import { scratchFolder } from '../../node/scratch-folder.ts';
import { eventually } from '../../support/wait.ts';
import { type FakeKube, startFakeKube } from '../fake-kube/fake-kube.ts';
import { type Outcome, openlake } from '../local/openlake.ts';
import { createResource, isDone, place, startOperator } from '../main/running-operator.ts';
import { sampleDocument } from '../sample-cluster.ts';

const folder = scratchFolder('openlake-kube-cli-');
const RAIL = { transport: { rdma: { resources: ['rdma/rail0'] } } };
const NOT_ADVERTISED = /between nodes: TCP, because no node advertises .*\n.*\n.*warning: .* rdma\/rail0 on all nodes of pool p0/;

/** Runs the command with a kubeconfig. */
function on(kube: FakeKube): (...args: readonly string[]) => Promise<Outcome> {
  const file = path.join(folder, 'kubeconfig');
  writeFileSync(file, kube.config.exportConfig());
  return (...args) => openlake('kube', ...args, '--kubeconfig', file, '--namespace', 'ns');
}

function resourceFile(change?: Parameters<typeof sampleDocument>[0]): string {
  const file = path.join(folder, 'resource.yaml');
  writeFileSync(file, stringify(sampleDocument(change)));
  return file;
}

test('status shows what needs attention and what it means for the data', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  await using operator = startOperator(kube);
  await eventually(() => isDone(kube));
  assert.ok(operator.lines.length > 0);
  const { code, output, errors } = await on(kube)('status', 'sample');
  assert.deepEqual([code, errors], [1, '']);
  assert.match(output, /^cluster ns\/sample: Starting, 0\/4 nodes serving/);
  assert.match(output, /Ready is False \(Bootstrapping\).*\n +Impact: the cluster is not in service yet/);
  assert.match(output, /ID +NODE +POD +STATE +ENGINE +RDMA\n +0 +node-0 /);
  assert.match(output, /member 0: NoPod: there is no pod on node node-0 yet/);
  const json = await on(kube)('status', 'sample', '--json');
  assert.deepEqual([json.code, (JSON.parse(json.output) as { status: { phase: string } }).status.phase], [1, 'Starting']);
});

test('plan shows the nodes and fault tolerance of a new cluster, and what would be rejected', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  kube.store.remove(place);
  const run = on(kube);
  const fresh = await run(
    'plan',
    '--file',
    resourceFile(({ spec }) => Object.assign(spec, RAIL)),
  );
  assert.deepEqual([fresh.code, fresh.errors], [0, '']);
  assert.match(fresh.output, /^cluster ns\/sample is new\nmembers would be 0: node-0, 1: node-1/);
  assert.match(fresh.output, /pool p0: 2 data and 2 parity shards; node failures tolerated: 1 for writes, 2 for reads/);
  assert.match(fresh.output, /\ndata paths:\n.*\nmemory: 8Gi is enough/s);
  assert.match(fresh.output, NOT_ADVERTISED);
  assert.equal(kube.store.get(place), undefined, 'nothing was written');
  const large = await run(
    'plan',
    '--file',
    resourceFile(({ pool }) => Object.assign(pool, { nodes: { count: 8, gpu: 'Ignore', rdma: 'Ignore' } })),
  );
  assert.match(large.output, /it would wait: pool p0 needs 8 nodes, 4 are eligible/);
  const wrong = await run(
    'plan',
    '--file',
    resourceFile(({ spec }) => Object.assign(spec, { region: 7 })),
  );
  assert.equal(wrong.code, 1);
  assert.match(wrong.output, /spec\.region/);
  kube.fail('dryRun=All', { status: 422, reason: 'Invalid', times: 1 });
  const refused = await run('plan', '--file', resourceFile());
  assert.deepEqual([refused.code, /the API server rejects it: .*422 Invalid/.test(refused.output)], [1, true], refused.output);
});

test('plan names a memory limit below io.memory, and a node that is too small for the budget', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  kube.store.remove(place);
  for (const node of kube.store.list('/api/v1/nodes')) {
    const status = { ...(node.status as object), allocatable: { cpu: '8', memory: '4Gi' } };
    kube.store.put({ collection: '/api/v1/nodes', name: node.metadata?.name ?? '' }, { ...node, status });
  }
  const plan = (resources: object): Promise<Outcome> =>
    on(kube)(
      'plan',
      '--file',
      resourceFile(({ spec }) => Object.assign(spec, { io: { memory: '8Gi' }, pod: { resources } })),
    );
  const limited = await plan({ limits: { memory: '1Gi' } });
  assert.equal(limited.code, 1);
  assert.match(limited.output, /FieldsConflict.*\n {2}spec\.pod\.resources\.limits\.memory = "1Gi": expected at least 8704Mi/);
  assert.match((await plan({ requests: { memory: '1Gi' } })).output, /the pod needs 8704Mi, and node node-0 has 4Gi/);
});

test('plan names the platform of nodes that can be erased, and refuses a toleration only if it is added', async () => {
  await using kube = await startFakeKube();
  const tolerant = { pod: { tolerations: [{ operator: 'Exists' }] } };
  createResource(kube, tolerant);
  await using operator = startOperator(kube);
  await eventually(() => isDone(kube));
  assert.ok(operator.lines.length > 0);
  for (const node of kube.store.list('/api/v1/nodes'))
    kube.store.put({ collection: '/api/v1/nodes', name: node.metadata?.name ?? '' }, { ...node, spec: { providerID: 'gce://a/b/c' } });
  const run = on(kube);
  const plan = (fields: object): Promise<Outcome> =>
    run(
      'plan',
      '--file',
      resourceFile(({ spec }) => Object.assign(spec, fields)),
    );
  const existing = await plan(tolerant);
  assert.equal(existing.code, 0);
  assert.match(existing.output, /it would serve, but be Stalled .*spec.pod.tolerations .*add Other to spec.disruption/);
  kube.store.remove(place);
  assert.match((await plan({})).output, /it would wait: .*0 are eligible\n.*node-3: can be erased by its platform .*add Other to /);
  const added = await plan(tolerant);
  assert.equal(added.code, 1);
  assert.match(added.output, /rejects it: spec.pod.tolerations\[0\] = \{"operator":"Exists"\}: expected no toleration/);
});

test('plan says how to upgrade a cluster whose nodes are too old, also before the operator does', async () => {
  await using kube = await startFakeKube();
  createResource(kube, { version: '0.5.0' });
  kube.store.put(place, { ...kube.store.get(place), status: { observedGeneration: 1, version: { current: '0.5.0' } } });
  const { code, output } = await on(kube)('plan', '--file', resourceFile());
  assert.equal(code, 1);
  assert.match(output, /spec\.version: .*\nit would not be applied \(UpgradeRequired\): .*release 0\.5\.0.*delete daemonset/);
});

test('plan of a change names the fields and the pods that it restarts', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  await using operator = startOperator(kube);
  await eventually(() => isDone(kube));
  assert.ok(operator.lines.length > 0);
  const run = on(kube);
  const plan = async (change?: Parameters<typeof sampleDocument>[0]): Promise<string> =>
    (await run('plan', '--file', resourceFile(change))).output;
  assert.match(
    await plan(),
    /^cluster ns\/sample: nothing changes\nfor a drain deadline .*\ndata paths:\n {2}between nodes: TCP, because the pods request no RDMA device\n/,
  );
  const live = await plan(({ spec }) => Object.assign(spec, { service: { domains: ['s3.example.com'] } }));
  assert.match(live, /spec\.service\.domains: .* -> \["s3\.example\.com"\]\nno pod is restarted/);
  const secret = { env: [{ name: 'TOKEN', value: 'very-secret' }] };
  const restart = await plan(({ spec }) => Object.assign(spec, { io: { memory: '2Gi' }, pod: secret }));
  assert.match(await plan(({ spec }) => Object.assign(spec, RAIL)), NOT_ADVERTISED);
  assert.match(restart, /spec\.io\.memory: "8Gi" -> "2Gi"/);
  assert.match(restart, /4 pods of p0 are restarted for io\.memory, pod\.env, one at a time in each erasure set/);
  assert.doesNotMatch(restart, /very-secret/);
});

test('a report holds no secret, names what it could not read, and never writes into an existing folder', async () => {
  await using kube = await startFakeKube();
  createResource(kube, { pod: { env: [{ name: 'TOKEN', value: 'very-secret' }] } });
  await using operator = startOperator(kube);
  await eventually(() => isDone(kube));
  assert.ok(operator.lines.length > 0);
  const pod = { name: 'sample-p0-a', namespace: 'ns', labels: { 'app.kubernetes.io/instance': 'sample' } };
  const container = { name: 'node', env: [{ name: 'TOKEN', value: 'very-secret' }], ports: [{ name: 'admin', containerPort: 9002 }] };
  kube.store.put(
    { collection: '/api/v1/namespaces/ns/pods', name: pod.name },
    { apiVersion: 'v1', kind: 'Pod', metadata: pod, spec: { containers: [container] } },
  );
  const target = path.join(folder, 'report');
  const run = on(kube);
  const before = kube.requests.length;
  const { code, output, errors } = await run('report', 'sample', '--output', target);
  assert.deepEqual([code, errors], [0, '']);
  assert.match(output, /1 item could not be read/);
  const files = readdirSync(target, { recursive: true, encoding: 'utf8' });
  for (const file of ['status.txt', 'cluster.yaml', 'pods.yaml', 'nodes.yaml', 'events.yaml', 'logs/sample-p0-a.log', 'missing.txt'])
    assert.ok(files.includes(file), `${file} in ${files.join(', ')}`);
  assert.match(readFileSync(path.join(target, 'missing.txt'), 'utf8'), /^metrics\/sample-p0-a\.txt: /);
  const texts = files.filter((file) => /\.\w+$/.test(file)).map((file) => readFileSync(path.join(target, file), 'utf8'));
  assert.ok(texts.some((text) => text.includes('TOKEN')));
  assert.ok(!texts.some((text) => text.includes('very-secret')));
  assert.deepEqual(
    kube.requests
      .slice(before)
      .filter((request) => request.includes('openlake-report') || /^(POST|PUT|DELETE) .*(sample|secrets)/.test(request)),
    [],
  );
  const again = await run('report', 'sample', '--output', target);
  assert.equal(again.code, 1);
  assert.match(again.errors, /Cannot write the report to .*EEXIST/);
});

test('usage errors and a missing cluster are reported in one line', async () => {
  await using kube = await startFakeKube();
  const run = on(kube);
  const none = await run('status', 'nowhere');
  assert.deepEqual([none.code, /404 NotFound: nowhere does not exist/.test(none.errors)], [1, true], none.errors);
  assert.match((await run('status')).errors, /There is no OpenLakeCluster in namespace ns/);
  assert.match((await run('status', '--context', 'other')).errors, /--context other: expected one of/);
  for (const [args, message] of [
    [['plan'], /--file is required/],
    [['report'], /0 arguments \(\): expected 1/],
    [['describe'], /no command describe: expected status, console, bench, plan, report, enable or replace/],
    [['enable', 'Vision'], /TEAM is 'Vision': expected the name of a namespace/],
    [['replace', 'node-0'], /1 arguments \(node-0\): expected 2/],
    [['replace', 'node-0', 'node-4', '--file', 'x'], /--file: replace has no such option/],
    [['status', '--dry-run'], /--dry-run: status has no such option/],
    [['status', '--file', 'x'], /--file: status has no such option/],
  ] as const) {
    const { code, errors } = await run(...args);
    assert.equal(code, 2);
    assert.match(errors, message);
  }
});
