/** The metrics of users and buckets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { RawLoad } from '../../../node/engine/addon.ts';
import { renderMetrics } from '../../../node/metrics/registry.ts';
import { NO_COUNTS } from '../../../node/overview/load/counts.ts';
import { NodeLoad } from '../../../node/overview/load/node-load.ts';
import { sum } from '../../../node/overview/traffic.ts';

const load = (kind: RawLoad['kind'], name: string, counts: Partial<RawLoad>): RawLoad => ({ kind, name, ...NO_COUNTS, ...counts });

/** `step` adds the loads of two seconds. */
function startNode() {
  const s3 = { user_metrics: true };
  const node = new NodeLoad(() => ({ node: { id: 0 }, s3 }));
  let nowMs = 0;
  return {
    s3,
    samples: () => node.samples(),
    step: (loads: readonly RawLoad[]) => node.add(loads, (nowMs += 2000)),
    valuesOf: (label: string) => new Set(node.samples().flatMap(({ labels }) => labels[label] ?? [])),
  };
}

test('a label has at most 21 values, no series ever falls, and every request counts once', async () => {
  const counts = fc.record({ requests: fc.nat(1000), readBytes: fc.nat(1000), writeBytes: fc.nat(1000), refusals: fc.nat(3) });
  const loads = fc.uniqueArray(fc.tuple(fc.nat(60), counts), { selector: ([name]) => name, maxLength: 40, size: 'max' });
  const steps = fc.array(fc.tuple(loads, fc.nat(5)), { maxLength: 20, size: 'max' });
  await fc.assert(
    fc.property(steps, (all) => {
      const node = startNode();
      const last = new Map<string, number>();
      let expected = 0;
      for (const [own, die] of all) {
        node.s3.user_metrics = die > 0;
        node.step(own.flatMap(([name, some]) => [load('user', `user ${name}`, some), load('bucket', `b${name}`, some)]));
        assert.ok(node.valuesOf('user').size <= (die > 0 ? 21 : 1) && node.valuesOf('bucket').size <= 21);
        for (const { metric, labels, value } of node.samples()) {
          const series = JSON.stringify([metric, labels]);
          assert.ok(value >= (last.get(series) ?? 0), series);
          last.set(series, value);
        }
        expected += 2 * sum(own, ([, some]) => sum(Object.values(some), Number));
        assert.equal(sum([...last.values()], Number), expected);
      }
    }),
  );
});

test('a newly busy user displaces one who has been busy for long, and similar loads do not take turns', () => {
  const node = startNode();
  const crowd = (step: number): RawLoad[] =>
    Array.from({ length: 30 }, (_, index) => load('user', `user ${index}`, { requests: 1000 + ((index * 7 + step * 13) % 100) }));
  node.step(crowd(0));
  const first = node.valuesOf('user');
  for (let step = 1; step < 100; step += 1) node.step(crowd(step));
  assert.deepEqual(node.valuesOf('user'), first);

  node.step([...crowd(0), load('user', 'user saver', { requests: 1, writeBytes: 1e9 })]);
  assert.ok(node.valuesOf('user').has('saver'));
  for (let step = 0; step < 5; step += 1) node.step([...crowd(step), load('user', 'user lister', { requests: 1500 })]);
  assert.ok(node.valuesOf('user').has('lister'));
});

test('by default, no metric names a user', () => {
  const node = new NodeLoad(() => ({ node: { id: 0 } }));
  node.add([load('user', 'user alice', { requests: 1 })], 0);
  assert.doesNotMatch(JSON.stringify(node.samples()), /alice/);
});

test("users' names disappear as soon as they are disabled", () => {
  const node = startNode();
  node.step([load('user', 'user alice', { requests: 1 })]);
  node.s3.user_metrics = false;
  assert.deepEqual(node.valuesOf('user'), new Set(['(others)']));
});

test('no two principals or buckets share a label, and labels are escaped', async () => {
  const node = startNode();
  const names = ['root', 'user root', 'user ci', 'role ci', 'anonymous', 'user others', 'user a"b\n'];
  node.step([...names.map((name) => load('user', name, { requests: 1 })), load('bucket', 'others', { readBytes: 7 })]);
  assert.deepEqual(node.valuesOf('user'), new Set(['(root)', 'root', 'ci', 'role/ci', '(anonymous)', 'others', 'a"b\n', '(others)']));
  const lines = (await renderMetrics(node.samples())).text.split('\n');
  assert.ok(lines.includes('openlake_user_requests_total{user="a\\"b\\n"} 1'));
  assert.ok(lines.includes('openlake_bucket_transfer_bytes_total{bucket="others",direction="read"} 7'));
});
