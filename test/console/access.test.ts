/** The console's access pages, in Chromium against a real cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CreateGroupCommand,
  CreatePolicyCommand,
  CreatePolicyVersionCommand,
  GetUserCommand,
  ListAccessKeysCommand,
  ListAttachedRolePoliciesCommand,
  ListGroupsForUserCommand,
  ListPolicyVersionsCommand,
} from '@aws-sdk/client-iam';
import { CreateBucketCommand, GetObjectCommand, ListBucketsCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { assertAccessible, type Keys, needsChromium, sharedConsole } from './browser.ts';

const rig = sharedConsole();

const button = (parent: Page | Locator, name: string): Locator => parent.getByRole('button', { name, exact: true });
const policy = (Action: string): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action, Resource: '*' }] });

async function submit(page: Page, name: string): Promise<void> {
  await button(page.getByRole('dialog'), name).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

async function link(page: Page, action: string, field: string, name: string): Promise<void> {
  await button(page, action).click();
  await page.getByRole('dialog').getByLabel(field, { exact: true }).and(page.locator('input')).click();
  await page.getByRole('option', { name }).click();
  await submit(page, action);
  await page.getByRole('link', { name, exact: true }).waitFor();
}

async function shownKey(page: Page): Promise<Keys> {
  const read = (name: string): Promise<string> =>
    page.getByRole('dialog').getByRole('group', { name, exact: true }).locator('pre').innerText();
  return { accessKeyId: await read('Access key'), secretAccessKey: await read('Secret key') };
}

test('an administrator gives someone a key with just the chosen access, and deletes the user again', needsChromium, async () => {
  const { s3, s3As, iam, signIn } = rig();
  for (const Bucket of ['shared', 'private']) {
    await s3.send(new CreateBucketCommand({ Bucket }));
    for (const Key of ['t*/a', 't*-other/a', 'team/a']) await s3.send(new PutObjectCommand({ Bucket, Key, Body: 'text' }));
  }
  await using tab = await signIn('/access/users');
  const { page } = tab;
  const dialog = page.getByRole('dialog');
  await button(page, 'Give someone a key').click();
  await dialog.getByLabel('Name').fill('ada');
  await dialog.getByLabel('Bucket', { exact: true }).and(page.locator('input')).fill('sha');
  await page.getByRole('option', { name: 'shared' }).click();
  await dialog.getByLabel('Folder').fill('t*');
  await dialog.getByText('The user can list and read every object in shared/t*/', { exact: true }).waitFor();
  await dialog.getByLabel('Key expires').selectOption('In 30 days');
  await assertAccessible(page);
  await button(dialog, 'Create user and key').click();
  const keys = await shownKey(page);
  // Escape must not discard the only copy of the secret.
  await page.keyboard.press('Escape');
  await submit(page, 'Done');

  const { Body } = await s3As(keys).send(new GetObjectCommand({ Bucket: 'shared', Key: 't*/a' }));
  assert.equal(await Body?.transformToString(), 'text');
  await assert.rejects(s3As(keys).send(new PutObjectCommand({ Bucket: 'shared', Key: 't*/b', Body: '' })), { name: 'AccessDenied' });
  await assert.rejects(s3As(keys).send(new GetObjectCommand({ Bucket: 'private', Key: 't*/a' })), { name: 'AccessDenied' });
  const list = (Prefix: string) => s3As(keys).send(new ListObjectsV2Command({ Bucket: 'shared', Prefix }));
  assert.equal((await list('t*/')).KeyCount, 1);
  for (const outside of ['t*-other/', 'team/']) {
    await assert.rejects(list(outside), { name: 'AccessDenied' });
    await assert.rejects(s3As(keys).send(new GetObjectCommand({ Bucket: 'shared', Key: `${outside}a` })), { name: 'AccessDenied' });
  }
  const kept = await page.evaluate<string>('JSON.stringify([location.href, localStorage, sessionStorage, document.body.innerHTML])');
  assert.ok(!kept.includes(keys.secretAccessKey));

  await page.getByRole('link', { name: 'ada' }).click();
  await page
    .getByRole('region', { name: 'Access keys' })
    .getByText(/· Expires /)
    .waitFor();
  await assertAccessible(page);
  await button(page, 'Delete user').click();
  await dialog.getByText(`Access keys: ${keys.accessKeyId}`).waitFor();
  await dialog.getByText('Inline policies: bucket-shared').waitFor();
  await dialog.getByLabel('Type ada to confirm').fill('ada');
  await submit(page, 'Delete');
  await assert.rejects(iam.send(new GetUserCommand({ UserName: 'ada' })), { name: 'NoSuchEntityException' });
});

