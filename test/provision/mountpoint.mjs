/** Compiles Mountpoint for Amazon S3 (the folder mount-s3) into the cache outside the repository. */
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';

const crate = fileURLToPath(new URL('mount-s3/', import.meta.url));
const sources = ['Cargo.toml', 'Cargo.lock', 'main.rs'].map((name) => readFileSync(join(crate, name), 'utf8'));

/** Contains `mount-s3` once this program has run. */
export const mountpointFolder = cachedFolder('mountpoint', sources.join('\n'));

function install() {
  if (existsSync(join(mountpointFolder, 'ready'))) return;
  console.log('provision: mountpoint-s3-fs: Mountpoint for Amazon S3 against a cluster');
  const target = join(mountpointFolder, 'target');
  mkdirSync(target, { recursive: true });
  runIn(crate, 'cargo', 'build', '--release', '--locked', '--target-dir', target);
  copyFileSync(join(target, 'release/mount-s3'), join(mountpointFolder, 'mount-s3'));
  rmSync(target, { recursive: true });
  writeFileSync(join(mountpointFolder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) install();
