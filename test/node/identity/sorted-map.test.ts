/** The immutable sorted map, against a plain map as its model. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { SortedMap } from '../../../node/identity/sorted-map.ts';

const anyKey = fc.string({ unit: fc.constantFrom('a', 'b', 'c'), maxLength: 4 });
/** Without a value the key is removed. */
const anyEdits = fc.array(fc.tuple(anyKey, fc.option(fc.nat({ max: 2 }), { nil: undefined })), { maxLength: 120, size: 'max' });

type Pair = { readonly map: SortedMap<string>; readonly model: ReadonlyMap<string, string> };

function edited(start: Pair, edits: readonly (readonly [string, number | undefined])[]): Pair {
  let { map } = start;
  const model = new Map(start.model);
  for (const [key, number] of edits) {
    map = number === undefined ? map.without(key) : map.with(key, `${key}=${number}`);
    if (number === undefined) model.delete(key);
    else model.set(key, `${key}=${number}`);
  }
  return { map, model };
}

test('lookups, ranges, counts and differences agree with a plain map, and edits leave older versions intact', async () => {
  const property = fc.property(anyEdits, anyEdits, anyKey, anyKey, (first, second, prefix, from) => {
    const older = edited({ map: SortedMap.empty(), model: new Map() }, first);
    const newer = edited(older, second);
    for (const { map, model } of [older, newer]) {
      const keys = [...model.keys()].filter((key) => key.startsWith(prefix)).toSorted();
      const expected = keys.filter((key) => key >= prefix + from).map((key) => model.get(key));
      assert.deepEqual([...map.values(prefix, from)], expected);
      assert.deepEqual([map.size, map.count(prefix), map.get(from)], [model.size, keys.length, model.get(from)]);
    }
    const all = [...new Set([...older.model.keys(), ...newer.model.keys()])].toSorted();
    const changes = all.map((key) => [older.model.get(key), newer.model.get(key)]).filter(([before, after]) => before !== after);
    assert.deepEqual([...newer.map.changesSince(older.map)], changes);
  });
  await fc.assert(property, { numRuns: 300, seed: 1 });
});

test('keys that arrive in order do not make the tree deep enough to overflow the stack', () => {
  const keys = Array.from({ length: 50_000 }, (_, number) => String(number).padStart(5, '0'));
  const map = keys.reduce((known, key) => known.with(key, key), SortedMap.empty<string>());
  assert.deepEqual([...map.without('25000').changesSince(map)], [['25000', undefined]]);
});
