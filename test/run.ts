/** The test runner behind `npm test`. test/stages.ts lists the jobs; test/runner/phases.ts runs them. */
import { randomInt } from 'node:crypto';
import { availableParallelism, constants } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from './architecture/sources.ts';
import { cache } from './provision/cache.mjs';
import { shareCargoTarget } from './provision/cargo-target.mjs';
import { NEEDS, type NeedName, whyUnavailable } from './provision/needs.mjs';
import { readDurationsSeconds, saveDurations } from './runner/durations.ts';
import { execute } from './runner/execute.ts';
import { createRunFolder, saveRun, type Unfinished, unfinishedJobs } from './runner/history.ts';
import { findIsolation, testEnvironment, withNice } from './runner/isolation.ts';
import { type Job, type Result, withoutRun } from './runner/job.ts';
import { INSTALL_STAGE, runPhases } from './runner/phases.ts';
import { describeGate, followReleaseGate, unfinishedGate } from './runner/release-gate.ts';
import { failureLogs, isSuccess, repeatCommand, resultLine, summary } from './runner/report.ts';
import { describeLeftShares, mayStartShare, openRotation } from './runner/rotation.ts';
import { isSuiteName, selectJobs } from './runner/selection.ts';
import { findShare, SHARES, sharesWithTests } from './shares.ts';
import { allJobs } from './stages.ts';
import { DEFAULT_SEED } from './support/random.ts';

const SHARE_NAMES = SHARES.map(({ name }) => name).join(', ');
const USAGE = `Usage: npm test -- [OPTION ...] [NAME ...]

NAME is a suite (check, quick, standard, system, release-gate, all), a stage of test/stages.ts, or one test. The default is standard.

  --failed         repeat the jobs that failed or did not run, with the same seed; with 'release-gate', those that have not passed on this commit
  --fail-on-skip   exit with 1 if a test was skipped, as CI and 'release-gate' do
  --keep-going     run the tests even if a check failed
  --seed N         seed of random tests (default: ${DEFAULT_SEED}; random for 'system', 'release-gate' and 'all')
  --share A,B      shares of the suite 'system' (default: the first that is due); 'next' runs those that are due, as CI does
                   ${SHARE_NAMES}
  --cores N        number of cores to use (default: ${availableParallelism()})
  --list           print the selected jobs, and run nothing

Logs and results.json are kept in .test-results/latest.`;

/** Ends a job that hangs. A single test that is named has no limit, so that a search for faults can run for hours. */
const JOB_TIMEOUT_MS = 30 * 60_000;
/** A background job may wait long for a CPU. */
const BACKGROUND_TIMEOUT_MS = 3 * JOB_TIMEOUT_MS;
/** Tests of servers go first, then the installations that other tests wait for. */
const NICE = { install: 5, background: 19 };
const ISOLATION = { name: 'network isolation', stage: 'isolation' };

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

