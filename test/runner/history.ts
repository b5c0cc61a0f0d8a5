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
  // What `--failed` reads stays, however many single tests have run since.
  const needed = runNames(folder).findIndex((name) => readRun(join(folder, name))?.isSuite === true) + 1;
  for (const old of runNames(folder).slice(Math.max(KEPT_RUNS - 1, needed))) rmSync(join(folder, old), { recursive: true, force: true });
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

function readRun(runFolder: string): Run | undefined {
  const file = join(runFolder, 'results.json');
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Run) : undefined;
}

export type Unfinished = Pick<Run, 'seed' | 'failOnSkip'> & {
  readonly names: readonly string[];
  /** How many more jobs have failed with other seeds. */
  readonly otherSeedsCount: number;
};

/**
 * The jobs that failed or did not run, since the last run of a suite and including it, and have not passed with the same seed since: those
 * of the oldest such seed. If that run allowed no skips, also the skipped jobs. Undefined if there was no run.
 */
export function unfinishedJobs(folder: string, exists: (name: string) => boolean = () => true): Unfinished | undefined {
  const saved = runNames(folder).flatMap((name) => readRun(join(folder, name)) ?? []);
  const runs = saved.slice(0, saved.findIndex(({ isSuite }) => isSuite) + 1 || saved.length).toReversed();
  const [first] = runs;
  if (first === undefined) return undefined;
  const { failOnSkip } = first;
  const open = new Map<string, { readonly name: string; readonly seed: number }>();
  for (const { seed, results } of runs) {
    for (const { name, status } of results) {
      if (status === 'passed' || (status === 'skipped' && !failOnSkip)) open.delete(`${seed} ${name}`);
      else if (exists(name)) open.set(`${seed} ${name}`, { name, seed });
    }
  }
  const seed = [...open.values()][0]?.seed ?? first.seed;
  const names = [...open.values()].flatMap((job) => (job.seed === seed ? [job.name] : []));
  return { names, seed, failOnSkip, otherSeedsCount: open.size - names.length };
}
