/**
 * Builds the controllers of Argo CD and Flux, which neither Debian nor conda-forge has. Their modules have `replace` directives, so each is
 * built in a copy.
 */
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';
import { folderOf } from './kube-definitions.mjs';
import { unpackDebianPackages } from './node-tools.mjs';
import { installRegistry } from './release-tools.mjs';

const MODULES = {
  argocd: 'github.com/argoproj/argo-cd/v3@v3.2.11',
  'source-controller': 'github.com/fluxcd/source-controller@v1.10.3',
  'kustomize-controller': 'github.com/fluxcd/kustomize-controller@v1.10.3',
  'helm-controller': 'github.com/fluxcd/helm-controller@v1.7.3',
};
const TOOLCHAIN = 'go1.27.3';
const GO = ['env', `GOTOOLCHAIN=${TOOLCHAIN}`, 'CGO_ENABLED=0', 'go'];
/** Without optimization, their 5,000 packages compile in half an hour. */
const FLAGS = ['-mod=mod', '-trimpath', '-gcflags=all=-N -l -dwarf=false', '-ldflags=-s -w'];
const ARGOCD_MAIN = fileURLToPath(new URL('../gitops/argocd.go', import.meta.url));

/**
 * The program, and the folder of its sources.
 * @param {keyof typeof MODULES} name
 */
export function gitopsTool(name) {
  const folder = cachedFolder(`go-${name}`, MODULES[name] + (name === 'argocd' ? readFileSync(ARGOCD_MAIN, 'utf8') : ''));
  return { program: join(folder, name), sources: join(folder, 'sources'), folder };
}

const redisFolder = cachedFolder('redis', 'redis-tools');
/** Redis runs as a server under the name `redis-server`. */
export const redis = { program: join(redisFolder, 'usr/bin/redis-server'), libraries: join(redisFolder, 'usr/lib/x86_64-linux-gnu') };

/** @param {keyof typeof MODULES} name */
function build(name) {
  const { program, sources, folder } = gitopsTool(name);
  if (existsSync(join(folder, 'ready'))) return;
  console.log(`provision: building ${MODULES[name]} (once, about ten minutes): the tests of GitOps`);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  runIn(folder, 'cp', '--recursive', '--no-preserve=mode', folderOf(MODULES[name], TOOLCHAIN), sources);
  if (name === 'argocd') copyFileSync(ARGOCD_MAIN, join(sources, 'main.go'));
  else runIn(sources, ...GO, 'mod', 'edit', '-dropreplace', `github.com/fluxcd/${name}/api`);
  runIn(sources, ...GO, 'build', ...FLAGS, '-o', program, '.');
  writeFileSync(join(folder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  installRegistry();
  // Installing the package would start a server.
  unpackDebianPackages(redisFolder, ['redis-server', 'redis-tools', 'libjemalloc2', 'liblzf1'], "Argo CD's cache");
  for (const name of Object.keys(MODULES)) build(name);
}
