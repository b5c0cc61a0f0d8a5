/** What `npm run release` says after runs of the release gate, in a real repository. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { describeGate } from '../../helm/release/gate.ts';
import { GATE_RECORD } from '../../helm/release/gate-inputs.ts';
import { readSource } from '../architecture/sources.ts';
import { type Job, type Result, withoutRun } from './job.ts';
import { followReleaseGate, unfinishedGate } from './release-gate.ts';

const base = mkdtempSync(join(tmpdir(), 'openlake-gate-'));
after(() => rmSync(base, { recursive: true }));
const folder = join(base, 'checkout');
mkdirSync(dirname(join(folder, GATE_RECORD)), { recursive: true });
for (const path of [GATE_RECORD, '.gitattributes']) writeFileSync(join(folder, path), readSource(path));

const git = (...words: readonly string[]): string => execFileSync('git', words, { cwd: folder, encoding: 'utf8' }).trim();
git('init', '--quiet');
git('add', '--all');

const IDENTITY = ['-c', 'user.name=test', '-c', 'user.email=test@example.com'];
function commitRecord(): string {
  git(...IDENTITY, 'commit', '--quiet', '--all', '--allow-empty', '-m', 'commit');
  return git('rev-parse', 'HEAD');
}

let commits = 0;
/** With a change of the sources. */
function commit(): string {
  writeFileSync(join(folder, 'counter'), String((commits += 1)));
  git('add', 'counter');
  return commitRecord();
}

const job = (name: string, suite: Job['suite']): Job => ({ name, stage: 'stage', suite, command: [] });
const known = [job('unit', 'quick'), job('images', 'release-gate'), job('real nodes', 'release-gate')];

function run(statuses: Record<string, Result['status']>, meanwhile = (): unknown => undefined, seed = 1): string {
  const gate = followReleaseGate(folder, known, { jobs: known, seed });
  meanwhile();
  for (const [name, status] of Object.entries(statuses)) gate.record(withoutRun({ name, stage: 'stage' }, status, ''));
  return gate.summary().join();
}

test('the gate passes once each of its jobs has, and only on those sources', () => {
  const first = commit();
  assert.equal(run({ unit: 'passed' }), '');
  assert.match(describeGate(folder, first), /has NOT passed on \w{8}: it has no results\. Run 'npm run test:release-gate'/);
  run({ images: 'passed' });
  assert.match(describeGate(folder, first), /NOT passed.*1 of 2 jobs passed, but not real nodes \(not run\)$/);
  run({ 'real nodes': 'skipped', images: 'not run' });
  assert.match(describeGate(folder, first), /NOT passed.*1 of 2 jobs passed, but not real nodes \(skipped\)$/);
  assert.equal(
    run({ 'real nodes': 'passed' }),
    `Recorded: the release gate passed on ${first.slice(0, 8)} (2 jobs). Commit ${GATE_RECORD}.`,
  );
  assert.match(describeGate(folder, `${first}-dirty`), /NOT passed.*uncommitted changes/);
  const seeds = join(folder, 'test/simulation/failed-seeds.txt');
  mkdirSync(dirname(seeds), { recursive: true });
  run({ images: 'failed' }, () => writeFileSync(seeds, ''));
  assert.match(describeGate(folder, first), /NOT passed.*but not images \(failed with --seed 1\)$/);
  assert.match(describeGate(folder, `${first}-dirty`), /Fix images first \(failed with --seed 1\)$/);
  assert.match(describeGate(folder, commit()), /no results/);
});

test('a run on files that differ from the commit, at its start or its end, is not recorded', () => {
  const [first, file] = [commit(), join(folder, 'edited')];
  const passed = { images: 'passed', 'real nodes': 'passed' } as const;
  const lines = [run(passed, () => writeFileSync(file, '')), run(passed, () => rmSync(file)), run(passed, commit)];
  for (const line of lines) assert.match(line, /^Not recorded/);
  for (const each of [first, git('rev-parse', 'HEAD')]) assert.match(describeGate(folder, each), /no results/);
});

