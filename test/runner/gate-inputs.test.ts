/** The inputs of each job of the release gate include the test files that it loads, and the pages that those name. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isInputOf, PYTHON_TESTS } from '../../helm/release/gate-inputs.ts';
import { readSource, repositoryImports, sourceFiles } from '../architecture/sources.ts';
import { allJobs } from '../stages.ts';
import type { Job } from './job.ts';

const testCode = new Set(sourceFiles(/^test\/.*\.(ts|mjs)$/));
const pages = sourceFiles(/^docs\/.*\.md$/);

const isInGate = ({ suite }: Job): boolean => suite === 'release-gate';

function loadedBy({ command }: Job): readonly string[] {
  const loaded = new Set(command.filter((word) => testCode.has(word)));
  for (const path of loaded) {
    for (const imported of repositoryImports(path)) if (testCode.has(imported)) loaded.add(imported);
  }
  return [...loaded];
}

/** Tests name a page in a string, with or without `docs/`. A parameter's default is no read: the gate's jobs pass their pages. */
function pagesNamedIn(path: string): readonly string[] {
  const names = [...readSource(path).matchAll(/(?<!, page = )'([\w./-]+\.md)'/g)].map(([, name = '']) => name.replace(/^.*docs\//, ''));
  return pages.filter((page) => page !== 'docs/README.md' && names.includes(page.slice('docs/'.length)));
}

const pythonTestsNamedIn = (text: string): readonly string[] => (text.includes('python/tests') ? [`${PYTHON_TESTS}conftest.py`] : []);

test('each job of the release gate depends on its test files, and on the pages and Python tests that they name', () => {
  const read = allJobs()
    .filter(isInGate)
    .flatMap((job) => {
      const loaded = loadedBy(job);
      const pythonTests = [...job.command, ...loaded.map(readSource)].flatMap(pythonTestsNamedIn);
      return [...loaded, ...loaded.flatMap(pagesNamedIn), ...pythonTests].map((path) => ({ job: job.name, path }));
    });
  assert.ok(read.some(({ path }) => path === 'docs/start.md'));
  assert.ok(read.some(({ path }) => path.startsWith(PYTHON_TESTS)));
  const missing = read.filter(({ job, path }) => !isInputOf(job, path));
  assert.deepEqual(missing, [], 'add them to helm/release/gate-inputs.ts');
});

test('the release gate runs no Rust test, because its record ignores their files', () => {
  const rustTests = allJobs().filter(({ stage }) => stage === 'rust');
  assert.notEqual(rustTests.length, 0);
  assert.deepEqual(rustTests.filter(isInGate), []);
  const loaded = allJobs().filter(isInGate).flatMap(loadedBy);
  assert.deepEqual(
    loaded.filter((path) => path !== 'test/provision/rust-tests.mjs' && readSource(path).includes('rustTestExecutable')),
    [],
  );
});
