/** Times as RFC 3339 has them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { readTime } from '../../../node/text/time.ts';

test('every time is read back, to the second', async () => {
  const times = fc.date({ min: new Date(0), max: new Date('9999-12-31T00:00:00Z'), noInvalidDate: true });
  await fc.assert(fc.property(times, (time) => readTime(time.toISOString()) === time.getTime() - time.getUTCMilliseconds()));
});

test('zones count, and what is no time is none', () => {
  for (const text of ['2027-01-31 13:00+01:00', '2027-01-31t12:00:00z', '2027-01-31T07:00:00-0500']) {
    assert.equal(readTime(text), Date.UTC(2027, 0, 31, 12), text);
  }
  for (const text of [
    '',
    '1',
    '2027-01-31',
    '2027-01-31T12:00:00',
    '2027-02-29T00:00:00Z',
    '2027-13-01T00:00:00Z',
    '2027-01-01T25:00:00Z',
  ]) {
    assert.equal(readTime(text), undefined, text);
  }
});