test('a change that is undone during the run counts as one, and so does a new file mode', () => {
  const file = join(folder, 'source');
  writeFileSync(file, 'broken');
  utimesSync(file, 1, 1);
  git('add', 'source');
  const [first, passed] = [commit(), { images: 'passed', 'real nodes': 'passed' } as const];
  const switchAndBack = (): void => {
    for (const text of ['fixed', 'broken']) writeFileSync(file, text);
  };
  assert.match(run(passed, switchAndBack), /^Not recorded/);
  assert.match(run(passed), /the release gate passed/);
  chmodSync(file, 0o755);
  assert.match(describeGate(folder, commitRecord()), /no results/);
  assert.match(describeGate(folder, first), /^the release gate passed/);
});

test('a failed seed that is taken out of its file counts as a change', () => {
  const seeds = join(folder, 'test/simulation/failed-seeds.txt');
  writeFileSync(seeds, '--seed 1\n');
  git('add', seeds);
  commit();
  writeFileSync(seeds, '# --seed 1\n');
  assert.match(run({ images: 'passed' }), /^Not recorded/);
  git('checkout', '--', seeds);
});

test('a run that is killed has recorded its jobs so far, and one on changed files is warned at its start', () => {
  const first = commit();
  run({ images: 'passed', 'real nodes': 'passed' });
  const killed = followReleaseGate(folder, known, { jobs: known, seed: 1 });
  killed.record(withoutRun({ name: 'images', stage: 'stage' }, 'failed', ''));
  assert.match(describeGate(folder, first), /NOT passed.*but not images \(failed with --seed 1\)$/);
  git('config', 'status.showUntrackedFiles', 'no');
  writeFileSync(join(folder, 'edited'), '');
  const warnings = [known, known.slice(0, 1)].map((jobs) => followReleaseGate(folder, known, { jobs, seed: 1 }).warnings.length);
  rmSync(join(folder, 'edited'));
  assert.deepEqual([killed.warnings.length, ...warnings], [0, 1, 0]);
});

/** Runs on two branches from the present commit. */
function merge(theirs: Record<string, Result['status']>, ours: Record<string, Result['status']>, seed = 1): string {
  const shared = commitRecord();
  run(theirs);
  const other = commitRecord();
  git('checkout', '--quiet', '--detach', shared);
  run(ours, undefined, seed);
  commitRecord();
  git(...IDENTITY, 'merge', '--quiet', '--no-edit', other);
  return describeGate(folder, 'HEAD');
}

function merged(...runs: Parameters<typeof merge>): string {
  commit();
  return merge(...runs);
}

test('the results of two clones add up in a merge, and a failure in either counts', () => {
  assert.match(merged({ images: 'passed' }, { 'real nodes': 'passed' }), /^the release gate passed/);
  assert.match(merged({ images: 'passed', 'real nodes': 'passed' }, { images: 'failed' }), /but not images \(failed with --seed 1\)$/);
  assert.match(merged({ images: 'failed' }, { images: 'passed', 'real nodes': 'passed' }, 2), /but not images \(failed with --seed 1\)$/);
});

test('only a pass with the same seed clears a failure, also one that left files behind', () => {
  const [first, file] = [commit(), join(folder, 'core')];
  run({ images: 'passed', 'real nodes': 'passed' });
  run({ images: 'failed' }, () => writeFileSync(file, ''), 777);
  rmSync(file);
  run({ images: 'failed' }, undefined, 778);
  for (const seed of [1, 778]) run({ images: 'passed' }, undefined, seed);
  assert.match(describeGate(folder, first), /but not images \(failed with --seed 777\)$/);
  assert.match(run({ images: 'passed' }, undefined, 777), /the release gate passed/);
});

