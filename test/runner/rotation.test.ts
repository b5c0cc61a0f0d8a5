/** Each branch gets every share, and a share that fails keeps the turn, in real repositories. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { takeTurn } from './rotation.ts';

const ROUND = [0, 1, 2, 3, 4, 5];
const STYLES = ['detached', 'shallow', 'new path'] as const;

function repository(folder: string, style: (typeof STYLES)[number]) {
  const origin = join(folder, 'origin');
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com'];
  let count = 0;
  const env = () => ({ ...process.env, GIT_COMMITTER_DATE: `${1_700_000_000 + (count += 1)} +0000` });
  const gitIn = (cwd: string, ...words: string[]) => execFileSync('git', [...identity, ...words], { cwd, env: env(), stdio: 'pipe' });
  const git = (...words: string[]) => gitIn(origin, ...words);
  const commit = (...words: string[]) => git('commit', '--allow-empty', '--message', String((count += 1)), ...words);
  mkdirSync(origin);
  git('init', '--initial-branch=main');
  writeFileSync(join(origin, 'source'), '');
  git('add', 'source');
  commit();
  /** A run of CI on the origin's HEAD. Returns its share. */
  const run = (hasPassed = true, { system = '', isModified = false } = {}): number => {
    const checkout = join(folder, style === 'new path' ? `clone-${(count += 1)}` : 'clone');
    rmSync(checkout, { recursive: true, force: true });
    gitIn(folder, 'clone', '--template=', ...(style === 'shallow' ? ['--depth=1', `file://${origin}`] : ['--shared', origin]), checkout);
    if (style === 'detached') gitIn(checkout, 'checkout', '--detach');
    if (isModified) writeFileSync(join(checkout, 'source'), 'a fix');
    const { turn, record } = takeTurn(checkout, folder, system);
    record(hasPassed);
    return turn.share;
  };
  return { git, commit, run };
}

for (const style of STYLES) {
  test(`main gets every share and keeps a failed one while branches are merged into it (${style})`, () => {
    using folder = temporaryFolder();
    const { git, commit, run } = repository(folder.path, style);
    run();
    git('branch', 'base');
    const merge = (name: string): void => {
      git('checkout', '-b', name, 'base');
      commit();
      run();
      git('checkout', 'main');
      git('merge', '--no-ff', '--no-edit', name);
    };
    const shares = ROUND.map((number) => {
      merge(`branch-${number}`);
      return run(number < 5);
    });
    assert.equal(new Set(shares).size, 6);
    git('checkout', '--detach', 'main~2');
    run();
    merge('unrelated');
    assert.equal(run(), shares[5]);
  });
}

test('a branch that is amended on top of a failed commit gets every share, and keeps a failed one', () => {
  using folder = temporaryFolder();
  const { git, commit, run } = repository(folder.path, 'new path');
  run(false);
  git('checkout', '-b', 'topic');
  commit();
  const amend = (hasPassed: boolean): number => {
    commit('--amend');
    return run(hasPassed);
  };
  const shares = ROUND.map((number) => amend(number < 5));
  assert.deepEqual([new Set(shares).size, amend(true)], [6, shares[5]]);
});

test('a commit that also runs under another name does not stop the rotation, nor does that branch clear a failure', () => {
  using folder = temporaryFolder();
  const { git, commit, run } = repository(folder.path, 'shallow');
  const shares = ROUND.map((number) => {
    git('checkout', 'main');
    commit();
    const share = run(number < 5);
    git('checkout', '-B', 'stable');
    if (number === 5) commit();
    run();
    return share;
  });
  git('checkout', '-B', 'main', 'stable');
  commit();
  commit();
  assert.deepEqual([new Set(shares).size, run()], [6, shares[5]]);
});

test('neither another CI system nor an uncommitted fix clears a failure, which holds up no other system', () => {
  using folder = temporaryFolder();
  const { commit, run } = repository(folder.path, 'detached');
  const shares = [0, 1, 2].map(() => {
    commit();
    const [red, green] = [run(false), run(true, { system: 'other' })];
    assert.equal(run(true, { isModified: true }), red);
    return { red, green };
  });
  assert.deepEqual([new Set(shares.map(({ red }) => red)).size, new Set(shares.map(({ green }) => green)).size], [1, 3]);
});

test('a checkout that stays modified after a failure gets every share', () => {
  using folder = temporaryFolder();
  const { commit, run } = repository(folder.path, 'shallow');
  run(false);
  const shares = ROUND.map(() => {
    commit();
    return run(true, { isModified: true });
  });
  assert.equal(new Set(shares).size, 6);
});
