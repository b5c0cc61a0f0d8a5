/** Runs the simulation on new seeds, keeps those that fail, and replays them. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';

export type Simulator = {
  readonly program: string;
  /** Files with a line of options for each seed that has failed. */
  readonly seedFiles: readonly string[];
  /** The CPU time after which a process counts as hung, and is killed. */
  readonly cpuLimitSeconds: number;
  readonly print: (text: string) => void;
};

function seedsIn(file: string): readonly string[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  return lines.map((line) => line.replace(/#.*/, '').trim()).filter((line) => line !== '');
}

const seedsAfter = (label: string, output: string): readonly string[] =>
  [...output.matchAll(new RegExp(`^ {2}${label}: npm run simulate -- (.*) --seeds 1(.*) --verbose$`, 'gm'))].map(
    ([, before, after]) => `${before}${after}`,
  );

type Outcome = { readonly hasPassed: boolean; readonly failedSeeds: readonly string[] };

function simulate({ program, cpuLimitSeconds, print }: Simulator, options: readonly string[]): Outcome {
  const words = [`--cpu=${cpuLimitSeconds}`, program, ...options, '--announce'];
  const { status, signal, error, stdout, stderr } = spawnSync('prlimit', words, { encoding: 'utf8', maxBuffer: 2 ** 28 });
  const output = stdout ?? '';
  print(
    `npm run simulate -- ${options.join(' ')}\n${output.replaceAll(/^ {2}running: .*\n/gm, '')}${stderr}${error?.message ?? signal ?? ''}`,
  );
  if (status === 0) return { hasPassed: true, failedSeeds: [] };
  const reported = seedsAfter('replay', output);
  // A process that aborts or is killed reports nothing.
  return { hasPassed: false, failedSeeds: reported.length > 0 ? reported : seedsAfter('running', output).slice(-1) };
}

/** Returns whether all seeds passed. */
export function search(simulator: Simulator, options: readonly string[]): boolean {
  const { hasPassed, failedSeeds } = simulate(simulator, options);
  for (const seed of failedSeeds) {
    for (const file of simulator.seedFiles.filter((other) => !seedsIn(other).includes(seed))) {
      mkdirSync(dirname(file), { recursive: true });
      // An editor may have left the last line open.
      const separator = existsSync(file) && /[^\n]$/.test(readFileSync(file, 'utf8')) ? '\n' : '';
      appendFileSync(file, `${separator}${seed}\n`);
      simulator.print(`Added '${seed}' to ${file}`);
    }
  }
  return hasPassed;
}

/** Returns whether all seeds that have failed pass now. */
export function replay(simulator: Simulator): boolean {
  const seeds = [...new Set(simulator.seedFiles.flatMap(seedsIn))];
  const failed = seeds.filter((seed) => !simulate(simulator, [...seed.split(/\s+/), '--seeds', '1']).hasPassed);
  for (const seed of failed) simulator.print(`FAILED '${seed}', from ${simulator.seedFiles.find((file) => seedsIn(file).includes(seed))}`);
  return failed.length === 0;
}
