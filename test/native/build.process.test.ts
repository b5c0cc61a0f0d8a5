/** Which data plane the build script compiles: one that is ready soon for the first start, else the one that needs the least CPU time. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { waitUntil } from '../support/wait.ts';

const script = join(import.meta.dirname, '../../native/build.mjs');

/** A folder with a stand-in for cargo, whose `commands` get the profile in `$2` and write `$library`. */
function withCargo(context: TestContext, commands: string): { readonly folder: string; readonly env: NodeJS.ProcessEnv } {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-build-'));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  const library = join(folder, 'libopenlake_addon.so');
  const artifact = JSON.stringify({ reason: 'compiler-artifact', target: { name: 'openlake_addon' }, filenames: [library] });
  const cargo = `#!/bin/sh
[ "$1" = build ] || { echo 'cargo 1.100.0'; exit; }
while [ "$1" != --profile ]; do shift; done
library='${library}'
mkdir -p "$CARGO_TARGET_DIR/$2"
${commands}
echo '${artifact}'
`;
  mkdirSync(join(folder, 'bin'));
  writeFileSync(join(folder, 'bin', 'cargo'), cargo, { mode: 0o755 });
  const env = {
    ...process.env,
    PATH: `${join(folder, 'bin')}${delimiter}${process.env['PATH']}`,
    CARGO_TARGET_DIR: join(folder, 'target'),
    OPENLAKE_TARGET_PREPARED: undefined,
  };
  return { folder, env };
}

test('the first start compiles quickly, and an existing release build is kept', (context) => {
  const { folder, env } = withCargo(context, 'printf %s "$2" > "$library"; cp "$library" "$CARGO_TARGET_DIR/$2"');
  const output = join(folder, 'openlake.node');
  const build = (...words: readonly string[]): string => {
    execFileSync(process.execPath, [script, '--output', output, ...words], { env, stdio: 'ignore' });
    return readFileSync(output, 'utf8');
  };
  assert.equal(build('--quick'), 'quick');
  // What `pip install ./native/python` leaves behind.
  mkdirSync(join(folder, 'target', 'release'));
  writeFileSync(join(folder, 'target', 'release', 'libopenlake_python.so'), '');
  assert.equal(build('--quick'), 'quick');
  assert.equal(build(), 'release');
  assert.equal(build('--quick'), 'release');
});

test('concurrent builds in one target folder each get the data plane of their own sources', async (context) => {
  // The first build's cargo runs as long as its library has a `.busy` file beside it.
  const commands = `printf %s "$SOURCES" > "$library"
[ "$SOURCES" = second ] || { touch "$library.busy"; while [ -e "$library.busy" ]; do sleep 0.05; done; }`;
  const { folder, env } = withCargo(context, commands);
  const busy = join(folder, 'libopenlake_addon.so.busy');
  const start = (sources: string) => {
    const output = join(folder, `${sources}.node`);
    const child = spawn(process.execPath, [script, '--output', output], { env: { ...env, SOURCES: sources } });
    const build = { child, log: '', result: once(child, 'close').then(() => readFileSync(output, 'utf8')) };
    child.stderr.on('data', (chunk: Buffer) => (build.log += chunk.toString()));
    return build;
  };
  const first = start('first');
  await waitUntil('the first cargo', () => existsSync(busy) || first.child.exitCode !== null);
  const second = start('second');
  await waitUntil('the second build', () => second.log.includes('waiting for another build') || second.child.exitCode !== null);
  rmSync(busy);
  assert.deepEqual(await Promise.all([first.result, second.result]), ['first', 'second']);
});

// The layout of the target folder is internal to cargo, and has changed between its releases.
test('the real cargo recompiles a crate whose content has changed, although its files are older than the build', async (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-workspace-'));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  const target = join(folder, 'target');
  mkdirSync(join(folder, 'sample/src'), { recursive: true });
  writeFileSync(join(folder, 'Cargo.toml'), '[workspace]\nresolver = "3"\nmembers = ["sample"]\n');
  writeFileSync(join(folder, 'sample/Cargo.toml'), '[package]\nname = "openlake-sample"\nedition = "2024"\n');
  cpSync(join(import.meta.dirname, '../../native/content-freshness.mjs'), join(folder, 'content-freshness.mjs'));
  const { trustContent } = await import(join(folder, 'content-freshness.mjs'));
  for (const text of ['first', 'second']) {
    writeFileSync(join(folder, 'sample/src/main.rs'), `fn main() { print!("${text}") }`);
    execFileSync('cargo', ['generate-lockfile', '--quiet', '--offline'], { cwd: folder });
    const note = trustContent(target);
    const printed = execFileSync('cargo', ['run', '--quiet', '--offline', '--target-dir', target], { cwd: folder, encoding: 'utf8' });
    note();
    assert.equal(printed, text);
  }
});
