/** Only the listed files are excluded from a check. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readSource, sourceFiles } from '../architecture/sources.ts';
import { checkedShellScripts, errorsOfCheckedFiles, OLDER_FILES } from '../lint/checked-files.ts';

const tracked = new Set(sourceFiles(/./));

test('every excluded file exists, so that no new one inherits an exclusion', () => {
  assert.deepEqual(OLDER_FILES.difference(tracked), new Set(), 'update test/lint/older-files.txt');
  const ofPython = [...readSource('.ruff.toml').matchAll(/"(.+\.pyi?)"/g)].map(([, path]) => path);
  assert.deepEqual(new Set(ofPython).difference(tracked), new Set(), 'update .ruff.toml');
});

test('shellcheck reads every script that is not listed', () => {
  const unchecked = new Set(['.ci/run', ...sourceFiles(/\.sh$/)]).difference(new Set(checkedShellScripts()));
  assert.deepEqual(unchecked.difference(OLDER_FILES), new Set());
});

test('type errors count in new files and in the configuration, but not in older files', () => {
  const older = 'native/build.mjs(1,2): error TS2345: Wrong type.\n  Details.';
  const counted = ['native/new.mjs(3,4): error TS2345: Wrong type.\n  Details.', "error TS5083: Cannot read file 'tsconfig.json'."];
  assert.deepEqual(errorsOfCheckedFiles(`${[older, ...counted].join('\n')}\n`), counted);
});
