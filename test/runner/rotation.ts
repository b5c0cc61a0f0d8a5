/** Which share of the system tests has its turn. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SHARES } from './job.ts';
import { cleanCommit } from './release-gate.ts';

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

type Lineage = {
  /** The first parents of the commit, nearest first, so that a merged branch does not count. */
  readonly ancestors: readonly string[];
  /** Absent if HEAD is detached. */
  readonly branch?: string | undefined;
  /** Of the commit. An amend or a rebase renews it. */
  readonly timeSeconds?: number;
};

function lineageOf(folder: string): Lineage {
  const git = (...words: readonly string[]): string => spawnSync('git', words, { cwd: folder, encoding: 'utf8' }).stdout ?? '';
  // In a shallow clone, only the commit itself names its parent.
  const parent = /^parent (\w+)$/m.exec(git('cat-file', 'commit', 'HEAD'))?.slice(1) ?? [];
  const known = git('rev-list', '--first-parent', '--skip=1', '--max-count=5000', 'HEAD').match(/\w+/g);
  const branch = git('symbolic-ref', '--quiet', '--short', 'HEAD').trim() || undefined;
  // A clock that runs ahead would keep its commit the newest.
  const timeSeconds = Math.min(Number(git('show', '--no-patch', '--format=%ct', 'HEAD')), Date.now() / 1000);
  return { ancestors: known ?? parent, branch, timeSeconds };
}

type NextTurn = Turn &
  Omit<Lineage, 'ancestors'> & {
    /** The commits on which this share has failed, and whose failure a pass clears. */
    readonly retries?: readonly string[];
  };

type LastRun = NextTurn & { readonly checkout: string; readonly hasPassed: boolean };

const KEPT_RUNS = 200;

/** The last run of each commit and share for each branch and checkout, in the order of their first runs. None if the file is missing or damaged. */
function lastRuns(file: string): readonly LastRun[] {
  try {
    const runs = [JSON.parse(readFileSync(file, 'utf8')) as LastRun | readonly LastRun[]].flat();
    return runs.filter(({ share }) => Number.isInteger(share) && share >= 1 && share <= SHARES);
  } catch {
    return [];
  }
}

/**
 * CI skips commits that are pushed together, so it takes the share after the last one of the branch, or else of the nearest ancestor, or
 * else of the checkout. A commit that is run again keeps its share. A share that has failed on an earlier commit of the branch has the turn
 * until it passes on a later one.
 */
export function nextTurn(files: string | readonly string[], checkout: string, own: Turn, lineage: Lineage = { ancestors: [] }): NextTurn {
  const { ancestors, ...position } = lineage;
  const [all, history] = [[files].flat().flatMap(lastRuns), [own.commit, ...ancestors]];
  // Some CI systems clone into a new path each time.
  const here = all.some((run) => run.checkout === checkout) ? all.filter((run) => run.checkout === checkout) : all;
  const isEarlier = (run: LastRun): boolean => (run.timeSeconds ?? 0) < (position.timeSeconds ?? 0);
  const ofBranch = here.filter(({ branch }) => branch !== undefined && branch === position.branch);
  const newestOfBranch = ofBranch.toSorted((a, b) => (a.timeSeconds ?? 0) - (b.timeSeconds ?? 0)).at(-1);
  const nearest = history.map((commit) => here.findLast((run) => run.commit === commit)).find((run) => run !== undefined);
  const last = ofBranch.find(({ commit }) => commit === own.commit) ?? newestOfBranch ?? nearest ?? here.at(-1);

  const isUnrelated = newestOfBranch === undefined && nearest === undefined;
  const earlier = all.filter(
    (run) => history.includes(run.commit) || (ofBranch.includes(run) && isEarlier(run)) || (isUnrelated && run === last),
  );
  // A test may fail only in this checkout's environment.
  const judges = (failure: LastRun): readonly LastRun[] => earlier.filter((run) => here.includes(run) || !here.includes(failure));
  const failed = earlier.filter((run) => !run.hasPassed && !judges(run).some((later) => clears(later, run, history)));
  const usual = last === undefined ? own.share : last.commit === own.commit ? last.share : 1 + (last.share % SHARES);
  const share = failed.at(-1)?.share ?? usual;
  const retries = [
    ...failed.filter((run) => run.share === share).map(({ commit }) => commit),
    // This run's record replaces that one.
    ...(last?.commit === own.commit && last.share === share ? (last.retries ?? []) : []),
  ];
  return { ...position, commit: own.commit, share, ...(retries.length > 0 && { retries }) };
}

function clears(pass: LastRun, failure: LastRun, history: readonly string[]): boolean {
  if (!pass.hasPassed || pass.share !== failure.share) return false;
  const isDescendant = history.includes(pass.commit) && history.indexOf(pass.commit) <= history.indexOf(failure.commit);
  return isDescendant || pass.retries?.includes(failure.commit) === true;
}

/** The turn of `--share next`, and how to record its result. Each `system` has turns of its own. */
export function takeTurn(
  folder: string,
  cache: string,
  system = '',
): { readonly turn: Turn; readonly record: (hasPassed: boolean) => void } {
  const name = join(cache, system === '' ? 'rotation' : `rotation-${encodeURIComponent(system)}`);
  // Runs with uncommitted changes say nothing about their commit, so only other such runs read them.
  const [ofCommits, ofChanges] = [`${name}.json`, `${name}.modified.json`];
  const [isClean, checkout] = [cleanCommit(folder) !== undefined, system || folder];
  const turn = nextTurn(isClean ? ofCommits : [ofCommits, ofChanges], checkout, turnOfCommit(folder), lineageOf(folder));
  const record = (hasPassed: boolean): void => {
    const hasStayedClean = isClean && (!hasPassed || cleanCommit(folder) === turn.commit);
    recordTurn(hasStayedClean ? ofCommits : ofChanges, { ...turn, checkout, hasPassed });
  };
  return { turn, record };
}

export function recordTurn(file: string, run: LastRun): void {
  const runs = lastRuns(file);
  const isSame = ({ checkout, commit, branch, share }: LastRun): boolean =>
    checkout === run.checkout && commit === run.commit && branch === run.branch && share === run.share;
  const updated = runs.some(isSame) ? runs.map((known) => (isSame(known) ? run : known)) : [...runs, run];
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.${process.pid}`, JSON.stringify(updated.slice(-KEPT_RUNS)));
  renameSync(`${file}.${process.pid}`, file);
}
