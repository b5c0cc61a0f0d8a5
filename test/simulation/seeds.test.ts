/** Searches with the real simulation. A planted bug stands in for a fault of the product. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { rustProgram } from '../provision/rust-tests.mjs';
import { themes } from './searches.ts';
import { replay, type Simulator, search } from './seeds.ts';

const folder = mkdtempSync(join(tmpdir(), 'openlake-seeds-'));
after(() => rmSync(folder, { recursive: true }));

const WITH_BUG = ['--mutation', 'EarlySuccess', '--theme', 'Rivals', '--shape', '2+2@4', '--seeds', '100'];
const program = rustProgram('openlake-simulation');
const simulatorWith = (...names: readonly string[]): Simulator => ({
  program,
  seedFiles: names.map((name) => join(folder, name)),
  cpuLimitSeconds: 300,
  print: () => undefined,
});

test('the searches know every theme that the simulation has', () => {
  const { stderr } = spawnSync(program, ['--theme', 'none'], { encoding: 'utf8' });
  assert.equal(stderr, `--theme needs one of [${themes().join(', ')}], not 'none'\n`);
});

test('a seed that fails is kept once, and fails every replay, also in another checkout', () => {
  const simulator = simulatorWith('checkout.txt', 'cache/seeds.txt');
  writeFileSync(join(folder, 'checkout.txt'), '# Comment\r\n--drive  --seed 1 # passes');
  assert.equal(replay(simulator), true);
  assert.deepEqual([search(simulator, WITH_BUG), search(simulator, WITH_BUG)], [false, false]);
  const kept = readFileSync(join(folder, 'cache/seeds.txt'), 'utf8');
  assert.match(kept, /^--theme Rivals --mutation EarlySuccess --seed \d+ --shape 2\+2@4\n$/);
  assert.equal(readFileSync(join(folder, 'checkout.txt'), 'utf8'), `# Comment\r\n--drive  --seed 1 # passes\n${kept}`);
  assert.equal(replay(simulatorWith('fresh-checkout.txt', 'cache/seeds.txt')), false);
});

test('a search ends with its budget, runs a seed even without one, and keeps nothing that passed', () => {
  const printed: string[] = [];
  const simulator = { ...simulatorWith('none.txt'), print: (text: string) => printed.push(text) };
  assert.equal(search(simulator, ['--drive', '--seeds', '1000000', '--cpu-seconds', '0']), true);
  assert.match(printed.join(), /^1 runs, /m);
  assert.equal(existsSync(join(folder, 'none.txt')), false);
});

test('the seed that was running is kept if the simulation is killed, as when it hangs', () => {
  const printed: string[] = [];
  const simulator = { ...simulatorWith('killed.txt'), cpuLimitSeconds: 1, print: (text: string) => printed.push(text) };
  assert.equal(search(simulator, ['--drive', '--seed', '1', '--seeds', '1000000']), false);
  assert.match(readFileSync(join(folder, 'killed.txt'), 'utf8'), /^--drive --seed \d+\n$/);
  assert.doesNotMatch(printed.join(), /running:/);
});

test('a simulation that cannot start fails its search', () => {
  assert.equal(search({ ...simulatorWith('none.txt'), program: join(folder, 'missing') }, []), false);
});
