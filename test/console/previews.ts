/** Previews of audio, video and PDF. objects.test.ts runs these tests on its cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { Page } from 'playwright-core';
import { eventually } from '../support/wait.ts';
import { assertAccessible, button, type ConsoleRig, needsChromium } from './browser.ts';
import { pdf, wav, webm } from './sample-media.ts';

const MIB = 1024 ** 2;

async function show(page: Page, name: string): Promise<void> {
  if ((await page.getByRole('dialog').count()) > 0) await button(page, 'Close').click();
  await page.getByRole('link', { name, exact: true }).click();
}

/** The color at a position of the page, in shares of its width and height. */
const colorAt = (page: Page, x: number, y: number): Promise<string> =>
  page.evaluate(
    `((canvas) => canvas.getContext('2d').getImageData(canvas.width * ${x}, canvas.height * ${y}, 1, 1).data.join())(document.querySelector('canvas'))`,
  );

export function testPreviews(rig: () => ConsoleRig): void {
  const put = (Bucket: string, Key: string, Body: string | Buffer, ContentType = 'text/html') =>
    rig().s3.send(new PutObjectCommand({ Bucket, Key, Body, ContentType }));

  test('audio and video play whatever their declared type, and seek after their link has expired', needsChromium, async () => {
    await rig().s3.send(new CreateBucketCommand({ Bucket: 'media' }));
    await put('media', 'long.wav', wav(400));
    await put('media', 'unnamed', wav(1), 'audio/wav');
    await using tab = await rig().signIn('/buckets/media');
    const { page } = tab;
    await put('media', 'clip.webm', await webm(page));
    await button(page, 'Refresh').click();
    await show(page, 'clip.webm');
    await eventually(() => page.evaluate<boolean>("document.querySelector('video')?.videoWidth === 320"));
    await assertAccessible(page);
    await show(page, 'unnamed');
    await eventually(() => page.evaluate<boolean>("document.querySelector('audio')?.duration === 1"));
    await show(page, 'long.wav');
    await eventually(() => page.evaluate<boolean>("document.querySelector('audio')?.duration === 400"));

    const link = (await page.locator('audio').getAttribute('src')) ?? '';
    const { headers } = await fetch(link, { headers: { range: 'bytes=0-0' } });
    assert.deepEqual([headers.get('content-type'), headers.get('content-disposition')?.split(';')[0]], ['audio/wav', 'attachment']);
    // Only the page's clock can be advanced, so the refusal of the old link is simulated, and the new one begins in the node's future.
    tab.expectErrors(/status of 403/);
    await page.route(
      (url) => url.href === link,
      (route) => route.fulfill({ status: 403 }),
    );
    await page.clock.setSystemTime(Date.now() + 610_000);
    await page.evaluate("document.querySelector('audio').currentTime = 390");
    await eventually(async () => (await page.locator('audio').getAttribute('src')) !== link);
    await eventually(() =>
      page.evaluate<boolean>("((audio) => audio.currentTime === 390 && audio.readyState >= 2)(document.querySelector('audio'))"),
    );
  });

  test('a PDF is drawn from the ranges that its pages need, without its script', needsChromium, async () => {
    await rig().s3.send(new CreateBucketCommand({ Bucket: 'papers' }));
    await put('papers', 'paper.pdf', pdf(['Abstract', 'Results'], { script: 'app.alert(1)', unusedBytes: 8 * MIB }));
    await using tab = await rig().signIn('/buckets/papers');
    const { page } = tab;
    let requestedBytes = 0;
    page.on('request', (request) => {
      if (request.method() !== 'GET' || !request.url().includes('/papers/paper.pdf')) return;
      const [, start = 0, end = Infinity] = /(\d+)-(\d+)/.exec(request.headers()['range'] ?? '') ?? [];
      requestedBytes += Number(end) - Number(start);
    });
    const started = page.waitForEvent('worker');
    await show(page, 'paper.pdf');
    await page.getByText('Abstract').waitFor({ state: 'attached' });
    assert.deepEqual([await colorAt(page, 0.5, 0.5), await colorAt(page, 0.05, 0.95)], ['0,0,255,255', '0,0,0,255']);
    await assertAccessible(page);
    await button(page, 'Next page').click();
    await page.getByText('Results').waitFor({ state: 'attached' });
    assert.ok(requestedBytes > 0 && requestedBytes < MIB, `${requestedBytes} bytes`);

    const worker = await started;
    tab.expectErrors(/Content Security Policy/);
    assert.equal(await worker.evaluate("fetch('/settings.json').then(() => 'connected', () => 'refused')"), 'refused');
    await Promise.all([worker.waitForEvent('close'), button(page, 'Close').click()]);
  });

  test('a page or an image with a script runs under no name and no type', needsChromium, async () => {
    await rig().s3.send(new CreateBucketCommand({ Bucket: 'disguised' }));
    const html = '<!doctype html><script>alert(1)</script><img src=x onerror=alert(2)>';
    const svg = '<svg xmlns="http://www.w3.org/2000/svg" onload="alert(3)"><script>alert(4)</script></svg>';
    const cases = [
      ['page.pdf', html, 'text/html', 'not a PDF file'],
      ['typed-pdf', svg, 'application/pdf', 'not a PDF file'],
      ['both.pdf', `%PDF-1.7\n${html}`, 'text/html', 'Invalid PDF structure'],
      ['image.mp4', svg, 'image/svg+xml', 'cannot play'],
      ['page.mp3', html, 'text/html', 'cannot play'],
      ['typed-video', html, 'video/mp4', 'cannot play'],
    ] as const;
    for (const [key, body, type] of cases) await put('disguised', key, body, type);
    // The tab fails if a script opens a dialog.
    await using tab = await rig().signIn('/buckets/disguised');
    const { page } = tab;
    for (const [key, , , text] of cases) {
      await show(page, key);
      await page.getByRole('dialog', { name: key }).getByText(text).waitFor();
      assert.equal(await page.locator('iframe, object, embed, img').count(), 0);
    }
  });
}
