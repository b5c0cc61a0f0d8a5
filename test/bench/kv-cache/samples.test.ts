/** What `npm run bench:kv-cache` accepts as a sample of a row, and the ratios that it prints. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatReport } from './report.ts';
import { type Sample, whyNotIn } from './samples.ts';

const COMPUTED: Sample = { seconds: 10, cachedTokens: 0, token: 7, logProbability: -1, reads: 0, readBytes: 0 };
const LOADED: Sample = { ...COMPUTED, cachedTokens: 512, reads: 2, readBytes: 1000 };
const EXPECTED = { tokens: 512, bytes: 1000, computed: COMPUTED };

function timed(...times: readonly number[]): Sample[] {
  return times.map((seconds) => ({ ...COMPUTED, seconds }));
}

test('a sample that took another path, or has another answer, is refused', () => {
  assert.equal(whyNotIn('lmcache', LOADED, EXPECTED), undefined);
  assert.equal(whyNotIn('miss', COMPUTED, EXPECTED), undefined);
  assert.match(whyNotIn('lmcache', { ...LOADED, readBytes: 500 }, EXPECTED) ?? '', /served 500 bytes/);
  assert.match(whyNotIn('openlake', { ...LOADED, cachedTokens: 256 }, EXPECTED) ?? '', /256 tokens were cached/);
  assert.match(whyNotIn('miss', LOADED, EXPECTED) ?? '', /512 tokens were cached/);
  assert.match(whyNotIn('prefix', LOADED, EXPECTED) ?? '', /served 2 reads/);
  assert.match(whyNotIn('openlake', { ...LOADED, token: 8 }, EXPECTED) ?? '', /token is 8/);
  assert.match(whyNotIn('openlake', { ...LOADED, logProbability: -1.1 }, EXPECTED) ?? '', /log probability/);
});

test('ratios are of neighboring samples, so a machine that slows down does not change them', () => {
  const loads = { prefix: timed(0.1), openlake: timed(1, 2, 3), lmcache: timed(4, 8, 6) };
  const report = formatReport({ computed: timed(10, 20), miss: timed(11, 22), ...loads });
  assert.match(report, /LMCache's +0\.250 \(0\.250 to 0\.500\)/);
  assert.match(report, /a miss to no connector +1\.100 \(1\.100 to 1\.100\)/);
  assert.match(report, /loaded by the connector +2000 \(1000 to 3000\) +0\.133 +3 /);
});
