/** What runs of the release gate say about a commit, and how they resume, in a real repository. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { type Job, type Result, withoutRun } from './job.ts';
import { describeGate, followReleaseGate, unfinishedGate } from './release-gate.ts';

const folder = mkdtempSync(join(tmpdir(), 'openlake-gate-'));
after(() => rmSync(folder, { recursive: true }));
const [source, stray, seeds] = [join(folder, 'source'), join(folder, 'stray'), join(folder, 'test/simulation/failed-seeds.txt')];
mkdirSync(dirname(seeds), { recursive: true });
writeFileSync(seeds, '--seed 1\n');
writeFileSync(source, 'content');
writeFileSync(join(folder, '.gitignore'), '.test-results/\n');

const git = (...words: readonly string[]): string => execFileSync('git', words, { cwd: folder, encoding: 'utf8' }).trim();
git('init', '--quiet');
git('config', 'status.showUntrackedFiles', 'no');
git('add', '--all');

function commit(): string {
  git('-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '--quiet', '--all', '--allow-empty', '-m', 'commit');
  return git('rev-parse', 'HEAD');
}

const job = (name: string, suite: Job['suite']): Job => ({ name, stage: 'stage', suite, command: [] });
const known = [job('unit', 'quick'), job('images', 'release-gate'), job('real nodes', 'release-gate')];
const ALL_PASS = { images: 'passed', 'real nodes': 'passed' } as const;

type Options = { readonly seed?: number; readonly meanwhile?: () => unknown };

/** Returns the end of its output. */
function run(statuses: Readonly<Record<string, Result['status']>>, { seed = 1, meanwhile }: Options = {}): string {
  const gate = followReleaseGate(folder, known, { jobs: known.filter(({ name }) => name in statuses), seed });
  meanwhile?.();
  for (const [name, status] of Object.entries(statuses)) gate.record(withoutRun({ name, stage: 'stage' }, status, ''));
  return gate.summary().join('\n');
}

test('the gate passes once each of its jobs has passed on one commit, and names it', () => {
  const first = commit();
  assert.equal(run({ unit: 'passed' }), '');
  assert.match(run({ images: 'passed' }), /1 of 2 jobs .* but not real nodes\.$/);
  assert.match(run({ images: 'not run', 'real nodes': 'skipped' }), /1 of 2 jobs .* but not real nodes\.$/);
  assert.equal(run({ 'real nodes': 'passed' }), `The release gate passed on commit ${first} (2 jobs).`);

  const second = commit();
  assert.equal(unfinishedGate(folder, known), undefined);
  assert.match(run({ images: 'passed' }), new RegExp(`^On commit ${second}, 1 of 2 jobs`));
  git('checkout', '--quiet', '--detach', first);
  assert.equal(describeGate(folder, known), `The release gate passed on commit ${first} (2 jobs).`);
  git('checkout', '--quiet', second);
});

test('a run with uncommitted changes says at its start that it does not count, and resumes nothing', () => {
  commit();
  run({ images: 'passed' });
  writeFileSync(stray, '');
  assert.equal(followReleaseGate(folder, known, { jobs: known, seed: 1 }).warnings.length, 1);
  assert.equal(unfinishedGate(folder, known), undefined);
  assert.match(run(ALL_PASS, { meanwhile: () => rmSync(stray) }), /^The checkout has uncommitted changes[^\n]*$/);
  assert.deepEqual(unfinishedGate(folder, known)?.names, ['real nodes']);
});

test('no pass counts after a change during the run, also one that is undone', () => {
  const switchAndBack = (): void => {
    for (const text of ['other', 'content']) writeFileSync(source, text);
  };
  utimesSync(source, 1, 1);
  for (const meanwhile of [switchAndBack, commit, () => writeFileSync(stray, '')]) {
    commit();
    assert.match(run(ALL_PASS, { meanwhile }), /do not count: images, real nodes\.\n.* 0 of 2 jobs/);
  }
  rmSync(stray);
});

test('a failed seed that a search adds is no change, but one that is taken out is', () => {
  commit();
  assert.match(run(ALL_PASS, { meanwhile: () => appendFileSync(seeds, '--seed 2\n') }), /^The release gate passed/);
  commit();
  writeFileSync(seeds, '--seed 2\n');
  assert.match(run(ALL_PASS), /uncommitted changes/);
});

test('only a pass with the same seed clears a failure, also one that left files behind', () => {
  commit();
  run(ALL_PASS);
  run({ images: 'failed' }, { seed: 777, meanwhile: () => writeFileSync(stray, '') });
  rmSync(stray);
  assert.match(run(ALL_PASS), /but not images \(failed with --seed 777\)\.$/);
  assert.match(run({ images: 'passed' }, { seed: 777 }), /^The release gate passed/);
});

test('--failed takes the jobs that were skipped or did not run, and the seeds of failures in turn', () => {
  commit();
  run({ images: 'failed' }, { seed: 7 });
  run({ images: 'passed', 'real nodes': 'skipped' }, { seed: 8 });
  assert.deepEqual(unfinishedGate(folder, known), { names: ['images', 'real nodes'], seed: 7, failOnSkip: true, otherSeedsCount: 0 });
  run({ 'real nodes': 'failed' }, { seed: 9 });
  assert.deepEqual(unfinishedGate(folder, known), { names: ['images'], seed: 7, failOnSkip: true, otherSeedsCount: 1 });
  run({ images: 'passed' }, { seed: 7 });
  assert.deepEqual(unfinishedGate(folder, known), { names: ['real nodes'], seed: 9, failOnSkip: true, otherSeedsCount: 0 });
  run({ 'real nodes': 'passed' }, { seed: 9 });
  assert.deepEqual(unfinishedGate(folder, known)?.names, []);
});
