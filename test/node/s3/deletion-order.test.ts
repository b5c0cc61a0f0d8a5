/** The order in which DeleteObjects deletes the entries of one key. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deletionBatches } from '../../../node/s3/objects/deletion-order.ts';

const batches = (versions: readonly (string | undefined)[], concurrency = 2): unknown =>
  deletionBatches(versions, (version) => version, concurrency);

test('noncurrent versions are deleted concurrently, and those that may be current last', () => {
  assert.deepEqual(batches(['4', '1', '3', '2']), [['1', '2'], ['3'], ['4']]);
  assert.deepEqual(batches(['3', 'null', '2', '1']), [['1', '2'], ['null'], ['3']]);
  assert.deepEqual(batches(['null']), [['null']]);
  assert.deepEqual(batches(['3', '2', '1'], 0), [['1'], ['2'], ['3']]);
});

test('entries whose results depend on their order run one at a time', () => {
  assert.deepEqual(batches(['3', undefined, '2', '1']), [['1'], ['2'], [undefined], ['3']]);
  assert.deepEqual(batches(['3', '1', '1']), [['1'], ['1'], ['3']]);
});
