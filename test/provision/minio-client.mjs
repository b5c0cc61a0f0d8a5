/** Installs MinIO's client `mc`, for the tests of linked buckets. */
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { condaProgram } from './conda-program.mjs';

const client = condaProgram('minio-client', '2025.08.13.08.35.41', "MinIO's users and policies");

/** The folder that contains `mc`. */
export const minioClientFolder = dirname(client.path);

if (process.argv[1] === fileURLToPath(import.meta.url)) client.install();
