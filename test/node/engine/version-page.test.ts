/** A page of versions, as `native/addon/src/version_page.rs` packs it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readVersionPage } from '../../../node/engine/version-page.ts';

test('each row gets its version, and the next start is that of the page of keys', () => {
  const row = Buffer.alloc(45);
  row.writeUInt16LE(1, 4);
  const header = Buffer.from('02000000000000000000000001000000', 'hex');
  const versions = Buffer.from('03000102030405060708090a0b0c0d0e0f0400000000000000000000000000000000', 'hex');
  const page = readVersionPage(Buffer.concat([header, row, row, Buffer.from('k'), versions]));
  assert.deepEqual(
    page.rows.map(({ key, version }) => [key, version]),
    [
      ['k', { id: '000102030405060708090a0b0c0d0e0f', isNewest: true, isMarker: true }],
      ['k', { id: 'null', isNewest: false, isMarker: false }],
    ],
  );
  assert.deepEqual([page.prefixes, page.next?.toString()], [[], 'k']);
});
