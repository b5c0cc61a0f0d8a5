/** What `npm run bench` selects, computes and prints, given its measurements. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseBenchArguments } from '../../node/cli/bench-options.ts';
import { parseXml } from '../../node/xml/reader.ts';
import { formatChart } from './chart.ts';
import { type Costs, floorOf } from './floor-model.ts';
import { formatHeadline } from './headline.ts';
import { fillsOf } from './loads.ts';
import type { Figures } from './measure.ts';
import { parseOptions } from './options.ts';
import { formatOtherBuild } from './other-build.ts';
import { selectWorkloads } from './selection.ts';
import { formatSummary, splitRounds, summarize } from './summary.ts';
import { formatHeader, formatMarkdown, formatRow, type Row } from './table.ts';
import type { Workload } from './workloads.ts';

function select(...words: readonly string[]): readonly Workload[] {
  const options = parseOptions(words);
  return selectWorkloads(options, options);
}

const names = (text: string): readonly string[] => select('--only', text).map(({ work }) => work);
const named = (work: string): Workload => select('--only', work)[0] ?? assert.fail(work);
const figures = (processorUs: number): Figures => ({ processorUs, busyUs: processorUs, perSecond: 12_345, p50Us: 310, p99Us: 36_000 });

function row(work: string, oursUs: number, peerUs?: number): Row {
  const floor = { clientUs: 10, peersUs: 2, drivesUs: 3, digestsUs: 5 };
  const peer = peerUs === undefined ? undefined : figures(peerUs);
  return { workload: named(work), ours: figures(oursUs), peer, other: undefined, floor, failures: [] };
}

test('--only prefers a whole name to a part of other names, and refuses what matches nothing', () => {
  assert.deepEqual(names('GET 4 KiB'), ['GET 4 KiB']);
  assert.deepEqual(names('Checkpoint'), ['Checkpoint save', 'Checkpoint restore']);
  assert.equal(names('main').length, 10);
  assert.throws(() => names('GOT'), /--only is 'GOT'/);
  assert.throws(() => select('--seconds', 'long'), /--seconds is 'long'/);
  assert.throws(() => select('--keys', '10'), /--keys is '10'/);
});

test('12 + 4 has eleven loads on eight nodes, with and without TLS', () => {
  const shapes = select('--only', '12 + 4').map(({ setup }) => [setup.nodes, setup.drivesPerNode, setup.data, setup.parity, setup.tls]);
  const counts = Array.from(Map.groupBy(shapes, String), ([shape, rows]) => `${rows.length} of ${shape}`);
  assert.deepEqual(counts, ['11 of 8,2,12,4,false', '11 of 8,2,12,4,true']);
});

test('one node has all the drives', () => {
  const [one] = select('--only', 'GET 4 KiB', '--no-four');
  assert.deepEqual([one?.setup.nodes, one?.setup.drivesPerNode], [1, 4]);
});

test('the load generator accepts every row, and each has its own name', () => {
  const all = select('--only', '', '--no-sha');
  assert.equal(new Set(all.map(({ work }) => work)).size, all.length);
  const context = { environment: { AWS_ENDPOINT_URL: 'http://127.0.0.1:9000' }, randomSeed: 1 };
  for (const workload of all) {
    const operation = /save|restore/.test(workload.operation) ? 'checkpoint' : workload.operation;
    for (const words of [[operation, ...workload.words], ...fillsOf(workload), ...(workload.beside ? [workload.beside] : [])])
      parseBenchArguments(words, context);
  }
});

test('the uncached small objects are ten times the caches', () => {
  const { objects, sizeBytes, setup } = named('GET 128 KiB, uncached');
  assert.ok(objects * sizeBytes >= 10 * (setup.memoryBytes / 5));
});

test('a floor counts the bytes that the shape must move', async () => {
  const costs: Costs = {
    exchangeUs: async (method, sizeBytes) => (sizeBytes === 4096 ? 7 : 16 * (method === 'get' ? 100 : 300)),
    driveUs: async (direction) => (direction === 'read' ? 10 : 20),
    digestUs: async (algorithm) => (algorithm === 'md5' ? 1000 : 500),
  };
  const floor = async (work: string): Promise<readonly number[]> => Object.values(await floorOf(named(work), costs));
  assert.deepEqual(await floor('GET 16 MiB'), [100, 0.5 * 400, 10, 0]);
  assert.deepEqual(await floor('PUT 16 MiB, signed'), [300, 1.5 * 400, 2 * 20, 500]);
  assert.deepEqual(await floor('PUT 16 MiB, without MD5'), [300, 1.5 * 400, 2 * 20, 0]);
  assert.deepEqual(await floor('PUT 16 MiB, unsigned, 8 + 4'), [300, 1.125 * 400, 1.5 * 20, 1000 / 2]);
  assert.deepEqual((await floor('PUT 16 MiB, unsigned, 12 + 4')).map(Math.round), [300, 467, 27, 1000]);
  assert.deepEqual(await floor('GET 4 KiB'), [7, (0.5 * 400) / 256, 0, 0]);
  assert.deepEqual(await floor('Range 4 KiB'), [7, (0.5 * 400) / 256, 10 / 256, 0]);
});

test('a row lines up with the header, and never rounds a ratio up', () => {
  const line = formatRow(row('GET 16 MiB', 1000, 2990), []);
  assert.equal(line.length, formatHeader('main').length);
  const speed = ['12,345 MiB/s', '310 us', '36.0 ms'];
  assert.deepEqual(line.split(/ {2,}/), ['GET 16 MiB', '8', 'MiB', '1.00 ms', '2.99 ms', '2.9 x', '20.0 us', ...speed, ...speed]);
  assert.match(formatRow(row('GET 4 KiB', 100, 3000), []), / 30\.0 x /);
});

test('Markdown has a table for each part of the run, with comparisons and failures below it', () => {
  const failed = { ...row('LIST of 1,000 keys', 2000), failures: ['MinIO: too\nslow'] };
  const text = formatMarkdown([row('GET 4 KiB', 100, 3000), failed, row('LIST behind 20,000 deleted keys', 5000)], 'A machine.');
  assert.deepEqual(text.match(/^(###|-) .*/gm), [
    '### Other clients',
    '### Further workloads',
    '- LIST of 1,000 keys: failed: MinIO: too slow',
    '- LIST behind 20,000 deleted keys: 2.50 x the CPU time of LIST of 1,000 keys',
    '### Floors',
  ]);
  assert.ok(
    text.includes('\n| LIST of 1,000 keys | 4 | request | 2.00 ms | - | - | 20.0 us | 12,345/s | 310 us | 36.0 ms | - | - | - |\n'),
  );
  assert.ok(text.includes('\n| GET 4 KiB | request | 10.0 us | 2.00 us | 3.00 us | 5.00 us | 20.0 us | 5.0 x | 150.0 x |\n'));
});

