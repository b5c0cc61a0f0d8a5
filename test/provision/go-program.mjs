/**
 * Compiles a Go program, from the tests or from a module, into the cache outside the repository. No go.mod is checked in: Go's minimal
 * version selection makes the build reproducible from the listed module versions.
 */

import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { cachedFolder } from './cache.mjs';

/**
 * Runs a program in a folder; it shows its output only when it fails.
 * @param {string} cwd
 * @param {string} command
 * @param {readonly string[]} args
 */
export function runIn(cwd, command, ...args) {
  const done = spawnSync('nice', ['-n', '10', command, ...args], { cwd, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 });
  if (done.status !== 0)
    throw new Error(`${command} ${args.join(' ')} ended with ${done.status ?? done.signal}:\n${done.stdout}\n${done.stderr}`);
}

/**
 * Without a `source`, the first package is the program. `mends`: texts to replace in the sources of the first package. `toolchain`: a version
 * of Go that the modules need, which Go fetches.
 * @typedef {{ source?: string, modules: readonly string[], mends?: Readonly<Record<string, string>>, toolchain?: string }} GoProgram
 */

/**
 * Where a program lies as `job`, with a file `ready` once it is complete.
 * @param {string} kind
 * @param {GoProgram} program
 */
export function goProgramFolder(kind, { source, modules, mends }) {
  const mended = mends === undefined ? '' : JSON.stringify(mends);
  return cachedFolder(kind, `${modules.join(' ')}${mended}\n${source === undefined ? '' : readFileSync(source, 'utf8')}`);
}

/**
 * Has the program compile a mended copy of the module that a package is in.
 * @param {string} folder
 * @param {string} packageName
 * @param {Readonly<Record<string, string>>} mends
 */
function mendModule(folder, packageName, mends) {
  const found = spawnSync('go', ['list', '-f', '{{.Module.Path}} {{.Module.Dir}} {{.Dir}}', packageName], {
    cwd: folder,
    encoding: 'utf8',
  });
  const [module = '', directory = '', packageDirectory = ''] = found.stdout.trim().split(' ');
  const copy = join(folder, 'module');
  runIn(folder, 'cp', '--recursive', '--no-preserve=mode', directory, copy);
  const mended = join(copy, relative(directory, packageDirectory));
  const files = readdirSync(mended, { withFileTypes: true }).filter((entry) => entry.isFile());
  for (const { name } of files) {
    const text = readFileSync(join(mended, name), 'utf8');
    writeFileSync(
      join(mended, name),
      Object.entries(mends).reduce((before, [from, to]) => before.replaceAll(from, to), text),
    );
  }
  runIn(folder, 'go', 'mod', 'edit', '-replace', `${module}=${copy}`);
}

/**
 * @param {string} folder
 * @param {GoProgram} program
 */
export function buildGoProgram(folder, { source, modules, mends, toolchain }) {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const [packageName = ''] = modules[0]?.split('@') ?? [];
  const go = toolchain === undefined ? ['go'] : ['env', `GOTOOLCHAIN=${toolchain}`, 'CGO_ENABLED=0', 'go'];
  if (source !== undefined) copyFileSync(source, join(folder, 'main.go'));
  runIn(folder, ...go, 'mod', 'init', 'openlake.dev/test');
  runIn(folder, ...go, 'get', ...modules);
  if (mends !== undefined) mendModule(folder, packageName, mends);
  // Without what only a debugger reads, compiling takes an eighth less. Stack traces keep their lines. Without the paths of files, a module that
  // was mended is compiled once for all versions of the program.
  const flags = ['-trimpath', '-gcflags=all=-dwarf=false', '-ldflags=-s -w'];
  runIn(folder, ...go, 'build', ...flags, '-o', 'job', source === undefined ? packageName : 'main.go');
  writeFileSync(join(folder, 'ready'), '');
}
