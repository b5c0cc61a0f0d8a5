/** Records the results of the suite `release-gate` for `npm run release`. Runs on one commit add up, so `--failed` can finish the suite. */
import { spawnSync } from 'node:child_process';
import { describeGate, readGate, writeGate } from '../../helm/release/gate.ts';
import type { Job, Result } from './job.ts';

/** Undefined if files differ from the commit. The seeds that a failing search adds must not keep its failure from being recorded. */
function cleanCommit(checkout: string): string | undefined {
  const git = (...words: readonly string[]) => spawnSync('git', words, { cwd: checkout, encoding: 'utf8' });
  const changes = git('status', '--porcelain', '--untracked-files=normal', '--', '.', ':(exclude)test/simulation/failed-seeds.txt');
  return changes.status === 0 && changes.stdout === '' ? git('rev-parse', 'HEAD').stdout.trim() : undefined;
}

export type GateRecorder = {
  /** What to print before a run that cannot be recorded. */
  readonly warnings: readonly string[];
  /** Call it after each job, because a run can be killed at any time. */
  readonly record: (result: Result) => void;
  readonly summary: () => readonly string[];
};

/** Call it before the run, with all jobs that exist and those of the run. */
export function followReleaseGate(checkout: string, known: readonly Job[], selected: readonly Job[]): GateRecorder {
  const commit = cleanCommit(checkout);
  const names = known.flatMap(({ name, suite }) => (suite === 'release-gate' ? [name] : []));
  const problems = new Set<string>();
  let hasRecorded = false;
  const record = ({ name, status }: Result): void => {
    if (!names.includes(name) || status === 'not run') return;
    if (commit === undefined || commit !== cleanCommit(checkout)) {
      problems.add('the checkout has uncommitted changes, or changed during the run.');
      return;
    }
    const statuses = new Map(readGate(checkout, commit)).set(name, status);
    const problem = writeGate(checkout, commit, new Map(names.map((each) => [each, statuses.get(each) ?? 'not run'])));
    if (problem === undefined) hasRecorded = true;
    else problems.add(problem);
  };
  const isInVain = commit === undefined && selected.some(({ name }) => names.includes(name));
  return {
    warnings: isInVain ? ['The checkout has uncommitted changes, so this run will not count for the release gate.'] : [],
    record,
    summary: () => [
      ...[...problems].map((problem) => `Not recorded for the release gate: ${problem}`),
      ...(hasRecorded && commit !== undefined ? [`Recorded: ${describeGate(checkout, commit)}.`] : []),
    ],
  };
}
