/** The options of `openlake bench checkpoint` and `range`, and the progress line. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BenchRequest, parseBenchArguments } from '../../../node/cli/bench-options.ts';
import { formatProgress } from '../../../node/cli/bench-report.ts';

const MIB = 1024 ** 2;

function parse(line: string): BenchRequest {
  return parseBenchArguments(line.split(' '), { environment: { AWS_ENDPOINT_URL: 'http://127.0.0.1:9000' }, randomSeed: 1 });
}

function at(line: string, mib: number): string {
  return formatProgress(parse(line), { operations: 9, bytes: mib * MIB, errors: 0 }, { operations: 5, bytes: (mib - 64) * MIB, errors: 0 });
}

test('a checkpoint has its own defaults, and the other operations keep theirs', () => {
  const summaries = ['checkpoint', 'get'].map(parse).map((it) => [it.sizeBytes, it.concurrency, it.count, it.durationMs, it.checkpoint]);
  assert.deepEqual(summaries, [
    [1024 * MIB, 8, 1, undefined, { partBytes: 32 * MIB, save: true, restore: true }],
    [4096, 16, undefined, 10_000, undefined],
  ]);
});

test('range has its own defaults, and uploads in parts only if it is asked to', () => {
  const lines = ['range', 'range --size 6GiB --part-size 8MiB --range-size 100', 'get'];
  assert.deepEqual(
    lines.map(parse).map((it) => [it.sizeBytes, it.objects, it.durationMs, it.ranges]),
    [
      [64 * MIB, 8, 10_000, { rangeBytes: 4096 }],
      [6144 * MIB, 8, 10_000, { rangeBytes: 100, partBytes: 8 * MIB }],
      [4096, 1000, 10_000, undefined],
    ],
  );
});

test('invalid options are refused by name', () => {
  for (const [line, message] of [
    ['checkpoint --part-size 1MiB', /--part-size is '1MiB': expected 5MiB to 5GiB/],
    ['checkpoint --size 313GiB', /--part-size is '32MiB', which makes 10016 parts: expected at most 10000/],
    ['checkpoint --size 0', /--size is '0': expected at least 1 byte/],
    ['checkpoint --phase load', /--phase is 'load': expected one of save, restore, both/],
    ['checkpoint --phase restore --verify', /--seed is missing/],
    ['checkpoint --duration 1s', /--duration does not apply to the operation checkpoint/],
    ['put --part-size 8MiB', /--part-size does not apply to the operation put/],
    ['get --range-size 1KiB', /--range-size does not apply to the operation get/],
    ['range --size 4095', /--range-size is '4KiB': expected at least 1 byte, and at most the 4095 bytes of --size/],
    ['range --batch 1001', /--batch is '1001': expected 1 to 1000/],
    ['get --batch 2', /--batch does not apply to the operation get/],
    ['range --range-size 0', /--range-size is '0'/],
    ['range --part-size 1MiB', /--part-size is '1MiB': expected 5MiB to 5GiB/],
    ['range --size 6GiB', /--size is '6GiB': expected at most 5GiB, or --part-size/],
    ['range --prepared --verify', /--seed is missing/],
    ['range --rdma shm', /--rdma does not apply to the operation range/],
    ['put --payload none', /--payload is 'none': expected one of signed, unsigned, chunked/],
  ] as const) {
    assert.throws(() => parse(line), message);
  }
});

test('progress names the checkpoint and its phase', () => {
  assert.equal(at('checkpoint --count 2', 256), 'checkpoint 1 of 2: save 256.0 MiB of 1.0 GiB (25 %), 64.0 MiB/s, 0 errors');
  assert.match(at('checkpoint --count 2', 1536), /^checkpoint 1 of 2: restore 512.0 MiB .*\(50 %\)/);
  assert.match(at('checkpoint --count 2', 4096), /^checkpoint 2 of 2: restore 1.0 GiB .*\(100 %\)/);
  assert.match(at('checkpoint --count 2 --phase restore', 1536), /^checkpoint 2 of 2: restore 512.0 MiB/);
  assert.equal(at('get', 64), '9 operations, 4/s, 64.0 MiB/s, 0 errors');
});
