/**
 * Installs the npm packages, and then the named needs (needs.mjs). The test runner calls it for the needs of the jobs that it runs.
 *
 *     node test/provision/provision.mjs [NEED ...]
 *
 * Idempotent. What it builds or downloads is cached outside the repository, in OPENLAKE_TEST_CACHE (default ~/.cache/openlake-test).
 * Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { installPackages, run } from '../../operator/local/prepare.mjs';
import { shareCargoTarget } from './cargo-target.mjs';
import { missingPackages, NEEDS, whyUnavailable } from './needs.mjs';

const names = process.argv.slice(2);
for (const name of names) {
  const problem = name in NEEDS ? whyUnavailable(NEEDS[name]) : `is unknown: expected one of ${Object.keys(NEEDS).join(', ')}`;
  if (problem === undefined) continue;
  console.error(`provision: '${name}' ${problem}.`);
  process.exit(2);
}
installPackages();
const recordCompiled = names.length > 0 ? await shareCargoTarget() : () => undefined;
for (const name of names) {
  const packages = missingPackages(NEEDS[name]);
  if (packages.length > 0) {
    console.log(`provision: installing Debian's ${packages.join(', ')} for '${name}'`);
    run('apt-get', ['update', '-qq']);
    run('env', ['DEBIAN_FRONTEND=noninteractive', 'apt-get', 'install', '-y', '-qq', '--no-install-recommends', ...packages]);
  }
  for (const command of NEEDS[name].commands ?? []) {
    const [program, ...words] = command.split(' ');
    run(program === 'node' ? process.execPath : program, words);
  }
}
recordCompiled();
