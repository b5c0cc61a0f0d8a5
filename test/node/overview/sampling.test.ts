/** Samples and merged traffic. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { History, type Sampled } from '../../../node/overview/history.ts';
import type { Interval } from '../../../node/overview/report.ts';
import { mergeTraffic, sum } from '../../../node/overview/traffic.ts';

const IDLE: Interval = { startMs: 0, endMs: 2000, readBytes: 0, writeBytes: 0, errors: 0, latencies: [] };

function sampled(requests: Readonly<Record<string, number>>, usedBytes = 0): Sampled {
  const entries = Object.entries(requests);
  return {
    operations: entries.map(([name, n]) => ({ name, requests: n, errors: 0, requestBytes: 0, responseBytes: 10 * n, microseconds: 0 })),
    latencies: {
      boundsUs: [1000],
      operations: entries.map(([operation, n]) => ({ operation, buckets: [n, 0], microseconds: 0, slow: 0 })),
    },
    peers: [{ node: 1, connected: false }],
    drives: [{ index: 0, generation: 1, state: 'Healthy', healState: 'whole', counters: [{ name: 'used_bytes', value: usedBytes }] }],
  };
}

test('probes and the cluster API are no traffic, and counters that fall give none', () => {
  const history = new History();
  const samples = [{}, { GetObject: 5, Live: 9, GetClusterStatus: 3 }, { GetObject: 1 }];
  for (const [step, requests] of samples.entries()) history.add(sampled(requests), 2000 * step);
  assert.deepEqual(history.trafficAfter(0), [
    { ...IDLE, readBytes: 50, latencies: [[1000, 5]] },
    { ...IDLE, startMs: 2000, endMs: 4000 },
  ]);
  assert.deepEqual([history.lostPeers(4000), history.lostPeers(6000)], [[], [1]]);
});

test('the steps of a flush do not count toward latency', () => {
  const history = new History();
  for (const [step, requests] of [{}, { GetObject: 5, FlushBucketRemote: 3 }].entries()) history.add(sampled(requests), 2000 * step);
  assert.deepEqual(history.trafficAfter(0)[0]?.latencies, [[1000, 5]]);
});

test('growth is known after five minutes, and history is bounded', () => {
  const history = new History();
  for (let minute = 0; minute <= 2000; minute += 1) {
    history.add(sampled({}, 6000 * minute), 60_000 * minute);
    assert.equal(history.growth(0) !== undefined, minute >= 5);
  }
  assert.deepEqual([Math.round(history.growth(0)?.bytesPerSecond ?? 0), history.growth(0)?.windowSeconds], [100, 86_400]);
  assert.ok(history.trafficAfter(0).length <= 6);
});

test('percentiles come from the merged histograms', () => {
  const nodes: Interval[] = [
    { ...IDLE, latencies: [[1000, 980]] },
    { ...IDLE, latencies: [[100_000, 20]] },
  ];
  const [point] = mergeTraffic(nodes, { untilMs: 2000, wallOffsetMs: 7 });
  assert.deepEqual([point?.timeMs, point?.requestsPerSecond, point?.p50Ms, point?.p99Ms], [2007, 500, 0.755, 75]);
});

test('merging keeps every request, wherever the nodes sample', async () => {
  const spans = fc.array(fc.tuple(fc.nat(50_000), fc.integer({ min: 1, max: 9000 }), fc.integer({ min: 1, max: 1000 })));
  const property = fc.property(spans, (parts) => {
    const intervals = parts.map(
      ([startMs, lengthMs, n]): Interval => ({ ...IDLE, startMs, endMs: startMs + lengthMs, latencies: [[1000, n]] }),
    );
    const points = mergeTraffic([IDLE, ...intervals], { untilMs: 60_000, wallOffsetMs: 0 });
    assert.ok(Math.abs(sum(points, (point) => 2 * point.requestsPerSecond) - sum(parts, (part) => part[2])) < 1e-6);
  });
  await fc.assert(property);
});

test('the growth that a move between pools caused is forgotten when the move ends', () => {
  const history = new History();
  for (let minute = 0; minute < 10; minute += 1) history.add(sampled({}, 6e9 * minute), 60_000 * minute, { isMoving: true });
  assert.equal(history.growth(0)?.bytesPerSecond, 1e8);
  for (let minute = 10; minute < 20; minute += 1) history.add(sampled({}, 6e10), 60_000 * minute);
  assert.equal(history.growth(0)?.bytesPerSecond, 0);
});
