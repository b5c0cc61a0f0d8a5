/** Simultaneous links to overlapping prefixes, on nodes whose calls interleave at random. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { LinkClaims } from '../../../node/s3/access/link-claims.ts';
import { buildXml } from '../../../node/xml/writer.ts';
import { random, seed } from '../../support/random.ts';
import { linkRouter, REMOTES, sampleLink } from './link-fixture.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives } from './memory-primitives.ts';
import { controlRequest } from './s3-fixture.ts';

const draw = random(seed);
const NAMES = ['one', 'two', 'three'];

/** Time passes only while a request waits. */
function cluster() {
  const buckets = new Map<string, MemoryBucket>(NAMES.map((name) => [name, emptyBucket()]));
  const memory = memoryPrimitives(buckets);
  const renewals = new Set<() => void>();
  const clock = {
    timeMs: 0,
    nowMs: () => clock.timeMs,
    async pause(durationMs: number) {
      clock.timeMs += durationMs;
      await turn();
    },
    every(_: number, task: () => void) {
      renewals.add(task);
      return { [Symbol.dispose]: () => renewals.delete(task) };
    },
  };
  /** Each request goes to a node of its own. */
  const link = async (name: string, Prefix: string, primitives: Primitives = memory): Promise<number> => {
    const body = buildXml('RemoteConfiguration', { Remote: 'origin', Bucket: 'corp', Mode: 'WriteBack', Prefix });
    const send = linkRouter(primitives, REMOTES, new LinkClaims(primitives, clock));
    return (await send(controlRequest('PUT', `/${name}?remote`, { body }))).status;
  };
  const writers = (): string[] => NAMES.filter((name) => buckets.get(name)?.link?.mode === 'WriteBack');
  return { buckets, memory, clock, renewals, link, writers };
}

const delay = async (): Promise<void> => {
  while (draw() < 0.6) await turn();
};

/** Each call is delayed before and after its effect. Some writes of a setting report an unknown outcome. */
function interleaving(memory: Primitives): Primitives {
  return new Proxy(memory, {
    get: (_, name: keyof Primitives) =>
      name in memory
        ? async (...values: readonly unknown[]) => {
            await delay();
            const result = await (memory[name] as (...all: readonly unknown[]) => Promise<unknown>)(...values);
            await delay();
            if (name === 'writeBucketSettings' && draw() < 0.1) throw new EngineError('ServiceUnavailable', 'The outcome is unknown');
            return result;
          }
        : undefined,
  });
}

test(`exactly one of simultaneous links to overlapping prefixes succeeds (seed ${seed})`, async () => {
  for (let round = 0; round < 200; round += 1) {
    const { buckets, memory, link, writers } = cluster();
    if (round % 2 === 1) buckets.set('one', { ...emptyBucket(), link: sampleLink({ mode: 'ReadOnly', prefix: 'a' }) });
    const statuses = await Promise.all(NAMES.map((name, index) => link(name, ['a', 'a/b', ''][index] ?? '', interleaving(memory))));
    assert.deepEqual(
      statuses.toSorted((left, right) => left - right),
      [200, 409, 409],
    );
    assert.deepEqual(writers(), [NAMES[statuses.indexOf(200)]]);
  }
});

test(`simultaneous links to separate prefixes all succeed (seed ${seed})`, async () => {
  for (let round = 0; round < 50; round += 1) {
    const { memory, link } = cluster();
    assert.deepEqual(await Promise.all(NAMES.map((name) => link(name, name, interleaving(memory)))), [200, 200, 200]);
  }
});

test('a link that fails frees its target at once, and one with an unknown outcome after a minute', async () => {
  const { memory, clock, link } = cluster();
  const failing = (text: string): Primitives => ({
    ...memory,
    linkBucket: () => Promise.reject(new EngineError('ServiceUnavailable', text)),
  });
  assert.deepEqual([await link('one', 'a', failing('Nothing was changed')), await link('two', 'a')], [503, 200]);
  assert.deepEqual([await link('one', 'b', failing('The outcome is unknown')), await link('three', 'b')], [503, 503]);
  clock.timeMs += 60_000;
  assert.equal(await link('three', 'b'), 200);
});

test('a link that waits for a slow remote keeps its claim', async () => {
  const { memory, clock, renewals, link, writers } = cluster();
  const [started, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const linkBucket: Primitives['linkBucket'] = async (...values) => {
    started.resolve();
    await released.promise;
    await memory.linkBucket(...values);
  };
  const slow = link('one', 'a', { ...memory, linkBucket });
  await started.promise;
  for (let period = 0; period < 10; period += 1) {
    clock.timeMs += 15_000;
    for (const renew of renewals) renew();
    await turn();
  }
  assert.equal(await link('two', 'a'), 503);
  released.resolve();
  assert.deepEqual([await slow, await link('two', 'a'), writers(), renewals.size], [200, 409, ['one'], 0]);
});
