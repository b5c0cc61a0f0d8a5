/**
 * Installs the loaders that `npm run bench:loader` compares, in the environment of the client tests. Needs `python` first.
 * Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { withTorch } from '../clients/clients.mjs';
import { makePythonEnvironment, pythonEnvironment } from './python-clients.mjs';

const LOADERS = [...withTorch, 'obstore==0.12.1'];
/** s3fs pins another botocore, so it has an environment of its own. */
const S3FS = ['s3fs==2026.9.0', 'tqdm'];

export const s3fsPython = join(pythonEnvironment(S3FS), 'bin', 'python');
export const loaderPython = join(pythonEnvironment(LOADERS), 'bin', 'python');

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const packages of [LOADERS, S3FS]) makePythonEnvironment(packages, 'the loaders that the benchmark compares');
}
