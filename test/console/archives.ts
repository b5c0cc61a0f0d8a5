/** Downloads of a selection. objects.test.ts runs these tests on its cluster. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempDisposable, readdir, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { Download } from 'playwright-core';
import { runProgram } from '../cluster/cluster.ts';
import { assertAccessible, button, type ConsoleRig, needsChromium } from './browser.ts';

/** The files that unzip creates, and null for each empty folder. With `-:`, it would follow a path out of its folder. */
async function extracted(download: Download): Promise<Record<string, Buffer | null>> {
  await using outer = await mkdtempDisposable(join(tmpdir(), 'archive-'));
  const folder = join(outer.path, 'inner');
  const { code, stderr } = await runProgram('unzip', {
    args: ['-:', '-n', await download.path(), '-d', folder],
    env: { LC_ALL: 'C.UTF-8', PATH: process.env['PATH'] ?? '' },
  });
  assert.equal(code, 0, stderr);
  const files: Record<string, Buffer | null> = {};
  for (const entry of await readdir(outer.path, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile()) files[relative(folder, path)] = await readFile(path);
    else if ((await readdir(path)).length === 0) files[relative(folder, path)] = null;
  }
  return files;
}

export function testArchives(rig: () => ConsoleRig): void {
  const fill = async (Bucket: string, objects: Readonly<Record<string, Buffer | string>>): Promise<void> => {
    await rig().s3.send(new CreateBucketCommand({ Bucket }));
    for (const [Key, Body] of Object.entries(objects)) await rig().s3.send(new PutObjectCommand({ Bucket, Key, Body }));
  };

  test('a selection with folders arrives as a ZIP archive, byte for byte, and a single object as itself', needsChromium, async () => {
    const [large, packed] = [randomBytes(17 * 1024 ** 2), gzipSync('text')];
    await fill('zip', { 'run/a/large': large, 'run/a/b/.é 😀': 'x', 'run/a/empty/': '', 'run/none': '', 'run/left-out': 'x' });
    await rig().s3.send(new PutObjectCommand({ Bucket: 'zip', Key: 'run/packed', Body: packed, ContentEncoding: 'gzip' }));
    await using tab = await rig().signIn('/buckets/zip?prefix=run/');
    const { page } = tab;
    await page.getByLabel('Select none').check();
    const [single] = await Promise.all([page.waitForEvent('download'), button(page, 'Download selected').click()]);
    assert.equal(single.suggestedFilename(), 'none');
    for (const name of ['a/', 'packed']) await page.getByLabel(`Select ${name}`).check();
    await assertAccessible(page);
    const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download as ZIP').click()]);
    assert.equal(download.suggestedFilename(), 'run.zip');
    assert.deepEqual(await extracted(download), {
      'a/large': large,
      'a/b/.é 😀': Buffer.from('x'),
      'a/empty': null,
      none: Buffer.alloc(0),
      packed,
    });
    await page.getByText('Downloaded 5 objects').waitFor();
  });

  test('no key leaves the folder of its archive, or overwrites another', needsChromium, async () => {
    const paths = {
      '../x': '__/x (2)',
      '__/x': '__/x',
      '/etc': '_/etc',
      'a\\..\\b': 'a_.._b',
      d: 'd (2)',
      'd/e': 'd/e',
      'F.txt': 'F.txt',
      'f.txt': 'f (2).txt',
    };
    await fill('zip-paths', Object.fromEntries(Object.keys(paths).map((key) => [key, key])));
    await using tab = await rig().signIn('/buckets/zip-paths');
    const { page } = tab;
    await page.getByLabel('Select ../').waitFor();
    await page.getByLabel('Select all').check();
    const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download as ZIP').click()]);
    assert.deepEqual(await extracted(download), Object.fromEntries(Object.entries(paths).map(([key, path]) => [path, Buffer.from(key)])));
    await page.getByRole('dialog').getByText('f (2).txt').waitFor();
    await assertAccessible(page);
  });

  test('an object that cannot be read in full, or a cancellation, leaves no archive', needsChromium, async () => {
    const Bucket = 'zip-faults';
    await fill(Bucket, { a: 'x', changed: 'old', 'cut/x': 'whole', 'denied/a': 'x', 'denied/b': 'x', 'held/x': 'x', secret: 'x' });
    await rig().s3.send(
      new PutObjectCommand({ Bucket, Key: 'sealed', Body: 'x', SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) }),
    );
    const keys = await rig().createUser('collector', [
      { Action: ['s3:ListBucket', 's3:GetObject', 's3:DeleteObject'], Resource: `arn:aws:s3:::${Bucket}*` },
      { Effect: 'Deny', Action: 's3:GetObject', Resource: [`arn:aws:s3:::${Bucket}/denied/b`, `arn:aws:s3:::${Bucket}/secret`] },
    ]);
    await using tab = await rig().signIn(`/buckets/${Bucket}`, keys);
    const { page } = tab;
    const downloads: string[] = [];
    page.on('download', (download) => downloads.push(download.suggestedFilename()));
    tab.expectErrors(/status of 4/);
    await page.getByLabel('Select a', { exact: true }).check();
    await rig().s3.send(new PutObjectCommand({ Bucket, Key: 'changed', Body: 'new' }));
    await page.route(/cut\/x/, async (route) => route.fulfill({ response: await route.fetch(), body: 'who' }));
    await page.route(/held\/x/, () => undefined);
    for (const [name, text, end] of [
      ['changed', 'changed could not be read: It has changed since it was listed.', 'Done'],
      ['cut/', 'cut/x could not be read', 'Done'],
      ['denied/', /denied\/b could not be read: .*not authorized/, 'Done'],
      ['sealed', 'sealed could not be read', 'Done'],
      ['held/', 'Reading 2 objects', 'Cancel'],
    ] as const) {
      await page.getByLabel(`Select ${name}`).check();
      await button(page, 'Download as ZIP').click();
      await page.getByRole('dialog').getByText(text).waitFor();
      await button(page, end).click();
      await page.getByLabel(`Select ${name}`).uncheck();
    }
    // The failure has refreshed the listing.
    for (const name of ['changed', 'secret']) await page.getByLabel(`Select ${name}`).check();
    const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download as ZIP (2 of 3)').click()]);
    assert.deepEqual(await extracted(download), { a: Buffer.from('x'), changed: Buffer.from('new') });
    assert.deepEqual(downloads, [`${Bucket}.zip`]);
  });
}
