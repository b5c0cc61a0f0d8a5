/** Finds one test by the path of its file, the file's name, the name of a Rust test, or a part of either. */
import { existsSync } from 'node:fs';
import { basename, join, relative, resolve } from 'node:path';
import { readSource, root, sourceFiles } from '../architecture/sources.ts';
import type { Job } from './job.ts';

/** The maximum number of candidates that an error lists. */
const MAX_LISTED = 12;

type Found = {
  readonly path: string;
  /** Of the Rust tests in the file, only those whose name contains this. */
  readonly only?: string;
};

type RustFile = { readonly path: string; readonly tests: readonly string[] };

/** Names of the tests in a Rust file. In the `main.rs` of an integration test, a macro may make them from a list. */
function testsOf(path: string): readonly string[] {
  const text = readSource(path);
  const listed = path.endsWith('/main.rs') ? text.matchAll(/^ +(\w+),$/gm) : [];
  return [...text.matchAll(/#\[test\]\s+(?:#\[.*\]\s+)*fn (\w+)/g), ...listed].map(([, name = '']) => name);
}

/** Rust files that hold tests, or the modules of a test. */
function rustFiles(): readonly RustFile[] {
  return sourceFiles(/^(native\/\w+|test\/model)\/(src|tests)\/.*\.rs$/)
    .map((path) => ({ path, tests: testsOf(path) }))
    .filter(({ path, tests }) => tests.length > 0 || /\/tests\/\w+\/main\.rs$|\/tests\.rs$/.test(path));
}

/** What a file is called: `healing` of `healing.test.ts`, `cli` of `cli.process.test.ts`, `server` of `tests/server/main.rs`. */
function nameOf(path: string): string {
  return basename(path.replace(/\/main\.rs$/, '')).replace(/((\.process)?\.test\.ts|\.rs)$/, '');
}

/** The tests that a name fits best. It may be copied from the output of a failed test: `tests::crash::NAME`, `drive/src/tests/crash.rs:12:5`. */
function findTests(words: string): readonly Found[] {
  const name = words.replace(/(:\d+)+$/, '').replace(/^(\w+::)+/, '');
  const rust = rustFiles();
  const paths = [...sourceFiles(/^test\/.*\.test\.ts$/), ...rust.map(({ path }) => path)];
  const ofFiles = (fits: (path: string) => boolean) => (): readonly Found[] => paths.filter(fits).map((path) => ({ path }));
  const ofRustTests = (fits: (test: string) => boolean) => (): readonly Found[] =>
    rust.filter(({ tests }) => tests.some(fits)).map(({ path }) => ({ path, only: name }));
  const ways = [
    ofFiles((path) => path === name || path === relative(root, resolve(name))),
    ofFiles((path) => nameOf(path) === name || basename(path) === name),
    ofRustTests((test) => test === name),
    ofFiles((path) => path.includes(name)),
    ofRustTests((test) => test.includes(name)),
  ];
  for (const way of ways) {
    const found = way();
    if (found.length > 0) return found;
  }
  return [];
}

/** Cargo's words for the tests of a Rust file. */
function cargoTest({ path, only }: Found): readonly string[] {
  const [, workspace = '', crate, kind, file = ''] = /^(native|test\/model)\/(?:(\w+)\/)??(src|tests)\/(.*)\.rs$/.exec(path) ?? [];
  const modules = file.split('/');
  const hasOneExecutable = existsSync(join(root, workspace, crate ?? '', 'tests/main.rs'));
  const target = kind === 'src' ? ['--lib'] : ['--test', hasOneExecutable ? 'main' : (modules.shift() ?? '')];
  const within = modules.filter((module) => !['main', 'lib'].includes(module)).map((module) => `${module}::`);
  const crateWords = crate === undefined ? [] : ['--package', `openlake-${crate}`];
  const filter = only ?? within.join('');
  return ['cargo', 'test', '--manifest-path', `${workspace}/Cargo.toml`, ...crateWords, ...target, ...(filter === '' ? [] : [filter])];
}

function cargoJob(found: Found): Job {
  const how = { command: cargoTest(found), usesAllCores: true, needs: ['crates'], uses: ['libfabric'] } as const;
  return { name: found.only ?? found.path, stage: 'rust', suite: 'quick', ...how };
}

/** A job as it runs when no other does. A crate's unit tests then do not wait for the crates that depend on it to compile. */
export function runAlone(job: Job): Job {
  return job.name.endsWith('/src/lib.rs') ? cargoJob({ path: job.name }) : job;
}

/** The job of the one test that a name means; none if nothing matches. A Rust test compiles only its own target. */
export function singleTest(name: string, jobs: readonly Job[]): readonly Job[] | { readonly problem: string } {
  const found = findTests(name);
  const [first] = found;
  if (first === undefined) return [];
  if (found.length > 1) {
    const more = found.length > MAX_LISTED ? [`and ${found.length - MAX_LISTED} more`] : [];
    const listed = [...found.slice(0, MAX_LISTED).map(({ path }) => path), ...more];
    return { problem: [`'${name}' matches ${found.length} test files, name one of them:`, ...listed].join('\n  ') };
  }
  if (first.path.endsWith('.ts')) {
    // A job can run several files that share a cluster.
    const isKept = (word: string): boolean => word === first.path || !word.endsWith('.test.ts');
    const job = jobs.find(({ command }) => command.includes(first.path));
    return job === undefined ? [] : [{ ...job, name: first.path, command: job.command.filter(isKept) }];
  }
  const own = first.only === undefined ? jobs.find((job) => job.name === first.path) : undefined;
  if (own !== undefined) return [own];
  return [cargoJob(first)];
}
