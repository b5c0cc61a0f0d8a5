/** Which metrics of buckets a node exports, and how many. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bucketSamples } from '../../../node/admin/bucket-samples.ts';
import { renderMetrics } from '../../../node/metrics/registry.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { healthyStatus, nodeState, sampleUsage } from './node-fixture.ts';

test('only the lowest node of those that see each other exports buckets', async () => {
  const config = sampleConfig();
  const state = (id: number) => nodeState({ config: () => ({ ...config, node: { ...config.node, id } }) });
  const status = healthyStatus();
  const withLinks = (connected: readonly number[]) => ({
    ...status,
    peers: status.peers.map((peer, node) => ({ ...peer, node, connected: connected.includes(node) })),
  });
  assert.notEqual((await bucketSamples(state(0), withLinks([1, 2]))).length, 0);
  assert.notEqual((await bucketSamples(state(1), withLinks([2]))).length, 0, 'node 0 is lost');
  assert.deepEqual(await bucketSamples(state(1), withLinks([0, 2])), []);
});

test('numbers that lack an erasure set are not exported', async () => {
  const state = nodeState({ usage: async () => ({ buckets: [sampleUsage('photos', 3, 500)], missingSets: 1 }) });
  assert.deepEqual(await bucketSamples(state, healthyStatus()), []);
});

test('of many buckets the largest have series of their own, and all add up', async () => {
  const buckets = Array.from({ length: 1500 }, (_, number) => sampleUsage(`b${number}`, 1, number));
  const samples = await bucketSamples(nodeState({ usage: async () => ({ buckets, missingSets: 0 }) }), healthyStatus());
  const bytes = samples.filter(({ metric }) => metric === 'bucketBytes');
  assert.equal(bytes.length, 1001);
  assert.equal(
    bytes.reduce((sum, { value }) => sum + value, 0),
    (1499 * 1500) / 2,
  );
  assert.deepEqual([bytes[0]?.labels['bucket'], bytes.at(-1)?.labels['bucket']], ['b1499', '(others)']);
});

test('a bucket that is named like a property of Object keeps its name in the label', async () => {
  const state = nodeState({ usage: async () => ({ buckets: [sampleUsage('constructor', 3, 500)], missingSets: 0 }) });
  const { text } = await renderMetrics(await bucketSamples(state, healthyStatus()));
  assert.match(text, /^openlake_bucket_objects\{bucket="constructor",kind="current"\} 3$/m);
});
