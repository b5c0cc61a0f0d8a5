/**
 * Prepares a checkout for `npm start`: installs the packages, Node 26 among them, and builds the native part and the console.
 */
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');

/** Runs a command in the root of the repository and shows its output. If it fails, this process ends with a message. */
export function run(command, args, options = {}) {
  const result = spawnSync(command, args, { cwd: root, stdio: 'inherit', ...options });
  if (result.error !== undefined || result.status !== 0) {
    const reason = result.error === undefined ? `exit code ${result.status}` : result.error.message;
    console.error(`openlake: '${command} ${args.join(' ')}' failed: ${reason}`);
    process.exit(1);
  }
}

/** Installs the packages of package-lock.json, unless that was done already. */
export function installPackages() {
  const lock = createHash('sha256')
    .update(readFileSync(join(root, 'package-lock.json')))
    .digest('hex');
  const mark = join(root, 'node_modules', '.installed-lock');
  if (!existsSync(mark) || readFileSync(mark, 'utf8') !== lock) {
    console.log('openlake: installing the packages of package-lock.json');
    run('npm', ['install', '--no-save', '--no-audit', '--no-fund', '--loglevel=error']);
    writeFileSync(mark, lock);
  }
  const node = spawnSync(join(root, 'node_modules', '.bin', 'node'), ['--version'], { encoding: 'utf8' });
  if (!(node.stdout ?? '').startsWith('v26.')) {
    // The install script of the package `node` fetches the binary for this platform. Some npm settings skip such scripts.
    run('npm', ['rebuild', 'node', '--foreground-scripts', '--ignore-scripts=false']);
  }
}

const buildScript = join(root, 'native', 'build.mjs');

/** Builds the native part, for programs that need it. Takes a moment if nothing changed. */
export function buildNative() {
  run(process.execPath, [buildScript]);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  // Compiling takes longest and needs no package, so it runs while they are installed.
  const build = spawn(process.execPath, [buildScript, '--quick'], { stdio: 'inherit' });
  process.once('exit', () => build.kill());
  build.once('close', (code) => (process.exitCode = code ?? 1));
  installPackages();
  // A cluster runs without its console, so a failure is only printed.
  spawnSync(process.execPath, [join(root, 'node', 'console', 'build.mjs')], { stdio: 'inherit' });
}