test('an administrator creates a group with a member, and a role with a policy', needsChromium, async () => {
  const { iam, createUser, signIn } = rig();
  await createUser('grace', []);
  await using tab = await signIn('/access/groups');
  const { page } = tab;
  await button(page, 'Create group').click();
  await page.getByRole('dialog').getByLabel('Name').fill('research');
  await submit(page, 'Create');
  await link(page, 'Add member', 'User', 'grace');
  const { Groups } = await iam.send(new ListGroupsForUserCommand({ UserName: 'grace' }));
  assert.deepEqual(
    Groups?.map(({ GroupName }) => GroupName),
    ['research'],
  );

  await page.getByRole('link', { name: 'Roles' }).click();
  await button(page, 'Create role').click();
  await page.getByRole('dialog').getByLabel('Name').fill('trainer');
  await button(page, 'Templates').click();
  await page.getByRole('menuitem', { name: 'Trust users whose policies allow it' }).click();
  await submit(page, 'Create');
  await link(page, 'Attach policy', 'Policy', 'AmazonS3ReadOnlyAccess');
  const { AttachedPolicies } = await iam.send(new ListAttachedRolePoliciesCommand({ RoleName: 'trainer' }));
  assert.deepEqual(
    AttachedPolicies?.map(({ PolicyName }) => PolicyName),
    ['AmazonS3ReadOnlyAccess'],
  );
  await assertAccessible(page);
});

test('the editor blocks saving on an error, and a sixth version needs consent', needsChromium, async () => {
  const { iam, signIn } = rig();
  const { Policy } = await iam.send(new CreatePolicyCommand({ PolicyName: 'edited', PolicyDocument: policy('s3:GetObject') }));
  const PolicyArn = Policy?.Arn;
  for (const action of ['s3:Get*', 's3:List*', 's3:Put*', 's3:*']) {
    await iam.send(new CreatePolicyVersionCommand({ PolicyArn, PolicyDocument: policy(action), SetAsDefault: true }));
  }
  await using tab = await signIn('/access/policies/edited');
  const { page } = tab;
  const dialog = page.getByRole('dialog');
  const type = async (text: string): Promise<void> => {
    await dialog.getByRole('textbox', { name: 'Policy document' }).press('ControlOrMeta+a');
    await page.keyboard.insertText(text);
  };
  await button(page, 'Edit policy').click();
  await dialog.getByLabel('Delete version v1 to make room').check();
  await type(policy('GetObject'));
  await dialog.getByRole('status').getByText('Statement 1: Action is "GetObject"').waitFor();
  assert.equal(await dialog.locator('.cm-lintRange-error').innerText(), '"GetObject"');
  assert.ok(await button(dialog, 'Save').isDisabled());
  await assertAccessible(page);

  await type(policy('s3:ListBucket'));
  await dialog.getByText('The policy is well-formed.').waitFor();
  await dialog.getByLabel('Delete version v1 to make room').uncheck();
  assert.ok(await button(dialog, 'Save').isDisabled());
  await dialog.getByLabel('Delete version v1 to make room').check();
  await submit(page, 'Save');
  const { Versions } = await iam.send(new ListPolicyVersionsCommand({ PolicyArn }));
  assert.deepEqual(Versions?.map(({ VersionId }) => VersionId).toSorted(), ['v2', 'v3', 'v4', 'v5', 'v6']);
});

