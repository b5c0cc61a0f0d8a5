/**
 * Every metric, label and label value that the alerts and the dashboard query is exported by real nodes or the operator.
 * test/kube/chart/alerts.test.ts checks that alerts fire when they should.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import type { LinkStatus } from '../../node/engine/addon.ts';
import { metricDefinitions } from '../../node/metrics/definitions.ts';
import { FLOWS } from '../../node/text/transfer-reasons.ts';
import { reasons } from '../../operator/api/reasons.ts';
import { startFakeKube } from '../operator/fake-kube/fake-kube.ts';
import { createResource, isDone, startOperator } from '../operator/main/running-operator.ts';
import { eventually, waitForValue } from '../support/wait.ts';
import { openlake, startCluster, type TestCluster } from './cluster.ts';
import { fourNodes } from './four-nodes.ts';
import { startOneNodeRemote } from './one-node-remote.ts';
import { rawClient } from './signed-request.ts';

const files = join(import.meta.dirname, '../../helm/operator/files');
const read = (name: string): unknown => parse(readFileSync(join(files, name), 'utf8'));

type Alerts = { readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[] };
type Dashboard = { readonly panels: readonly { readonly queries: readonly { readonly expr: string; readonly legend: string }[] }[] };

/** What Prometheus adds to each series: from Kubernetes, by the relabelings of the PodMonitors, and where a label is taken already. */
const TARGET_LABELS = ['namespace', 'instance', 'openlake_cluster', 'node_name', 'exported_namespace'];
/** Metrics of Prometheus itself, and those that only nodes with TLS have (peer-tls.test.ts, s3-tls.test.ts). */
const ELSEWHERE = ['up', 'openlake_peer_certificate_not_after_seconds', 'openlake_s3_certificate_not_after_seconds'];

/** A link exports only its current state. test/console/links.test.ts and the tests of test/linked bring about these. */
const LINK_FAULTS: readonly LinkStatus['state'][] = ['Denied', 'Suspended', 'Stuck', 'Unavailable', 'Diverged', 'Degraded'];

/** A healthy cluster without NICs has few of them. */
const TRANSFER_LABELS = new Set(['', ...Object.values(FLOWS).flatMap((flow) => Object.keys({ ...flow.paths, ...flow.reasons }))]);

type Exported = ReadonlyMap<string, ReadonlyMap<string, ReadonlySet<string>>>;

/** Metrics with their labels, and these with all their values, out of Prometheus' text form. */
function readMetrics(text: string): Exported {
  const metrics = new Map<string, Map<string, Set<string>>>();
  for (const [, name = '', labels = ''] of text.matchAll(/^([a-z0-9_]+)(?:\{(.*)\})? \S+$/gm)) {
    const known = metrics.get(name) ?? new Map<string, Set<string>>();
    metrics.set(name, known);
    for (const [, label = '', value = ''] of labels.matchAll(/(\w+)="([^"]*)"/g))
      known.set(label, (known.get(label) ?? new Set()).add(value));
  }
  return metrics;
}

/** The series and labels that an expression queries and no process exports. */
function findMissing(expr: string, exported: Exported): string[] {
  const selectors = [...expr.matchAll(/\b(openlake_(?!cluster\b)[a-z_0-9]+|up\b)(?:\{([^}]*)\})?/g)];
  assert.notEqual(selectors.length, 0, expr);
  const missing = selectors.flatMap(([, name = '', matchers = '']) => {
    // Its values of `provider` need an RDMA NIC.
    if (name === metricDefinitions.rdmaEndpoints.name) return [];
    const metric = exported.get(name);
    if (metric === undefined) return ELSEWHERE.includes(name) ? [] : [name];
    return [...matchers.matchAll(/(\w+)\s*(?:=~|!=|!~|=)\s*"([^"]*)"/g)].flatMap(([, label = '', values = '']) => {
      if (TARGET_LABELS.includes(label) || values.startsWith('$')) return [];
      if (name === metricDefinitions.transferBytes.name) return values.split('|').filter((value) => !TRANSFER_LABELS.has(value));
      const seen = name === 'openlake_remote_state' && metric.has(label) ? new Set<string>(LINK_FAULTS) : metric.get(label);
      const known = label === 'reason' ? new Set(Object.keys(reasons)) : seen;
      return values.split('|').flatMap((value) => (known?.has(value) === true ? [] : [`${name}{${label}="${value}"}`]));
    });
  });
  const labels = new Set([...TARGET_LABELS, ...selectors.flatMap(([, name = '']) => [...(exported.get(name)?.keys() ?? [])])]);
  const grouped = [...expr.matchAll(/\b(?:by|on|ignoring|without) \(([^)]*)\)/g)].flatMap(([, list = '']) => list.split(/,\s*/));
  return [...missing, ...grouped.filter((label) => !labels.has(label)).map((label) => `label ${label} in ${expr}`)];
}

