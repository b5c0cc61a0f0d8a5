/** What the metrics, which need no token, reveal of buckets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createAdminServer } from '../../../node/admin/server.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { type MetricKey, metricDefinitions } from '../../../node/metrics/definitions.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { nodeState, TOKEN } from './node-fixture.ts';

const OF_BUCKETS = (Object.keys(metricDefinitions) as MetricKey[]).filter((key) => metricDefinitions[key].labels.includes('bucket'));

const samples = () => OF_BUCKETS.flatMap((metric) => ['merger', '(others)'].map((bucket) => ({ metric, labels: { bucket }, value: 1 })));

/** The values of the label `bucket` on a node that has the bucket `photos`, and a sample of every such metric for two more. */
async function scrape(more: Partial<NodeConfig> = {}) {
  const server = await createAdminServer(nodeState({ config: () => ({ ...sampleConfig(), ...more }), samples }));
  const { body } = await server.inject('/metrics');
  const listed = await server.inject({ url: '/v1/buckets', headers: { authorization: `Bearer ${TOKEN}` } });
  return { body, labels: new Set(body.match(/(?<=bucket=")[^"]*/g)), ofPhotos: String(listed.json().buckets[0].metricsLabel) };
}

test('metrics name no bucket, but each keeps its series, which the admin API identifies', async () => {
  const { body, labels, ofPhotos } = await scrape();
  assert.doesNotMatch(body, /photos|merger/);
  assert.equal(labels.size, 3);
  assert.ok(labels.has('(others)'));
  assert.ok(body.includes(`openlake_bucket_bytes{bucket="${ofPhotos}",kind="current"} 500\n`));
});

test('a pseudonym is the same on all nodes, and cannot be computed without the secret of the cluster', async () => {
  const { node, secrets } = sampleConfig();
  const { ofPhotos } = await scrape();
  assert.equal((await scrape({ node: { ...node, id: 1 } })).ofPhotos, ofPhotos);
  assert.notEqual((await scrape({ secrets: { ...secrets, peer_secrets: ['another'] } })).ofPhotos, ofPhotos);
});

test('metrics name buckets once that is enabled', async () => {
  assert.deepEqual((await scrape({ s3: { bucket_metrics: true } })).labels, new Set(['photos', 'merger', '(others)']));
});
