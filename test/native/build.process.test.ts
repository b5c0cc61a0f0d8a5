/** Which data plane the build script compiles: one that is ready soon for the first start, else the one that needs the least CPU time. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';

const script = join(import.meta.dirname, '../../native/build.mjs');

test('the first start compiles quickly, and an existing release build is kept', (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-build-'));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  // Stands in for cargo: its library says which profile it was asked for.
  const library = join(folder, 'libopenlake_addon.so');
  const artifact = JSON.stringify({ reason: 'compiler-artifact', target: { name: 'openlake_addon' }, filenames: [library] });
  const cargo = `#!/bin/sh
[ "$1" = build ] || { echo 'cargo 1.95.0'; exit; }
while [ "$1" != --profile ]; do shift; done
printf %s "$2" > '${library}'
mkdir -p "$CARGO_TARGET_DIR/$2"
echo '${artifact}'
`;
  mkdirSync(join(folder, 'bin'));
  writeFileSync(join(folder, 'bin', 'cargo'), cargo, { mode: 0o755 });
  const env = {
    ...process.env,
    PATH: `${join(folder, 'bin')}${delimiter}${process.env['PATH']}`,
    CARGO_TARGET_DIR: join(folder, 'target'),
  };
  const output = join(folder, 'openlake.node');
  const build = (...words: readonly string[]): string => {
    execFileSync(process.execPath, [script, '--output', output, ...words], { env, stdio: 'ignore' });
    return readFileSync(output, 'utf8');
  };
  assert.equal(build('--quick'), 'quick');
  assert.equal(build('--quick'), 'quick');
  assert.equal(build(), 'release');
  assert.equal(build('--quick'), 'release');
});
