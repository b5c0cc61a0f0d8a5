/**
 * Installs the npm packages, and then the named needs (needs.mjs). The test runner calls it for the needs of the jobs that it runs.
 *
 *     node test/provision/provision.mjs [--packages-only] [NEED ...]
 *
 * Idempotent. What it builds or downloads is cached outside the repository, in OPENLAKE_TEST_CACHE (default ~/.cache/openlake-test).
 */
import { installPackages, run } from '../../operator/local/prepare.mjs';
import { shareCargoTarget } from './cargo-target.mjs';
import { missingPackages, NEEDS, PACKAGES_ONLY, whyUnavailable, withPrerequisites } from './needs.mjs';

const names = process.argv.slice(2).filter((word) => word !== PACKAGES_ONLY);
for (const name of names) {
  const problem = name in NEEDS ? whyUnavailable(NEEDS[name]) : `is unknown: expected one of ${Object.keys(NEEDS).join(', ')}`;
  if (problem === undefined) continue;
  console.error(`provision: '${name}' ${problem}.`);
  process.exit(2);
}
installPackages();
const needs = withPrerequisites(names).map((name) => NEEDS[name]);
const packages = [...new Set(needs.flatMap(missingPackages))];
if (packages.length > 0) {
  console.log(`provision: installing Debian's ${packages.join(', ')}`);
  run('apt-get', ['update', '-qq']);
  run('env', ['DEBIAN_FRONTEND=noninteractive', 'apt-get', 'install', '-y', '-qq', '--no-install-recommends', ...packages]);
}
const commands = process.argv.includes(PACKAGES_ONLY) ? [] : needs.flatMap((need) => need.commands ?? []);
const recordCompiled = commands.length > 0 ? await shareCargoTarget() : () => undefined;
for (const [program, ...words] of commands.map((command) => command.split(' ')))
  run(program === 'node' ? process.execPath : program, words);
recordCompiled();
