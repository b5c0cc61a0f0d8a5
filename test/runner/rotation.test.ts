/** Which shares CI runs, in real repositories. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Result, withoutRun } from './job.ts';
import { describeLeftShares, LAST_START_MINUTES, mayStartShare, openRotation } from './rotation.ts';

const SHARES = ['a', 'b', 'c', 'd'].map((name) => ({ name, folders: [name] }));
const results = (...statuses: readonly Result['status'][]) => statuses.map((status) => withoutRun({ name: 'job', stage: '' }, status, ''));

function repository(context: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-rotation-'));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  const [checkout, cache] = [join(folder, 'checkout'), join(folder, 'cache')];
  const git = (...words: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...words], { cwd: checkout, stdio: 'pipe' });
  let count = 0;
  const edit = (name: string) => writeFileSync(join(checkout, name), String((count += 1)));
  const commit = (...names: string[]) => {
    for (const name of names) edit(name);
    git('add', '.');
    git('commit', '--message', 'change');
  };
  mkdirSync(checkout);
  git('init');
  commit('a', 'b', 'c', 'd');
  const open = (system?: string) => openRotation(checkout, SHARES, cache, system);
  /** A run that has time for so many shares. Returns those that it ran. */
  const run = async (most = SHARES.length, outcome = results('passed')) => {
    const { plan, record } = open();
    for (const share of plan.slice(0, most)) {
      record(share, outcome);
      // Runs are ordered by their time in milliseconds.
      await sleep(2);
    }
    return plan.slice(0, most).join('');
  };
  return { folder, checkout, cache, git, edit, commit, open, run };
}

test('with an empty cache, the most recently changed share comes first, also if later commits changed other files', (context) => {
  const { commit, edit, open } = repository(context);
  for (const name of ['b', 'd', 'README.md']) commit(name);
  assert.deepEqual(open().plan, ['d', 'b', 'a', 'c']);
  edit('c');
  assert.deepEqual(open().plan, ['c', 'd', 'b', 'a']);
});

test('changed shares run, however many commits CI has missed, and then one in turn', async (context) => {
  const { commit, git, run } = repository(context);
  assert.deepEqual([await run(), await run(), await run()], ['abcd', 'a', 'b']);
  for (const name of ['a', 'd', 'README.md']) commit(name);
  assert.equal(await run(), 'dac');
  git('reset', '--hard', 'HEAD~2');
  assert.equal(await run(), 'db');
});

test('of the changed shares the narrowest comes first, also if a later commit changed only a wider one', (context) => {
  const { checkout, cache, commit } = repository(context);
  const nested = [
    { name: 'wide', folders: ['a', 'b', 'c'] },
    { name: 'narrow', folders: ['a', 'b'] },
    { name: 'unchanged', folders: ['d'] },
  ];
  const open = () => openRotation(checkout, nested, cache);
  commit('a');
  assert.deepEqual(open().plan, ['narrow', 'wide', 'unchanged']);
  for (const { name } of nested) open().record(name, results('passed'));
  for (const name of ['a', 'c']) commit(name);
  assert.deepEqual(open().plan, ['narrow', 'wide', 'unchanged']);
});

test('the shares that did not start are named, with the command that runs them', () => {
  assert.deepEqual(describeLeftShares([]), []);
  assert.match(describeLeftShares(['a', 'b']).join(), /a, b\..*npm test -- system --share a,b$/);
});

test('a changed share for which there was no time, or that was interrupted, runs the next time', async (context) => {
  const { commit, run } = repository(context);
  await run();
  commit('c', 'd');
  assert.deepEqual([await run(1), await run(1, results('passed', 'not run')), await run(1), await run(1)], ['c', 'd', 'd', 'a']);
});

test('a share with a failed or skipped test comes first until it passes, in its own CI system', async (context) => {
  const { commit, open, run } = repository(context);
  for (const status of ['failed', 'skipped'] as const) {
    await run();
    commit('b');
    assert.equal(await run(1, results('passed', status, 'not run')), 'b');
    commit('c');
    assert.equal(open('other').plan[0], 'c');
    assert.deepEqual([await run(1), await run(1)], ['b', 'c']);
  }
});

test('a damaged record counts as none, and outside of a repository the shares take turns', (context) => {
  const { folder, cache, open } = repository(context);
  mkdirSync(cache);
  for (const damaged of ['', 'null', '[7]', '{"a":null}']) {
    writeFileSync(join(cache, 'shares.json'), damaged);
    assert.equal(open().plan.length, SHARES.length, damaged);
  }
  openRotation(folder, SHARES, cache).record('a', results('passed'));
  assert.equal(openRotation(folder, SHARES, cache).plan[0], 'b');
});

test('no further share starts late, or after a failure', () => {
  assert.ok(mayStartShare(results('passed', 'skipped'), LAST_START_MINUTES - 1));
  assert.ok(!mayStartShare(results('passed'), LAST_START_MINUTES));
  for (const status of ['failed', 'not run'] as const) assert.ok(!mayStartShare(results('passed', status), 0));
});
