/** Control requests as they come up from the data plane. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readRequest } from '../../../node/engine/requests.ts';

test('values of a header that stands several times are kept, with commas between them', () => {
  const raw = {
    requestId: 'R',
    method: 'POST',
    isForm: false,
    bucket: 'b',
    key: 'k',
    body: Buffer.alloc(0),
    accessKey: 'A',
    principal: 'root',
  };
  const headers = ['x-amz-meta-a', '1', 'host', 'h', 'x-amz-meta-a', '2', 'x-amz-meta-a', ''];
  const request = readRequest({ ...raw, query: ['prefix', 'a', 'prefix', 'b'], headers });
  assert.deepEqual(
    [...request.headers],
    [
      ['x-amz-meta-a', '1,2,'],
      ['host', 'h'],
    ],
  );
  assert.deepEqual([...request.query], [['prefix', 'a']]);
});
