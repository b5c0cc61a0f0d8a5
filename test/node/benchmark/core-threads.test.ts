/** Which thread of a node is which core, although Linux shortens their names. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { ownThreads } from '../../../node/generator/machine.ts';
import { coreThreads } from '../../../node/generator/usage.ts';

const cores = Array.from({ length: 24 }, (_, core) => `openlake-core-${core}`.slice(0, 15));
const idsOf = (names: readonly string[]): number[] | undefined =>
  coreThreads(
    names.map((name, id) => ({ id, name, cpuSeconds: 0, cpuWaitSeconds: 0 })),
    cores.length,
  )?.map(({ id }) => id);

test('cores from 10 on are told apart, also from a later thread that has inherited a name', () => {
  assert.deepEqual(
    idsOf(['node', ...cores, 'openlake-core-2']),
    cores.map((_, core) => core + 1),
  );
});

test('no core is named if one has ended', () => {
  assert.equal(idsOf(cores.toSpliced(12, 1)), undefined);
});

const waitSeconds = (): number => Number(readFileSync('/proc/thread-self/schedstat', 'utf8').split(' ')[1]) / 1e9;

test("a thread's wait for a CPU is that of its scheduler statistics", { skip: process.platform !== 'linux' && 'needs /proc' }, () => {
  const [before, own, after] = [waitSeconds(), ownThreads().find(({ id }) => id === process.pid), waitSeconds()];
  assert.ok(own !== undefined && before <= own.cpuWaitSeconds && own.cpuWaitSeconds <= after, JSON.stringify([before, own, after]));
});
