/** The report of a benchmark: totals, the slowest parts, what limits each row, and its page. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LARGE_BYTES, type ThreadUsage } from '../../../node/benchmark/contract.ts';
import type { Measurement } from '../../../node/benchmark/measurement.ts';
import { reportPage } from '../../../node/benchmark/report/page.ts';
import { reportText } from '../../../node/benchmark/report/text.ts';
import { bestWithinTarget, nextConcurrency } from '../../../node/benchmark/sweep.ts';
import { type Change, driveTaking, measurement, peersOf, profiles, reportOf, threadsBusy } from './samples.ts';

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
  assert.match(reportText(reportOf(step(1, 250, 1500))), /not reached \(the lowest p99 was 1.50 ms, at 1,000 IOPS\)/);
  const failing = reportOf(step(1, 1e4, 150), step(4, 5e3, 150, 1));
  assert.deepEqual([failing.iopsAtP99Of1Ms, failing.rows[0]?.limit.resource], [4e4, 'errors']);
});

/** What the table and the page say about this many requests with a p50 of 210 us and a p99 of 870 us. */
const shown = (requests: number): string[] => {
  const latencies = [
    [210, requests - 1 - Math.floor(requests / 10)],
    [870, 1 + Math.floor(requests / 10)],
  ] as const;
  const report = reportOf(measurement(() => ({ load: { latencies } }), { workload: 'small' }, profiles().slice(0, 1)));
  assert.deepEqual([report.rows[0]?.requests, report.rows[0]?.p99Us], [requests, 870]);
  return [reportText(report), reportPage(report)].map((text) =>
    ['210 us', '870 us', 'Not shown'].filter((word) => text.includes(word)).join(),
  );
};

