/** Which share of the system tests has its turn. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { SHARES } from './job.ts';

export type Turn = { readonly commit: string; readonly share: number };

/** Consecutive commits have consecutive shares. Outside of a Git repository, the first share has the turn. */
export function turnOfCommit(folder: string): Turn {
  const git = (...words: readonly string[]): string => execFileSync('git', words, { cwd: folder, encoding: 'utf8', stdio: 'pipe' }).trim();
  try {
    return { commit: git('rev-parse', 'HEAD'), share: 1 + (Number(git('rev-list', '--count', '--first-parent', 'HEAD')) % SHARES) };
  } catch {
    return { commit: '', share: 1 };
  }
}

/**
 * CI skips commits that are pushed together, so it takes the share after the last one that passed here. A share that fails keeps the turn,
 * and so does a commit that is run again.
 */
export function nextTurn(file: string, own: Turn): Turn {
  if (!existsSync(file)) return own;
  const last = JSON.parse(readFileSync(file, 'utf8')) as Turn & { readonly hasPassed: boolean };
  return { commit: own.commit, share: last.hasPassed && last.commit !== own.commit ? 1 + (last.share % SHARES) : last.share };
}

export function recordTurn(file: string, turn: Turn, hasPassed: boolean): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, JSON.stringify({ ...turn, hasPassed }));
}
