/** Every program's `--version` names the release of package.json. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { root } from '../architecture/sources.ts';
import { version } from '../architecture/version-files.ts';

for (const [program = '', ...args] of [
  ['operator/cli/openlake.mjs'],
  ['operator/cli/openlake.mjs', 'node'],
  ['operator/cli/openlake.mjs', 'operator'],
  ['operator/cli/kubectl-openlake.mjs'],
  ['operator/main.ts'],
  ['node/main.ts'],
  ['node/cli/openlake.ts'],
]) {
  test(`${[program, ...args].join(' ')} --version prints it`, () => {
    assert.equal(execFileSync(process.execPath, [join(root, program), ...args, '--version'], { encoding: 'utf8' }), `${version}\n`);
  });
}
