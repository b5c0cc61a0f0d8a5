/** Which jobs a command line selects, and that no test is left out. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { readSource, root, sourceFiles } from '../architecture/sources.ts';
import { NEEDS, withPrerequisites } from '../provision/needs.mjs';
import { findShare, OUTSIDE_OF_SHARES, SHARES, sharesWithTests } from '../shares.ts';
import { themes } from '../simulation/searches.ts';
import { allJobs } from '../stages.ts';
import { NAMED_JOBS } from '../suites.ts';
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

test('names are unique, and every name in suites.ts is a job', () => {
  const all = new Set(namesOf('all'));
  assert.equal(all.size, jobs.length);
  assert.deepEqual(new Set(NAMED_JOBS).difference(all), new Set());
});

test('npm test needs nothing but Node and Rust, and compiles no release build', () => {
  assert.deepEqual(withPrerequisites(select('standard').flatMap(({ needs = [] }) => needs)), ['crates', 'rust tests', 'console']);
  assert.ok(new Set(namesOf('quick')).isSubsetOf(new Set(namesOf('standard'))));
});

test('the shares of CI and the release gate have every job, and no job is in both', () => {
  const runs = SHARES.map(({ name }) => selectJobs(jobs, ['standard', 'system'], [name]) as readonly Job[]);
  assert.deepEqual(new Set(jobs).difference(new Set(runs.flat())), new Set(select('release-gate')));
  for (const run of runs) {
    const names = run.map(({ name }) => name).join();
    for (const part of ['availability/pools', 'kube/whole-path', 'seeds that have failed', 'mypy']) assert.ok(names.includes(part), part);
    assert.ok(run.some(({ share }) => share !== undefined));
  }
});

function files(...folders: readonly string[]): ReadonlySet<string> {
  const words = ['ls-files', '--cached', '--others', '--exclude-standard', '--', ...folders];
  return new Set(execFileSync('git', words, { cwd: root, encoding: 'utf8' }).match(/.+/g));
}

const shares = sharesWithTests(jobs).map(({ name, folders }) => ({ name, paths: files(...folders) }));

test('every source file is in the folders of a share, and every folder has files', () => {
  const covered = shares.reduce((all, { paths }) => all.union(paths), files(...OUTSIDE_OF_SHARES));
  assert.deepEqual(files('.').difference(covered), new Set(), 'add them to a share in test/shares.ts');
  for (const folder of [...SHARES.flatMap(({ folders }) => folders), ...OUTSIDE_OF_SHARES]) assert.ok(files(folder).size > 0, folder);
});

test('the narrowest share of a file is the one that tests its feature', () => {
  const byWidth = shares.toSorted((a, b) => a.paths.size - b.paths.size);
  const examples = {
    engines: ['native/python/python/openlake/_connector'],
    torch: ['native/python/python/openlake/_publish'],
    linked: ['native/object/src/link*', 'native/object/src/metadata/link_mark.rs', 'node/s3/settings/remote.ts'],
    tenants: ['operator/tenants'],
  };
  for (const [share, folders] of Object.entries(examples)) {
    for (const path of files(...folders)) assert.equal(byWidth.find(({ paths }) => paths.has(path))?.name, share, path);
  }
});

test('a share is found by its name or its position', () => {
  assert.deepEqual(['python', '1', '6', '0', 'pyth'].map(findShare), ['python', 'python', 'faults', undefined, undefined]);
});

test('each slow installation is needed by one share only', () => {
  const inCi = jobs.filter(({ suite }) => suite !== 'release-gate');
  const compiled = ['data plane', 'previous release', 'cpu engine', 'cert-manager', 'dex', 'conformance suite', 'bench client'] as const;
  for (const need of [...compiled, 's3 clients'] as const) {
    const users = inCi.filter(({ needs = [] }) => withPrerequisites(needs).includes(need));
    assert.equal(new Set(users.map(({ share }) => share ?? assert.fail(`every run needs ${need}`))).size, 1, need);
  }
});

test('nodes of the release gate run the release build, and other nodes get the test build unless they ask for it', () => {
  for (const { name, suite, needs = [], command } of jobs.filter((job) => job.needs?.includes('console'))) {
    const hasTestBuild = command.some((word) => word.startsWith('OPENLAKE_DATA_PLANE='));
    assert.ok(needs.includes(hasTestBuild ? 'rust tests' : 'data plane'), name);
    assert.ok(!(hasTestBuild && (suite === 'release-gate' || needs.includes('data plane'))), name);
  }
});

test('the release gate has only what needs an image, a virtual machine, Argo CD or Flux, and the long search', () => {
  const slow = new Set(['images', 'virtual machine', 'gitops tools']);
  const others = select('release-gate').filter(({ needs = [] }) => slow.isDisjointFrom(new Set(needs)));
  assert.deepEqual(
    new Set(others.map(({ name }) => name.replace(/ \d+$/, ''))),
    new Set(['long search of Features', 'replay of failed seeds for a release']),
  );
});

test('every run of CI searches every theme and the single drive within a budget, each from a seed of its own', () => {
  for (const { name } of SHARES) {
    const run = selectJobs(jobs, ['standard', 'system'], [name]) as readonly Job[];
    const commands = run.flatMap(({ command }) => (command.includes('--cpu-seconds') ? [command] : []));
    for (const word of [...themes(), '--drive', '--tls'])
      assert.equal(commands.filter((command) => command.includes(word)).length, 1, word);
    assert.equal(new Set(commands.map(([, , offset]) => offset)).size, commands.length);
  }
});

test('a need is listed after those that it is installed after', () => {
  const names = Object.keys(NEEDS) as (keyof typeof NEEDS)[];
  for (const name of names) assert.equal(withPrerequisites([name]).at(-1), name);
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
  assert.deepEqual(select('object/tests/lists.rs'), select('native/object/tests/lists.rs'));
  assert.deepEqual(wordsOf('native/http/tests/server/heads.rs'), [...cargo, 'openlake-http', '--test', 'server', 'heads::']);
  assert.deepEqual(wordsOf('native/drive/src/tests/crash.rs'), [...cargo, 'openlake-drive', '--lib', 'tests::crash::']);
  for (const name of [found, `tests::${found}`]) assert.deepEqual(wordsOf(name).slice(-1), [found]);
  assert.deepEqual(wordsOf('drive/src/tests/crash.rs:12:5').slice(-1), ['tests::crash::']);
  assert.deepEqual(wordsOf('a_lock_excludes'), [...cargo, 'openlake-io', '--test', 'contract', 'a_lock_excludes']);
  assert.deepEqual(wordsOf('test/model/tests/set_change.rs'), ['test', '--manifest-path', 'test/model/Cargo.toml', '--test', 'set_change']);
});

test("a crate's unit tests compile only that crate when they run alone, and share the build of other jobs", () => {
  const drive = 'native/drive/src/lib.rs';
  assert.deepEqual(wordsOf(drive), ['test', '--manifest-path', 'native/Cargo.toml', '--package', 'openlake-drive', '--lib']);
  assert.deepEqual(select(drive)[0]?.needs, ['crates']);
  assert.deepEqual(select(drive, 'native/drive/tests/memory.rs')[0]?.needs, ['rust tests', 'drive tests']);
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
