/** Builds test/conformance: the S3 conformance suite from the Go module of the Versity S3 Gateway, with a custom entry point. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildGoProgram, goProgramFolder } from './go-program.mjs';

/** The id of the cluster that it runs against, and the number that ARNs have for it. */
export const CLUSTER_ID = '0'.repeat(32);
export const ACCOUNT = '823249957428';

const program = {
  source: fileURLToPath(new URL('../conformance/suite.go', import.meta.url)),
  modules: ['github.com/versity/versitygw/tests/integration@v1.8.0'],
  mends: {
    '000000000000': ACCOUNT,
    // AWS's access keys have 20 characters.
    'AKIA[A-Z2-7]{17}': 'AKIA[A-Z2-7]{16}',
    // Clients have this address, whatever that of the endpoint is.
    'no host", s.endpoint)\n\t}\n\treturn host': 'no host", s.endpoint)\n\t}\n\treturn "127.0.0.1"',
    // Two ways to write an apostrophe. AWS has ours.
    'string(body) != string(expectedBody)': 'strings.ReplaceAll(string(body), "&apos;", "&#39;") != string(expectedBody)',
  },
};
const folder = goProgramFolder('go-conformance', program);

/** The program; it takes a regular expression for the names of tests. */
export const conformanceSuite = join(folder, 'job');

/** Whether there is nothing left to compile. */
export const isSuiteBuilt = existsSync(join(folder, 'ready'));

if (process.argv[1] === fileURLToPath(import.meta.url) && !isSuiteBuilt) {
  console.log(`provision: building ${program.modules.join(', ')} (once, some minutes): S3 conformance tests`);
  buildGoProgram(folder, program);
}