test('a job that fails again after another clone has passed it stays failed in the merge', () => {
  commit();
  run({ images: 'failed', 'real nodes': 'passed' });
  assert.match(merge({ images: 'passed' }, { images: 'failed' }), /but not images \(failed/);
});

test('the record stays valid when it is committed, also during a run, and a fresh clone continues it', () => {
  commit();
  run({ images: 'skipped' }, undefined, 41);
  assert.match(run({ images: 'passed' }, commitRecord, 41), /^Recorded/);
  commitRecord();
  const clone = join(base, 'clone');
  git('-c', 'advice.detachedHead=false', 'clone', '--quiet', '--depth=1', `file://${folder}`, clone);
  assert.deepEqual(unfinishedGate(clone, known), { names: ['real nodes'], seed: 41, failOnSkip: true, otherSeedsCount: 0 });
  followReleaseGate(clone, known, { jobs: known, seed: 41 }).record(withoutRun({ name: 'real nodes', stage: 'stage' }, 'passed', ''));
  assert.match(describeGate(clone, 'HEAD'), /^the release gate passed/);
  commit();
  assert.equal(unfinishedGate(folder, known), undefined);
  run({ images: 'passed' });
  assert.doesNotMatch(readFileSync(join(folder, GATE_RECORD), 'utf8'), /seed 41/);
});

test('--failed takes skipped jobs too, and the seeds of failures in turn', () => {
  commit();
  run({ images: 'failed' }, undefined, 7);
  run({ images: 'passed', 'real nodes': 'skipped' }, undefined, 8);
  assert.deepEqual(unfinishedGate(folder, known), { names: ['images', 'real nodes'], seed: 7, failOnSkip: true, otherSeedsCount: 0 });
  run({ 'real nodes': 'failed' }, undefined, 9);
  assert.deepEqual(unfinishedGate(folder, known), { names: ['images'], seed: 7, failOnSkip: true, otherSeedsCount: 1 });
  run({ images: 'passed' }, undefined, 7);
  assert.deepEqual(unfinishedGate(folder, known), { names: ['real nodes'], seed: 9, failOnSkip: true, otherSeedsCount: 0 });
  run({ 'real nodes': 'passed' }, undefined, 9);
  assert.deepEqual(unfinishedGate(folder, known)?.names, []);
});

function commitFile(path: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), String((commits += 1)));
  git('add', path);
  commitRecord();
}

test('a result holds until a file changes that its job reads', () => {
  const [drive, start] = ['test/drive/power-cut.test.ts', 'test/nodes/start-page.test.ts'];
  const jobs = [drive, start].map((name) => job(name, 'release-gate'));
  const openAfter = (path: string): readonly string[] | undefined => {
    const gate = followReleaseGate(folder, jobs, { jobs, seed: 1 });
    for (const each of jobs) gate.record(withoutRun(each, 'passed', ''));
    commitFile(path);
    return unfinishedGate(folder, jobs)?.names;
  };
  for (const path of [drive, start]) commitFile(path);
  for (const path of ['README.md', 'CHANGELOG.md', 'docs/concepts/space.md']) assert.deepEqual(openAfter(path), [], path);
  for (const path of ['native/python/tests/proxy.py', 'native/http/tests/server/world.rs']) assert.deepEqual(openAfter(path), [], path);
  assert.match(describeGate(folder, 'HEAD'), /^the release gate passed/);
  assert.deepEqual(openAfter('docs/start.md'), [start]);
  assert.match(describeGate(folder, 'HEAD'), /1 of 2 jobs passed, but not test.nodes.start-page.test.ts \(not run\)$/);
  assert.deepEqual(openAfter(drive), [drive]);
  // The last one may be a new job, which the record does not list.
  const common = ['SOURCES.md', 'native/http/src/tests/mod.rs', 'test/drive/helper.ts', 'test/drive/new.test.ts'];
  for (const path of common) assert.equal(openAfter(path), undefined, path);
});

test('a corrected page clears no failure of a job that does not read it', () => {
  commit();
  run({ images: 'failed', 'real nodes': 'passed' }, undefined, 5);
  commitFile('README.md');
  run({ images: 'passed' }, undefined, 6);
  assert.match(describeGate(folder, 'HEAD'), /but not images \(failed with --seed 5\)$/);
});
