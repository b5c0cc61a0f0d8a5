/** Records the results of the suite `release-gate` for `npm run release`. Runs on the same sources add up, also in other clones. */
import { spawnSync } from 'node:child_process';
import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import { addToGate, describeGate, readGate, stateOfJob } from '../../helm/release/gate.ts';
import { GATE_RECORD, type Sources, sourcesOf } from '../../helm/release/gate-inputs.ts';
import { messageOf } from '../../node/text/message-of.ts';
import type { Unfinished } from './history.ts';
import type { Job, Result } from './job.ts';

/** The seeds that a failing search adds do not count as a change. */
const SEEDS = 'test/simulation/failed-seeds.txt';
const SOURCES = ['--', '.', `:(exclude)${SEEDS}`, `:(exclude)${GATE_RECORD}`];

const git = (checkout: string, ...words: readonly string[]) => spawnSync('git', words, { cwd: checkout, encoding: 'utf8' });

const namesInGate = (jobs: readonly Job[]): readonly string[] =>
  jobs.flatMap(({ name, suite }) => (suite === 'release-gate' ? [name] : []));

/** Undefined if the files differ from the commit. */
function cleanSources(checkout: string): Sources | undefined {
  const changes = git(checkout, 'status', '--porcelain', '--untracked-files=normal', ...SOURCES);
  const hasLostSeeds = /^\d+\t[1-9]/.test(git(checkout, 'diff', '--numstat', 'HEAD', '--', SEEDS).stdout ?? '');
  return changes.status === 0 && changes.stdout === '' && !hasLostSeeds ? sourcesOf(checkout, 'HEAD') : undefined;
}

/** Differs after any write of a tracked file, also one that was undone: a build may have read it meanwhile. */
function modificationTimes(checkout: string): string {
  const files = git(checkout, 'ls-files', '-z', ...SOURCES).stdout?.split('\0') ?? [];
  return files.flatMap((file) => (file === '' ? [] : [lstatSync(join(checkout, file), { throwIfNoEntry: false })?.mtimeMs])).join();
}

/**
 * The jobs that the record of the present commit lacks. A run has one seed: that of a failure, or else the last one. Undefined if there are no
 * results.
 */
export function unfinishedGate(checkout: string, known: readonly Job[]): Unfinished | undefined {
  const entries = readGate(checkout, sourcesOf(checkout, 'HEAD'));
  const open = namesInGate(known)
    .map((name) => ({ name, ...stateOfJob(entries, name) }))
    .filter(({ status }) => status !== 'passed');
  const failures = open.flatMap(({ failedSeeds }) => failedSeeds);
  const seed = failures[0] ?? entries.at(-1)?.seed;
  if (seed === undefined) return undefined;
  const names = open.flatMap(({ name, status, failedSeeds }) => (status !== 'failed' || failedSeeds.includes(seed) ? [name] : []));
  return { names, seed, failOnSkip: true, otherSeedsCount: failures.filter((other) => other !== seed).length };
}

export type GateRecorder = {
  /** What to print before a run that cannot be recorded. */
  readonly warnings: readonly string[];
  /** Call it after each job, because a run can be killed at any time. */
  readonly record: (result: Result) => void;
  readonly summary: () => readonly string[];
};

type Run = { readonly jobs: readonly Job[]; readonly seed: number };

/** Call it before the run, with all jobs that exist. */
export function followReleaseGate(checkout: string, known: readonly Job[], { jobs, seed }: Run): GateRecorder {
  const [times, sources] = [modificationTimes(checkout), cleanSources(checkout)];
  const commit = git(checkout, 'rev-parse', 'HEAD').stdout?.trim() ?? '';
  const hasChanged = (): boolean => sources?.all !== cleanSources(checkout)?.all || times !== modificationTimes(checkout);
  const names = namesInGate(known);
  const problems = new Set<string>();
  let hasRecorded = false;
  const record = ({ name, status }: Result): void => {
    if (!names.includes(name) || status === 'not run') return;
    // A job that fails may leave files behind, which must not hide its failure.
    if (sources === undefined || (status !== 'failed' && hasChanged())) {
      problems.add('the checkout has uncommitted changes, or changed during the run.');
      return;
    }
    try {
      addToGate(checkout, sources, { time: new Date().toISOString(), seed, status, name }, names);
      hasRecorded = true;
    } catch (error) {
      problems.add(messageOf(error));
    }
  };
  const isInVain = sources === undefined && jobs.some(({ name }) => names.includes(name));
  return {
    warnings: isInVain ? ['The checkout has uncommitted changes, so this run will not count for the release gate.'] : [],
    record,
    summary: () => [
      ...[...problems].map((problem) => `Not recorded for the release gate: ${problem}`),
      ...(hasRecorded ? [`Recorded: ${describeGate(checkout, commit)}. Commit ${GATE_RECORD}.`] : []),
    ],
  };
}
