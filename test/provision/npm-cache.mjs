/** Fills an npm cache with everything that installing OpenLake downloads, so that test/package runs without a network. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';

const read = (name) => readFileSync(new URL(`../../${name}`, import.meta.url), 'utf8');
const lock = read('package-lock.json');

export const npmCache = cachedFolder('npm', lock);

/** @param {Readonly<Record<string, string>>} files */
function install(files) {
  const project = join(npmCache, 'project');
  mkdirSync(project, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
  runIn(project, 'npm', 'install', '--cache', npmCache, '--prefix', project, '--no-audit', '--no-fund');
  rmSync(project, { recursive: true });
}

if (process.argv[1] === fileURLToPath(import.meta.url) && !existsSync(join(npmCache, 'ready'))) {
  console.log('provision: the npm packages that an installation downloads');
  // After an interrupted run, npm would take half-extracted packages for installed, and not download them.
  rmSync(npmCache, { recursive: true, force: true });
  const { scripts: _, ...manifest } = JSON.parse(read('package.json'));
  // An installation from Git compiles the package with the locked versions. The user's project then resolves the dependencies itself.
  install({ 'package.json': JSON.stringify(manifest), 'package-lock.json': lock });
  install({ 'package.json': JSON.stringify({ dependencies: manifest.dependencies }) });
  writeFileSync(join(npmCache, 'ready'), '');
}
