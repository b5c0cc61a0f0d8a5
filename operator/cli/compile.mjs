/**
 * Compiles the control plane to JavaScript before npm packs a checkout or installs from a Git URL.
 *
 * Node runs no TypeScript below node_modules. A checkout does not need this.
 *
 *     .dist/operator, .dist/node    as in the repository, with .js for .ts, and with the console's bundle for its sources
 *
 * package.tsconfig.json names the programs. `npm run check` checks their types, this script does not.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const folder = dirname(fileURLToPath(import.meta.url));
const root = join(folder, '..', '..');
const output = join(root, '.dist');
const settings = join(folder, 'package.tsconfig.json');
const BUNDLE = 'node/console/.built/bundle.json';

const compiler = findCompiler();
if (compiler === undefined) {
  console.error('openlake: cannot pack this checkout without TypeScript: run `npm install` without --omit=dev.');
  // That is harmless after `npm install`, but a package must not be built without its JavaScript.
  process.exit(process.env.npm_lifecycle_event === 'prepack' ? 1 : 0);
}
for (const part of ['operator', 'node']) rmSync(join(output, part), { recursive: true, force: true });
const compiled = spawnSync(process.execPath, [compiler, '-p', settings, '--noCheck'], { stdio: 'inherit' });
if (compiled.status !== 0) process.exit(1);

const bundled = spawnSync(process.execPath, [join(root, 'node', 'console', 'build.mjs')], { stdio: 'inherit' });
if (bundled.status === 0) cpSync(join(root, BUNDLE), join(output, BUNDLE));
else if (process.env.npm_lifecycle_event === 'prepack') process.exit(1);

/** The TypeScript compiler; undefined in a checkout without development packages. */
function findCompiler() {
  try {
    return join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin', 'tsc');
  } catch {
    return undefined;
  }
}
