/** Tasks that take turns. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Semaphore } from '../../../node/engine/semaphore.ts';

test('no more than the limit run at once, in their order, and a failed one lets the next run', async () => {
  const semaphore = new Semaphore(3);
  const started: number[] = [];
  let [running, most] = [0, 0];
  const ends = await Promise.allSettled(
    Array.from({ length: 20 }, (_, index) =>
      semaphore.run(async () => {
        started.push(index);
        running += 1;
        most = Math.max(most, running);
        await new Promise(setImmediate);
        running -= 1;
        if (index % 2 === 1) throw new Error(`task ${index}`);
        return index;
      }),
    ),
  );
  assert.equal(most, 3);
  assert.deepEqual(started, [...started.keys()]);
  assert.deepEqual(
    ends.map((end) => (end.status === 'fulfilled' ? end.value : String(end.reason))),
    Array.from({ length: 20 }, (_, index) => (index % 2 === 1 ? `Error: task ${index}` : index)),
  );
});
