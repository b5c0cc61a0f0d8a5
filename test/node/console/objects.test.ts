/** The pure parts of the console's object browser: keys, parts, JSON and safetensors. */
import assert from 'node:assert/strict';
import { posix, win32 } from 'node:path';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { archivePaths } from '../../../node/console/app/objects/archive-paths.ts';
import { attachmentOf, decodeKey, fileNameOf, fitsInXml, foldersOf, keyProblem } from '../../../node/console/app/objects/keys.ts';
import type { Entry } from '../../../node/console/app/objects/listing.ts';
import { sortEntries } from '../../../node/console/app/objects/order.ts';
import { mapConcurrently, partsOf } from '../../../node/console/app/objects/parts.ts';
import { prettyJson } from '../../../node/console/app/objects/pretty-json.ts';
import { hidingMarkers } from '../../../node/console/app/objects/removal.ts';
import { readSafetensors } from '../../../node/console/app/objects/safetensors.ts';

const MIB = 1024 ** 2;

test('keys are decoded, split and checked without losing a character', () => {
  assert.equal(decodeKey('a+b%20c%2B%25%0A'), 'a b c+%\n');
  assert.deepEqual(
    foldersOf('/a//../\n/b').map(({ prefix }) => prefix),
    ['/', '/a/', '/a//', '/a//../', '/a//../\n/', '/a//../\n/b'],
  );
  assert.deepEqual(['a\n\t<😀', 'a\u0001', '\uffff'].map(fitsInXml), [true, false, false]);
  assert.equal(keyProblem('é'.repeat(512)), undefined);
  assert.match(keyProblem('é'.repeat(513)) ?? '', /1026 bytes/);
});

test('the name of a download is no path, and cannot leave its header', async () => {
  assert.deepEqual(['a/..', 'a/.bashrc', 'a\\b"\r\n.txt', 'x\u202egpj.exe'].map(fileNameOf), [
    'object',
    'bashrc',
    'a_b___.txt',
    'x_gpj.exe',
  ]);
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (key) =>
      /^attachment; filename="[\w.-]+"; filename\*=UTF-8''[\w.~!%-]+$/.test(attachmentOf(key)),
    ),
  );
});

test('at most 10,000 parts cover a file exactly', () => {
  for (const size of [1, 8 * MIB, 8 * MIB + 1, 80_000 * MIB, 80_000 * MIB + 1, 5 * 1024 ** 4]) {
    const parts = partsOf(size, 8 * MIB);
    assert.ok(parts.length <= 10_000);
    assert.deepEqual([...parts.map(({ start }) => start), size], [0, ...parts.map(({ end }) => end)]);
  }
});

test('after a failure, concurrent work starts nothing new and waits for what runs', async () => {
  const finished: number[] = [];
  const work = async (item: number): Promise<void> => {
    if (item === 0) throw new Error('first');
    await new Promise(setImmediate);
    finished.push(item);
  };
  await assert.rejects(mapConcurrently([0, 1, 2, 3], 2, work), /first/);
  assert.deepEqual(finished, [1]);
});

test('a restore removes exactly the markers above the newest version of each key, wherever the pages end', async () => {
  const histories = fc.array(fc.array(fc.constantFrom<Entry['kind']>('object', 'delete-marker'), { maxLength: 5 }));
  await fc.assert(
    fc.property(histories, fc.integer({ min: 1, max: 4 }), async (kinds, pageSize) => {
      const keys = kinds.map((ofKey, key) => ofKey.map((kind, age) => ({ kind, key: `${key}`, isLatest: age === 0, versionId: `${age}` })));
      const pages = Map.groupBy(keys.flat(), (_, index) => Math.floor(index / pageSize));
      const expected = keys.flatMap((versions, key) => versions.slice(0, Math.max(0, kinds[key]?.indexOf('object') ?? 0)));
      assert.deepEqual((await Array.fromAsync(hidingMarkers([...pages.values()]))).flat(), expected);
    }),
  );
});

test('JSON is indented without changing its numbers', async () => {
  assert.equal(
    prettyJson('{"id":12345678901234567891,"a":[1.0,{ }]}'),
    '{\n  "id": 12345678901234567891,\n  "a": [\n    1.0,\n    {}\n  ]\n}',
  );
  for (const text of ['{"cut":', `${'['.repeat(1000)}${']'.repeat(1000)}`]) assert.equal(prettyJson(text), text);
  await fc.assert(
    fc.property(fc.jsonValue({ maxDepth: 5 }), (value) => prettyJson(JSON.stringify(value)) === JSON.stringify(value, null, 2)),
  );
});

function read(header: string, dataBytes: number, declared = BigInt(header.length)): ReturnType<typeof readSafetensors> {
  const bytes = Buffer.concat([Buffer.alloc(8), Buffer.from(header)]);
  bytes.writeBigUInt64LE(declared);
  return readSafetensors(bytes.length + dataBytes, (start, end) => Promise.resolve(bytes.subarray(start, end)));
}

test('a safetensors header is read, and a malformed or huge one is refused', async () => {
  const header = '{"__metadata__":{"format":"pt"},"w":{"dtype":"F16","shape":[2,3],"data_offsets":[0,12]}}';
  const tensors = [{ name: 'w', dtype: 'F16', shape: [2, 3], parameters: 6, sizeBytes: 12 }];
  assert.deepEqual(await read(header, 12), { tensors, metadata: [['format', 'pt']] });
  await assert.rejects(read(header, 11), /spans bytes 0 to 12, but the data has 11/);
  await assert.rejects(read(header, 12, 2n ** 63n), /declares a header of 9223372036854775808 bytes/);
  await assert.rejects(read(header, 2 ** 40, 2n ** 30n), /reads at most/);
  await assert.rejects(read('{"w":null}', 0), /needs a dtype/);
  await assert.rejects(read('[]', 0), /not a JSON object/);
  await assert.rejects(read('{', 0), /not JSON/);
});

test('any keys get distinct paths inside the folder of their archive, on Linux and Windows', async () => {
  const piece = fc.constantFrom('/', '/', '..', '.', ' ', '\\', 'C:', 'a', 'A', '_', ' (2)', '\0', 'é'.repeat(130));
  await fc.assert(
    fc.property(fc.uniqueArray(fc.string({ unit: piece, maxLength: 5 }), { maxLength: 30, size: 'max' }), (names) => {
      const paths = archivePaths(names.map((name) => ({ name, isFolder: false })));
      for (const path of paths) {
        assert.ok(posix.resolve('/out', path) === `/out/${path}` && win32.resolve('D:\\out', path).startsWith('D:\\out\\'), path);
        assert.ok(
          path.split('/').every((name) => Buffer.byteLength(name) <= 255),
          path,
        );
        assert.equal(paths.filter((other) => `${other}/`.toLowerCase().startsWith(`${path}/`.toLowerCase())).length, 1, path);
      }
    }),
    { numRuns: 500 },
  );
});

test('what has no size comes last in both directions, and equal sizes stay in the order of their names', () => {
  const entries = Object.entries({ d: 9, 'a/': undefined, c: 10, b: 9, e: 0 }).map(
    ([key, sizeBytes]): Entry => ({ kind: sizeBytes === undefined ? 'folder' : 'object', key, sizeBytes, isLatest: true }),
  );
  const sorted = (['size', '-size', '-name'] as const).map((order) =>
    sortEntries(entries, order)
      .map(({ key }) => key)
      .join(' '),
  );
  assert.deepEqual(sorted, ['e b d c a/', 'c b d e a/', 'a/ e d c b']);
});
