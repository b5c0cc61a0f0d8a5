/**
 * Installs MinIO, which `npm run bench` compares against, and its client s5cmd from conda-forge, in the cache outside the repository.
 */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { condaEnvironment } from './conda-program.mjs';
import { isInstalled } from './machine.mjs';

export const MINIO_VERSION = '2025.01.20.14.49.07';
const peer = condaEnvironment('bench-peer', [`minio-server=${MINIO_VERSION}`, 's5cmd=2.3.0'], { purpose: "the benchmark's comparison" });

export const minioPath = join(peer.bin, 'minio');
export const s5cmdPath = join(peer.bin, 's5cmd');
export const isPeerInstalled = peer.isInstalled;

if (process.argv[1] === fileURLToPath(import.meta.url) && !isPeerInstalled()) {
  if (isInstalled('micromamba')) peer.install();
  else console.log('provision: skipping MinIO and s5cmd, micromamba is missing: the benchmark runs without them');
}
