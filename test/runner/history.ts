/** Keeps the logs and results of the last runs, one folder each, and finds what `--failed` repeats. */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Result } from './job.ts';

const KEPT_RUNS = 20;

/** The content of results.json. */
export type Run = {
  /** Whether a whole suite was asked for, rather than single tests or `--failed`. */
  readonly isSuite: boolean;
  readonly seed: number;
  readonly failOnSkip: boolean;
  readonly results: readonly Result[];
};

/** Newest first. */
function runNames(folder: string): readonly string[] {
  return (existsSync(folder) ? readdirSync(folder) : [])
    .filter((name) => /^\d{4}-/.test(name))
    .toSorted()
    .toReversed();
}

/** Creates the folder of a new run, points `latest` at it, and removes the oldest runs. */
export function createRunFolder(folder: string, now: Date): string {
  for (const old of runNames(folder).slice(KEPT_RUNS - 1)) rmSync(join(folder, old), { recursive: true, force: true });
  const name = now.toISOString().replaceAll(':', '-');
  mkdirSync(join(folder, name), { recursive: true });
  rmSync(join(folder, 'latest'), { force: true });
  symlinkSync(name, join(folder, 'latest'));
  return join(folder, name);
}

/** Atomic, because a run saves after every job and can be killed at any time. */
export function saveRun(runFolder: string, run: Run): void {
  writeFileSync(join(runFolder, 'results.partial'), JSON.stringify(run, undefined, 1));
  renameSync(join(runFolder, 'results.partial'), join(runFolder, 'results.json'));
}

/** Newest first. */
function savedRuns(folder: string): readonly Run[] {
  const files = runNames(folder).map((name) => join(folder, name, 'results.json'));
  return files.filter((file) => existsSync(file)).map((file) => JSON.parse(readFileSync(file, 'utf8')) as Run);
}

export type Unfinished = Pick<Run, 'seed' | 'failOnSkip'> & { readonly names: readonly string[] };

/**
 * The jobs that failed or did not run, since the last run of a suite and including it, and have not passed since; and the options of that
 * run. If it allowed no skips, also the skipped jobs. Undefined if there was no run.
 */
export function unfinishedJobs(folder: string): Unfinished | undefined {
  const newest = new Map<string, Result['status']>();
  let first: Run | undefined;
  for (const run of savedRuns(folder)) {
    for (const { name, status } of run.results) if (!newest.has(name)) newest.set(name, status);
    first = run;
    if (run.isSuite) break;
  }
  if (first === undefined) return undefined;
  const { seed, failOnSkip } = first;
  const names = [...newest].flatMap(([name, status]) => (status === 'passed' || (status === 'skipped' && !failOnSkip) ? [] : [name]));
  return { names, seed, failOnSkip };
}
