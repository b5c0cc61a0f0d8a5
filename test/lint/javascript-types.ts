/** Checks the types of .mjs files. tsc cannot exclude a file that another one imports, so the errors in older files are dropped here. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { root } from '../architecture/sources.ts';
import { errorsOfCheckedFiles } from './checked-files.ts';

const words = ['--project', 'test/lint/javascript.tsconfig.json', '--pretty', 'false'];
const tsc = spawnSync(join(root, 'node_modules/.bin/tsc'), words, { cwd: root, encoding: 'utf8', maxBuffer: 1 << 28 });
const hasCrashed = tsc.status === null || (tsc.status !== 0 && tsc.stdout === '');
if (hasCrashed) throw new Error(`tsc failed: ${tsc.error?.message ?? tsc.stderr}`);

const errors = errorsOfCheckedFiles(tsc.stdout);
for (const error of errors) console.log(error);
process.exitCode = errors.length > 0 ? 1 : 0;