test('the cache table runs by default and alone, and measures each base before the rows that refer to it', () => {
  const rows = select('--only', 'cache');
  assert.deepEqual(
    rows,
    select().filter(({ table }) => table === 'cache'),
  );
  for (const [index, { relativeTo, operation, words }] of rows.entries()) {
    assert.ok(relativeTo === undefined || rows.slice(0, index).some(({ work }) => work === relativeTo), String(relativeTo));
    if (operation === 'put') assert.ok(words.includes('unsigned'));
  }
});

const note = (work: string, changed: Partial<Figures>): string => {
  const base = row(named(work).relativeTo ?? '', 300);
  return formatRow({ ...row(work, 300), ours: { ...figures(300), ...changed } }, [base]).split('\n')[1] ?? '';
};

test('a row is compared with its base by the figure that it names', () => {
  assert.match(note('PUT 2 MiB, unsigned, cache', { processorUs: 100 }), /0.33 x the CPU time of .*durable/);
  assert.match(note('exists of 8,192 keys, user', { perSecond: 20 * 12_345 }), /20.00 x the throughput of HEAD/);
  assert.match(note('PUT 4 KiB, beside cache writes', { p99Us: 108_000 }), /3.00 x the p99 of PUT 4 KiB, durable/);
});

test('the chart is well-formed, and its bars are on one scale across the tables', () => {
  const rows = [row('Read', 100, 300), row('Write', 100), row('GET 4 KiB', 100, 3000), row('GET 16 MiB, TLS', 100, 150)];
  const svg = formatChart(summarize(rows), 'R&D <machine>');
  const labels = parseXml(Buffer.from(svg)).texts('text');
  assert.ok(labels.includes('R&D <machine>'));
  assert.deepEqual(
    labels.filter((label) => /client|\d x$/.test(label)),
    ['2 + 2: Python client, read', '3.0 x', '2 + 2, TLS: Other clients, GET', '1.5 x'],
  );
  const [first, second] = Array.from(svg.matchAll(/width="(\d+)" height="14"/g), ([, width]) => Number(width));
  assert.equal(first, 2 * (second ?? 0));
});

test('--headline has eight loads on each of three clusters, in one run of three rounds without floors', () => {
  const shapes = select('--headline').map(({ setup }) => String([setup.nodes, setup.data, setup.parity, setup.tls]));
  assert.deepEqual(
    shapes,
    ['8,12,4,true', '8,12,4,false', '4,2,2,false'].flatMap((shape) => Array.from({ length: 8 }, () => shape)),
  );
  assert.equal(select('--headline', '--only', 'TLS').length, 8);
  const settings = [[], ['--headline'], ['--headline', '--runs', '5', '--rounds', '2', '--floors']].map(parseOptions);
  assert.deepEqual(
    settings.map(({ runs, rounds, floors }) => String([runs, rounds.main, floors])),
    ['1,3,true', '1,3,false', '5,2,true'],
  );
  assert.throws(() => select('--runs', '0'), /--runs is '0'/);
});

