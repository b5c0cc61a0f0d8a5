/**
 * Compiles the Rust tests, the programs that tests start and the addon in one cargo call, so that crates share their features and are
 * compiled once. Each gets a fixed name. The drive's own tests take a sixth of that time, so only the argument `drive` adds them.
 */
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../', import.meta.url));
const folder = join(root, '.test-results', 'rust');

/** Each unit compiles its own copy of inline and async functions, which pays only if cores would be idle. */
const CODEGEN_UNITS = { CARGO_PROFILE_DEV_CODEGEN_UNITS: String(Math.ceil(availableParallelism() / 2)) };

/** @param {readonly string[]} words */
function cargo(...words) {
  const wrappers = { RUSTC_WRAPPER: join(root, 'test/provision/unoptimized-tests.sh'), OPENLAKE_RUSTC_WRAPPER: process.env.RUSTC_WRAPPER };
  const options = { cwd: join(root, 'native'), env: { ...CODEGEN_UNITS, ...process.env, ...wrappers }, maxBuffer: 1 << 28 };
  const { status, stdout } = spawnSync('cargo', words, { ...options, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
  // An error with all of cargo's JSON would bury the compiler's messages.
  if (status !== 0) throw new Error(`cargo ${words[0]} failed`);
  return stdout;
}

const metadata = () => JSON.parse(cargo('metadata', '--no-deps', '--offline', '--format-version=1'));

/**
 * The root source files of all targets that `cargo test` runs, relative to the repository.
 * @returns {string[]}
 */
export function rustTestTargets() {
  return metadata().packages.flatMap(({ targets }) => targets.filter(({ test }) => test).map((target) => relative(root, target.src_path)));
}

/**
 * The modules of a target that run as jobs of their own: the files beside a crate's `tests/main.rs`.
 * @param {string} source
 * @returns {string[]}
 */
export function rustTestModules(source) {
  if (!source.endsWith('/tests/main.rs')) return [];
  const files = readdirSync(join(root, dirname(source))).filter((name) => name.endsWith('.rs') && name !== 'main.rs');
  return files.map((name) => join(dirname(source), name)).toSorted();
}

/**
 * The link to the executable of a target.
 * @param {string} source
 */
export function rustTestExecutable(source) {
  return join(folder, source.replaceAll('/', '-'));
}

/** @param {'torture' | 'openlake-simulation' | 'openlake.node'} name */
export function rustProgram(name) {
  return join(folder, name);
}

/** @param {string} source */
export const isDriveTest = (source) => source.startsWith('native/drive/');

function emptyFolders() {
  // Tests name their files in CARGO_TARGET_TMPDIR after their process ID, which is the same in every run.
  for (const emptied of [folder, join(metadata().target_directory, 'tmp')]) {
    rmSync(emptied, { recursive: true, force: true });
    mkdirSync(emptied, { recursive: true });
  }
}

/** @type {(executable: string, path: string) => void} */
function link(executable, path) {
  mkdirSync(folder, { recursive: true });
  rmSync(path, { force: true });
  symlinkSync(executable, path);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const isForDrive = process.argv[2] === 'drive';
  // The other tests are running while the drive's compile, so their files must stay as they are.
  if (!isForDrive) emptyFolders();
  const targets = ['--lib', '--bins', '--tests', ...(isForDrive ? ['--example', 'torture'] : ['--exclude', 'openlake-drive'])];
  const messages = cargo('build', '--workspace', '--locked', ...targets, '--message-format=json-render-diagnostics')
    .split('\n')
    // Procedural macros can print too.
    .filter((line) => line.startsWith('{'));
  for (const { executable, filenames, profile, target } of messages.map((line) => JSON.parse(line))) {
    const source = filenames && relative(root, target.src_path);
    if (!source || isDriveTest(source) !== isForDrive) continue;
    if (executable) link(executable, profile.test ? rustTestExecutable(source) : rustProgram(target.name));
    // Node decides how to load a file by the extension of its real path.
    else if (target.name === 'openlake_addon') copyFileSync(filenames[0], rustProgram('openlake.node'));
  }
}