function readArguments() {
  const [flag, text] = [{ type: 'boolean', default: false }, { type: 'string' }] as const;
  const options = { failed: flag, 'fail-on-skip': flag, 'keep-going': flag, list: flag, help: flag, seed: text, share: text, cores: text };
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return refuse(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}`);
  }
}

function integer(option: string, text: string | undefined, [least, most]: readonly [number, number]): number | undefined {
  if (text === undefined) return undefined;
  const isValid = /^\d+$/.test(text) && Number(text) >= least && Number(text) <= most;
  return isValid ? Number(text) : refuse(`--${option} is '${text}': expected an integer from ${least} to ${most}.`);
}

function namedShares(text: string): readonly string[] {
  const expected = `expected 'next', a number from 1 to ${SHARES.length}, or some of ${SHARE_NAMES}`;
  return text.split(',').map((word) => findShare(word.trim()) ?? refuse(`--share is '${text}': ${expected}.`));
}

const { values, positionals } = readArguments();
if (values.help) {
  console.log(USAGE);
  process.exit(0);
}
const continuesGate = values.failed && positionals.join() === 'release-gate';
if (values.failed && positionals.length > 0 && !continuesGate)
  refuse(`--failed takes no NAME other than 'release-gate', but got '${positionals.join(' ')}'.`);
if (values.share !== undefined && !positionals.includes('system'))
  refuse("--share applies only to the suite 'system', which is not named.");
const givenSeed = integer('seed', values.seed, [0, 2 ** 31]);
const cores = integer('cores', values.cores, [1, availableParallelism()]) ?? availableParallelism();
const known = allJobs();
// A failed installation is repeated for the jobs that need it. A test that was deleted since is left out.
const exists = (name: string): boolean => !('problem' in selectJobs(known, [name]));
const history = join(root, '.test-results');
function findUnfinished(): Unfinished | undefined {
  // Without results for this commit, the whole gate runs.
  if (continuesGate) return unfinishedGate(root, known);
  return unfinishedJobs(history, exists) ?? refuse('--failed needs an earlier run, and .test-results has none.');
}
const previous = values.failed ? findUnfinished() : undefined;
const words = previous?.names ?? (positionals.length > 0 ? positionals : ['standard']);
const isInTurn = values.share === 'next';
const rotation = words.includes('system')
  ? openRotation(root, sharesWithTests(known), cache, process.env['OPENLAKE_TEST_ROTATION'])
  : undefined;
const due = rotation?.plan.slice(0, isInTurn ? undefined : 1) ?? [];
const shares = values.share === undefined || isInTurn ? due : namedShares(values.share);
/** The others wait until it is known whether there is time for them. */
const started = shares.slice(0, isInTurn ? 1 : undefined);
const selected = selectJobs(known, words, values.list ? shares : started);
const jobs = 'problem' in selected ? refuse(selected.problem) : selected;
if (values.list || jobs.length === 0) {
  const nothing = continuesGate ? describeGate(root, known) : 'Nothing failed in the last run.';
  console.log(jobs.map(({ name }) => name).join('\n') || nothing);
  process.exit(0);
}

const isSuite = words.some(isSuiteName);
const defaultSeed = ['all', 'release-gate', 'system'].some((suite) => words.includes(suite)) ? randomInt(2 ** 31) : DEFAULT_SEED;
const seed = givenSeed ?? previous?.seed ?? defaultSeed;
const startedMs = performance.now();
const durationsFile = join(cache, 'durations.json');
const durationsSeconds = readDurationsSeconds(durationsFile);
const gate = followReleaseGate(root, known, { jobs, seed });
const folder = createRunFolder(history, new Date());
const failOnSkip = values['fail-on-skip'] || words.includes('release-gate') || previous?.failOnSkip === true;
const command = (): string => repeatCommand(words, { seed, failOnSkip, shares: started });
console.log([command(), `${jobs.length} jobs on ${cores} cores. Logs: ${folder}`, ...gate.warnings].join('\n'));
if (isInTurn) console.log(`Shares that are due, in order: ${shares.join(', ')}`);

// Jobs start hundreds of Node processes, which would compile the same modules each time.
process.env['NODE_COMPILE_CACHE'] ??= join(cache, 'compiled-js');
const compiles = jobs.some(({ needs }) => needs !== undefined);
const recordCompiled = compiles ? await shareCargoTarget() : (): void => undefined;
const limits = { CARGO_BUILD_JOBS: String(cores), RUST_TEST_THREADS: String(cores) };
const seeds = { OPENLAKE_TEST_SEED: String(seed), PROPTEST_RNG_SEED: String(seed) };

const results = new Map<string, Result>();
const record = (result: Result): void => {
  results.set(result.name, result);
  gate.record(result);
  saveRun(folder, { isSuite, seed, failOnSkip, results: [...results.values()] });
  if (result.log !== undefined) console.log(resultLine(result));
};

const interrupt = new AbortController();
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
for (const signal of SIGNALS) process.on(signal, () => interrupt.abort(signal));

function timeoutAfter(start: Promise<unknown>, timeoutMs: number): AbortSignal {
  const timeout = new AbortController();
  const expire = (): void => timeout.abort(new Error(`timed out after ${timeoutMs / 60_000} minutes`));
  void start.then(() => setTimeout(expire, timeoutMs).unref());
  return timeout.signal;
}

let isolation = findIsolation();
async function run(job: Job, timerStart: Promise<unknown>): Promise<Result> {
  if (interrupt.signal.aborted) return withoutRun(job, 'not run', 'the run was interrupted');
  const log = join(folder, `${job.name.replaceAll(/[^\w.-]+/g, '-')}.log`);
  const follow = jobs.length === 1 ? (output: Uint8Array): void => void process.stdout.write(output) : undefined;
  if (job.stage === INSTALL_STAGE) {
    console.log(`${job.name} ...`);
    const environment = { ...process.env, ...limits, GOMAXPROCS: String(cores) };
    return execute(job, { log, prefix: withNice(NICE.install), environment, signal: interrupt.signal, follow });
  }
  // An installation may have brought the tools for it.
  if ('problem' in isolation) isolation = findIsolation();
  if ('problem' in isolation && job.isCheck !== true) record(withoutRun(ISOLATION, 'skipped', isolation.problem));
  const timeoutMs = job.isBackground === true ? BACKGROUND_TIMEOUT_MS : JOB_TIMEOUT_MS;
  const signal = AbortSignal.any([interrupt.signal, ...(jobs.length > 1 || values.failed ? [timeoutAfter(timerStart, timeoutMs)] : [])]);
  const background = job.isBackground === true && jobs.length > 1 ? withNice(NICE.background) : [];
  const environment = { ...testEnvironment(process.env), ...limits, ...seeds };
  return execute(job, { log, prefix: [...background, ...('prefix' in isolation ? isolation.prefix : [])], environment, signal, follow });
}

const reasonOf = (need: NeedName): string | undefined => whyUnavailable(NEEDS[need]);
const phases = { cores, keepGoing: values['keep-going'], durationsSeconds, installed: new Set<NeedName>(), whyUnavailable: reasonOf };
const jobsOf = (share: string): readonly Job[] => known.filter((job) => job.share === share);

async function runJobs(batch: readonly Job[]): Promise<void> {
  // Every job counts as not run until it has a result, so that `--failed` resumes a run that was killed.
  for (const job of batch) results.set(job.name, withoutRun(job, 'not run', 'the run was interrupted'));
  await runPhases(batch, { ...phases, execute: run, record });
  const share = started.at(-1);
  if (isInTurn && share !== undefined)
    rotation?.record(
      share,
      jobsOf(share).flatMap(({ name }) => results.get(name) ?? []),
    );
}

await runJobs(jobs);
for (const share of shares.slice(started.length)) {
  if (interrupt.signal.aborted || !mayStartShare([...results.values()], (performance.now() - startedMs) / 60_000)) break;
  console.log(`Share ${share}`);
  started.push(share);
  await runJobs(jobsOf(share).filter(({ name }) => !results.has(name)));
}
recordCompiled();

const all = [...results.values()];
const allSelected = [...new Set([...jobs, ...started.flatMap(jobsOf)])];
saveDurations(durationsFile, allSelected, results);
const lines = [...(jobs.length > 1 ? failureLogs(all) : []), '', ...summary(all, (performance.now() - startedMs) / 1000)];
const hasPassed = isSuccess(all, { failOnSkip });
const failed = allSelected.map(({ name }) => name).filter((name) => results.get(name)?.status === 'failed');
if (!hasPassed) lines.push(`Repeat the run: ${command()}`);
if (failed.length > 0 && failed.length < allSelected.length) lines.push(`Repeat the failed jobs: ${repeatCommand(failed, { seed })}`);
lines.push(...gate.summary());
if (previous?.otherSeedsCount) lines.push(`${previous.otherSeedsCount} more jobs have failed with other seeds: run --failed again.`);
lines.push(...describeLeftShares(shares.slice(started.length)));
const signal = SIGNALS.find((name) => name === interrupt.signal.reason);
const exitCode = signal === undefined ? Number(!hasPassed || Boolean(previous?.otherSeedsCount)) : 128 + constants.signals[signal];
// A pipe accepts long output in pieces, and the summary comes last.
process.stdout.write(`${lines.join('\n')}\n`, () => process.exit(exitCode));