const summaryLines = (...rows: readonly Row[]): readonly string[] => formatSummary(summarize(rows)).split('\n').slice(2);

function pythonRead(oursUs: number, peerUs: number): Row {
  return { ...row('Read', oursUs), ours: { ...figures(oursUs), clientUs: 100 }, peer: { ...figures(peerUs), clientUs: 50 } };
}

test('a summary has the median and range of the ratios within each run, rounded down', () => {
  assert.deepEqual(summaryLines(pythonRead(100, 499), row('GET 4 KiB', 100), pythonRead(200, 400), pythonRead(300, 900)), [
    '| Read | 3.0 x (2.0 to 4.9) | 2.3 x (1.5 to 2.7) | MiB | 200 us | 499 us | 3 |',
    '| GET 4 KiB | - | - | request | 100 us | - | 1 |',
  ]);
});

test('a summary counts only the runs in which a row did not fail', () => {
  const failed = { ...row('GET 4 KiB', 900), failures: ['MinIO: too slow'] };
  assert.deepEqual(summaryLines(failed, row('GET 4 KiB', 100, 300)), ['| GET 4 KiB | 3.0 x | - | request | 100 us | 300 us | 1 |']);
  assert.deepEqual(summaryLines(failed), ['| GET 4 KiB | - | - | request | - | - | 0 |']);
});

test('the chart draws the range on the scale of the median, and says how many runs it has', () => {
  const svg = formatChart(summarize([100, 400, 200].map((peerUs) => row('Read, 12 + 4, TLS', 100, peerUs))), 'A machine');
  assert.match(svg, /12 \+ 4, TLS: Python client, read.*2\.0 x \(1\.0 to 4\.0\).*Range of 3 runs/s);
  assert.match(svg, /<rect x="270" y="70" width="170".*\n<path d="M355 73v8m0 -4h255/);
});

test('the headline has objects of 1 GiB for the Python client, and thousands of small requests in a round', () => {
  const large = select('--headline').filter(({ client, unit }) => client === 'python' && unit === 'MiB');
  assert.deepEqual([large.length, [...new Set(large.map(({ sizeBytes }) => sizeBytes))]], [6, [1024 ** 3]]);
  const minimums = [['--headline'], ['--quick'], ['--requests', '5']].map((words) => parseOptions(words).minRequests);
  assert.deepEqual(minimums, [2000, 0, 5]);
});

test('the headline has a column for each cluster, and a table only for the loads that have its figure', () => {
  const rows = [pythonRead(100, 400), row('Range 4 KiB, 12 + 4, TLS', 200, 5000), row('Read 4 KiB in batches, 12 + 4', 50)];
  assert.deepEqual(formatHeadline(summarize(rows)).match(/^\| \w.*/gm), [
    '| Ratio to MinIO | 12 + 4 with TLS | 12 + 4 | 2 + 2 |',
    '| Python client, read | - | - | 4.0 x |',
    '| Range of 4 KiB | 25.0 x | - | - |',
    "| With the client's CPU time | 12 + 4 with TLS | 12 + 4 | 2 + 2 |",
    '| Python client, read | - | - | 2.2 x |',
    "| Server CPU time (MinIO's) | 12 + 4 with TLS | 12 + 4 | 2 + 2 |",
    '| Python client, read | - | - | 100 us/MiB (400 us) |',
    '| Python client, 4 KiB in batches | - | 50.0 us | - |',
    '| Range of 4 KiB | 200 us (5.00 ms) | - | - |',
  ]);
});

test('a summary of rounds has the ratio within each round', () => {
  const rounds = [pythonRead(100, 499), pythonRead(200, 400), pythonRead(300, 900)];
  const summaries = summarize(splitRounds([{ ...row('Read', 1), rounds }]));
  assert.match(formatSummary(summaries, 'rounds'), /Rounds \|\n.*\n\| Read \| 3\.0 x \(2\.0 to 4\.9\) .* 3 \|$/);
  assert.match(formatChart(summaries, 'A machine', 'rounds'), /Range of 3 rounds/);
});

function compared(oursUs: readonly number[], otherUs: readonly number[]): Row {
  const rounds = oursUs.map((us, round) => ({ ours: figures(us), peer: undefined, other: figures(otherUs[round] ?? 0) }));
  return { ...row('Range 4 KiB', 1), rounds };
}

test('another build is compared round by round, over all runs', () => {
  const lines = formatOtherBuild([compared([100, 200], [400, 250]), row('GET 4 KiB', 1), compared([300], [1000])]).split('\n');
  assert.deepEqual(lines.slice(2), ['| Range 4 KiB | 0.30 x (0.25 to 0.80) | - | 1.00 x | request | 200 us | 400 us | 3 |']);
  assert.equal(formatOtherBuild([row('GET 4 KiB', 1)]), '');
  assert.throws(() => select('--addon-python', '.'), /--addon-python needs --addon/);
});