test('a user without IAM permissions learns why requests are denied', needsChromium, async () => {
  const keys = await rig().createUser('curious', [{ Effect: 'Deny', Action: 's3:DeleteObject', Resource: '*' }]);
  await using tab = await rig().signIn('/access/explain?action=s3:GetObject&resource=arn:aws:s3:::data/a', keys);
  const { page } = tab;
  const decision = page.getByRole('region', { name: 'Decision' });
  await decision.getByText('Not allowed', { exact: true }).waitFor();
  await page.getByRole('region', { name: 'A policy that would allow it' }).getByText('"Resource": "arn:aws:s3:::data/a"').waitFor();
  await assertAccessible(page);

  await page.getByLabel('Action', { exact: true }).and(page.locator('input')).fill('s3:DeleteObject');
  await page.keyboard.press('Enter');
  await decision.getByText('Explicitly denied', { exact: true }).waitFor();
  await page.getByRole('row').filter({ hasText: 'access' }).getByText('Denies').waitFor();

  await page.getByRole('link', { name: 'My keys' }).click();
  await page.getByRole('region', { name: 'You may not manage your own keys' }).getByText('iam:CreateAccessKey').waitFor();
});

test('a user rotates their own key', needsChromium, async () => {
  const { iam, s3As, createUser, signIn } = rig();
  const old = await createUser('rotor', [
    { Action: 'iam:*AccessKey*', Resource: 'arn:aws:iam::*:user/rotor' },
    { Action: 's3:ListAllMyBuckets', Resource: '*' },
  ]);
  await using tab = await signIn('/access/keys', old);
  const { page } = tab;
  await button(page, 'Create access key').click();
  await button(page, 'Create key').click();
  const fresh = await shownKey(page);
  await submit(page, 'Done');
  await page.getByRole('row').filter({ hasText: fresh.accessKeyId }).getByText('No use recorded').waitFor();
  await button(page, `Delete ${old.accessKeyId}`).click();
  await page.getByRole('dialog').getByText('your session ends').waitFor();
  await submit(page, 'Delete');
  await button(page, 'Sign in').waitFor();
  await s3As(fresh).send(new ListBucketsCommand({}));
  const { AccessKeyMetadata } = await iam.send(new ListAccessKeysCommand({ UserName: 'rotor' }));
  assert.deepEqual(
    AccessKeyMetadata?.map(({ AccessKeyId }) => AccessKeyId),
    [fresh.accessKeyId],
  );
});

test('a read-only user can search and read, and is offered no change', needsChromium, async () => {
  const { iam, createUser, signIn } = rig();
  await iam.send(new CreateGroupCommand({ GroupName: 'audited' }));
  await createUser('bystander', []);
  const keys = await createUser('auditor', [{ Action: ['iam:Get*', 'iam:List*'], Resource: '*' }]);
  await using tab = await signIn('/access/users', keys);
  const { page } = tab;
  const main = page.getByRole('main');
  const changes = main.getByRole('button', { name: /^(Create|Give|Add|Attach|Detach|Remove|Delete|Edit|Deactivate|Set)/ });
  await main.getByRole('searchbox').fill('AUDIT');
  await main.getByRole('link', { name: 'bystander' }).waitFor({ state: 'detached' });
  assert.equal(await changes.count(), 0);
  await assertAccessible(page);
  await main.getByRole('link', { name: 'auditor' }).click();
  await button(main, 'View access').waitFor();
  await main.getByText(/Last used|No use recorded/).waitFor();
  assert.equal(await changes.count(), 0);
  await page.getByRole('link', { name: 'Groups' }).click();
  await main.getByRole('link', { name: 'audited' }).click();
  await main.getByText('The group has no members.').waitFor();
  assert.equal(await changes.count(), 0);
});
