/** Runs the tests of one top-level module of a Rust test executable. The executable's own filter would match longer names too. */
import { execFileSync, spawnSync } from 'node:child_process';

const [executable = '', module = ''] = process.argv.slice(2);
const listed = execFileSync(executable, ['--list', '--format=terse'], { encoding: 'utf8' }).split('\n');
const names = listed.filter((line) => line.startsWith(`${module}::`)).map((line) => line.replace(/: test$/, ''));
if (names.length === 0) throw new Error(`${executable} has no test in '${module}': add 'mod ${module};' to tests/main.rs.`);
const { status, signal } = spawnSync(executable, ['--test-threads=1', '--exact', ...names], { stdio: 'inherit' });
if (signal !== null) console.error(`${executable} ended with ${signal}.`);
process.exit(status ?? 1);
