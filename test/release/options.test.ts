/** `npm run release` refuses bad options and an unfit machine before it builds anything. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { claimFolder, replaceRelease, writeChecksums } from '../../helm/release/folder.ts';
import { outputOf, prepareWorkspace } from '../../helm/release/workspace.ts';
import { runProgram } from '../cluster/cluster.ts';

const base = mkdtempSync(join(tmpdir(), 'openlake release '));
after(() => rmSync(base, { recursive: true, force: true }));

function folderWith(name: string, files: Readonly<Record<string, string>>): string {
  const folder = join(base, name);
  mkdirSync(folder, { recursive: true });
  for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, file), text);
  return folder;
}

async function refusal(words: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<string> {
  const cache = join(base, 'cache');
  const args = ['helm/release/main.ts', '--out', 'out', ...words];
  const { code, stderr } = await runProgram(process.execPath, { args, env: { INIT_CWD: base, XDG_CACHE_HOME: cache, ...env } });
  assert.equal(code, 1, stderr);
  assert.equal(existsSync(cache), false);
  return stderr;
}

test('a bad option is named', async () => {
  assert.match(await refusal(['--psuh', 'x']), /Unknown option '--psuh'.*\nUsage: npm run release -- /);
  assert.match(await refusal(['--out', '']), /--out is empty/);
  assert.match(await refusal(['--build-arg', 'VERSION=1']), /--build-arg is 'VERSION=1': expected NAME=IMAGE/);
  assert.match(await refusal(['--arch', 'riscv64']), /--arch is 'riscv64': expected amd64 or arm64/);
  for (const registry of ['', 'team/openlake', 'example.com/openlake:1.0', 'example.com/a b', 'example.com/a,b', 'example.com\nother']) {
    assert.match(await refusal(['--push', registry]), /the registry is '[^']*': expected HOST\[:PORT\]\[\/PATH\]/, registry);
  }
});

test('all missing tools are named at once', async () => {
  assert.match(await refusal([], { PATH: base }), /lacks:\n {2}- Git.*\n {2}- Rust.*\n.*gcc.*\n.*venv.*\n {2}- buildah.*\n {2}- Helm/);
});

test('only another architecture needs its Rust target', async () => {
  assert.match(await refusal([], { PATH: base }), /which --arch can leave out: Rust's target \(rustup target add \w+-unknown-linux-gnu\)/);
  assert.doesNotMatch(await refusal(['--arch', process.arch === 'x64' ? 'amd64' : 'arm64'], { PATH: base }), /rustup target/);
});

test('--out must not be a file, or a directory of other files', async () => {
  const home = folderWith('home', { 'notes.txt': '' });
  assert.match(await refusal(['--out', 'home']), /home', which contains 'notes\.txt': expected an empty directory/);
  assert.match(await refusal(['--out', join(home, 'notes.txt')]), /expected a writable directory/);
});

test('a release replaces the files of an earlier one, and keeps those of the user', () => {
  const [out, files] = [folderWith('earlier', { 'push.sh': 'old', 'old.tgz': '' }), folderWith('files', { 'push.sh': 'new' })];
  for (const folder of [out, files]) writeChecksums(folder);
  writeFileSync(join(out, 'lake.yaml'), 'mine');
  replaceRelease(out, files);
  assert.deepEqual(claimFolder(out), ['push.sh']);
  assert.deepEqual([readFileSync(join(out, 'push.sh'), 'utf8'), readFileSync(join(out, 'lake.yaml'), 'utf8')], ['new', 'mine']);
  assert.equal(existsSync(join(out, 'old.tgz')), false);
});

test('the sources of a release follow the checkout, without ignored files and the output', () => {
  const checkout = folderWith('checkout', {
    'package.json': '{"version":"1.2.3"}',
    '.gitignore': '.env',
    '.env': '',
    gone: '',
    edited: 'a',
  });
  const git = (...words: readonly string[]): string => outputOf({ source: checkout }, 'git', ...words);
  git('init', '--quiet');
  git('add', '--all');
  git('-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '--quiet', '--message', 'First');
  const options = { cache: join(base, 'sources'), out: folderWith('checkout/out', { earlier: '' }), env: process.env };
  assert.equal(prepareWorkspace(checkout, options).revision, git('rev-parse', 'HEAD'));
  rmSync(join(checkout, 'gone'));
  folderWith('checkout', { edited: 'b', 'new é': '' });
  const { source, revision } = prepareWorkspace(checkout, options);
  assert.match(revision, /-dirty$/);
  assert.equal(readFileSync(join(source, 'edited'), 'utf8'), 'b');
  assert.deepEqual(
    ['new é', 'gone', '.env', 'out'].filter((name) => existsSync(join(source, name))),
    ['new é'],
  );
});
