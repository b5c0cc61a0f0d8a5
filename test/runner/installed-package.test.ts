/** The Python package of the tests follows its sources without a new build of its extension. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { isCompiledFrom, noteInputs, replaceSources } from '../provision/installed-package.mjs';

const base = mkdtempSync(join(tmpdir(), 'openlake-package-'));
after(() => rmSync(base, { recursive: true }));

/** Each file contains the name of the folder. */
function folderWith(name: string, files: readonly string[]): string {
  for (const file of files) {
    mkdirSync(dirname(join(base, name, file)), { recursive: true });
    writeFileSync(join(base, name, file), name);
  }
  return join(base, name);
}

test('changed, new and deleted modules take effect, and the installed extension stays', () => {
  const installed = folderWith('installed', ['_native.abi3.so', 'changed.py', 'deleted/a.py', '__pycache__/changed.pyc']);
  const sources = folderWith('sources', ['_native.abi3.so', 'changed.py', 'new/a.py', '__pycache__/changed.pyc']);
  replaceSources(installed, sources);
  assert.deepEqual(readdirSync(installed).toSorted(), ['_native.abi3.so', 'changed.py', 'new']);
  const origins = ['_native.abi3.so', 'changed.py', 'new/a.py'].map((file) => readFileSync(join(installed, file), 'utf8'));
  assert.deepEqual(origins, ['installed', 'sources', 'sources']);
});

test('an extension is current only for the inputs that were noted', () => {
  assert.ok(!isCompiledFrom(base, 'a'));
  noteInputs(base, 'a');
  assert.ok(isCompiledFrom(base, 'a'));
  assert.ok(!isCompiledFrom(base, 'b'));
});
