/**
 * The command of the simulation's jobs.
 *
 *     node test/simulation/main.ts                     replays the seeds that have failed
 *     node test/simulation/main.ts OFFSET OPTION ...   searches from the seed of the run plus OFFSET
 */
import { join } from 'node:path';
import { cache } from '../provision/cache.mjs';
import { rustProgram } from '../provision/rust-tests.mjs';
import { replay, type Simulator, search } from './seeds.ts';

// CI discards its clone, and the next commit draws other seeds. The copy in the cache keeps that machine's runs failing until the fix.
const seedFiles = [import.meta.dirname, cache].map((folder) => join(folder, 'failed-seeds.txt'));
/** The longest search takes 500 s on a slow CPU. The runner's own timeout kills this process too, which could then keep no seed. */
const CPU_LIMIT_SECONDS = 900;
const simulator: Simulator = {
  program: rustProgram('openlake-simulation'),
  seedFiles,
  cpuLimitSeconds: CPU_LIMIT_SECONDS,
  print: console.log,
};

const [offset, ...options] = process.argv.slice(2);
const first = Number(process.env['OPENLAKE_TEST_SEED'] ?? 1) + Number(offset);
const hasPassed = offset === undefined ? replay(simulator) : search(simulator, ['--seed', String(first), ...options]);
process.exitCode = Number(!hasPassed);