test('neither table nor page shows a percentile of too few requests, and the JSON says how many there were', () => {
  assert.deepEqual(
    [19, 20, 999, 1000].map(shown),
    ['Not shown', '210 us,Not shown', '210 us,Not shown', '210 us,870 us'].map((words) => [words, words]),
  );
  const brief = reportOf(step(1, 100, 150), step(4, 1e4, 3000));
  assert.equal(brief.iopsAtP99Of1Ms, null);
  assert.match(reportText(brief), /1 ms: +unknown \(too few requests/);
});

test('a listing counts keys and no bytes', () => {
  const report = reportOf(measurement(() => ({ load: { listedKeys: 50_000 } }), { workload: 'list' }));
  assert.match(reportText(report), /listings +http +- +200,000 +500 us +- +20\.00 ms\/1,000 keys/);
  assert.doesNotMatch(reportPage(report), /NaN|Infinity|\b0 B\/s/);
});

test('the page states duration, data and erasure coding', () => {
  const pools = profiles().map((node) => ({
    ...node,
    drives: node.drives.map((drive) => ({ ...drive, shards: node.id < 2 ? { read: 12, written: 16 } : { read: 2, written: 4 } })),
  }));
  const saved = measurement(() => ({ load: { written: 2, elapsedMs: 2500 } }), { workload: 'checkpoint' });
  const page = reportPage(
    reportOf(measurement(undefined, { durationMs: 5000 }, pools), saved, measurement(undefined, { workload: 'shared' })),
  );
  for (const words of [
    'erasure coding 12 + 4 and 2 + 2',
    '5.0 s</td><td>2.3 GiB in 200 objects',
    '2.5 s</td><td>96.0 MiB in 8 parts',
    '1.0 s</td><td>600.0 MiB in one object',
  ])
    assert.ok(page.includes(words), words);
});

test('the busy set of the shared object is not taken for slow drives, and more drives are not advised', () => {
  const report = reportOf(measurement((id) => ({ usage: { drives: driveTaking(id === 0 ? 12 : 0.1) } }), { workload: 'shared' }));
  assert.deepEqual([report.slowest.drives, report.rows[0]?.limit.resource], [[], 'drives']);
  assert.match(report.rows[0]?.limit.advice ?? '', /faster drives, or split the object/);
});

test('the sweep finds the highest rate within the target of any queue, in few steps', () => {
  for (const capacity of [500, 3000, 40_000, 250_000, 5e6]) {
    const at = (concurrency: number) => {
      const seconds = 1e-4 + concurrency / capacity;
      return { concurrency, objectsPerSecond: concurrency / seconds, requests: 1000, p99Us: 2e6 * seconds, errors: 0 };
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
  [
    'data plane threads',
    on(1, { usage: { threads: threadsBusy({ 0: 0.97 }) } }),
    /n1 core 0 \(97% busy, owns drive 0\)\. The other cores of n1 were 10% busy.*direct transfers.*add drives/,
  ],
  ['data plane threads', on(2, { usage: { threads: threadsBusy({ 5: 0.9 }) } }), /n2 core 5 \(90% busy, owns no drive\).*--concurrency/],
  ['data plane threads', () => ({ usage: { threads: threadsBusy(Array(8).fill(0.95)) } }), /and 28 more.*spec\.io\.cores/],
  ['control plane thread', on(3, { usage: { threads: threadsBusy({}, 0.96) } }), /n3 kept its JavaScript thread 96% busy/],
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

test('a saturated core is also named if another limit comes first', () => {
  const report = reportOf(measurement(on(1, { usage: { nicBytes: 12e9, threads: threadsBusy({ 0: 0.9 }) } })));
  assert.deepEqual(report.rows[0]?.saturatedCores, [{ node: 'n1', core: 0, drives: [0], busyShare: 0.9 }]);
  assert.match(reportText(report), /Busiest core: +n1 core 0 .*Limited by network.*Also saturated in large reads over http: n1 core 0/s);
});

test('a node that does not report its cores is named, and limited by their mean', () => {
  const { nodes, ...shape } = measurement(on(1, { usage: { cpuSeconds: 7.6 } }));
  const mixed: Measurement = {
    ...shape,
    nodes: nodes.map((node) => {
      const { threads: _, ...usage } = node.usage;
      return node.profile.id === 1 ? { ...node, usage } : node;
    }),
  };
  assert.match(reportText(reportOf(mixed)), /n1 kept its 8 data plane threads 95% busy.*can go unnoticed on n1: systems other/s);
});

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

const waiting = (cpuWaitSeconds: number | undefined): ThreadUsage => ({
  controlCpuSeconds: 0,
  cores: [{ cpuSeconds: 0.1, drives: [0], ...(cpuWaitSeconds !== undefined && { cpuWaitSeconds }) }],
});

const slowDriveWithWaits =
  (ownWaitSeconds: number, othersWaitSeconds: number | undefined): Change =>
  (id) =>
    id === 2
      ? { load: { requests: 4 }, usage: { drives: driveTaking(1.6), threads: waiting(ownWaitSeconds) } }
      : { usage: { threads: waiting(othersWaitSeconds) } };

for (const [limit, ownWaitSeconds, othersWaitSeconds] of [
  ['slow node', 0.9, 0.1],
  ['slow drive', 0, 0],
  ['slow drive', 0.6, 0.5],
  ['slow drive', 0.9, undefined],
] as const) {
  test(`a drive is slow in all rows, and its core waits ${ownWaitSeconds} s for a CPU and the others ${othersWaitSeconds}: ${limit}`, () => {
    const change = slowDriveWithWaits(ownWaitSeconds, othersWaitSeconds);
    const { rows } = reportOf(measurement(change, { workload: 'small' }), measurement(change));
    assert.deepEqual(
      rows.map((row) => row.limit.resource),
      [limit, limit],
    );
  });
}

test('a drive that requests avoided is named once, although it is no outlier', () => {
  const slowMembers = [{ node: 2, cause: 'Drive', drive: 0, probeMs: 240, usualMs: 3, witnesses: [0, 1], seconds: 5 }];
  const avoided = measurement((id) => ({ usage: { slowMembers, ...(id === 2 && { drives: [] }) } }));
  const { warnings } = reportOf(measurement(), avoided, avoided);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0] ?? '', /^n2: requests avoided drive 0, because a probe took 240 ms .* by n0 and n1\. .*SMART/);
});