/** The operator's metrics after successful reconciliations and a failed one. */
async function operatorMetrics(): Promise<string> {
  await using kube = await startFakeKube();
  createResource(kube);
  const bucket = { collection: '/apis/openlake.dev/v1alpha2/namespaces/ns/openlakebuckets', name: 'invalid' };
  kube.store.put(bucket, { metadata: { namespace: 'ns', name: bucket.name }, spec: { clusterRef: { name: 'sample' }, etag: 'sha1' } });
  kube.fail('services/sample', { status: 500, reason: 'InternalError', times: 1 });
  await using operator = startOperator(kube);
  await eventually(() => isDone(kube));
  const { address } = JSON.parse(operator.lines.find((line) => line.includes('"listening"')) ?? '{}') as { readonly address: string };
  const scrape = async (): Promise<string> => (await fetch(`http://${address}/metrics`)).text();
  await eventually(async () => (await scrape()).includes('openlake_operator_sets{'));
  const stalled = 'openlake_operator_tenants_stalled{namespace="ns",kind="OpenLakeBucket",reason="ResourceInvalid"} 1';
  await eventually(async () => (await scrape()).includes(stalled));
  return await scrape();
}

async function checkDataPaths(cluster: TestCluster): Promise<void> {
  const [node] = (await cluster.waitHealthy()).nodes;
  using client = rawClient(cluster.env);
  const body = randomBytes(8 * 2 ** 20);
  assert.equal((await client.send('PUT', '/models')).status, 200);
  assert.equal((await client.send('PUT', '/models/weights', { body })).status, 200);
  assert.ok((await client.send('GET', '/models/weights')).body.equals(body));

  const { transfers } = await cluster.status();
  const peer = transfers?.flows.find(({ flow }) => flow === 'peer');
  assert.deepEqual([transfers?.missingNodes, peer?.fallback?.reason], [0, 'no_device']);
  // With 2 + 2, a write quorum has two shards of half the size on other nodes, and a read fetches at least one.
  assert.ok((peer?.bytes ?? 0) >= 1.5 * body.length, JSON.stringify(transfers));
  const { stdout } = await openlake(['status', '--data', cluster.dataFolder]);
  assert.match(stdout, /Between nodes, [\d.]+ MiB: 100% TCP\n.* no_device: .*\n +Remedy: .*openlake fabric check/);

  const text = await (await fetch(`${node?.endpoints.admin}/metrics`)).text();
  const series = [...text.matchAll(/^openlake_transfer_bytes_total\{flow="(\w+)",path="(\w+)",reason="(\w*)"\}/gm)];
  assert.notEqual(series.length, 0);
  for (const [labels, flow = '', path = '', reason = ''] of series)
    assert.ok(FLOWS[flow]?.paths[path] !== undefined && (reason === '' || FLOWS[flow].reasons[reason] !== undefined), labels);
}

