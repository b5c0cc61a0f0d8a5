/** Says whether the suite `release-gate` has passed on a commit. Runs on the same commit add up, so that an interrupted one can resume. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Unfinished } from './history.ts';
import type { Job, Result } from './job.ts';

/** The seeds that a failing search adds do not count as a change. */
const SEEDS = 'test/simulation/failed-seeds.txt';
const SOURCES = ['--', '.', `:(exclude)${SEEDS}`];
const MAX_NAMED = 3;

type Entry = { readonly name: string; readonly seed: number; readonly status: 'passed' | 'failed' };

/** A job that has not passed. It has no seeds if it was skipped, or did not run. */
type OpenJob = { readonly name: string; readonly failedSeeds: readonly number[] };

const git = (checkout: string, ...words: readonly string[]) => spawnSync('git', words, { cwd: checkout, encoding: 'utf8' });

const namesInGate = (jobs: readonly Job[]): readonly string[] =>
  jobs.flatMap(({ name, suite }) => (suite === 'release-gate' ? [name] : []));

/** Undefined if the files differ from the commit. */
function cleanCommit(checkout: string): string | undefined {
  const changes = git(checkout, 'status', '--porcelain', '--untracked-files=normal', ...SOURCES);
  const hasLostSeeds = /^\d+\t[1-9]/.test(git(checkout, 'diff', '--numstat', 'HEAD', '--', SEEDS).stdout ?? '');
  return changes.status === 0 && changes.stdout === '' && !hasLostSeeds ? git(checkout, 'rev-parse', 'HEAD').stdout.trim() : undefined;
}

/** Differs after any write of a tracked file, also one that was undone: a build may have read it meanwhile. */
function modificationTimes(checkout: string): string {
  const files = git(checkout, 'ls-files', '-z', ...SOURCES).stdout?.split('\0') ?? [];
  return files.flatMap((file) => (file === '' ? [] : [lstatSync(join(checkout, file), { throwIfNoEntry: false })?.mtimeMs])).join();
}

const resultsFile = (checkout: string, commit: string): string => join(checkout, '.test-results', 'release-gate', `${commit}.jsonl`);

/** Oldest first. */
function readEntries(file: string): readonly Entry[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').trimEnd().split('\n') : [];
  return lines.map((line) => JSON.parse(line) as Entry);
}

/** Only a later pass with the same seed clears a failure: another seed tests something else. */
function openJobs(names: readonly string[], entries: readonly Entry[]): readonly OpenJob[] {
  return names.flatMap((name) => {
    const latestBySeed = new Map(entries.filter((entry) => entry.name === name).map(({ seed, status }) => [seed, status]));
    const failedSeeds = [...latestBySeed].flatMap(([seed, status]) => (status === 'failed' ? [seed] : []));
    return latestBySeed.size > 0 && failedSeeds.length === 0 ? [] : [{ name, failedSeeds }];
  });
}

function verdict(commit: string, names: readonly string[], entries: readonly Entry[]): string {
  const open = openJobs(names, entries);
  if (open.length === 0) return `The release gate passed on commit ${commit} (${names.length} jobs).`;
  const named = open
    .toSorted((a, b) => b.failedSeeds.length - a.failedSeeds.length)
    .slice(0, MAX_NAMED)
    .map(({ name, failedSeeds: [seed] }) => (seed === undefined ? name : `${name} (failed with --seed ${seed})`));
  const more = open.length > MAX_NAMED ? ` and ${open.length - MAX_NAMED} more` : '';
  const count = `${names.length - open.length} of ${names.length} jobs of the release gate`;
  return `On commit ${commit}, ${count} have passed, but not ${named.join(', ')}${more}.`;
}

/**
 * The jobs that have not passed on the present commit. A run has one seed: that of a failure, or else the last one. Undefined if there are no
 * results for these files.
 */
export function unfinishedGate(checkout: string, known: readonly Job[]): Unfinished | undefined {
  const commit = cleanCommit(checkout);
  const entries = commit === undefined ? [] : readEntries(resultsFile(checkout, commit));
  const open = openJobs(namesInGate(known), entries);
  const failures = open.flatMap(({ failedSeeds }) => failedSeeds);
  const seed = failures[0] ?? entries.at(-1)?.seed;
  if (seed === undefined) return undefined;
  const names = open.flatMap(({ name, failedSeeds }) => (failedSeeds.length === 0 || failedSeeds.includes(seed) ? [name] : []));
  return { names, seed, failOnSkip: true, otherSeedsCount: failures.filter((other) => other !== seed).length };
}

/** The verdict on the present commit, or nothing if the files differ from it. */
export function describeGate(checkout: string, known: readonly Job[]): string | undefined {
  const commit = cleanCommit(checkout);
  return commit === undefined ? undefined : verdict(commit, namesInGate(known), readEntries(resultsFile(checkout, commit)));
}

export type GateFollower = {
  /** What to print before a run that cannot count. */
  readonly warnings: readonly string[];
  /** Call it after each job, because a run can be killed at any time. */
  readonly record: (result: Result) => void;
  readonly summary: () => readonly string[];
};

type Run = { readonly jobs: readonly Job[]; readonly seed: number };

/** Call it before the run, with all jobs that exist. */
export function followReleaseGate(checkout: string, known: readonly Job[], { jobs, seed }: Run): GateFollower {
  if (namesInGate(jobs).length === 0) return { warnings: [], record: () => undefined, summary: () => [] };
  const [times, commit] = [modificationTimes(checkout), cleanCommit(checkout)];
  if (commit === undefined) {
    const warnings = ['The checkout has uncommitted changes, so this run does not count for the release gate.'];
    return { warnings, record: () => undefined, summary: () => warnings };
  }

  const [names, file] = [namesInGate(known), resultsFile(checkout, commit)];
  const uncounted: string[] = [];
  const record = ({ name, status }: Result): void => {
    if (!names.includes(name) || (status !== 'passed' && status !== 'failed')) return;
    // A job that fails may leave files behind, which must not hide its failure.
    if (status === 'passed' && (commit !== cleanCommit(checkout) || times !== modificationTimes(checkout))) {
      uncounted.push(name);
      return;
    }
    mkdirSync(dirname(file), { recursive: true });
    appendFileSync(file, `${JSON.stringify({ name, seed, status } satisfies Entry)}\n`);
  };
  const summary = (): readonly string[] => [
    ...(uncounted.length === 0 ? [] : [`The checkout changed during the run, so these jobs do not count: ${uncounted.join(', ')}.`]),
    verdict(commit, names, readEntries(file)),
  ];
  return { warnings: [], record, summary };
}
