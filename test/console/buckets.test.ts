/** The console's bucket list, creation, settings and snippets, checked against the S3 API. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { parse } from 'yaml';
import { assertAccessible, button, needsChromium, sharedConsole } from './browser.ts';
import { replay } from './replay.ts';

const HTML = '<img src=x onerror=alert(1)>';
const rig = sharedConsole();

function rootClient(): S3 {
  const { cluster, rootKeys } = rig();
  return new S3({
    endpoint: cluster.env['AWS_ENDPOINT_URL'] ?? '',
    region: 'us-east-1',
    credentials: { ...rootKeys },
    forcePathStyle: true,
  });
}

const textbox = (scope: Page | Locator, name: string): Locator => scope.getByRole('textbox', { name, exact: true });
const setting = (page: Page, name: string): Locator => page.getByRole('region', { name, exact: true });

async function save(form: Locator, { isConfirmed = false } = {}): Promise<void> {
  await button(form, 'Save').click();
  if (isConfirmed) await button(form.page().getByRole('dialog'), 'Apply').click();
  await button(form, 'Discard').waitFor({ state: 'detached' });
  await form.page().getByRole('dialog').waitFor({ state: 'detached' });
}

test('an administrator creates a durable bucket with a quota, and deletes it', needsChromium, async () => {
  const [s3, Bucket] = [rootClient(), 'checkpoints'];
  await using tab = await rig().signIn('/buckets');
  const { page } = tab;
  await button(page, 'Create bucket').click();
  const dialog = page.getByRole('dialog');
  await textbox(dialog, 'Name').fill('Check_points');
  await dialog.getByText('Invalid name: expected only lower-case').waitFor();
  assert.ok(await button(dialog, 'Create').isDisabled());
  await textbox(dialog, 'Name').fill(Bucket);
  await textbox(dialog, 'Size limit').fill('1.5 GiB');
  await dialog.getByRole('checkbox', { name: 'Versioning' }).check();
  await assertAccessible(page);
  await button(dialog, 'Create').click();
  await page.getByRole('tab', { name: 'Settings' }).click();
  assert.equal((await s3.getBucketVersioning({ Bucket })).Status, 'Enabled');
  assert.equal(await textbox(setting(page, 'Quota'), 'Size limit').inputValue(), '1536 MiB');

  await button(page, 'Delete bucket').click();
  await textbox(dialog, `Type ${Bucket} to confirm`).fill(Bucket);
  await button(dialog, 'Delete').click();
  await page.getByRole('heading', { name: 'Buckets', exact: true }).waitFor();
  await assert.rejects(s3.headBucket({ Bucket }), { name: 'NotFound' });
});

test('a cache bucket is resized without losing its age, and offers only what it supports', needsChromium, async () => {
  await using tab = await rig().signIn('/buckets');
  const { page } = tab;
  await button(page, 'Create bucket').click();
  const dialog = page.getByRole('dialog');
  await textbox(dialog, 'Name').fill('kv-cache');
  await dialog.getByRole('radio', { name: 'Cache' }).check();
  await textbox(dialog, 'Cache size').fill('64MiB');
  await textbox(dialog, 'Maximum age').fill('1h30m');
  await button(dialog, 'Create').click();
  await page.getByRole('tab', { name: 'Settings' }).click();
  const limits = setting(page, 'Cache limits');
  await textbox(limits, 'Cache size').fill('128 MiB');
  await save(limits);
  assert.equal(await textbox(limits, 'Cache size').inputValue(), '128 MiB');
  assert.equal(await textbox(limits, 'Maximum age').inputValue(), '90m');
  for (const name of ['Versioning', 'Quota', 'Lifecycle rules', 'Object Lock']) assert.equal(await setting(page, name).count(), 0, name);

  await page.getByRole('tab', { name: 'Connect' }).click();
  await page.getByText('aws s3 ls s3://kv-cache/').waitFor();
  assert.equal(parse(await page.getByText('kind: Pod').innerText()).spec.containers[0].args.at(-1), 's3://kv-cache/');
  assert.ok(!(await page.content()).includes(rig().rootKeys.secretAccessKey));
  await assertAccessible(page);

  const [s3, object] = [rootClient(), { Bucket: 'kv-cache', Key: 'block' }];
  await assert.rejects(s3.getObject(object), { name: 'NoSuchKey' });
  await s3.putObject({ ...object, Body: 'x' });
  for (let hit = 0; hit < 3; hit += 1) await (await s3.getObject(object)).Body?.transformToString();
  await page.getByText('1 object · 75% of GETs hit').waitFor();
  await page.getByText('<1% of 128 MiB').waitFor();

  const counters = { hits: 43, misses: 0, lookupHits: 999, lookupMisses: 1, evictions: 0, declined: 2, unavailableDrives: 1 };
  const cache = { maxBytes: 1 << 27, maxAgeSeconds: null, ...counters };
  const usage = {
    objects: 1,
    bytes: 1,
    noncurrentVersions: 0,
    noncurrentVersionBytes: 0,
    uploadBytes: 0,
    maxObjects: null,
    maxBytes: null,
  };
  const bucket = { name: 'kv-cache', createdMs: 0, isCache: true, namespace: null, usage: { ...usage, cache } };
  await replay(page, 'ListBucketUsage', { buckets: [bucket], isComplete: true });
  await page.reload();
  await page.getByText('>99% of lookups and 100% of GETs hit, without the misses of 1 unavailable drive · 2 writes declined').waitFor();
});

test('forms write settings, and keep the parts that they do not show', needsChromium, async () => {
  const [s3, Bucket] = [rootClient(), 'configured'];
  await s3.createBucket({ Bucket });
  const Filter = { And: { Prefix: 'tmp/', Tags: [{ Key: 'kind', Value: 'scratch' }], ObjectSizeGreaterThan: 1000 } };
  const rule = { ID: 'scratch', Status: 'Enabled', Filter, Expiration: { Days: 7 } } as const;
  await s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules: [rule] } });
  await using tab = await rig().signIn(`/buckets/${Bucket}/settings`);
  const { page } = tab;

  const lifecycle = setting(page, 'Lifecycle rules');
  await textbox(lifecycle, 'Prefix').fill('/tmp/');
  await lifecycle.getByText('Expected no slash at the beginning').waitFor();
  assert.ok(await button(lifecycle, 'Save').isDisabled());
  await textbox(lifecycle, 'Prefix').fill(' ');
  await lifecycle.getByText('It begins or ends with a space').waitFor();
  assert.ok(await button(lifecycle, 'Save').isDisabled());
  await textbox(lifecycle, 'Prefix').fill('tmp/');
  await textbox(lifecycle, 'Expire objects after').fill('2w');
  await save(lifecycle, { isConfirmed: true });
  assert.deepEqual((await s3.getBucketLifecycleConfiguration({ Bucket })).Rules, [{ ...rule, Expiration: { Days: 14 } }]);

  await setting(page, 'Versioning').getByRole('combobox').selectOption('Enabled');
  await save(setting(page, 'Versioning'));
  const lock = setting(page, 'Object Lock');
  for (const status of ['Off', 'Enabled']) {
    await lock.getByRole('combobox', { name: 'Status' }).selectOption('Enabled');
    await lock.getByRole('combobox', { name: 'Default retention' }).selectOption('GOVERNANCE');
    await lock.getByRole('combobox', { name: 'Status' }).selectOption(status);
    // Saving enables Object Lock for good, so a form that says "Off" must not offer it.
    assert.equal(await button(lock, 'Save').count(), status === 'Off' ? 0 : 1);
  }
  await textbox(lock, 'Period').fill('3');
  await save(lock, { isConfirmed: true });
  const { ObjectLockConfiguration } = await s3.getObjectLockConfiguration({ Bucket });
  assert.deepEqual(ObjectLockConfiguration?.Rule, { DefaultRetention: { Mode: 'GOVERNANCE', Days: 3 } });

  const cors = setting(page, 'CORS');
  await button(cors, 'Add rule').click();
  await textbox(cors, 'Allowed origins').fill('https://a.example/');
  await cors.getByText('is not an origin').waitFor();
  await textbox(cors, 'Allowed origins').fill('https://a.example\nhttps://b.example');
  await save(cors);
  assert.deepEqual((await s3.getBucketCors({ Bucket })).CORSRules?.[0]?.AllowedOrigins, ['https://a.example', 'https://b.example']);
  await assertAccessible(page);
  await button(cors, 'Remove rule 1').click();
  await save(cors);
  await assert.rejects(s3.getBucketCors({ Bucket }), { name: 'NoSuchCORSConfiguration' });
});

test('forms save and remove encryption, public access blocks and a policy', needsChromium, async () => {
  const [s3, Bucket] = [rootClient(), 'guarded'];
  await s3.createBucket({ Bucket });
  await using tab = await rig().signIn(`/buckets/${Bucket}/settings`);
  const { page } = tab;

  const encryption = setting(page, 'Default encryption');
  await encryption.getByRole('combobox').selectOption('AES256');
  await save(encryption);
  const { ServerSideEncryptionConfiguration: stored } = await s3.getBucketEncryption({ Bucket });
  assert.deepEqual(stored?.Rules?.[0]?.ApplyServerSideEncryptionByDefault, { SSEAlgorithm: 'AES256' });
  await encryption.getByRole('combobox').selectOption('None');
  await save(encryption, { isConfirmed: true });
  await assert.rejects(s3.getBucketEncryption({ Bucket }), { name: 'ServerSideEncryptionConfigurationNotFoundError' });

  const blocks = setting(page, 'Block Public Access');
  for (const name of ['Refuse new public policies', 'Ignore existing public ACLs']) await blocks.getByRole('checkbox', { name }).check();
  await save(blocks);
  const enabled = { BlockPublicPolicy: true, RestrictPublicBuckets: false, BlockPublicAcls: false, IgnorePublicAcls: true };
  assert.deepEqual((await s3.getPublicAccessBlock({ Bucket })).PublicAccessBlockConfiguration, enabled);

  const policy = setting(page, 'Bucket policy');
  const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` }];
  const document = { Version: '2012-10-17', Statement };
  await button(policy, 'Add policy').click();
  await textbox(policy, 'Bucket policy').fill(` ${JSON.stringify(document)}`);
  tab.expectErrors(/403.*policy/);
  await button(policy, 'Save').click();
  await policy.getByRole('alert').waitFor();
  await blocks.getByRole('checkbox', { name: 'Refuse new public policies' }).uncheck();
  await save(blocks, { isConfirmed: true });
  await save(policy);
  assert.deepEqual(JSON.parse((await s3.getBucketPolicy({ Bucket })).Policy ?? ''), document);
  await button(policy, 'Remove policy').click();
  await save(policy, { isConfirmed: true });
  await assert.rejects(s3.getBucketPolicy({ Bucket }), { name: 'NoSuchBucketPolicy' });
});

test(
  'a denied kind of bucket is not offered, and creating one that exists neither reports success nor changes it',
  needsChromium,
  async () => {
    const s3 = rootClient();
    const keys = await rig().createUser('creator', [
      { Action: ['s3:CreateBucket', 's3:PutBucketVersioning', 's3:PutBucketObjectLockConfiguration'], Resource: '*' },
      { Action: 's3:ListBucket', Resource: 'arn:aws:s3:::team-*' },
      { Effect: 'Deny', Action: 's3:PutBucketCacheConfiguration', Resource: 'arn:aws:s3:::lasting-*' },
    ]);
    await using tab = await rig().signIn('/buckets', keys);
    const { page } = tab;
    await button(page, 'Create bucket').click();
    const dialog = page.getByRole('dialog');
    for (const [name, disabled] of Object.entries({ 'lasting-a': true, 'other-a': false })) {
      await textbox(dialog, 'Name').fill(name);
      await dialog.getByRole('radio', { name: 'Cache', disabled }).waitFor();
    }
    await dialog.getByRole('checkbox', { name: 'Versioning' }).check();
    for (const [Bucket, message] of Object.entries({
      'team-old': 'A bucket with this name exists.',
      hidden: 'it may have existed before',
    })) {
      await textbox(dialog, 'Name').fill(Bucket);
      await s3.createBucket({ Bucket });
      // A refresh of the list may disable the button, which a click would wait for.
      await textbox(dialog, 'Name').press('Enter');
      await dialog.getByText(message).waitFor();
      assert.equal((await s3.getBucketVersioning({ Bucket })).Status, undefined);
    }
    tab.expectErrors(/status of 409/);
    await dialog.getByRole('checkbox', { name: 'Object Lock' }).check();
    await button(dialog, 'Create').click();
    await dialog.getByText('A bucket with this name exists.').waitFor();
    assert.equal((await s3.getBucketVersioning({ Bucket: 'hidden' })).Status, undefined);
    await dialog.getByRole('checkbox', { name: 'Object Lock' }).uncheck();
    await textbox(dialog, 'Name').fill('team-new');
    await button(dialog, 'Create').click();
    await page.getByRole('heading', { name: 'team-new' }).waitFor();
    assert.equal((await s3.getBucketVersioning({ Bucket: 'team-new' })).Status, 'Enabled');
  },
);

test("a form does not overwrite another client's change", needsChromium, async () => {
  const [s3, Bucket] = [rootClient(), 'contended'];
  await s3.createBucket({ Bucket });
  await using tab = await rig().signIn(`/buckets/${Bucket}/settings`);
  const tags = setting(tab.page, 'Tags');
  await button(tags, 'Add tag').click();
  await textbox(tags, 'Key').fill('mine');
  const TagSet = [{ Key: 'theirs', Value: '1' }];
  await s3.putBucketTagging({ Bucket, Tagging: { TagSet } });
  await button(tags, 'Save').click();
  await tags.getByText('Someone else has changed this setting').waitFor();
  assert.deepEqual((await s3.getBucketTagging({ Bucket })).TagSet, TagSet);
  await button(tags, 'Discard').click();
  assert.equal(await textbox(tags, 'Key').inputValue(), 'theirs');
});

test('a tag with HTML is refused, and stays text', needsChromium, async () => {
  await rootClient().createBucket({ Bucket: 'tagged' });
  await using tab = await rig().signIn('/buckets/tagged/settings');
  const tags = setting(tab.page, 'Tags');
  await button(tags, 'Add tag').click();
  await textbox(tags, 'Key').fill('note ');
  await tags.getByText('It begins or ends with a space').waitFor();
  assert.ok(await button(tags, 'Save').isDisabled());
  await textbox(tags, 'Key').fill('note');
  await textbox(tags, 'Value').fill(HTML);
  await tags.getByText('It has the character "<"').waitFor();
  assert.equal(await tags.locator('img').count(), 0);
  await textbox(tags, 'Value').fill('plain');
  await save(tags);
  assert.deepEqual((await rootClient().getBucketTagging({ Bucket: 'tagged' })).TagSet, [{ Key: 'note', Value: 'plain' }]);
});

test('the list counts noncurrent versions, filters, and sorts by size', needsChromium, async () => {
  const s3 = rootClient();
  for (const Bucket of ['sized-a', 'sized-b', 'unrelated']) await s3.createBucket({ Bucket });
  await s3.putBucketVersioning({ Bucket: 'sized-b', VersioningConfiguration: { Status: 'Enabled' } });
  for (const bytes of [2048, 1024]) await s3.putObject({ Bucket: 'sized-b', Key: 'weights', Body: Buffer.alloc(bytes) });
  await using tab = await rig().signIn('/buckets');
  const { page } = tab;
  // Sizes can be 30 seconds old, and the page asks for them every 10.
  await page.getByRole('row', { name: /sized-b 3 KiB 2 KiB in noncurrent versions/ }).waitFor({ timeout: 120_000 });
  await page.getByLabel('Filter buckets').fill('sized');
  await button(page, 'Size').click();
  assert.deepEqual(await page.getByRole('table').getByRole('link').allTextContents(), ['sized-b', 'sized-a']);
  await assertAccessible(page);
});

test('a read-only user is offered no change, and HTML in settings stays text', needsChromium, async () => {
  const [s3, Bucket] = [rootClient(), 'shared'];
  await s3.createBucket({ Bucket });
  const Rules = [{ ID: HTML, Status: 'Disabled' as const, Filter: { Tag: { Key: 'note', Value: 'old' } }, Expiration: { Days: 1 } }];
  await s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules } });
  const Action = ['s3:ListBucket', 's3:GetLifecycleConfiguration', 's3:GetBucketTagging'];
  const keys = await rig().createUser('reader', [{ Action, Resource: `arn:aws:s3:::${Bucket}` }]);
  await using tab = await rig().signIn('/buckets', keys);
  const { page } = tab;
  await page.getByRole('link', { name: Bucket }).waitFor();
  assert.equal(await button(page, 'Create bucket').count(), 0);
  await button(page, 'Open a bucket by name').click();
  await textbox(page, 'Bucket').fill(`s3://${Bucket}`);
  await button(page, 'Open').click();
  await page.getByRole('tab', { name: 'Settings' }).click();
  const lifecycle = setting(page, 'Lifecycle rules');
  await lifecycle.getByText('Only objects with the tag note=old.').waitFor();
  await page.getByText('No tags').waitFor();
  assert.equal(await textbox(lifecycle, 'Name').inputValue(), HTML);
  assert.equal(await textbox(lifecycle, 'Name').isEditable(), false);
  const panel = page.getByRole('tabpanel');
  assert.deepEqual(await panel.getByRole('heading', { level: 3 }).allTextContents(), ['Lifecycle rules', 'Tags']);
  assert.equal(await panel.locator('button, img').count(), 0);
  await assertAccessible(page);
});

test('text from a link reaches no snippet', needsChromium, async () => {
  const keys = await rig().createUser('follower', [{ Action: 's3:*', Resource: 'arn:aws:s3:::data*' }]);
  await using tab = await rig().signIn('/buckets/data%15echo%20from-the-link%20%23/connect', keys);
  const { page } = tab;
  await page.getByText('This is not a bucket name').waitFor();
  assert.equal(await page.locator('pre').count(), 0);
  await page.goto(`${rig().url}/buckets/data/connect?prefix=%15echo/`);
  await page.getByText('unsafe to paste').waitFor();
  assert.doesNotMatch((await page.locator('pre').allTextContents()).join(), /\p{Cc}echo\//u);
});

test('the root user is not offered what a bucket policy denies, and can still remove that policy', needsChromium, async () => {
  const [s3, Bucket] = [rootClient(), 'sealed'];
  await s3.createBucket({ Bucket });
  const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:*', Resource: [`arn:aws:s3:::${Bucket}`, `arn:aws:s3:::${Bucket}/*`] }];
  await s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
  await using tab = await rig().signIn(`/buckets/${Bucket}`);
  const { page } = tab;
  await page.getByText('You may not list this folder').waitFor();
  assert.equal(await button(page, 'Upload files').count(), 0);
  await page.getByRole('tab', { name: 'Settings' }).click();
  await button(page, 'Remove policy').click();
  await save(setting(page, 'Bucket policy'), { isConfirmed: true });
  await assert.rejects(s3.getBucketPolicy({ Bucket }), { name: 'NoSuchBucketPolicy' });
});
