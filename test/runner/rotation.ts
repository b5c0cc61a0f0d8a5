/**
 * Which shares of the system tests CI runs. First come those that have failed, then those whose folders have changed, the narrowest first,
 * then those that never ran, and then the one that has waited longest. The first always runs. Each further one starts only within the first
 * 40 minutes, and only if nothing has failed.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Share } from '../shares.ts';
import type { Result } from './job.ts';

export const LAST_START_MINUTES = 40;

type LastRun = { readonly contentHash: string; readonly hasPassed: boolean; readonly timeMs: number };

export type ShareState = {
  readonly name: string;
  /** Of the files in its folders. */
  readonly contentHash: string;
  readonly fileCount: number;
  /** The commits since its folders last changed; -1 if they have uncommitted changes. */
  readonly ageCommits: number;
  readonly lastRun?: LastRun | undefined;
};

/** A share without a last run has nothing to compare with, so only the newest change of any share counts for it. */
function hasChanged({ contentHash, ageCommits, lastRun }: ShareState, newestAgeCommits: number): boolean {
  return lastRun === undefined ? ageCommits === newestAgeCommits : contentHash !== lastRun.contentHash;
}

/** The shares to run, in order. Where folders overlap, the share with the fewest files is the one that was written for the change. */
export function planShares(states: readonly ShareState[]): readonly string[] {
  const byWait = states.toSorted((a, b) => (a.lastRun?.timeMs ?? 0) - (b.lastRun?.timeMs ?? 0));
  const byWidth = byWait.toSorted((a, b) => a.fileCount - b.fileCount || a.ageCommits - b.ageCommits);
  const newestAgeCommits = Math.min(...states.map(({ ageCommits }) => ageCommits));
  const failed = byWait.filter(({ lastRun }) => lastRun?.hasPassed === false);
  const changed = byWidth.filter((state) => hasChanged(state, newestAgeCommits));
  const neverRun = byWidth.filter(({ lastRun }) => lastRun === undefined).toSorted((a, b) => a.ageCommits - b.ageCommits);
  const due = new Set([...failed, ...changed, ...neverRun]);
  const inTurn = byWait.filter((state) => !due.has(state)).slice(0, 1);
  return [...due, ...inTurn].map(({ name }) => name);
}

/** Whether another share may start, after the results so far. */
export function mayStartShare(results: readonly Result[], elapsedMinutes: number): boolean {
  return elapsedMinutes < LAST_START_MINUTES && results.every(({ status }) => status === 'passed' || status === 'skipped');
}

/** What a run says about the shares that it did not start. */
export function describeLeftShares(left: readonly string[]): readonly string[] {
  if (left.length === 0) return [];
  return [
    `Shares left for later runs: ${left.join(', ')}. None starts after ${LAST_START_MINUTES} minutes, or after a failure.`,
    `Run them now: npm test -- system --share ${left.join(',')}`,
  ];
}

/** Outside of a Git repository, all shares look unchanged, and take turns. */
function observe(checkout: string, { name, folders }: Share): ShareState {
  const git = (...words: readonly string[]): string =>
    spawnSync('git', words, { cwd: checkout, encoding: 'utf8', maxBuffer: 1 << 28 }).stdout ?? '';
  const uncommitted = git('diff', 'HEAD', '--', ...folders) + git('ls-files', '--others', '--exclude-standard', '--', ...folders);
  const files = git('ls-files', '--stage', '--', ...folders);
  const lastChange = git('rev-list', '--first-parent', '--max-count=1', 'HEAD', '--', ...folders).trim();
  const ageCommits = Number(git('rev-list', '--first-parent', '--count', lastChange === '' ? 'HEAD' : `${lastChange}..HEAD`));
  const contentHash = createHash('sha256').update(files).update(uncommitted).digest('hex');
  const fileCount = files.split('\n').length - 1;
  return { name, contentHash, fileCount, ageCommits: uncommitted === '' ? ageCommits : -1 };
}

/** By the name of the share. None if the file is missing or damaged. */
function readLastRuns(file: string): ReadonlyMap<string, LastRun | undefined> {
  try {
    return new Map(Object.entries(JSON.parse(readFileSync(file, 'utf8')) as Record<string, LastRun>));
  } catch {
    return new Map();
  }
}

export type Rotation = {
  readonly plan: readonly string[];
  /** Takes the results of the share's own jobs. A share that was interrupted stays as due as it was. */
  readonly record: (share: string, results: readonly Result[]) => void;
};

/** The last runs are kept in the cache, apart for each named CI `system`. */
export function openRotation(checkout: string, shares: readonly Share[], cache: string, system = ''): Rotation {
  const file = join(cache, system === '' ? 'shares.json' : `shares-${encodeURIComponent(system)}.json`);
  const lastRuns = readLastRuns(file);
  const states = shares.map((share) => ({ ...observe(checkout, share), lastRun: lastRuns.get(share.name) ?? undefined }));
  const record = (share: string, results: readonly Result[]): void => {
    const hasFailed = results.some(({ status }) => status === 'failed' || status === 'skipped');
    const contentHash = states.find(({ name }) => name === share)?.contentHash;
    if (contentHash === undefined || (!hasFailed && results.some(({ status }) => status === 'not run'))) return;
    const runs = new Map(readLastRuns(file)).set(share, { contentHash, hasPassed: !hasFailed, timeMs: Date.now() });
    mkdirSync(cache, { recursive: true });
    // Other checkouts read it at any time.
    writeFileSync(`${file}.${process.pid}`, JSON.stringify(Object.fromEntries(runs)));
    renameSync(`${file}.${process.pid}`, file);
  };
  return { plan: planShares(states), record };
}
