/**
 * Which tracked files a job of the release gate depends on. Every file counts, apart from the pages and the test files that the job does not
 * read. So a file that is unknown here invalidates every job.
 */
import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';

export const GATE_RECORD = 'test/release/gate-results.txt';

/** Not SOURCES.md and helm/release/README.md, which are part of the images and the release folder. */
const PAGE = /^(docs\/|(README|ARCHITECTURE|CHANGELOG|CONTRIBUTING|SECURITY|test\/model\/README)\.md$)/;
const isTestFile = (path: string): boolean => path.endsWith('.test.ts');
/** The tests of the crates and of the Python package. They are part of neither the wheel nor the images. */
const NATIVE_TESTS = /^native\/[^/]+\/tests\//;
export const PYTHON_TESTS = 'native/python/tests/';

/** The pages and further test files that jobs read, as prefixes of job names and of paths. A test finds a page that is missing here. */
const READ_BY_JOBS: Readonly<Record<string, readonly string[]>> = {
  'test/gitops/': ['docs/operating/gitops.md'],
  'test/nodes': ['docs/start.md'],
  'test/nodes on one cluster': ['test/nodes/', 'docs/operating/mount.md'],
  'test/nodes/previous-release.': ['docs/operating/upgrading.md'],
  'test/nodes/single-node.': ['docs/operating/install.md'],
  'test/nodes/spare-node.': ['docs/operating/replace-node.md'],
  'test/rdma/machine/python.': [PYTHON_TESTS],
  // npm puts it into the package.
  'test/release/folder.': ['README.md'],
};

const isCommonInput = (path: string): boolean => !PAGE.test(path) && !isTestFile(path) && !NATIVE_TESTS.test(path);

export function isInputOf(job: string, path: string): boolean {
  if (isCommonInput(path) || path === job) return true;
  const read = Object.entries(READ_BY_JOBS).flatMap(([prefix, paths]) => (job.startsWith(prefix) ? paths : []));
  return read.some((prefix) => path.startsWith(prefix));
}

/** Hashes of the names, modes and content of a commit's files, without the record. */
export type Sources = {
  readonly all: string;
  /** Of what every job depends on. It covers the names of all test files, which decide what jobs there are. */
  readonly common: string;
  readonly ofJob: (job: string) => string;
};

type TreeEntry = { readonly path: string; readonly line: string };

function listFiles(checkout: string, commit: string): readonly TreeEntry[] | undefined {
  const { status, stdout } = spawnSync('git', ['ls-tree', '-r', '-z', commit], { cwd: checkout, encoding: 'utf8', maxBuffer: 2 ** 28 });
  if (status !== 0) return undefined;
  const entries = stdout.split('\0').map((line) => ({ path: line.slice(line.indexOf('\t') + 1), line }));
  return entries.filter(({ path }) => path !== GATE_RECORD);
}

/** Undefined if there is no such commit. */
export function sourcesOf(checkout: string, commit: string): Sources | undefined {
  const files = listFiles(checkout, commit);
  if (files === undefined) return undefined;
  const testNames = files.map(({ path }) => path).filter(isTestFile);
  const hashOf = (isInput: (path: string) => boolean): string => {
    const lines = files.filter(({ path }) => isInput(path)).map(({ line }) => line);
    return hash('sha256', [...testNames, ...lines].join('\0')).slice(0, 16);
  };
  return { all: hashOf(() => true), common: hashOf(isCommonInput), ofJob: (job) => hashOf((path) => isInputOf(job, path)) };
}
