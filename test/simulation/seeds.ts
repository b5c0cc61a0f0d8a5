/** Runs the simulation on new seeds, keeps those that fail, and replays them. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';

export type Simulator = {
  readonly program: string;
  /** Files with a line of options for each seed that has failed. */
  readonly seedFiles: readonly string[];
  readonly print: (text: string) => void;
};

function seedsIn(file: string): readonly string[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  return lines.map((line) => line.replace(/#.*/, '').trim()).filter((line) => line !== '');
}

function simulate({ program, print }: Simulator, options: readonly string[]): { readonly hasPassed: boolean; readonly output: string } {
  const { status, signal, error, stdout, stderr } = spawnSync(program, options, { encoding: 'utf8', maxBuffer: 2 ** 28 });
  print(`npm run simulate -- ${options.join(' ')}\n${stdout}${stderr}${error?.message ?? signal ?? ''}`);
  return { hasPassed: status === 0, output: stdout ?? '' };
}

/** Returns whether all seeds passed. */
export function search(simulator: Simulator, options: readonly string[]): boolean {
  const { hasPassed, output } = simulate(simulator, options);
  for (const [, before, after] of output.matchAll(/^ {2}replay: npm run simulate -- (.*) --seeds 1(.*) --verbose$/gm)) {
    const seed = `${before}${after}`;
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
