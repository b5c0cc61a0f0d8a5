/** Which jobs a command line selects, and that `all` leaves no test out. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { readSource, root, sourceFiles } from '../architecture/sources.ts';
import { allJobs, SUITE_OVERRIDES } from '../stages.ts';
import type { Job } from './job.ts';
import { selectJobs } from './selection.ts';

const jobs = allJobs();

function select(...words: readonly string[]): readonly Job[] {
  const selected = selectJobs(jobs, words);
  return 'problem' in selected ? assert.fail(selected.problem) : selected;
}

const namesOf = (...words: readonly string[]): readonly string[] => select(...words).map(({ name }) => name);
const wordsOf = (name: string): readonly string[] => select(name).flatMap(({ command }) => command.slice(1));

function problemOf(name: string): string {
  const selected = selectJobs(jobs, [name]);
  return 'problem' in selected ? selected.problem : assert.fail(`${name} selects a job`);
}

test('all runs every test file of TypeScript, and every crate and integration test of Rust', () => {
  const named = new Set(select('all').flatMap(({ name, command }) => [name, ...command]));
  const rust = sourceFiles(/^native\/\w+\/tests\/((?!main\.)\w+|\w+\/main)\.rs$/);
  const withTests = sourceFiles(/^native\/\w+\/src\/.*\.rs$/).filter((path) => readSource(path).includes('#[test]'));
  const libraries = withTests.map((path) => path.replace(/src\/.*/, 'src/lib.rs'));
  assert.deepEqual(
    [...sourceFiles(/\.test\.ts$/), ...rust, ...new Set(libraries)].filter((path) => !named.has(path)),
    [],
  );
});

test('each suite includes the one before it, names are unique, and every override names a job', () => {
  const [quick, standard, all] = [new Set(namesOf('quick')), new Set(namesOf('standard')), new Set(namesOf('all'))];
  assert.ok(quick.isSubsetOf(standard) && quick.size < standard.size && standard.size < all.size);
  assert.equal(all.size, jobs.length);
  assert.deepEqual(new Set(Object.keys(SUITE_OVERRIDES)).difference(all), new Set());
  for (const { name, needs = [] } of select('quick', 'core')) assert.ok(!needs.includes('root'), name);
});

test('a stage selects all its jobs, whatever their suite', () => {
  assert.deepEqual(namesOf('faults'), sourceFiles(/^test\/faults\/.*\.test\.ts$/));
});

test('a TypeScript test is found by its path, its name or a part of it, and runs alone', () => {
  const path = 'test/cluster/s3/bucket-tagging.test.ts';
  for (const name of [path, `./${path}`, join(root, path), 'cluster/s3/bucket-tag']) assert.deepEqual(namesOf(name), [path], name);
  for (const name of ['one-node', 'one-node.process.test.ts'])
    assert.deepEqual(namesOf(name), ['test/node/engine/one-node.process.test.ts']);
  const outage = wordsOf('test/nodes/outage.test.ts').filter((word) => word.startsWith('test/'));
  assert.deepEqual(outage, ['test/nodes/run.ts', 'test/nodes/outage.test.ts']);
});

test('Rust tests run by their file, a module or their own name', () => {
  const cargo = ['test', '--manifest-path', 'native/Cargo.toml', '--package'];
  const found = 'success_before_the_write_quorum_is_found';
  assert.deepEqual(wordsOf('object/tests/lists.rs'), [
    ...cargo,
    'openlake-object',
    '--test',
    'main',
    'lists::',
    '--',
    '--skip',
    '_lists::',
    '--skip',
    '::lists::',
  ]);
  assert.deepEqual(select('native/object/tests/lists.rs')[0]?.needs, ['rust tests']);
  assert.deepEqual(wordsOf('native/http/tests/server/heads.rs'), [...cargo, 'openlake-http', '--test', 'server', 'heads::']);
  assert.deepEqual(wordsOf('native/drive/src/tests/crash.rs'), [...cargo, 'openlake-drive', '--lib', 'tests::crash::']);
  for (const name of [found, `tests::${found}`]) assert.deepEqual(wordsOf(name).slice(-1), [found]);
  assert.deepEqual(wordsOf('drive/src/tests/crash.rs:12:5').slice(-1), ['tests::crash::']);
  assert.deepEqual(wordsOf('a_lock_excludes'), [...cargo, 'openlake-io', '--test', 'contract', 'a_lock_excludes']);
  assert.deepEqual(wordsOf('test/model/tests/set_change.rs'), ['test', '--manifest-path', 'test/model/Cargo.toml', '--test', 'set_change']);
});

test('a name that matches nothing or several tests is refused, with the alternatives', () => {
  assert.match(problemOf('no-such-thing'), /^No test, suite or stage is named 'no-such-thing'\. Suites: quick, .*Stages: types, /);
  assert.deepEqual(problemOf('whole-path').split('\n'), [
    "'whole-path' matches 2 test files, name one of them:",
    '  test/cluster/whole-path.test.ts',
    '  test/kube/whole-path.test.ts',
  ]);
  assert.match(problemOf('test/'), /\n {2}and \d+ more$/);
});
