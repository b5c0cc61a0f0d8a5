/** Builds the client of the benchmark's small requests. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildGoProgram, goProgramFolder } from './go-program.mjs';
import { whyNoGo } from './machine.mjs';

const program = {
  source: fileURLToPath(new URL('../bench/sdk-client.go', import.meta.url)),
  modules: ['github.com/minio/minio-go/v7@v7.4.1'],
};

export const sdkClientFolder = goProgramFolder('go-bench', program);

/** The program; undefined where it was not built, as that takes Go. */
export const sdkClient = existsSync(join(sdkClientFolder, 'ready')) ? join(sdkClientFolder, 'job') : undefined;

if (process.argv[1] === fileURLToPath(import.meta.url) && sdkClient === undefined && whyNoGo() === undefined) {
  console.log(`provision: building ${program.modules.join(', ')}: the benchmark's client`);
  buildGoProgram(sdkClientFolder, program);
}
