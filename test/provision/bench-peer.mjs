/**
 * Installs MinIO, which `npm run bench` compares against, and its client s5cmd from conda-forge, in the cache outside the repository.
 * Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';
import { isInstalled } from './machine.mjs';

export const MINIO_VERSION = '2025.01.20.14.49.07';
const PACKAGES = [`minio-server=${MINIO_VERSION}`, 's5cmd=2.3.0'];
const folder = cachedFolder('bench-peer', PACKAGES.join(' '));

export const minioPath = join(folder, 'bin', 'minio');
export const s5cmdPath = join(folder, 'bin', 's5cmd');

export function isPeerInstalled() {
  return existsSync(join(folder, 'ready'));
}

if (process.argv[1] === fileURLToPath(import.meta.url) && !isPeerInstalled()) {
  if (isInstalled('micromamba')) {
    console.log(`provision: ${PACKAGES.join(', ')}: the benchmark's comparison`);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    runIn(folder, 'micromamba', 'create', '--yes', '--quiet', '--prefix', folder, '--channel', 'conda-forge', ...PACKAGES);
    writeFileSync(join(folder, 'ready'), '');
  } else console.log('provision: skipping MinIO and s5cmd, micromamba is missing: the benchmark runs without them');
}
