/** `npm run bench:latency`: the tail latency of small GETs on a quiet store and beside bulk work. See `--help`. */
import { spawnSync } from 'node:child_process';
import { accessSync, constants, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { BenchFigures } from '../../node/engine/bench.ts';
import { formatLatency } from '../../node/text/duration.ts';
import { messageOf } from '../../node/text/message-of.ts';
import { numberOption } from '../../node/text/option-values.ts';
import { clusterConfigs } from '../node/engine/node-process.ts';
import { testEnvironment } from '../runner/isolation.ts';
import { Cluster, DRIVE_BYTES } from './latency-cluster.ts';
import { KIB, MIB, wordsOf } from './loads.ts';
import { fill, GENERATOR, generate, IDLE_PRIORITY, OVERRUN_SECONDS, runClient, type Store, settle } from './measure.ts';
import { median } from './median.ts';
import { enterNetworkNamespace } from './network.ts';
import { type Child, cancellation, exitCodeOf, pause, startPinned } from './processes.ts';
import { CLIENT_PROCESSOR } from './processor-time.ts';
import { OPENLAKE } from './side.ts';

const HELP = `Usage: npm run bench:latency -- [OPTIONS]

Measures the latency of cached 4 KiB GETs (8 connections, 2 + 2): on a quiet store, beside 16 MiB GETs, beside 16 MiB PUTs
(4 connections each), beside 2 MiB PUTs that evict from a cache bucket, while the cleaner compacts the log, while a blank drive
heals, and while half of the objects move to an added pool, which doubles the nodes on the CPU. Figures are medians of rounds of 1.5 s.
A round counts only if the nodes' metrics show that the background work advanced during it and after it. A row beside 16 MiB
requests fails if their generator ends, or if a node responds with a 5xx status.

The nodes share one CPU, and the clients have another, where the small load has priority (real-time priority as root, without which
the clients' scheduling adds to the tail). With one node, the data plane decides the tail, as on a core of its own. With four nodes,
the kernel's time slices add to it. The columns with x are ratios to the quiet row. Other processes on the machine raise its p99.9,
and so flatter the ratios.

  --nodes N     1 (with four drives) or 4 (with one drive each); repeatable (default: both)
  --only NAME   get, put, cache, cleaner, heal or move, in addition to the quiet row; repeatable (default: all)
  --rounds N    most rounds per row (default: 3)
  --addon FILE  run another build of native/openlake.node in the nodes

Drives are directories in $TMPDIR, which needs 8 GiB. Exit codes: 0 success, 1 a row failed, 2 usage error.`;

const ROUND_MS = 1500;
/** Fewer requests leave too few above the 99.9th percentile. */
const MIN_SAMPLES = 2000;
/** How long background work has after a round to show that it continues. */
const AFTER_ROUND_MS = 1500;
const POLL_MS = 50;
const FILL_SECONDS = 120;

const SMALL = wordsOf({ prefix: 'small/', sizeBytes: 4 * KIB, concurrency: 8, objects: 1000 });
const large = (prefix: string, objects: number) => [
  ...wordsOf({ prefix, sizeBytes: 16 * MIB, concurrency: 4, objects }),
  '--payload',
  'unsigned',
];
const LARGE = large('large/', 32);
/** Their shards are stored in the log. They keep the cleaner, the healer and the mover busy for several rounds. */
const LOGGED = { prefix: 'logged/', sizeBytes: 32 * KIB, concurrency: 64, objects: 24_000 };

type Background = {
  readonly title: string;
  /** Counts the bytes of the work. */
  readonly series: RegExp;
  readonly verb: string;
  /** Starts work that the nodes continue by themselves. */
  readonly trigger?: (cluster: Cluster) => Promise<void>;
  /** The arguments of a generator that runs throughout the row. */
  readonly load?: readonly string[];
};

function generatorCommand(store: Store, words: readonly string[]): readonly string[] {
  return [process.execPath, GENERATOR, ...words, '--keep', '--json', ...store.endpoints.flatMap((endpoint) => ['--endpoint', endpoint])];
}

function startLargeLoad(cluster: Cluster, words: readonly string[]): Child {
  const command = [...IDLE_PRIORITY, ...generatorCommand(cluster, [...words, '--duration', '60m'])];
  return startPinned(CLIENT_PROCESSOR, command, { ...testEnvironment(process.env), ...cluster.env });
}

const DRIVE_WRITES = /^openlake_drive_transfer_bytes_total\{.*direction="write"/;

const BACKGROUNDS: Readonly<Record<string, Background>> = {
  get: {
    title: 'beside 16 MiB GETs',
    series: /^openlake_drive_transfer_bytes_total\{.*direction="read"/,
    verb: 'read from drives',
    load: ['get', '--prepared', ...LARGE],
  },
  put: {
    title: 'beside 16 MiB PUTs',
    series: DRIVE_WRITES,
    verb: 'written to drives',
    load: ['put', ...large('uploads/', 8)],
  },
  cache: {
    title: 'beside cache writes',
    series: /^openlake_cache_written_bytes_total\{/,
    verb: 'cached',
    trigger: async (cluster) => {
      await runClient(
        cluster,
        [process.execPath, OPENLAKE, 'bucket', 'cache', '--cache', '128MiB', '--endpoint', cluster.endpoints[0] ?? ''],
        FILL_SECONDS,
      );
    },
    load: [
      'put',
      '--bucket',
      'cache',
      '--payload',
      'unsigned',
      ...wordsOf({ prefix: '2m/', sizeBytes: 2 * MIB, concurrency: 4, objects: 1_000_000 }),
    ],
  },
  cleaner: {
    title: 'while the cleaner runs',
    series: /^openlake_drive_operations_total\{.*kind="compacted_bytes"/,
    verb: 'copied',
    trigger: async (cluster) => {
      // Overwrites a third of the objects with one byte, faster than the cleaner can follow.
      const overwrite = ['put', '--keep', ...wordsOf({ ...LOGGED, sizeBytes: 1 }), '--count', String(LOGGED.objects * 0.4)];
      await generate(cluster, overwrite, FILL_SECONDS);
    },
  },
  heal: {
    title: 'while a drive heals',
    series: /^openlake_heal_bytes_total\{/,
    verb: 'healed',
    trigger: (cluster) => cluster.replaceDrive(),
  },
  // Last, because the added nodes stay.
  move: {
    title: 'while objects move',
    // The metric of moved bytes advances only at the end of a range, which may outlast a round.
    series: DRIVE_WRITES,
    verb: 'written to drives',
    trigger: (cluster) => cluster.addPool(),
  },
};

/** Even an idle-priority task can keep its CPU until the next tick, which would add 4 ms to the small load's tail. */
const REAL_TIME = spawnSync('chrt', ['--fifo', '1', 'true']).status === 0 ? ['chrt', '--fifo', '1'] : [];

async function smallGets(cluster: Cluster, durationMs: number): Promise<BenchFigures> {
  const command = generatorCommand(cluster, ['get', '--prepared', ...SMALL, '--duration', `${durationMs}ms`]);
  const report = JSON.parse(await runClient(cluster, [...REAL_TIME, ...command], OVERRUN_SECONDS)) as {
    readonly operations: readonly BenchFigures[];
  };
  const figures = report.operations.find(({ name }) => name === 'get');
  if (figures === undefined) throw new Error('no GET completed');
  return figures;
}

type Round = BenchFigures & { readonly backgroundMibPerSecond: number };

async function quietRounds(cluster: Cluster, count: number): Promise<readonly Round[]> {
  const rounds: Round[] = [];
  while (rounds.length < count) rounds.push({ ...(await smallGets(cluster, ROUND_MS)), backgroundMibPerSecond: 0 });
  return rounds;
}

/** Reads metrics only between rounds, because rendering them takes milliseconds of the nodes' CPU. */
async function roundsWhileAdvancing(cluster: Cluster, series: RegExp, count: number): Promise<readonly Round[]> {
  // Refills the caches, which a restart or another data set has emptied.
  await smallGets(cluster, 500);
  const startBytes = await cluster.metric(series);
  const continues = async (bytes: number, limitMs: number): Promise<boolean> => {
    for (const endMs = performance.now() + limitMs; performance.now() < endMs; await pause(POLL_MS)) {
      if ((await cluster.metric(series)) > bytes) return true;
    }
    return false;
  };
  if (!(await continues(startBytes, 20_000))) throw new Error(`no metric that matches ${series.source} advanced within 20 s`);
  const rounds: Round[] = [];
  while (rounds.length < count) {
    const [beforeBytes, beforeMs] = [await cluster.metric(series), performance.now()];
    const figures = await smallGets(cluster, ROUND_MS);
    const [afterBytes, afterMs] = [await cluster.metric(series), performance.now()];
    if (afterBytes === beforeBytes || !(await continues(afterBytes, AFTER_ROUND_MS))) break;
    rounds.push({ ...figures, backgroundMibPerSecond: (afterBytes - beforeBytes) / MIB / ((afterMs - beforeMs) / 1000) });
  }
  if (rounds.length === 0) throw new Error('the background work did not last for one round');
  return rounds;
}

const SERVER_ERRORS = /^openlake_s3_request_errors_total\{/;

/** Throws if the generator has ended or requests have failed: the rounds then ran beside a lighter load than their title says. */
async function checkLargeLoad(cluster: Cluster, generator: Child, errorsBefore: number): Promise<void> {
  if (generator.hasEnded()) {
    const code = await generator.ended;
    throw new Error(`the bulk generator exited with ${code ?? 'a signal'} ${generator.output.stderr}${generator.output.stdout}`.trim());
  }
  // The generator reports failed requests only when it ends.
  const errors = (await cluster.metric(SERVER_ERRORS)) - errorsBefore;
  if (errors > 0) throw new Error(`${errors} requests failed with a 5xx status`);
}

async function roundsBeside(cluster: Cluster, { trigger, load, series }: Background, count: number): Promise<readonly Round[]> {
  await trigger?.(cluster);
  if (load === undefined) return await roundsWhileAdvancing(cluster, series, count);
  const errorsBefore = await cluster.metric(SERVER_ERRORS);
  await using generator = startLargeLoad(cluster, load);
  try {
    return await roundsWhileAdvancing(cluster, series, count);
  } finally {
    // Also after an error, which it may explain.
    await checkLargeLoad(cluster, generator, errorsBefore);
  }
}

function medianOf(rounds: readonly Round[], figure: Exclude<keyof Round, 'name'>): number {
  return median(rounds.map((round) => round[figure]));
}

function formatLine(title: string, cells: readonly string[], background: string): string {
  return `${title.padEnd(24)}${cells.map((cell) => cell.padStart(10)).join('')}  ${background}`.trimEnd();
}

function formatRow(rounds: readonly Round[], quiet: readonly Round[], background?: Background): string {
  const samples = medianOf(rounds, 'count');
  const cells = [
    String(rounds.length),
    ((samples * 1000) / ROUND_MS).toFixed(0),
    ...(['p50Us', 'p99Us', 'p999Us'] as const).map((figure) => formatLatency(medianOf(rounds, figure))),
    ...(['p99Us', 'p999Us'] as const).map((figure) => (medianOf(rounds, figure) / medianOf(quiet, figure)).toFixed(1)),
  ];
  const work = background && `${medianOf(rounds, 'backgroundMibPerSecond').toFixed(0)} MiB/s ${background.verb}`;
  const warning = samples < MIN_SAMPLES ? ` (p99.9 of only ${Math.round(samples)} requests)` : '';
  return formatLine(background?.title ?? 'quiet', cells, `${work ?? ''}${warning}`);
}

type Options = {
  readonly shapes: readonly number[];
  readonly backgrounds: readonly Background[];
  readonly rounds: number;
  readonly addon: string | undefined;
};

/** Returns whether every row was measured. */
async function measureShape(nodes: number, { backgrounds, rounds, addon }: Options): Promise<boolean> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'openlake-latency-'));
  const configs = await clusterConfigs(folder.path, { nodes, drivesPerNode: 4 / nodes, capacityBytes: DRIVE_BYTES });
  await using cluster = new Cluster(folder.path, configs, addon);
  await cluster.ready();
  await cluster.redundant();
  for (const words of [LARGE, wordsOf(LOGGED), SMALL]) {
    await fill(cluster, ['prepare', '--keep', '--retries', '10', ...words], FILL_SECONDS);
  }
  const title = nodes === 1 ? 'One node, four drives' : 'Four nodes on one CPU';
  console.log(`\n${formatLine(title, ['rounds', 'GETs/s', 'p50', 'p99', 'p99.9', 'p99 x', 'p99.9 x'], 'background')}`);
  const quiet = await quietRounds(cluster, rounds);
  console.log(formatRow(quiet, quiet));
  let isComplete = true;
  for (const background of backgrounds) {
    try {
      await settle(cluster, 10_000);
      console.log(formatRow(await roundsBeside(cluster, background, rounds), quiet, background));
    } catch (error) {
      cancellation.signal.throwIfAborted();
      console.log(formatLine(background.title, [], `failed: ${messageOf(error)}`));
      isComplete = false;
    }
  }
  return isComplete;
}

/** The chosen values of an option in the order of `all`, or all if none was chosen. */
function choose(option: string, chosen: readonly string[] | undefined, all: readonly string[]): readonly string[] {
  const unknown = chosen?.find((name) => !all.includes(name));
  if (unknown !== undefined) throw new Error(`${option} is '${unknown}': expected one of ${all.join(', ')}`);
  return all.filter((name) => chosen?.includes(name) ?? true);
}

/** Returns undefined for `--help`. Throws an Error that names the invalid option. */
function parseOptions(): Options | undefined {
  const list = { type: 'string', multiple: true } as const;
  const { values } = parseArgs({
    options: { help: { type: 'boolean', short: 'h' }, nodes: list, only: list, rounds: { type: 'string' }, addon: { type: 'string' } },
  });
  if (values.help === true) return undefined;
  const names = Object.keys(BACKGROUNDS);
  try {
    if (values.addon !== undefined) accessSync(values.addon, constants.R_OK);
  } catch (error) {
    throw new Error(`--addon is '${values.addon}': expected a readable file`, { cause: error });
  }
  return {
    shapes: choose('--nodes', values.nodes, ['1', '4']).map(Number),
    backgrounds: choose('--only', values.only, names).flatMap((name) => BACKGROUNDS[name] ?? []),
    rounds: numberOption('--rounds', values.rounds ?? '3', 1),
    addon: values.addon && resolve(values.addon),
  };
}

function say(text: string): void {
  console.error(`bench:latency: ${text}`);
}

async function main(): Promise<number> {
  let options: Options | undefined;
  try {
    options = parseOptions();
  } catch (error) {
    say(`${messageOf(error)}\nTry 'npm run bench:latency -- --help'.`);
    return 2;
  }
  if (options === undefined) {
    console.log(HELP);
    return 0;
  }
  // Without a namespace, the nodes still listen only on loopback.
  enterNetworkNamespace();
  return await exitCodeOf(say, async () => {
    let isComplete = true;
    for (const nodes of options.shapes) isComplete = (await measureShape(nodes, options)) && isComplete;
    say(`finished in ${Math.round(performance.now() / 1000)} s`);
    return isComplete;
  });
}

process.exitCode = await main();
