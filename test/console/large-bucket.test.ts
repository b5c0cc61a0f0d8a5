/** A bucket opens, and is searched, with one listing request, whatever its size. OPENLAKE_CONSOLE_KEYS sets the number of keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openlake } from '../cluster/cluster.ts';
import { needsChromium, startConsole } from './browser.ts';

const KEYS = Number(process.env['OPENLAKE_CONSOLE_KEYS'] ?? 20_000);
const keyOf = (number: number): string => `key-${String(number).padStart(10, '0')}`;
/** From the next click until the first key is painted. It runs in the page, because Playwright polls only every 500 ms. */
const STOPWATCH = `void (globalThis.elapsedMs = new Promise((resolve) => addEventListener('click', ({ timeStamp }) => {
  const isShown = () => document.querySelector('tbody')?.textContent.includes('${keyOf(0)}');
  const onFrame = () => (isShown() ? setTimeout(() => resolve(Math.round(performance.now() - timeStamp))) : requestAnimationFrame(onFrame));
  onFrame();
}, { once: true, capture: true })))`;

test('opening and searching a large bucket each take one listing request', needsChromium, async (context) => {
  await using rig = await startConsole();
  const objects = ['--bucket', 'large', '--prefix', 'key-', '--objects', String(KEYS), '--size', '16'];
  const filled = await openlake(['bench', 'prepare', ...objects, '--concurrency', '50', '--retries', '10', '--keep'], rig.cluster.env);
  assert.equal(filled.code, 0, filled.stdout + filled.stderr);

  await using tab = await rig.signIn('/buckets');
  const { page } = tab;
  const prefixes: (string | null)[] = [];
  page.on('request', (request) => {
    const query = new URL(request.url()).searchParams;
    if (request.method() === 'GET' && query.has('list-type')) prefixes.push(query.get('prefix'));
  });
  const row = (number: number) => page.getByRole('link', { name: keyOf(number), exact: true });
  const bucket = page.getByRole('link', { name: 'large', exact: true });
  await bucket.waitFor();
  await page.evaluate(STOPWATCH);
  await bucket.click();
  await page.getByText(keyOf(0)).waitFor();
  context.diagnostic(`first row of ${KEYS} keys painted after ${await page.evaluate<number>('elapsedMs')} ms`);
  assert.deepEqual(prefixes, ['']);

  await page.getByRole('button', { name: 'Load more' }).click();
  await row(199).waitFor();
  const distant = Math.floor(KEYS * 0.9);
  await page.getByLabel('Search by prefix').fill(keyOf(distant));
  await row(distant).waitFor();
  assert.deepEqual(prefixes, ['', '', keyOf(distant)]);
});
