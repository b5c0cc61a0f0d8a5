/** Builds Dex, a widely used OpenID provider, for test/cluster/identities/openid-provider.test.ts. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildGoProgram, goProgramFolder } from './go-program.mjs';

const program = {
  modules: [
    'github.com/dexidp/dex/cmd/dex@v0.0.0-20261021142137-75eb19238e10',
    'github.com/dexidp/dex/api/v2@v2.4.1-0.20261021142137-75eb19238e10',
  ],
  toolchain: 'go1.27.0',
};
const folder = goProgramFolder('go-dex', program);

/** The program; undefined where it was not built, as that takes Go. */
export const dex = existsSync(join(folder, 'ready')) ? join(folder, 'job') : undefined;

if (process.argv[1] === fileURLToPath(import.meta.url) && dex === undefined) {
  console.log(`provision: building ${program.modules.join(', ')} (once, some minutes): an OpenID provider`);
  buildGoProgram(folder, program);
}
