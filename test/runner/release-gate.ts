/** Records the results of the suite `release-gate` for `npm run release`. Runs on one commit add up, so `--failed` can finish the suite. */
import { spawnSync } from 'node:child_process';
import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import { appendToGate, describeGate, readGate } from '../../helm/release/gate.ts';
import type { Job, Result } from './job.ts';

/** The seeds that a failing search adds do not count as a change. */
const SEEDS = 'test/simulation/failed-seeds.txt';
const SOURCES = ['--', '.', `:(exclude)${SEEDS}`];

const git = (checkout: string, ...words: readonly string[]) => spawnSync('git', words, { cwd: checkout, encoding: 'utf8' });

/** Undefined if files differ from the commit. */
export function cleanCommit(checkout: string): string | undefined {
  const changes = git(checkout, 'status', '--porcelain', '--untracked-files=normal', ...SOURCES);
  const hasLostSeeds = /^\d+\t[1-9]/.test(git(checkout, 'diff', '--numstat', 'HEAD', '--', SEEDS).stdout ?? '');
  return changes.status === 0 && changes.stdout === '' && !hasLostSeeds ? git(checkout, 'rev-parse', 'HEAD').stdout.trim() : undefined;
}

/** Differs after any write of a tracked file, also one that was undone: a build may have read it meanwhile. */
function modificationTimes(checkout: string): string {
  const files = git(checkout, 'ls-files', '-z', ...SOURCES).stdout?.split('\0') ?? [];
  return files.flatMap((file) => (file === '' ? [] : [lstatSync(join(checkout, file), { throwIfNoEntry: false })?.mtimeMs])).join();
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
  const [times, commit] = [modificationTimes(checkout), cleanCommit(checkout)];
  const hasChanged = (): boolean => commit !== cleanCommit(checkout) || times !== modificationTimes(checkout);
  const names = known.flatMap(({ name, suite }) => (suite === 'release-gate' ? [name] : []));
  const problems = new Set<string>();
  let hasRecorded = false;
  const record = ({ name, status }: Result): void => {
    if (!names.includes(name) || status === 'not run') return;
    // A job that fails may leave files behind, which must not hide its failure.
    if (commit === undefined || (status !== 'failed' && hasChanged())) {
      problems.add('the checkout has uncommitted changes, or changed during the run.');
      return;
    }
    const time = new Date().toISOString();
    // The first result also lists the suite, which the release script does not know.
    const listed = readGate(checkout, commit).length === 0 ? names.map((each) => ({ time, seed, status: 'not run', name: each })) : [];
    const problem = appendToGate(checkout, commit, [...listed, { time, seed, status, name }]);
    if (problem === undefined) hasRecorded = true;
    else problems.add(problem);
  };
  const isInVain = commit === undefined && jobs.some(({ name }) => names.includes(name));
  return {
    warnings: isInVain ? ['The checkout has uncommitted changes, so this run will not count for the release gate.'] : [],
    record,
    summary: () => [
      ...[...problems].map((problem) => `Not recorded for the release gate: ${problem}`),
      ...(hasRecorded && commit !== undefined ? [`Recorded: ${describeGate(checkout, commit)}.`] : []),
    ],
  };
}
