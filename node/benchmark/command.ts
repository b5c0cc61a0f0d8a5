/** What `openlake bench cluster` and `kubectl openlake bench` do once they can reach the nodes: run, show progress, write the report. */
import { randomBytes } from 'node:crypto';
import { accessSync, constants, mkdirSync, rmdirSync, statSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { count } from '../text/count.ts';
import { printable } from '../text/escape.ts';
import { messageOf } from '../text/message-of.ts';
import { bucketOf } from './contract.ts';
import type { Platform } from './limits.ts';
import { totalsOf } from './measurement.ts';
import { type Channel, type Clock, findMembers } from './members.ts';
import type { BenchmarkOptions } from './options.ts';
import { BenchmarkError, planBenchmark } from './plan.ts';
import { assess, clusterWarnings, type Report } from './report/assess.ts';
import { reportPage } from './report/page.ts';
import { reportText } from './report/text.ts';
import { describeTail, formatSpeed, titleOf } from './report/wording.ts';
import { Run } from './run.ts';
import { measureWorkloads, type Progress } from './workloads.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
/** One Ctrl-C arrives twice: from the terminal, and from the `openlake` command. */
const SAME_SIGNAL_MS = 1000;
const ERASE_LINE = '\r\x1b[K';

export type Site = { readonly platform: Platform; readonly channels: readonly Channel[]; readonly clock: Clock };

function say(line: string): void {
  process.stderr.write(`${process.stderr.isTTY ? ERASE_LINE : ''}${printable(line)}\n`);
}

/** A line for each step. On a terminal, the last one changes while its step runs. */
function showProgress(): Progress {
  let shown = '';
  return {
    update: (title, detail) => {
      if (process.stderr.isTTY) process.stderr.write(`${ERASE_LINE}${`${title}: ${detail}`.slice(0, (process.stderr.columns || 80) - 1)}`);
      else if (title !== shown) say(`${title} ...`);
      shown = title;
    },
    measured: (measurement) => {
      const totals = totalsOf(measurement);
      say(
        `${titleOf(totals)}, ${totals.concurrency} in flight on each node: ${formatSpeed(totals.workload, totals)}, ${describeTail(totals)}`,
      );
    },
  };
}

/** Returns whether it is new. The option `recursive` loops forever where a filesystem refuses with ENOENT, as /proc does. */
function makeFolder(folder: string): boolean {
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true) return false;
  makeFolder(path.dirname(folder));
  mkdirSync(folder);
  return true;
}

/** Before the run, so that its results are not lost. Returns a function that removes the directory if it is new. */
function prepareFolder(folder: string): () => void {
  try {
    const isNew = makeFolder(path.resolve(folder));
    accessSync(folder, constants.W_OK);
    return () => (isNew ? rmdirSync(folder) : undefined);
  } catch (error) {
    throw new BenchmarkError(`cannot write the report to ${folder}: ${messageOf(error)}. Choose a writable directory with --output`);
  }
}

/** The first signal aborts `interrupted`, and a later one resolves `abandoned`. */
function watchSignals(
  clock: Clock,
): Disposable & { interrupted: AbortSignal; abandoned: Promise<void>; exitCode: () => number | undefined } {
  const [interruption, abandoned] = [new AbortController(), Promise.withResolvers<void>()];
  let first: { readonly atMs: number; readonly exitCode: number } | undefined;
  const onSignal = (signal: (typeof SIGNALS)[number]): void => {
    first ??= { atMs: clock.nowMs(), exitCode: 128 + os.constants.signals[signal] };
    if (clock.nowMs() - first.atMs > SAME_SIGNAL_MS) abandoned.resolve();
    interruption.abort(new BenchmarkError(`received ${signal}`));
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return {
    interrupted: interruption.signal,
    abandoned: abandoned.promise,
    exitCode: () => first?.exitCode,
    [Symbol.dispose]: () => {
      for (const signal of SIGNALS) process.off(signal, onSignal);
    },
  };
}

async function publish(report: Report, { folder, json }: { readonly folder: string; readonly json: boolean }): Promise<void> {
  const text = JSON.stringify(report, null, 2);
  // A pipe takes only so much at once, and the process exits soon after.
  await new Promise((resolve) => process.stdout.write(`${printable(json ? text : `\n${reportText(report)}\n`)}\n`, resolve));
  // A refused run with the same directory may have removed it.
  mkdirSync(folder, { recursive: true });
  writeFileSync(path.join(folder, 'report.json'), `${text}\n`);
  writeFileSync(path.join(folder, 'report.html'), reportPage(report));
  say(`Wrote ${path.join(folder, 'report.html')} and report.json`);
}

/** Returns the exit code. Throws BenchmarkError for what the user can fix. */
export async function benchmarkCluster({ platform, channels, clock }: Site, options: BenchmarkOptions): Promise<number> {
  // After SIGHUP the terminal is gone, and the cleanup must still run.
  process.stderr.on('error', () => undefined);
  const startedMs = clock.nowMs();
  const { members, absent } = await findMembers(channels, clock);
  const profiles = members.map(({ profile }) => profile);
  const plan = planBenchmark(options, profiles);
  const folder = options.output ?? `openlake-bench-${new Date(startedMs).toISOString().slice(0, 19).replace(/[-:]/g, '')}`;
  const removeFolder = prepareFolder(folder);
  const id = randomBytes(6).toString('hex');
  const signals = watchSignals(clock);
  const run = new Run(members, { id, clock, interrupted: signals.interrupted });
  let report: Report | undefined;
  let problem: string | undefined;
  try {
    await run.open();
    say(`Measuring ${count(members.length, 'node')} in bucket ${bucketOf(id)}. Other clients are slower meanwhile; Ctrl-C stops.`);
    for (const warning of clusterWarnings({ profiles, absent })) say(`warning: ${warning}`);
    const measured = await measureWorkloads({ run, options, plan, progress: showProgress() });
    report = assess({ platform, startedMs, profiles, absent, plan, ...measured });
  } catch (error) {
    removeFolder();
    if (!signals.interrupted.aborted) throw error;
  } finally {
    say(`${signals.interrupted.aborted ? 'Interrupted. ' : ''}Cleaning up ...`);
    problem = await Promise.race([run.close(), signals.abandoned.then(() => 'the nodes finish the cleanup in the background')]);
    if (problem !== undefined) say(`warning: ${problem}`);
    signals[Symbol.dispose]();
  }
  if (report !== undefined) await publish(report, { folder, json: options.json });
  const succeeded = problem === undefined && report?.rows.length !== 0 && report?.rows.every(({ errors }) => errors === 0) === true;
  return signals.exitCode() ?? (succeeded ? 0 : 1);
}
