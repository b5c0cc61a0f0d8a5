/** Opening, searching, sorting and downloading a folder with many pages of keys. OPENLAKE_CONSOLE_KEYS sets their number. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { openlake } from '../cluster/cluster.ts';
import { assertAccessible, button, needsChromium, sharedConsole } from './browser.ts';

const rig = sharedConsole();
const KEYS = Number(process.env['OPENLAKE_CONSOLE_KEYS'] ?? 20_000);
const keyOf = (number: number): string => `key-${String(number).padStart(10, '0')}`;
/** From the next click until the first key is painted. It runs in the page, because Playwright polls only every 500 ms. */
const STOPWATCH = `void (globalThis.elapsedMs = new Promise((resolve) => addEventListener('click', ({ timeStamp }) => {
  const isShown = () => document.querySelector('tbody')?.textContent.includes('${keyOf(0)}');
  const onFrame = () => (isShown() ? setTimeout(() => resolve(Math.round(performance.now() - timeStamp))) : requestAnimationFrame(onFrame));
  onFrame();
}, { once: true, capture: true })))`;

let filling: Promise<void> | undefined;
/** The first call creates the bucket. */
const fill = (): Promise<void> => (filling ??= createLarge());

async function createLarge(): Promise<void> {
  const objects = ['--bucket', 'large', '--prefix', 'key-', '--objects', String(KEYS), '--size', '16'];
  const filled = await openlake(['bench', 'prepare', ...objects, '--concurrency', '50', '--retries', '10', '--keep'], rig().cluster.env);
  assert.equal(filled.code, 0, filled.stdout + filled.stderr);
}

test('opening and searching a large bucket each take one listing request', needsChromium, async (context) => {
  await fill();
  await using tab = await rig().signIn('/buckets');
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

test('sorting covers all pages of a folder, and lists them once', needsChromium, async () => {
  await fill();
  const put = (number: number, bytes: number) =>
    rig().s3.send(new PutObjectCommand({ Bucket: 'large', Key: keyOf(number), Body: Buffer.alloc(bytes) }));
  await Promise.all([put(9999, 5000), put(1500, 300), put(5000, 1)]);
  await using tab = await rig().signIn('/buckets/large?search=key-000000');
  const { page } = tab;
  const firstRow = (number: number) => page.locator('tbody tr').first().getByText(keyOf(number)).waitFor();
  await firstRow(0);
  let listings = 0;
  page.on('request', (request) => (listings += Number(request.method() === 'GET' && request.url().includes('list-type'))));
  await button(page, 'Size').click();
  await firstRow(9999);
  await page.getByText('First 100 of 10,000 items').waitFor();
  assert.equal(await page.locator('[aria-sort=descending]').innerText(), 'Size ');
  await assertAccessible(page);
  await button(page, 'Load more').click();
  await page.getByText('First 200 of').waitFor();
  assert.deepEqual(await page.locator('tbody a').allTextContents(), [9999, 1500, ...Array(198).keys()].map(keyOf));
  await button(page, 'Size').click();
  await firstRow(5000);
  assert.equal(listings, 10);

  await button(page, 'Modified').click();
  await button(page, 'Load more').click();
  await page.getByText('First 200 of').waitFor();
  await put(7777, 16);
  await button(page, 'Refresh').click();
  await firstRow(7777);
  assert.equal(await page.locator('tbody a').count(), 200);
  await page.reload();
  await firstRow(7777);
});

test('a folder past the limit of sorting is not sorted in part', needsChromium, async () => {
  await fill();
  await using tab = await rig().signIn('/buckets/large');
  const { page } = tab;
  // Every page is the first, so the folder has no end.
  let first: string | undefined;
  await page.route(/max-keys=1000/, async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, body: (first ??= await response.text()) });
  });
  await button(page, 'Size').click();
  await page.getByText('This folder is too large to sort').waitFor();
  assert.equal(await page.locator('tbody tr').count(), 0);
  await page.getByRole('link', { name: 'List by name' }).click();
  await page.getByText(keyOf(0)).waitFor();
});

test('a selection past a limit of archives is refused before any object is read', needsChromium, async () => {
  await rig().s3.send(new CreateBucketCommand({ Bucket: 'nested' }));
  await rig().s3.send(new PutObjectCommand({ Bucket: 'nested', Key: 'all/a', Body: 'x' }));
  await using tab = await rig().signIn('/buckets/nested');
  const { page } = tab;
  const requests: string[] = [];
  await page.getByLabel('Select all/').check();
  page.on('request', (request) => request.method() === 'GET' && !request.url().includes('delimiter') && requests.push(request.url()));
  for (const [from, to, limit, pages] of [
    ['<Size>1<', `<Size>${2 ** 30 + 1}<`, '1 GiB', 1],
    [/<IsTruncated>false(.*?)(<Contents>.*<\/Contents>)/s, `<IsTruncated>true$1${'$2'.repeat(1000)}`, '10,000 objects', 11],
  ] as const) {
    await page.route(/prefix=all/, async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, body: (await response.text()).replace(from, to) });
    });
    await button(page, 'Download as ZIP').click();
    await page.getByText(`The selection has more than ${limit}`).waitFor();
    assert.deepEqual(
      requests.splice(0).map((url) => url.includes('list-type')),
      Array(pages).fill(true),
    );
    await button(page, 'Done').click();
  }
});
