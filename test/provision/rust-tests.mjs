/**
 * Compiles all Rust tests in one cargo call, so that crates share their features, and links each executable under a fixed name. The test
 * runner starts the executables as separate jobs. Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../', import.meta.url));
const folder = join(root, '.test-results', 'rust');

/** @param {readonly string[]} words */
function cargo(...words) {
  const options = { cwd: join(root, 'native'), maxBuffer: 1 << 28 };
  return execFileSync('cargo', words, { ...options, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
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

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  // Tests name their files in CARGO_TARGET_TMPDIR after their process ID, which is the same in every run.
  for (const emptied of [folder, join(metadata().target_directory, 'tmp')]) {
    rmSync(emptied, { recursive: true, force: true });
    mkdirSync(emptied, { recursive: true });
  }
  const messages = cargo('test', '--workspace', '--locked', '--no-run', '--message-format=json-render-diagnostics').trim().split('\n');
  for (const { executable, profile, target } of messages.map((line) => JSON.parse(line))) {
    if (executable && profile.test) symlinkSync(executable, rustTestExecutable(relative(root, target.src_path)));
  }
}
