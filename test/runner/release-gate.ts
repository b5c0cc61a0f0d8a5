/** Records the results of the suite `release-gate` for `npm run release`. Runs on one commit add up, so `--failed` can finish the suite. */
import { spawnSync } from 'node:child_process';
import { describeGate, readGate, writeGate } from '../../helm/release/gate.ts';
import type { Job, Result } from './job.ts';

/** Undefined if files differ from the commit. The seeds that a failing search adds must not keep its failure from being recorded. */
function cleanCommit(checkout: string): string | undefined {
  const git = (...words: readonly string[]) => spawnSync('git', words, { cwd: checkout, encoding: 'utf8' });
  const changes = git('status', '--porcelain', '--', '.', ':(exclude)test/simulation/failed-seeds.txt');
  return changes.status === 0 && changes.stdout === '' ? git('rev-parse', 'HEAD').stdout.trim() : undefined;
}

/** Call it before the run, with all jobs that exist. What it returns takes the run's results, and returns lines for the summary. */
export function followReleaseGate(checkout: string, known: readonly Job[]): (results: readonly Result[]) => readonly string[] {
  const commit = cleanCommit(checkout);
  const names = known.flatMap(({ name, suite }) => (suite === 'release-gate' ? [name] : []));
  return (results) => {
    const own = results.filter(({ name, status }) => names.includes(name) && status !== 'not run');
    if (own.length === 0) return [];
    if (commit === undefined || commit !== cleanCommit(checkout))
      return ['Not recorded for the release gate: the checkout has uncommitted changes, or changed during the run.'];
    const statuses = new Map([...readGate(checkout, commit), ...own.map(({ name, status }) => [name, status] as const)]);
    const problem = writeGate(checkout, commit, new Map(names.map((name) => [name, statuses.get(name) ?? 'not run'])));
    return [problem === undefined ? `Recorded: ${describeGate(checkout, commit)}.` : `Not recorded for the release gate: ${problem}`];
  };
}
