/** The report of a benchmark: totals, the slowest parts, what limits each row, and its page. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LARGE_BYTES } from '../../../node/benchmark/contract.ts';
import { reportPage } from '../../../node/benchmark/report/page.ts';
import { reportText } from '../../../node/benchmark/report/text.ts';
import { bestWithinTarget, nextConcurrency } from '../../../node/benchmark/sweep.ts';
import { type Change, driveTaking, measurement, peersOf, profiles, reportOf } from './samples.ts';

const on =
  (slow: number, change: ReturnType<Change>): Change =>
  (id) =>
    id === slow ? change : {};

const p99With = (slowRequests: number): number | undefined =>
  reportOf(measurement((id) => ({ load: { latencies: id === 0 ? [[9000, slowRequests]] : [[200, 330]] } }))).rows[0]?.p99Us;

test('percentiles are those of all requests, not an average over nodes', () => {
  assert.deepEqual([p99With(10), p99With(11)], [200, 9000]);
});

test('a checkpoint takes as long as its slowest node, and a batch counts its objects', () => {
  const saved = measurement(on(1, { load: { elapsedMs: 4000 } }), { workload: 'checkpoint' });
  const [checkpoint, batch] = reportOf(saved, measurement(undefined, { workload: 'batch' })).rows;
  assert.equal(checkpoint?.bytesPerSecond, 100 * LARGE_BYTES);
  assert.equal(batch?.objectsPerSecond, 400 * 256);
});

const step = (streams: number, requests: number, p99Us: number, errors = 0) =>
  measurement(() => ({ load: { requests, errors, latencies: [[p99Us, requests]] } }), { workload: 'small', streams });

test('IOPS at 1 ms are those of the fastest step within it, and the row shows the peak', () => {
  const report = reportOf(step(1, 1e4, 150), step(64, 3e5, 990), step(256, 4e5, 3000));
  assert.deepEqual([report.iopsAtP99Of1Ms, report.rows.map(({ objectsPerSecond }) => objectsPerSecond)], [1.2e6, [1.6e6]]);
  assert.match(reportText(report), /IOPS at a p99 of 1 ms: +1,200,000 \(p99 990 us, 64 in flight/);
  assert.match(reportText(reportOf(step(1, 100, 1500))), /not reached \(the lowest p99 was 1.50 ms, at 400 IOPS\)/);
  const failing = reportOf(step(1, 1e4, 150), step(4, 5e3, 150, 1));
  assert.deepEqual([failing.iopsAtP99Of1Ms, failing.rows[0]?.limit.resource], [4e4, 'errors']);
});

test('the sweep finds the highest rate within the target of any queue, in few steps', () => {
  for (const capacity of [500, 3000, 40_000, 250_000, 5e6]) {
    const at = (concurrency: number) => {
      const seconds = 1e-4 + concurrency / capacity;
      return { concurrency, objectsPerSecond: concurrency / seconds, p99Us: 2e6 * seconds, errors: 0 };
    };
    const points: ReturnType<typeof at>[] = [];
    for (let next = nextConcurrency(points, 1024); next !== undefined; next = nextConcurrency(points, 1024)) points.push(at(next));
    const all = Array.from({ length: 1024 }, (_, index) => at(index + 1));
    const [found = 0, best = 0] = [points, all].map((some) => bestWithinTarget(some)?.objectsPerSecond);
    assert.ok(found >= 0.9 * best && points.length <= 9, `capacity ${capacity}: ${found} of ${best} in ${points.length} steps`);
    assert.ok(Math.max(...points.map(({ objectsPerSecond }) => objectsPerSecond)) >= 0.9 * at(1024).objectsPerSecond);
  }
});

const LIMITS: readonly (readonly [resource: string, change: Change, words: RegExp])[] = [
  ['concurrency', () => ({}), /Raise --concurrency/],
  ['errors', on(2, { load: { errors: 3, failures: ['status 503'] } }), /3 requests failed, such as: status 503/],
  ['CPU limit', on(2, { usage: { throttledShare: 0.9 } }), /n2 was throttled in 90%.*spec\.pod\.resources\.limits\.cpu/],
  ['slow node', on(2, { load: { requests: 25 } }), /n2 took 4\.0 times/],
  ['slow node', on(2, { load: { requests: 0 } }), /n2 took/],
  [
    'slow node',
    () => ({ load: { served: [0, 1, 2, 3].map((index) => ({ index, requests: 9, meanUs: index === 1 ? 900 : 300 })) } }),
    /n1 took 3/,
  ],
  ['slow link', on(1, { usage: { peers: peersOf(1, (peer) => (peer === 3 ? 500 : 100)) } }), /n1 to n3 took 5\.0 times/],
  ['slow drive', on(2, { load: { requests: 40 }, usage: { drives: driveTaking(0.8) } }), /n2 drive 0 \(\/mnt\/d0\) took 8\.0 times/],
  ['network', () => ({ usage: { nicBytes: 11.5e9 } }), /eth0 of n0 carried 92%.*direct transfers/],
  ['CPU', () => ({ usage: { machineBusyShare: 0.97 } }), /97% busy: storage used 1\.0 CPUs/],
  ['data plane threads', () => ({ usage: { cpuSeconds: 7.6 } }), /8 data plane threads 95% busy.*spec\.io\.cores/],
  ['load generator', () => ({ load: { cpuSeconds: 3.9 } }), /so the cluster may be faster/],
  ['drives', () => ({ usage: { drives: driveTaking(3) } }), /3\.00 ms for an operation at a queue depth of 3\.0/],
];

for (const [resource, change, words] of LIMITS) {
  test(`a row is limited by ${resource}: ${words.source}`, () => {
    const limit = reportOf(measurement(change)).rows[0]?.limit;
    assert.equal(limit?.resource, resource);
    assert.match(`${limit?.evidence} ${limit?.advice}`, words);
  });
}

test('a node that answers its peers slowly is named by small reads, whose round trips vary little', () => {
  const slowest = (['small', 'large'] as const).map((workload) => {
    const measured = measurement((id) => ({ usage: { peers: peersOf(id, (peer) => (peer === 3 ? 500 : 100)) } }), { workload });
    return reportOf(measured).slowest.nodes.find(({ isOutlier }) => isOutlier)?.name;
  });
  assert.deepEqual(slowest, ['n3', undefined]);
});

test('one noisy step makes no outlier', () => {
  const report = reportOf(measurement(on(2, { load: { requests: 40 } })), measurement(), measurement());
  assert.deepEqual([report.slowest.nodes[0]?.name, report.slowest.nodes[0]?.isOutlier], ['n2', false]);
  assert.equal(report.rows[0]?.limit.resource, 'concurrency');
});

test('a single node has a report without comparisons', () => {
  const report = reportOf(measurement(undefined, { workload: 'small' }, profiles().slice(0, 1)));
  assert.match(reportText(report), /Slowest link: +unknown/);
  assert.doesNotMatch(reportText(report) + reportPage(report), /NaN|Infinity|undefined/);
});

test('names and messages stay text on the page', () => {
  const text = `"'><script>alert(1)</script>&lt;$&`;
  const members = profiles((id) => ({ cluster: text, name: `${text}${id}`, version: text, ioEngine: text }));
  const page = reportPage(reportOf(measurement(() => ({ load: { errors: 1, failures: [text] } }), { workload: 'small' }, members)));
  assert.doesNotMatch(page, /<script|https?:/);
  assert.ok(page.includes('<h1>Benchmark of &#34;&#39;&#62;&#60;script&#62;alert(1)&#60;/script&#62;&#38;lt;$&#38;</h1>'));
});

test('the shards of one request wait for their drives in parallel', () => {
  const wide = profiles().map((node) => ({
    ...node,
    drives: node.drives.map((drive) => ({ ...drive, shards: { read: 8, written: 12 } })),
  }));
  assert.equal(reportOf(measurement(() => ({ usage: { drives: driveTaking(3) } }), {}, wide)).rows[0]?.limit.resource, 'concurrency');
});

test('a cpuset limits a node on an idle machine', () => {
  const limit = reportOf(
    measurement(
      () => ({ usage: { cpuSeconds: 3.9 } }),
      {},
      profiles(() => ({ cpus: 4 })),
    ),
  ).rows[0]?.limit;
  assert.match(`${limit?.resource} ${limit?.evidence}`, /^CPU .* their 4 CPUs/);
});

test('a single node that falls back to http is named', () => {
  const { warnings } = reportOf(measurement(on(2, { load: { fallbackShare: 0.3, fallbackReason: 'no route' } }), { transport: 'direct' }));
  assert.deepEqual(warnings, ['n2 fell back from direct to http in large reads: no route']);
});

test('a node that is also slow without its drive is the cause in all rows', () => {
  const [starved, writing] = [
    on(2, { load: { requests: 4 }, usage: { drives: [] } }),
    on(2, { load: { requests: 80 }, usage: { drives: driveTaking(0.8) } }),
  ];
  const { rows } = reportOf(measurement(starved), measurement(writing, { workload: 'checkpoint' }));
  assert.deepEqual(
    rows.map(({ limit }) => `${limit.resource} ${limit.part}`),
    ['slow node n2', 'slow node n2'],
  );
});
