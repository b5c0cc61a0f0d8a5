/** Which share of the system tests has its turn. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { SHARES } from './job.ts';

export type Turn = { readonly commit: string; readonly share: number };

/**
 * Consecutive commits have consecutive shares. A shallow clone cannot count its commits, so their hash decides. Outside of a Git repository,
 * the first share has the turn.
 */
export function turnOfCommit(folder: string): Turn {
  const git = (...words: readonly string[]): string => execFileSync('git', words, { cwd: folder, encoding: 'utf8', stdio: 'pipe' }).trim();
  try {
    const [commit, isShallow] = [git('rev-parse', 'HEAD'), git('rev-parse', '--is-shallow-repository') === 'true'];
    const number = isShallow ? Number.parseInt(commit.slice(0, 7), 16) : Number(git('rev-list', '--count', '--first-parent', 'HEAD'));
    return { commit, share: 1 + (number % SHARES) };
  } catch {
    return { commit: '', share: 1 };
  }
}

/** The recent commits of the checked-out branch. */
export function ancestorsOf(folder: string): ReadonlySet<string> {
  const { stdout } = spawnSync('git', ['rev-list', '--max-count=5000', 'HEAD'], { cwd: folder, encoding: 'utf8' });
  return new Set(stdout?.match(/\w+/g));
}

type LastRun = Turn & { readonly checkout: string; readonly hasPassed: boolean };

const KEPT_RUNS = 200;

/** The last run of each commit in each checkout, newest last. None if the file is missing or damaged. */
function lastRuns(file: string): readonly LastRun[] {
  try {
    const runs = [JSON.parse(readFileSync(file, 'utf8')) as LastRun | readonly LastRun[]].flat();
    return runs.filter(({ share }) => Number.isInteger(share) && share >= 1 && share <= SHARES);
  } catch {
    return [];
  }
}

/**
 * CI skips commits that are pushed together, so it takes the share after the last one that passed in this checkout's path. A share that
 * fails keeps the turn, and so does a commit that is run again. A new path continues after the latest run of any, because some CI systems
 * clone into a new one each time. Where several do that with one cache, each passes a name of its own as `checkout`.
 * Each branch continues after the last run among its `ancestors`.
 */
export function nextTurn(file: string, checkout: string, own: Turn, ancestors: ReadonlySet<string> = new Set()): Turn {
  const runs = lastRuns(file);
  const here = runs.filter((run) => run.checkout === checkout);
  const same = here.find(({ commit }) => commit === own.commit);
  const last = same ?? here.findLast(({ commit }) => ancestors.has(commit)) ?? here.at(-1) ?? runs.at(-1);
  if (last === undefined) return own;
  return { commit: own.commit, share: last.hasPassed && last.commit !== own.commit ? 1 + (last.share % SHARES) : last.share };
}

export function recordTurn(file: string, run: LastRun): void {
  const others = lastRuns(file).filter(({ checkout, commit }) => checkout !== run.checkout || commit !== run.commit);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.${process.pid}`, JSON.stringify([...others, run].slice(-KEPT_RUNS)));
  renameSync(`${file}.${process.pid}`, file);
}
