/**
 * Builds the data plane: compiles native/addon and puts the library where node/engine/addon.ts loads it from, or at `--output FILE`.
 * With `--quick`, if there is no release build yet, it makes a build that is ready sooner and uses a sixth more CPU time per request.
 *
 * Plain JavaScript, because an installed package runs it below node_modules. Cargo decides what has to be compiled,
 * so a run with nothing to do takes well under a second. The file is replaced by renaming: a process that has the old one
 * loaded keeps it, and no process ever sees a partial file.
 */
import { spawn } from 'node:child_process';
import { copyFileSync, existsSync, readFileSync, renameSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { lockTarget } from './build-lock.mjs';
import { prepareCompiler } from './c-compiler.mjs';
import { trustContent } from './content-freshness.mjs';
import { followCargo, formatDuration, say, startProgress } from './progress.mjs';
import { prepareRust } from './rust-toolchain.mjs';

const workspace = dirname(fileURLToPath(import.meta.url));

/** Runs cargo with a progress line; resolves with the path of the library. */
async function compile({ env, target, profile }) {
  const words = ['build', '--profile', profile, '--locked', '--package', 'openlake-addon', '--target-dir', target];
  const build = spawn('cargo', [...words, '--message-format', 'json-render-diagnostics'], {
    cwd: workspace,
    env: {
      ...env,
      CARGO_TERM_PROGRESS_WHEN: 'always',
      CARGO_TERM_PROGRESS_WIDTH: '200',
      ...(process.stderr.isTTY ? { CARGO_TERM_COLOR: 'always' } : {}),
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let messages = '';
  build.stdout.setEncoding('utf8').on('data', (chunk) => {
    messages += chunk;
  });
  const progress = startProgress('compiling the data plane');
  build.stderr.setEncoding('utf8').on('data', followCargo(progress, 'compiling the data plane'));
  const status = await new Promise((resolve, reject) => {
    build.on('error', reject);
    build.on('close', (code, signal) => resolve(code ?? signal));
  }).finally(progress.end);
  if (status !== 0) throw new Error(`The data plane could not be compiled: cargo exited with ${status}; see the errors above.`);
  const artifacts = messages.split('\n').filter((line) => line.includes('"compiler-artifact"') && line.includes('openlake_addon'));
  const library = artifacts.flatMap((line) => JSON.parse(line).filenames).find((name) => /\.(so|dylib)$/.test(name));
  if (library === undefined) throw new Error(`cargo built openlake-addon in ${target}, but reported no library.`);
  return library;
}

/** Keeps other builds out of a shared target folder until this process ends. */
async function waitForTarget(target) {
  let lock = await lockTarget(target, 0);
  if (lock === 'busy') {
    say(`waiting for another build in ${target}.`);
    lock = await lockTarget(target);
  }
  // macOS has no flock command.
  if (typeof lock === 'string') say(`cannot lock ${target} with flock: do not start another build there until this one ends.`);
}

/** Compiles this workspace into `output`, first installing Rust and a C compiler if the machine has none. */
async function buildDataPlane({ output, quick }) {
  const target = process.env.CARGO_TARGET_DIR ?? join(workspace, 'target');
  const folder = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'openlake');
  const env = await prepareCompiler({ env: await prepareRust({ folder, say }), folder, say });
  // An external target folder may hold builds of other sources. A caller that has locked and prepared it sets OPENLAKE_TARGET_PREPARED.
  const shared = process.env.CARGO_TARGET_DIR !== undefined && process.env.OPENLAKE_TARGET_PREPARED === undefined;
  if (shared) await waitForTarget(target);
  const noteSources = shared ? trustContent(target) : () => undefined;
  const begun = performance.now();
  // An incremental release build is faster than a quick build from scratch. pip creates the folder too, but not the library.
  const hasReleaseBuild = ['so', 'dylib'].some((suffix) => existsSync(join(target, 'release', `libopenlake_addon.${suffix}`)));
  const profile = quick && !hasReleaseBuild ? 'quick' : 'release';
  const library = await compile({ env, target, profile });
  noteSources();
  if (existsSync(output) && readFileSync(output).equals(readFileSync(library))) return say('the data plane is up to date.');
  const fresh = `${output}.${process.pid}`;
  copyFileSync(library, fresh);
  renameSync(fresh, output);
  say(`the data plane is ready after ${formatDuration((performance.now() - begun) / 1000)}.`);
  if (profile === 'quick') say('this is a quick build; `npm run build` makes an optimized one that uses less CPU.');
}

const { values } = parseArgs({
  options: { output: { type: 'string', default: join(workspace, 'openlake.node') }, quick: { type: 'boolean', default: false } },
});
await buildDataPlane(values).catch((error) => {
  say(error.message);
  process.exitCode = 1;
});
