#!/usr/local/bin/node
/**
 * The `openlake` command in the storage node's image, so that the commands that a node suggests in its log work there as printed.
 *
 *     kubectl exec POD -- openlake drive repair /dev/nvme0n1
 */
import { installedVersion } from '../runtime/installation.ts';

const programs: ReadonlyMap<string | undefined, () => Promise<unknown>> = new Map([
  ['bench', () => import('./bench.ts')],
  ['bucket', () => import('./bucket.ts')],
  ['drive', () => import('./drive.ts')],
  ['fabric', () => import('./fabric.ts')],
  ['key', () => import('./key.ts')],
  ['policy', () => import('./policy.ts')],
  ['recover', () => import('./recover.ts')],
  ['remote', () => import('./remote.ts')],
  ['role', () => import('./role.ts')],
  ['user', () => import('./user.ts')],
  ['write-off', () => import('./write-off.ts')],
]);
// Removes the command name, so that the program sees only its own arguments.
const [name] = process.argv.splice(2, 1);
const run = programs.get(name);
if (name === '--version') {
  console.log(installedVersion());
} else if (run === undefined) {
  console.error(`openlake: the command is '${name ?? ''}': in a storage node expected one of ${[...programs.keys()].join(', ')}`);
  process.exitCode = 2;
} else {
  await run();
}