test('every metric and label that alerts and dashboard name is exported', async (context) => {
  await using remote = await startOneNodeRemote();
  await using cluster = await startCluster(remote.declaredIn());
  const { nodes } = await cluster.waitRedundant();
  // Nodes export the metrics of caches only for a cache bucket that is in use, and those of remotes only for a linked bucket.
  assert.equal((await openlake(['bucket', 'blocks', '--cache', '64MiB'], cluster.env)).code, 0);
  assert.equal((await openlake(['remote', 'link', 'saved', '--to', 'origin/corp', '--mode', 'WriteBack'], cluster.env)).code, 0);
  using client = rawClient(cluster.env);
  assert.equal((await client.send('PUT', '/blocks/key', { body: randomBytes(4096) })).status, 200);
  const ofOperator = await operatorMetrics();
  const page = readFileSync(join(import.meta.dirname, '../../docs/reference/metrics.md'), 'utf8');
  for (const [, name = ''] of ofOperator.matchAll(/^# TYPE (\w+)/gm)) assert.match(page, new RegExp(`\\b${name}\\b`));
  const rules = (read('alerts.yaml') as Alerts).groups.flatMap((group) => group.rules);
  const queries = (read('dashboard.yaml') as Dashboard).panels.flatMap((panel) => panel.queries);
  assert.ok(rules.length > 10 && queries.length > 10);
  const missing = async (): Promise<string[]> => {
    const texts = await Promise.all(nodes.map(async ({ endpoints }) => (await fetch(`${endpoints.admin}/metrics`)).text()));
    const exported = readMetrics([...texts, ofOperator].join('\n'));
    // Nodes export these only once a pool has been added (pools.test.ts), or while a member is slow (test/node/admin/slow-members.test.ts).
    const always = [...rules, ...queries].filter(({ expr }) => !/openlake_(rebalance_|member_slow)/.test(expr));
    return always.flatMap(({ expr }) => findMissing(expr, exported));
  };
  // A drive of a Healthy set reports `healing` until its first comparison with the other drives has ended.
  await waitForValue('no series to be missing', missing, (names) => names.length === 0);
  for (const { expr, legend } of queries) {
    const shown = [...legend.matchAll(/\{\{(\w+)\}\}/g)].map(([, label = '']) => label);
    assert.deepEqual(
      shown.filter((label) => !new RegExp(`\\b${label}\\b`).test(expr) && !expr.startsWith('topk')),
      [],
      `${expr}: labels of the legend that the result lacks`,
    );
  }
  await context.test('the status shows the paths of an object right after its transfer, and knows all labels', () =>
    checkDataPaths(cluster),
  );
});

test('reads reconstruct blocks only on a degraded set, and the metrics show it', async () => {
  await using cluster = await fourNodes();
  const { config, nodes } = cluster;
  using client = rawClient(cluster.envOf(cluster.root));
  const counter = async (name: string): Promise<number> => {
    const text = await (await fetch(`http://${config.listen.admin}/metrics`)).text();
    return Number(new RegExp(`^openlake_${name}_total (\\S+)$`, 'm').exec(text)?.[1]);
  };
  // Large enough to be erasure-coded, and enough keys for every drive to hold data blocks of some.
  const body = randomBytes(700_000);
  const paths = Array.from({ length: 16 }, (_, number) => `/reads/${number}`);
  const readAll = async (): Promise<void> => {
    for (const path of paths) assert.ok((await client.send('GET', path)).body.equals(body), path);
  };
  assert.equal((await client.send('PUT', '/reads')).status, 200);
  for (const path of paths) assert.equal((await client.send('PUT', path, { body })).status, 200);

  // On a busy machine a healthy drive is sometimes late, or a write is still completing. So one undisturbed round has to suffice.
  const names = ['hedged_reads', 'failed_drive_reads', 'read_repairs', 'damaged_blocks_read', 'reconstructed_blocks'];
  const counters = (): Promise<number[]> => Promise.all(names.map(counter));
  await eventually(async () => {
    const before = await counters();
    await readAll();
    return (await counters()).every((value, index) => value === before[index]);
  });

  const hedged = await counter('hedged_reads');
  nodes[1]?.signal('SIGSTOP');
  await readAll();
  assert.ok((await counter('hedged_reads')) > hedged, 'reads that hedge against the stopped node');

  await nodes[1]?.end('SIGKILL');
  const reconstructed = await counter('reconstructed_blocks');
  await readAll();
  assert.ok((await counter('reconstructed_blocks')) > reconstructed, 'blocks of the lost node that are reconstructed');
});
