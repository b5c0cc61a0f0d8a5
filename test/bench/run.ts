/** `npm run bench`: compares OpenLake with MinIO, prints each row when it is measured, and cleans up however it ends. See `--help`. */
import { accessSync, constants, existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { cpus, release, tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../node/text/message-of.ts';
import { sdkClient } from '../provision/bench-client.mjs';
import { isPeerInstalled, MINIO_VERSION } from '../provision/bench-peer.mjs';
import { formatChart, isCharted } from './chart.ts';
import { formatHeadline } from './headline.ts';
import { enterNetworkNamespace } from './network.ts';
import { HELP, type Options, parseOptions } from './options.ts';
import { formatOtherBuild } from './other-build.ts';
import { cancellation, exitCodeOf, SIGNAL_EXIT_BASE } from './processes.ts';
import { selectWorkloads } from './selection.ts';
import { formatSummary, splitRounds, summarize } from './summary.ts';
import { formatHeader, formatMarkdown, formatRow, type Row } from './table.ts';
import { hasShortRounds, type Workload } from './workloads.ts';

/** The part of the time limit that is reserved for stopping the servers and removing their drives. */
const CLEANUP_SHARE = 0.05;

function say(text: string): void {
  console.error(`bench: ${text}`);
}

/** Fails now, rather than after the measurements. */
function checkFiles({ addon, addonPython, chart, markdown }: Options): void {
  if (addonPython !== undefined && !existsSync(join(addonPython, 'openlake'))) {
    throw new Error(`--addon-python is '${addonPython}': expected a directory that contains the package openlake`);
  }
  for (const [option, file] of Object.entries({ addon, chart, markdown })) {
    if (file === undefined) continue;
    try {
      if (option === 'addon') accessSync(file, constants.R_OK);
      else accessSync(dirname(file), constants.W_OK);
    } catch (error) {
      const expected = option === 'addon' ? 'a readable file' : 'a file in a writable directory';
      throw new Error(`--${option} is '${file}': expected ${expected}`, { cause: error });
    }
  }
}

function report(options: Options, runs: readonly (readonly Row[])[], cutOff: readonly string[]): void {
  const rows = runs.flat();
  const samples = options.headline ? 'rounds' : 'runs';
  const summaries = summarize(samples === 'rounds' ? splitRounds(rows) : rows);
  const { seconds, minRequests, rounds, keys, peerKeys } = options;
  const shape = options.oneNode ? 'One server with four drives' : 'Four servers with one drive each';
  const machine = `over loopback, on one CPU of ${cpus()[0]?.model.trim() ?? 'an unknown model'}`;
  const versions = `Linux ${release()}${options.peer ? `, MinIO ${MINIO_VERSION}` : ''}`;
  const shortRounds = rows.some(({ workload }) => hasShortRounds(workload))
    ? ' Those of the tables protection, cache and linked are half as long.'
    : '';
  const eightServers = rows.some(({ workload }) => workload.setup.nodes === 8) ? ' 12 + 4 has eight servers with two drives each.' : '';
  const method = options.headline
    ? `Medians and ranges of ${rounds.main * options.runs} rounds of ${seconds} s on warm servers. Read and Write are the Python client's.`
    : `Medians of rounds of ${seconds} s: ${rounds.main} in the tables client, main and production, otherwise ${rounds.others}.${shortRounds}`;
  const hasMinimum = minRequests > 0 && sdkClient !== undefined && rows.some(({ workload }) => workload.client === 'sdk');
  const requests = hasMinimum ? ` Rounds of the Go SDK last for at least ${minRequests} requests.` : '';
  const conditions = `${shape}, 2 + 2, ${machine}.${eightServers} ${versions}.\n${method}${requests}`;
  const otherBuild = formatOtherBuild(rows);
  const tables = [options.headline ? formatHeadline(summaries) : '', formatSummary(summaries, samples), otherBuild];
  const summary = `${[conditions, ...tables.filter((table) => table !== '')].join('\n\n')}\n`;
  const hasSummary = options.runs > 1 || options.headline || otherBuild !== '';
  if (options.json)
    console.log(JSON.stringify({ conditions, seconds, minRequests, rounds, keys, peerKeys, rows, summaries, cutOff }, null, 2));
  else if (hasSummary) console.log(`\n${summary}`);
  if (options.markdown !== undefined) {
    const each = runs.map((own, index) => formatMarkdown(own, `## Run ${index + 1}`));
    writeFileSync(options.markdown, hasSummary ? [summary, ...each].join('\n') : formatMarkdown(rows, conditions));
  }
  if (options.chart === undefined) return;
  if (!summaries.some(isCharted)) {
    throw new Error(`${options.chart} was not written: none of its rows has a ratio to MinIO`);
  }
  const servers = options.oneNode ? 'One server' : 'Eight servers for 12 + 4, four for 2 + 2';
  writeFileSync(options.chart, formatChart(summaries, `${servers}, ${machine}`, samples));
}

/** Returns the exit code. */
async function run(options: Options, selected: readonly Workload[]): Promise<number> {
  const late = new Error(`reached the time limit of ${options.minutes} minutes (--minutes)`);
  setTimeout(() => cancellation.abort(late), options.minutes * 60_000 * (1 - CLEANUP_SHARE)).unref();
  const print = options.json ? console.error : console.log;
  const runs: Row[][] = [];
  const code = await exitCodeOf(say, async () => {
    // Loaded only now, because it is slow to load and this process has replaced itself once.
    const { compare } = await import('./compare.ts');
    while (runs.length < options.runs) {
      const rows: Row[] = [];
      runs.push(rows);
      if (options.runs > 1) print(`\nRun ${runs.length} of ${options.runs}, after ${Math.round(performance.now() / 1000)} s`);
      using folder = mkdtempDisposableSync(join(tmpdir(), 'openlake-bench-'));
      for await (const row of compare({ options, folder: folder.path, say }, selected)) {
        if (rows.at(-1)?.workload.table !== row.workload.table) print(`\n${formatHeader(row.workload.table)}`);
        rows.push(row);
        print(formatRow(row, rows));
      }
    }
    return true;
  });
  // After an error or the time limit, the rows measured so far are still reported.
  if (code > SIGNAL_EXIT_BASE) return code;
  const rows = runs.flat();
  const planned = Array.from({ length: options.runs }, (_, index) =>
    selected.map(({ work }) => (options.runs > 1 ? `${work} (run ${index + 1})` : work)),
  );
  const cutOff = planned.flat().slice(rows.length);
  if (cutOff.length > 0) say(`not measured: ${cutOff.join('; ')}`);
  report(options, runs, cutOff);
  say(`finished in ${Math.round(performance.now() / 1000)} s`);
  return cutOff.length === 0 && rows.every(({ failures }) => failures.length === 0) ? 0 : 1;
}

async function main(): Promise<number> {
  let options: Options;
  let selected: readonly Workload[];
  try {
    options = parseOptions(process.argv.slice(2));
    selected = selectWorkloads(options, options);
    checkFiles(options);
  } catch (error) {
    say(`${messageOf(error)}\nTry 'npm run bench -- --help'.`);
    return 2;
  }
  if (options.help || options.list) {
    console.log(options.help ? HELP : selected.map(({ table, work }) => `${table.padEnd(12)}${work}`).join('\n'));
    return 0;
  }
  const noNamespace = enterNetworkNamespace();
  const notInstalled = isPeerInstalled() ? undefined : "it is not installed: run 'node test/provision/provision.mjs minio'";
  const noPeer = notInstalled ?? (noNamespace && `it needs a network namespace: ${noNamespace}`);
  if (options.peer && noPeer !== undefined) say(`skipping MinIO, because ${noPeer}`);
  if (sdkClient === undefined)
    say('small requests come in bursts from `openlake bench`, which flatters the ratios: the other client needs Go');
  const runnable = selected.filter(
    ({ client, linked }) => notInstalled === undefined || !(client === 's5cmd' || (linked && 'tool' in linked)),
  );
  if (runnable.length < selected.length) say(`skipping s5cmd, because ${notInstalled}`);
  return await run({ ...options, peer: options.peer && noPeer === undefined, addon: options.addon && resolve(options.addon) }, runnable);
}

try {
  process.exitCode = await main();
} catch (error) {
  say(messageOf(error));
  process.exitCode = 1;
}
