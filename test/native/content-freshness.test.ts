/** A target folder that several checkouts share: what differs in content is compiled again, all else is taken as it is. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { type TestContext, test } from 'node:test';
import { EXTERNAL_INPUTS, trustContent } from '../../native/content-freshness.mjs';

const LONG_AGO = new Date('2020-01-01T00:00:00Z');
const UNITS = ['openlake-io', 'openlake-drive', 'libc'] as const;
const fingerprint = (unit: string): string => join('build', unit, '0123456789abcdef', 'fingerprint');

/** A target folder as cargo leaves it, with one fingerprint for each of two own crates and one from outside. */
function target(
  context: TestContext,
  profile = 'release',
): { readonly folder: string; readonly fill: () => void; readonly kept: () => readonly string[] } {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-target-'));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  const path = (unit: string): string => join(folder, profile, fingerprint(unit));
  const fill = (): void => {
    for (const unit of UNITS) {
      mkdirSync(path(unit), { recursive: true });
      writeFileSync(join(path(unit), 'dep-lib'), '');
      utimesSync(join(path(unit), 'dep-lib'), LONG_AGO, LONG_AGO);
    }
  };
  fill();
  return { folder, fill, kept: () => UNITS.filter((unit) => existsSync(path(unit))) };
}

test('without a note of what was compiled, every own crate is compiled again, and no other', (context) => {
  const { folder, kept } = target(context);
  trustContent(folder);
  assert.deepEqual(kept(), [UNITS[2]]);
});

test('what was noted stays, and is newer than any source', (context) => {
  const { folder, fill, kept } = target(context);
  const note = trustContent(folder);
  fill();
  note();
  trustContent(folder);
  assert.deepEqual(kept(), UNITS);
  const source = statSync(join(import.meta.dirname, '../../native/io/Cargo.toml'));
  assert.ok(statSync(join(folder, 'release', fingerprint(UNITS[0]), 'dep-lib')).mtimeMs >= source.mtimeMs);
});

test('a crate of other content is compiled again', (context) => {
  const { folder, fill, kept } = target(context);
  const note = trustContent(folder);
  fill();
  note();
  const file = join(folder, 'sources.json');
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), drive: 'other' }));
  trustContent(folder);
  assert.deepEqual(kept(), [UNITS[0], UNITS[2]]);
});

for (const profile of ['release', 'aarch64-unknown-linux-musl/debug']) {
  test(`the dependents of a changed crate are compiled again, in ${profile}`, (context) => {
    const { folder, fill, kept } = target(context, profile);
    const note = trustContent(folder);
    fill();
    note();
    const file = join(folder, 'sources.json');
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), io: 'other' }));
    trustContent(folder);
    assert.deepEqual(kept(), [UNITS[2]]);
  });
}

test('a crate that a plain cargo call compiled after the note is compiled again', (context) => {
  const { folder, fill, kept } = target(context);
  const note = trustContent(folder);
  fill();
  note();
  const later = new Date(Date.now() + 60_000);
  utimesSync(join(folder, 'release', fingerprint(UNITS[1]), 'dep-lib'), later, later);
  trustContent(folder);
  assert.deepEqual(kept(), [UNITS[0], UNITS[2]]);
});

test('a run that was cut off loses what it compiled, and nothing else', (context) => {
  const { folder, fill, kept } = target(context);
  const note = trustContent(folder);
  fill();
  note();
  trustContent(folder);
  const later = new Date(Date.now() + 60_000);
  utimesSync(join(folder, 'release', fingerprint(UNITS[1]), 'dep-lib'), later, later);
  trustContent(folder);
  assert.deepEqual(kept(), [UNITS[0], UNITS[2]]);
});

test('a source that changes during a run costs only its crate and the dependents', async (context) => {
  const { folder, fill, kept } = target(context);
  const workspace = mkdtempSync(join(tmpdir(), 'openlake-workspace-'));
  context.after(() => rmSync(workspace, { recursive: true, force: true }));
  for (const file of ['Cargo.toml', 'Cargo.lock', 'io/Cargo.toml', 'drive/Cargo.toml', 'content-freshness.mjs']) {
    cpSync(join(import.meta.dirname, '../../native', file), join(workspace, file));
    utimesSync(join(workspace, file), LONG_AGO, LONG_AGO);
  }
  const copy = await import(join(workspace, 'content-freshness.mjs'));
  const note = copy.trustContent(folder);
  writeFileSync(join(workspace, 'drive/new.rs'), '');
  fill();
  note();
  rmSync(join(workspace, 'drive/new.rs'));
  copy.trustContent(folder);
  assert.deepEqual(kept(), [UNITS[0], UNITS[2]]);
});

test("the Python extension's hash follows its crates and its manifest, but no Python file and no other crate", async (context) => {
  const workspace = mkdtempSync(join(tmpdir(), 'openlake-workspace-'));
  context.after(() => rmSync(workspace, { recursive: true, force: true }));
  const manifests = ['python', 'client', 'io', 'addon'].map((crate) => `${crate}/Cargo.toml`);
  for (const file of ['Cargo.toml', 'Cargo.lock', 'content-freshness.mjs', ...manifests]) {
    cpSync(join(import.meta.dirname, '../../native', file), join(workspace, file));
  }
  const copy = await import(join(workspace, 'content-freshness.mjs'));
  const changesHash = (file: string): boolean => {
    const before = copy.hashWithDependencies('python');
    mkdirSync(dirname(join(workspace, file)), { recursive: true });
    writeFileSync(join(workspace, file), 'changed');
    return copy.hashWithDependencies('python') !== before;
  };
  for (const file of ['python/python/openlake/a.py', 'python/tests/test_a.py', 'addon/src/a.rs']) assert.ok(!changesHash(file), file);
  for (const file of ['python/src/a.rs', 'python/pyproject.toml', 'io/src/a.rs', 'Cargo.lock']) assert.ok(changesHash(file), file);
});

test('what crates compile in is part of their content, and no path of a checkout is', () => {
  const root = join(import.meta.dirname, '../..');
  for (const file of globSync('native/*/{src,tests,examples,benches}/**/*.rs', { cwd: root })) {
    const text = readFileSync(join(root, file), 'utf8');
    assert.ok(
      !text.includes('CARGO_MANIFEST_DIR'),
      `${file}: the path may be that of another checkout; cargo runs tests in the crate's folder`,
    );
    for (const [, path = ''] of text.matchAll(/include_(?:str|bytes)!\((?:concat!\()?"([^"]+)"/g)) {
      const included = relative(root, join(root, dirname(file), path));
      const inputs = EXTERNAL_INPUTS[file.split('/')[1] ?? ''] ?? [];
      const isKnown = included.startsWith('native/') || inputs.some((input) => included === input || included.startsWith(`${input}/`));
      assert.ok(isKnown, `${file} compiles in ${included}, which EXTERNAL_INPUTS lacks for its crate`);
    }
  }
});
