/** What the console offers, promises and reports, with versioning, Object Lock, caches and limited users. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CreateGroupCommand, CreatePolicyCommand, ListAccessKeysCommand, UpdateAccessKeyCommand } from '@aws-sdk/client-iam';
import {
  CreateBucketCommand,
  DeleteObjectsCommand,
  GetObjectTaggingCommand,
  ListObjectsV2Command,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectTaggingCommand,
} from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { eventually } from '../support/wait.ts';
import { assertAccessible, button, needsChromium, sharedConsole } from './browser.ts';

const rig = sharedConsole();
const MIB = 1024 ** 2;
const READING = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: 's3:GetObject', Resource: '*' }] });

const dialog = (page: Page, name: string): Locator => page.getByRole('dialog', { name, exact: true });
const row = (page: Page, name: string): Locator => page.getByRole('row').filter({ has: page.getByTitle(name, { exact: true }) });
const fileOf = (name: string, bytes: number) => ({ name, mimeType: 'text/plain', buffer: Buffer.alloc(bytes, 'x') });

async function fillVersioned(Bucket: string, keys: readonly string[]): Promise<void> {
  const { s3 } = rig();
  await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  await Promise.all(keys.map((Key) => s3.send(new PutObjectCommand({ Bucket, Key, Body: Key }))));
}

async function remove(Bucket: string, keys: readonly string[]): Promise<void> {
  await rig().s3.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects: keys.map((Key) => ({ Key })) } }));
}

async function keysOf(Bucket: string): Promise<(string | undefined)[]> {
  return ((await rig().s3.send(new ListObjectsV2Command({ Bucket }))).Contents ?? []).map(({ Key }) => Key);
}

async function tagsOf(Bucket: string, Key: string, VersionId?: string): Promise<string[]> {
  const { TagSet = [] } = await rig().s3.send(new GetObjectTaggingCommand({ Bucket, Key, VersionId }));
  return TagSet.map((tag) => `${tag.Key}=${tag.Value}`).toSorted();
}

async function addTag(page: Page, key: string, value: string): Promise<void> {
  await button(page, 'Add tag').click();
  await page.getByRole('textbox', { name: 'Key' }).last().fill(key);
  await page.getByRole('textbox', { name: 'Value' }).last().fill(value);
}

async function saveTags(page: Page): Promise<void> {
  await button(page, 'Save').click();
  await button(page, 'Save').waitFor({ state: 'detached' });
}

test('a deleted folder looks deleted, and is restored as a whole', needsChromium, async () => {
  const Bucket = 'restored';
  const keys = Array.from({ length: 130 }, (_, index) => `run/${index % 2}/${index}`).toSorted();
  await fillVersioned(Bucket, ['live/a', 'other/a', ...keys]);
  await remove(Bucket, ['other/a', ...keys]);
  await remove(Bucket, [...keys.slice(0, 3), 'run/never-written']);
  await using tab = await rig().signIn(`/buckets/${Bucket}?versions=1`);
  const { page } = tab;
  await row(page, 'run/').getByText('Deleted').waitFor();
  assert.equal(await row(page, 'live/').getByText('Deleted').count(), 0);
  await page.getByLabel('Select run/').check();
  await button(page, 'Restore').click();
  await dialog(page, 'Restore 130 objects?').waitFor();
  await assertAccessible(page);
  await button(dialog(page, 'Restore 130 objects?'), 'Restore').click();
  await page.getByText('Restored 130 objects.').waitFor();
  assert.deepEqual(await keysOf(Bucket), ['live/a', ...keys]);
  await row(page, 'run/').getByText('Deleted').waitFor({ state: 'detached' });
});

test('deleting all versions reports what is locked, and does not bring it back', needsChromium, async () => {
  const [{ s3 }, Bucket] = [rig(), 'locked'];
  await s3.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
  await s3.send(new PutObjectCommand({ Bucket, Key: 'held', Body: 'x', ObjectLockLegalHoldStatus: 'ON' }));
  await s3.send(new PutObjectCommand({ Bucket, Key: 'free', Body: 'x' }));
  await remove(Bucket, ['held', 'free']);
  await using tab = await rig().signIn(`/buckets/${Bucket}?versions=1`);
  const { page } = tab;
  await page.getByLabel('Select all').check();
  await button(page, 'Delete all versions').click();
  await page.getByText('except those that Object Lock protects').waitFor();
  await page.getByLabel('Type delete to confirm').fill('delete');
  await button(dialog(page, 'Delete 4 versions?'), 'Delete').click();
  await page.getByText(/Deleted 2 versions\. 1 of 3 could not be deleted: held /).waitFor();
  assert.deepEqual(await keysOf(Bucket), []);
});

test('each row offers what its key allows, and no dialog promises a restore that is denied', needsChromium, async () => {
  const Bucket = 'mixed';
  await fillVersioned(Bucket, ['mine/a', 'theirs/a', 'own.csv', 'other.txt']);
  const keys = await rig().createUser('partial', [
    { Action: 's3:ListBucket', Resource: `arn:aws:s3:::${Bucket}` },
    { Action: ['s3:PutObject', 's3:DeleteObject'], Resource: [`arn:aws:s3:::${Bucket}/mine/*`, `arn:aws:s3:::${Bucket}/*.csv`] },
  ]);
  await using tab = await rig().signIn(`/buckets/${Bucket}`, keys);
  const { page } = tab;
  await button(page, 'Upload files').waitFor();
  await page.getByLabel('Select own.csv').check();
  assert.equal(await page.getByLabel('Select mine/').count(), 1);
  assert.equal((await page.getByLabel('Select other.txt').count()) + (await button(page, 'New folder').count()), 0);
  assert.equal(await page.getByRole('button', { name: 'Download' }).count(), 0);
  await page.getByRole('navigation', { name: 'Your folders' }).getByRole('link', { name: 'mine/' }).waitFor();
  await button(page, 'Delete selected').click();
  await page.getByText('You may not restore it').waitFor();
});

test('a user who is limited to a folder of a cache finds it, and learns what the cache did not store', needsChromium, async () => {
  const Bucket = 'scratch';
  const creation = { Bucket, CreateBucketConfiguration: { Tags: [{ Key: 'openlake:cache', Value: '1MiB' }] } };
  // A new cluster refuses cache buckets until every node has announced that it supports them.
  await eventually(() =>
    rig()
      .s3.send(new CreateBucketCommand(creation))
      .then(
        () => true,
        () => false,
      ),
  );
  const keys = await rig().createUser('teammate', [
    { Action: 's3:ListBucket', Resource: `arn:aws:s3:::${Bucket}`, Condition: { StringLike: { 's3:prefix': 'team/*' } } },
    { Action: 's3:PutObject', Resource: `arn:aws:s3:::${Bucket}/team/*` },
  ]);
  await using tab = await rig().signIn(`/buckets/${Bucket}`, keys);
  const { page } = tab;
  await page.getByText('any object can disappear at any time').waitFor();
  await page.getByRole('navigation', { name: 'Your folders' }).getByRole('link', { name: 'team/' }).waitFor();
  await assertAccessible(page);
  // Without its slash, this prefix would put the files beside the folder.
  await page.goto(`${rig().url}/buckets/${Bucket}?prefix=team`);
  await button(page, 'New folder').click();
  await page.getByLabel('Folder name').fill(' /new// ');
  await button(page, 'Create folder').click();
  await row(page, 'new/').waitFor();
  await page.getByLabel('Files to upload').setInputFiles([fileOf('small', 10), fileOf('large', 2 * MIB), fileOf('parts', 8 * MIB + 1)]);
  await page.getByText('Uploaded 1 of 3 files').waitFor();
  assert.equal(await page.getByText('The cache did not store it').count(), 2);
  assert.deepEqual(await keysOf(Bucket), ['team/new/', 'team/small']);
});

test('an upload that is cancelled after it was stored does not claim otherwise', needsChromium, async () => {
  await fillVersioned('late', []);
  await using tab = await rig().signIn('/buckets/late');
  const { page } = tab;
  // The node gets the request, and the page no response.
  await page.route(/late\/small\.txt/, (route) => route.fetch(), { times: 1 });
  await button(page, 'Upload files').waitFor();
  await page.getByLabel('Files to upload').setInputFiles(fileOf('small.txt', 10));
  await eventually(async () => (await keysOf('late')).length === 1);
  await button(page, 'Cancel small.txt').click();
  await page.getByText('It may have been stored.').waitFor();
});

test('an upload does not hide that it may be stored, or that its parts remain', needsChromium, async () => {
  await rig().s3.send(new CreateBucketCommand({ Bucket: 'unsure' }));
  await using tab = await rig().signIn('/buckets/unsure');
  const { page } = tab;
  tab.expectErrors(/ERR_FAILED|status of 412/);
  // The node stores the object, and its response is lost. The SDK's next attempt finds the key taken.
  await page.route(/unsure\/small/, (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await page.route(/unsure\/large.*uploadId=/, (route) => route.abort());
  await button(page, 'Upload files').waitFor();
  await page.getByLabel('Files to upload').setInputFiles(fileOf('small', 10));
  await page.getByText('An object with this key exists. An earlier attempt may have stored this one.').waitFor();
  await page.getByLabel('Files to upload').setInputFiles(fileOf('large', 8 * MIB + 1));
  await page.getByText('Its parts could not be removed').waitFor();
});

test('an Undelete that leaves the object deleted says so', needsChromium, async () => {
  await fillVersioned('twice', ['a']);
  await remove('twice', ['a']);
  await using tab = await rig().signIn('/buckets/twice?key=a');
  const { page } = tab;
  await button(page, 'Undelete').waitFor();
  await remove('twice', ['a']);
  await button(page, 'Undelete').click();
  await page.getByText('The object is still deleted').waitFor();
});

test('an object that the console cannot read is not offered for download', needsChromium, async () => {
  await fillVersioned('opaque', []);
  await rig().s3.send(
    new PutObjectCommand({ Bucket: 'opaque', Key: 'a', Body: 'x', SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) }),
  );
  await using tab = await rig().signIn('/buckets/opaque');
  const { page } = tab;
  tab.expectErrors(/status of 400/);
  await row(page, 'a').getByRole('link').click();
  await page.getByText('The object cannot be read').waitFor();
  assert.equal(
    await dialog(page, 'a')
      .getByRole('button', { name: /^(Download|Share)$/ })
      .count(),
    0,
  );
  // Tags need no key.
  await page.getByRole('tab', { name: 'Tags' }).click();
  await addTag(page, 'kind', 'sealed');
  await saveTags(page);
  assert.deepEqual(await tagsOf('opaque', 'a'), ['kind=sealed']);
});

test('a delegate is offered only the groups and policies that they may grant', needsChromium, async () => {
  const { iam, createUser, signIn } = rig();
  for (const name of ['lab-open', 'other-closed']) {
    await iam.send(new CreateGroupCommand({ GroupName: name }));
    await iam.send(new CreatePolicyCommand({ PolicyName: name, PolicyDocument: READING }));
  }
  const [Resource, Condition] = ['arn:aws:iam::*:user/lab-*', { ArnLike: { 'iam:PolicyARN': 'arn:aws:iam::*:policy/lab-*' } }];
  const keys = await createUser('head', [
    { Action: ['iam:Get*', 'iam:List*'], Resource: '*' },
    { Action: ['iam:CreateUser', 'iam:CreateAccessKey'], Resource },
    { Action: 'iam:AttachUserPolicy', Resource, Condition },
    { Action: 'iam:AddUserToGroup', Resource: 'arn:aws:iam::*:group/lab-*' },
  ]);
  await using tab = await signIn('/access/users', keys);
  const { page } = tab;
  await button(page, 'Give someone a key').click();
  for (const label of ['Groups', 'Policies']) {
    await page.getByRole('dialog').getByLabel(label, { exact: true }).and(page.locator('input')).click();
    const options = page.getByRole('listbox', { name: label }).getByRole('option');
    await options.first().waitFor();
    assert.deepEqual(await options.allTextContents(), ['lab-open']);
    await page.getByRole('dialog').getByLabel('Name').click();
  }
});

test('setting an expiry does not reactivate a key that was revoked meanwhile', needsChromium, async () => {
  const [{ iam, createUser, signIn }, UserName] = [rig(), 'leaked'];
  const { accessKeyId: AccessKeyId } = await createUser(UserName, []);
  await using tab = await signIn(`/access/users/${UserName}`);
  await button(tab.page, `Set expiry ${AccessKeyId}`).click();
  await iam.send(new UpdateAccessKeyCommand({ UserName, AccessKeyId, Status: 'Inactive' }));
  await button(tab.page, 'Save').click();
  await tab.page.getByRole('dialog').waitFor({ state: 'detached' });
  assert.equal((await iam.send(new ListAccessKeysCommand({ UserName }))).AccessKeyMetadata?.[0]?.Status, 'Inactive');
});

test('tags are checked as they are typed, and saved to the version that they were meant for', needsChromium, async () => {
  const [{ s3 }, Bucket, Key] = [rig(), 'tagged', 'a'];
  await fillVersioned(Bucket, []);
  const Tagging = Array.from({ length: 9 }, (_, index) => `k${index}=v`).join('&');
  const { VersionId: old } = await s3.send(new PutObjectCommand({ Bucket, Key, Body: 'old', Tagging }));
  await using tab = await rig().signIn(`/buckets/${Bucket}?key=a`);
  const { page } = tab;
  await page.getByRole('tab', { name: 'Tags' }).click();
  await addTag(page, 'k1', 'a&b');
  for (const text of ['Another tag has this key', 'It has the character "&"', 'At most 10 tags']) await page.getByText(text).waitFor();
  assert.ok((await button(page, 'Save').isDisabled()) && (await button(page, 'Add tag').isDisabled()));
  await assertAccessible(page);
  await button(page, 'Remove tag 10').click();
  await addTag(page, 'é 😀', 'a+b=c');
  // The new version has the same tags.
  await s3.send(new PutObjectCommand({ Bucket, Key, Body: 'new', Tagging }));
  await button(page, 'Save').click();
  await page.getByText('or replaced the object').waitFor();

  await page.getByRole('tab', { name: 'Versions' }).click();
  await button(page, `Tags of version ${old}`).click();
  await addTag(page, 'é 😀', 'a+b=c');
  await saveTags(page);
  assert.deepEqual([(await tagsOf(Bucket, Key, old)).at(-1), (await tagsOf(Bucket, Key)).length], ['é 😀=a+b=c', 9]);
});

test('tags need only their own permissions, also with conditions', needsChromium, async () => {
  const Bucket = 'labels';
  await fillVersioned(Bucket, ['open', 'fixed', 'blind']);
  await rig().s3.send(new PutObjectTaggingCommand({ Bucket, Key: 'fixed', Tagging: { TagSet: [{ Key: 'split', Value: 'test' }] } }));
  const arns = (...keys: string[]): string[] => keys.map((key) => `arn:aws:s3:::${Bucket}/${key}`);
  const keys = await rig().createUser('labeler', [
    { Action: 's3:GetObjectTagging', Resource: arns('open', 'fixed') },
    {
      Action: 's3:PutObjectTagging',
      Resource: arns('open', 'blind'),
      Condition: { StringEquals: { 's3:RequestObjectTag/split': 'train' } },
    },
    { Action: 's3:DeleteObjectTagging', Resource: arns('open') },
  ]);
  await using tab = await rig().signIn('/buckets', keys);
  const { page } = tab;
  const openTags = async (key: string): Promise<void> => {
    await page.goto(`${rig().url}/buckets/${Bucket}?key=${key}`);
    await page.getByRole('tab', { name: 'Tags' }).click();
  };
  await openTags('open');
  await addTag(page, 'split', 'other');
  tab.expectErrors(/status of 403/);
  await button(page, 'Save').click();
  await page.getByText('not authorized to perform: s3:PutObjectTagging').waitFor();
  await page.getByRole('textbox', { name: 'Value' }).fill('train');
  await saveTags(page);
  assert.deepEqual(await tagsOf(Bucket, 'open'), ['split=train']);
  await button(page, 'Remove tag 1').click();
  await saveTags(page);
  assert.deepEqual(await tagsOf(Bucket, 'open'), []);
  await openTags('fixed');
  assert.equal(await page.getByRole('textbox', { name: 'Value' }).isEditable(), false);
  await openTags('blind');
  await page.getByText('tags that you cannot see').waitFor();
});
