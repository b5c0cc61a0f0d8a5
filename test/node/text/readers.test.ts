/** Sizes, durations and whole numbers as people write them: read with one meaning, or refused. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { check, describeProblem } from '../../../node/config/check.ts';
import { readDuration } from '../../../node/text/duration.ts';
import { readInteger, readWholeNumber } from '../../../node/text/number.ts';
import { readSize } from '../../../node/text/size.ts';
import { SIZE_PATTERN } from '../../../operator/api/quantity.ts';

type Reader = (text: string) => number | undefined;

function reads(read: Reader, known: Readonly<Record<string, number>>, refused: readonly string[]): void {
  for (const [text, value] of Object.entries(known)) assert.equal(read(text), value, text);
  for (const text of ['', ' ', 'x', '1,000', '1 000', '-', 'Infinity', ...refused]) assert.equal(read(text), undefined, text);
}

test('whole numbers', () => {
  const known = { '0': 0, ' 12\r': 12, '+5': 5, '5.0': 5, '1_000': 1000, '1e6': 1e6, '2.5e3': 2500, '0x10': 16, '010': 10 };
  reads(readWholeNumber, known, ['1.000', '10.000', '1.000.000', '1.5', '-1', '1e-1', '1_', '9007199254740993']);
  reads(readInteger, { '7': 7, ' -7\n': -7, '+7': 7 }, ['1e6', '0x10', '5.0', '9007199254740993']);
});

test('sizes', () => {
  const known = { '4096': 4096, '12 B': 12, '2Ti': 2 ** 41, '2TiB': 2 ** 41, '10T': 1e13, '500gb': 5e11, '1.5 GB': 1.5e9, '4kib': 4096 };
  reads(readSize, known, ['1.000', '1.5', '1.5B', '1,5GB', 'GB', '-1G', '5iB', '5 GB x', '9999P']);
});

test('every size that a resource may have is read', async () => {
  const sizes = fc.stringMatching(new RegExp(SIZE_PATTERN)).filter((text) => Number.parseFloat(text) < 8);
  await fc.assert(fc.property(sizes, (text) => readSize(text) !== undefined));
});

test('durations', () => {
  const day = 86_400_000;
  const known = { '0': 0, '500ms': 500, '2m': 120_000, '1.5h': 5_400_000, '1h30m': 5_400_000, '1 h 30 min': 5_400_000 };
  const long = { '90D': 90 * day, '90 days': 90 * day, '2w': 14 * day, '1y': 365 * day };
  reads(readDuration, { ...known, ...long }, ['10', '1h30', '3M', '3 months', '-1d', 'd', '2027-01-31']);
});

test('integers of a file may be written with their unit, and keep their limits', () => {
  const properties = {
    size: { type: 'integer', unit: 'bytes' },
    wait: { type: 'integer', maximum: 60_000, unit: 'ms' },
    every: { type: 'integer', unit: 'seconds' },
  };
  const schema = { type: 'object', properties };
  assert.deepEqual(check(schema, { size: '2TiB', wait: '30s', every: '5m' }), {
    value: { size: 2 ** 41, wait: 30_000, every: 300 },
    problems: [],
  });
  assert.deepEqual(check(schema, { size: 'big', wait: '2m', every: '1500ms' }).problems.map(describeProblem), [
    'size = "big": expected an integer (bytes), or a string such as "2TiB"',
    'wait = "2m": expected an integer of at most 60000 (ms), or a string such as "30s"',
    'every = "1500ms": expected an integer (seconds), or a string such as "5m"',
  ]);
});
