/** The object browser in Chromium. The S3 API verifies what each task did. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdir, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { eventually } from '../support/wait.ts';
import { testArchives } from './archives.ts';
import { assertAccessible, button, needsChromium, sharedConsole } from './browser.ts';
import { testPreviews } from './previews.ts';
import { png } from './sample-data.ts';

const rig = sharedConsole();
const MIB = 1024 ** 2;

const link = (page: Page, name: string): Locator => page.getByRole('table', { name: 'Objects' }).getByRole('link', { name, exact: true });
const dialog = (page: Page, name: string): Locator => page.getByRole('dialog', { name, exact: true });
const fileOf = (name: string, contents: string | Buffer) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(contents) });

async function fill(Bucket: string, objects: Readonly<Record<string, string | Buffer>> = {}): Promise<void> {
  await rig().s3.send(new CreateBucketCommand({ Bucket }));
  for (const [Key, Body] of Object.entries(objects)) await rig().s3.send(new PutObjectCommand({ Bucket, Key, Body }));
}

async function contentsOf(Bucket: string, Key: string): Promise<Buffer> {
  const { Body } = await rig().s3.send(new GetObjectCommand({ Bucket, Key }));
  return Buffer.from((await Body?.transformToByteArray()) ?? []);
}

async function keysOf(Bucket: string): Promise<string[]> {
  const { Contents = [] } = await rig().s3.send(new ListObjectsV2Command({ Bucket, EncodingType: 'url' }));
  return Contents.map(({ Key = '' }) => decodeURIComponent(Key.replaceAll('+', ' ')));
}

async function openObject(page: Page, name: string): Promise<Locator> {
  await link(page, name).click();
  return dialog(page, name);
}

async function close(drawer: Locator): Promise<void> {
  await button(drawer, 'Close').click();
  await drawer.page().getByRole('dialog').waitFor({ state: 'hidden' });
}

test('a user uploads a folder, downloads and shares a file, and deletes the folder', needsChromium, async () => {
  await fill('tasks', { 'kept.txt': 'kept' });
  await using directory = await mkdtempDisposable(join(tmpdir(), 'console-'));
  await mkdir(join(directory.path, 'run', 'logs'), { recursive: true });
  await writeFile(join(directory.path, 'run', 'config.json'), '{"seed":12345678901234567891}');
  for (let index = 0; index < 299; index += 1) await writeFile(join(directory.path, 'run', 'logs', `${index}.txt`), 'x'.repeat(index));
  await using tab = await rig().signIn('/buckets/tasks');
  const { page } = tab;
  await button(page, 'New folder').click();
  await page.getByLabel('Folder name').fill('work');
  await button(page, 'Create folder').click();
  await link(page, 'work/').click();
  await page.getByText('This folder is empty').waitFor();
  await page.getByLabel('Folder to upload').setInputFiles(join(directory.path, 'run'));
  await page.getByText('Uploaded 300 files').waitFor();
  assert.equal((await keysOf('tasks')).length, 302);
  assert.equal(String(await contentsOf('tasks', 'work/run/logs/298.txt')), 'x'.repeat(298));
  await link(page, 'run/').click();
  await link(page, 'config.json').waitFor();
  await assertAccessible(page);

  const drawer = await openObject(page, 'config.json');
  await drawer.getByText('"seed": 12345678901234567891').waitFor();
  await drawer.getByRole('tab', { name: 'Details' }).click();
  await drawer.getByText('application/json').waitFor();
  await assertAccessible(page);
  const [download] = await Promise.all([page.waitForEvent('download'), button(drawer, 'Download').click()]);
  assert.equal(download.suggestedFilename(), 'config.json');
  assert.deepEqual(await readFile(await download.path()), await contentsOf('tasks', 'work/run/config.json'));
  await button(drawer, 'Share').click();
  const sharing = dialog(page, 'Share by link');
  await sharing.getByLabel('Expires after').selectOption('7 days');
  const shared = await fetch(await sharing.getByText('X-Amz-Expires=604800').innerText());
  assert.equal(await shared.text(), '{"seed":12345678901234567891}');
  await button(sharing, 'Close').click();
  await close(drawer);

  await page.getByRole('navigation', { name: 'Folders' }).getByRole('link', { name: 'tasks/' }).click();
  await page.getByLabel('Select work/').check();
  await button(page, 'Delete selected').click();
  const question = dialog(page, 'Delete 301 objects?');
  await question.getByLabel('Type delete to confirm').fill('delete');
  await button(question, 'Delete').click();
  await link(page, 'work/').waitFor({ state: 'detached' });
  assert.deepEqual(await keysOf('tasks'), ['kept.txt']);
});

test('an upload asks before it replaces an object, also after a drop', needsChromium, async () => {
  await fill('replace', { 'a.txt': 'old' });
  await using tab = await rig().signIn('/buckets/replace');
  const { page } = tab;
  await page.getByLabel('Files to upload').setInputFiles([fileOf('a.txt', 'new'), fileOf('b.txt', 'b')]);
  await button(dialog(page, 'Replace 1 object?'), 'Skip existing').click();
  await link(page, 'b.txt').waitFor();
  assert.equal(String(await contentsOf('replace', 'a.txt')), 'old');
  await button(page, 'Dismiss uploads').click();
  const dataTransfer = await page.evaluateHandle("{ const data = new DataTransfer(); data.items.add(new File(['new'], 'a.txt')); data; }");
  await link(page, 'a.txt').dispatchEvent('drop', { dataTransfer });
  await button(dialog(page, 'Replace 1 object?'), 'Replace').click();
  await page.getByText('Uploaded 1 file').waitFor();
  assert.equal(String(await contentsOf('replace', 'a.txt')), 'new');
});

test('a cancelled multipart upload is aborted, and its retry arrives byte for byte on another page', needsChromium, async () => {
  await fill('parts');
  const contents = randomBytes(17 * MIB);
  await using tab = await rig().signIn('/buckets/parts');
  const { page } = tab;
  // Holds the last part, so that the upload cannot finish before it is cancelled.
  await page.route(/partNumber=3/, () => undefined, { times: 1 });
  await Promise.all([page.waitForRequest(/partNumber=3/), page.getByLabel('Files to upload').setInputFiles(fileOf('large.bin', contents))]);
  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Buckets' }).click();
  // Two of three parts are 16 of 17 MiB.
  await page.getByRole('progressbar', { name: 'Upload progress' }).and(page.locator('[aria-valuenow^="94"]')).waitFor();
  await button(page, 'Cancel large.bin').click();
  await button(page, 'Retry large.bin').waitFor();
  assert.deepEqual((await rig().s3.send(new ListMultipartUploadsCommand({ Bucket: 'parts' }))).Uploads ?? [], []);
  assert.deepEqual(await keysOf('parts'), []);
  await button(page, 'Retry large.bin').click();
  await page.getByText('Uploaded 1 file').waitFor();
  assert.ok(contents.equals(await contentsOf('parts', 'large.bin')));
  const head = await rig().s3.send(new HeadObjectCommand({ Bucket: 'parts', Key: 'large.bin' }));
  assert.match(head.ETag ?? '', /-3"$/);
  assert.equal(head.ContentType, 'text/plain');
});

test('a version is restored, and a deleted object is undeleted', needsChromium, async () => {
  const Bucket = 'history';
  await fill(Bucket);
  await rig().s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  for (const Body of ['first', 'second']) await rig().s3.send(new PutObjectCommand({ Bucket, Key: 'a+b.txt', Body }));
  await using tab = await rig().signIn(`/buckets/${Bucket}`);
  const { page } = tab;
  const drawer = await openObject(page, 'a+b.txt');
  const versions = drawer.getByRole('list', { name: 'Versions' }).getByRole('listitem');
  await drawer.getByRole('tab', { name: 'Versions' }).click();
  await button(drawer, 'Restore').click();
  await versions.nth(2).waitFor();
  assert.equal(String(await contentsOf(Bucket, 'a+b.txt')), 'first');
  await assertAccessible(page);

  await button(drawer, 'Delete').click();
  await page.getByText('Versioning keeps the data').waitFor();
  await button(dialog(page, 'Delete 1 object?'), 'Delete').click();
  await page.getByText('This bucket is empty').waitFor();
  await page.getByRole('switch', { name: 'Show deleted objects' }).click();
  await openObject(page, 'a+b.txt');
  await button(drawer, 'Undelete').click();
  await button(drawer, 'Download').waitFor();
  assert.deepEqual(await keysOf(Bucket), ['a+b.txt']);
  await versions.last().getByRole('button', { name: 'Delete version' }).click();
  await button(dialog(page, 'Delete this version?'), 'Delete').click();
  await versions.nth(2).waitFor({ state: 'detached' });
  assert.equal((await rig().s3.send(new ListObjectVersionsCommand({ Bucket }))).Versions?.length, 2);
});

test('a user who may only read one prefix goes to it, and is offered no changes', needsChromium, async () => {
  await fill('teams', { 'red/plan.txt': 'the plan', 'blue/secret.txt': 'secret' });
  const keys = await rig().createUser('reader', [
    { Action: 's3:ListBucket', Resource: 'arn:aws:s3:::teams', Condition: { StringLike: { 's3:prefix': 'red/*' } } },
    { Action: 's3:GetObject', Resource: 'arn:aws:s3:::teams/red/*' },
  ]);
  await using tab = await rig().signIn('/buckets/teams', keys);
  const { page } = tab;
  await page.getByRole('link', { name: 'Why is this denied?' }).click();
  await page.getByText('Not allowed', { exact: true }).waitFor();
  await page.getByLabel('Resource', { exact: true }).and(page.locator('input')).fill('teams/blue/');
  await page.keyboard.press('Enter');
  await page.getByText('"s3:prefix": "blue/*"').waitFor();
  await page.getByLabel('Resource', { exact: true }).and(page.locator('input')).fill('teams/red/');
  await page.keyboard.press('Enter');
  await page.getByText('Allowed', { exact: true }).waitFor();

  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Buckets' }).click();
  await page.getByRole('link', { name: 'teams', exact: true }).click();
  await page.getByLabel('Folder to open').fill('red');
  await button(page, 'Open').click();
  await link(page, 'plan.txt').waitFor();
  await page.getByRole('tab', { name: 'Connect' }).click();
  await page.getByText('aws s3 ls s3://teams/red/').waitFor();
  assert.doesNotMatch(await page.getByRole('tabpanel').innerText(), /hello/);
  await page.getByRole('tab', { name: 'Objects' }).click();
  await page.getByLabel('Select all').check();
  const drawer = await openObject(page, 'plan.txt');
  await drawer.getByText('the plan').waitFor();
  assert.equal(await page.getByRole('button', { name: /Upload|New folder|Delete/, includeHidden: true }).count(), 0);
});

test('markup in names, contents, metadata and tags stays text', needsChromium, async () => {
  const markup = '<img src=x onerror=alert(1)>';
  const html = `<script>alert(2)</script>${markup}`;
  await fill('markup', {
    'image.svg': '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="alert(3)"/>',
    'fake.png': html,
    'real.png': png(48, 30),
  });
  const object = {
    Bucket: 'markup',
    Key: markup,
    Body: html,
    ContentType: 'text/html',
    Metadata: { note: `<b>${markup}` },
    Tagging: 'link=javascript%3Aalert',
  };
  await rig().s3.send(new PutObjectCommand(object));
  await using tab = await rig().signIn('/buckets/markup');
  const { page } = tab;
  const drawer = await openObject(page, markup);
  await drawer.getByText(html, { exact: true }).waitFor();
  await drawer.getByRole('tab', { name: 'Details' }).click();
  await drawer.getByText(`<b>${markup}`, { exact: true }).waitFor();
  await drawer.getByRole('tab', { name: 'Tags' }).click();
  assert.equal(await drawer.getByLabel('Value').inputValue(), 'javascript:alert');
  assert.equal(await page.locator('img').count(), 0);
  await close(drawer);
  const image = await openObject(page, 'image.svg');
  assert.match((await image.getByAltText('Preview of the object').getAttribute('src')) ?? '', /^data:image\/svg\+xml;/);
  await close(image);
  const picture = await openObject(page, 'real.png');
  await eventually(() => page.evaluate<boolean>("document.querySelector('img')?.naturalWidth === 48"));
  await close(picture);
  await (await openObject(page, 'fake.png')).getByText('cannot decode this image').waitFor();
});

test('previews show the tensors of a safetensors file, and explain an empty or malformed one', needsChromium, async () => {
  const header = JSON.stringify({
    'embed.weight': { dtype: 'BF16', shape: [32, 64], data_offsets: [0, 4096] },
    'norm.bias': { dtype: 'F32', shape: [4], data_offsets: [4096, 4112] },
  });
  const model = Buffer.concat([Buffer.alloc(8), Buffer.from(header), Buffer.alloc(4112)]);
  model.writeUInt32LE(header.length);
  await fill('models', { 'model.safetensors': model, 'bad.safetensors': 'no tensors here', empty: '' });
  await using tab = await rig().signIn('/buckets/models');
  const { page } = tab;
  const drawer = await openObject(page, 'model.safetensors');
  for (const text of ['2,052', '32 × 64']) await drawer.getByText(text, { exact: true }).waitFor();
  await assertAccessible(page);
  await drawer.getByLabel('Filter tensors').fill('norm');
  await drawer.getByText('embed.weight').waitFor({ state: 'detached' });
  await close(drawer);
  for (const [name, text] of [
    ['bad.safetensors', 'not a valid safetensors file'],
    ['empty', 'The object is empty'],
  ] as const) {
    const other = await openObject(page, name);
    await other.getByText(text).waitFor();
    await close(other);
  }
});

test('awkward keys can be opened and deleted', needsChromium, async () => {
  const keys = ['/leading', 'a//b', 'up/../x', 'a+b c%20#?&.txt', 'line\nbreak', 'bell\u0007', ' spaces ', 'é'.repeat(512)];
  await fill('awkward', Object.fromEntries(keys.map((key, index) => [key, `contents ${index}`])));
  assert.deepEqual((await keysOf('awkward')).toSorted(), keys.toSorted());
  await using tab = await rig().signIn('/buckets/awkward');
  const { page } = tab;
  for (const [index, key] of keys.entries()) {
    for (const name of key.match(/[^/]*\/|[^/]+$/g) ?? [])
      await link(page, name.trim().replace('\n', '\\u000a').replace('\u0007', '\\u0007')).click();
    await page.getByText(`contents ${index}`).waitFor();
    await close(page.getByRole('dialog'));
    await page.getByRole('navigation', { name: 'Folders' }).getByRole('link', { name: 'awkward/' }).click();
    await link(page, 'up/').waitFor();
  }
  await page.getByLabel('Select all').check();
  await button(page, 'Delete selected').click();
  await page.getByLabel('Type delete to confirm').fill('delete');
  await button(dialog(page, 'Delete 8 objects?'), 'Delete').click();
  await page.getByText('This bucket is empty').waitFor();
  assert.deepEqual(await keysOf('awkward'), []);
});

test('a user who is limited to a prefix uploads, restores, shares and deletes awkward keys', needsChromium, async () => {
  const Bucket = 'awkward-versions';
  await fill(Bucket);
  await rig().s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  const keys = await rig().createUser('writer', [
    { Action: 's3:ListBucket*', Resource: `arn:aws:s3:::${Bucket}`, Condition: { StringLike: { 's3:prefix': 'red/*' } } },
    { Action: ['s3:GetObject*', 's3:PutObject', 's3:DeleteObject*'], Resource: `arn:aws:s3:::${Bucket}/red/*` },
  ]);
  await using tab = await rig().signIn('/buckets', keys);
  const { page } = tab;
  const row = page.getByRole('table', { name: 'Objects' }).getByRole('link');
  const contents = Buffer.alloc(8 * MIB + 1, 'first version\n');
  // XML can represent the first key, but not the second.
  for (const [prefix, name] of [
    ['red/a\r\n//+%2F#?/', '😀\r\n+%41#?versionId=1 '],
    ['red/a\u0001/../', '\u0001\uffff😀 +%'],
  ] as const) {
    const Key = prefix + name;
    await page.goto(`${rig().url}/buckets/${Bucket}?${new URLSearchParams({ prefix })}`);
    await page.getByLabel('Files to upload').setInputFiles(fileOf(name, contents));
    await page.getByText('Uploaded 1 file').waitFor();
    await rig().s3.send(new PutObjectCommand({ Bucket, Key, Body: 'second version' }));
    await row.click();
    await page.getByText('second version').waitFor();
    await page.getByRole('tab', { name: 'Versions' }).click();
    await button(page, 'Restore').click();
    await page.getByRole('list', { name: 'Versions' }).getByRole('listitem').nth(2).waitFor();
    await button(page, 'Share').click();
    const shared = await fetch(await page.getByText('X-Amz-Expires=').innerText());
    assert.ok(contents.equals(Buffer.from(await shared.arrayBuffer())));
    await button(dialog(page, 'Share by link'), 'Close').click();
    await button(page, 'Delete').click();
    await button(dialog(page, 'Delete 1 object?'), 'Delete').click();
    await page.getByText('This folder is empty').waitFor();
    assert.deepEqual(await keysOf(Bucket), []);
  }
  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Buckets' }).click();
  await button(page, 'Open a bucket by name').click();
  await page.getByLabel('Bucket', { exact: true }).fill(`${Bucket}/red`);
  await button(page, 'Open').click();
  await page.getByRole('switch', { name: 'Show deleted objects' }).click();
  await row.nth(1).waitFor();
  await page.getByLabel('Select all').check();
  await button(page, 'Delete all versions').click();
  await page.getByLabel('Type delete to confirm').fill('delete');
  await button(dialog(page, 'Delete 8 versions?'), 'Delete').click();
  await page.getByText('Deleted 8 versions.').waitFor();
  const { Versions, DeleteMarkers } = await rig().s3.send(new ListObjectVersionsCommand({ Bucket, EncodingType: 'url' }));
  assert.deepEqual([Versions, DeleteMarkers], [undefined, undefined]);
});

test('deleting a key spares the keys that it resembles', needsChromium, async () => {
  const similar = ['a', 'a b', 'a\n', 'a&', 'x'];
  await fill(
    'similar',
    Object.fromEntries([...similar, ' a ', 'a+b', 'a\r', 'a&amp;', 'up/../x', 'up/../x\u0007'].map((key) => [key, key])),
  );
  await using tab = await rig().signIn('/buckets/similar');
  const { page } = tab;
  const rows = page.getByRole('row');
  for (const name of [' a ', 'a+b', 'a\\u000d', 'a&amp;', 'up/'])
    await rows
      .filter({ has: page.getByTitle(name, { exact: true }) })
      .getByRole('checkbox')
      .check();
  await button(page, 'Delete selected').click();
  await page.getByLabel('Type delete to confirm').fill('delete');
  await button(dialog(page, 'Delete 6 objects?'), 'Delete').click();
  await page.getByText('Deleted 6 objects.').waitFor();
  assert.deepEqual(await keysOf('similar'), similar.toSorted());
});

test('neither a new folder nor an outdated Undelete destroys an object', needsChromium, async () => {
  const Bucket = 'suspended';
  await fill(Bucket, { 'data/': 'contents' });
  await rig().s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  await rig().s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'old' }));
  await rig().s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Suspended' } }));
  await rig().s3.send(new DeleteObjectCommand({ Bucket, Key: 'a' }));
  await using tab = await rig().signIn(`/buckets/${Bucket}?key=a`);
  const { page } = tab;
  await button(page, 'Undelete').waitFor();
  await rig().s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'new' }));
  await button(page, 'Undelete').click();
  await page.getByText('The null version has changed').waitFor();
  assert.equal(String(await contentsOf(Bucket, 'a')), 'new');
  // The restored copy has the same version ID as the version that the preview has shown.
  await page.getByRole('tab', { name: 'Preview' }).click();
  await page.getByText('new', { exact: true }).waitFor();
  await page.getByRole('tab', { name: 'Versions' }).click();
  await button(page, 'Restore').click();
  await button(dialog(page, 'Replace the null version?'), 'Restore').click();
  await page.getByRole('tab', { name: 'Preview' }).click();
  await page.getByText('old', { exact: true }).waitFor();
  await close(dialog(page, 'a'));

  tab.expectErrors(/status of 412/);
  await button(page, 'New folder').click();
  await page.getByLabel('Folder name').fill('data');
  await button(page, 'Create folder').click();
  await page.getByText('This folder already exists').waitFor();
  assert.equal(String(await contentsOf(Bucket, 'data/')), 'contents');
});

testPreviews(rig);
testArchives(rig);
