/** The console's access pages, in Chromium against a real cluster. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  CreateGroupCommand,
  CreatePolicyCommand,
  CreatePolicyVersionCommand,
  CreateRoleCommand,
  CreateUserCommand,
  GetRoleCommand,
  GetUserCommand,
  GetUserPolicyCommand,
  ListAccessKeysCommand,
  ListAttachedRolePoliciesCommand,
  ListGroupsForUserCommand,
  ListPolicyVersionsCommand,
  PutUserPolicyCommand,
  UpdateAssumeRolePolicyCommand,
} from '@aws-sdk/client-iam';
import { CreateBucketCommand, GetObjectCommand, ListBucketsCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3';
import type { Page } from 'playwright-core';
import { BUCKETS_POLICY, NAMESPACE_TAG } from '../../node/names/namespace-protocol.ts';
import { root } from '../architecture/sources.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { waitUntil } from '../support/wait.ts';
import { assertAccessible, button, type ConsoleRig, type Keys, needsChromium, startConsole } from './browser.ts';

/** Continues the cluster's `spec`. */
const AUDIT_LOG_AND_BUCKET = `  service: { accessLog: Changes }
---
apiVersion: openlake.dev/v1alpha2
kind: OpenLakeBucket
metadata: { name: managed }
spec: { clusterRef: { name: minimal } }
`;

let started: ConsoleRig | undefined;
const rig = (): ConsoleRig => started ?? assert.fail('the cluster did not start');
before(async () => {
  if (needsChromium.skip !== false) return;
  using folder = temporaryFolder();
  const resource = join(folder.path, 'cluster.yaml');
  writeFileSync(resource, readFileSync(join(root, 'crds/examples/minimal.yaml'), 'utf8') + AUDIT_LOG_AND_BUCKET);
  started = await startConsole(resource);
});
after(() => started?.[Symbol.asyncDispose]());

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

async function typePolicy(page: Page, text: string): Promise<void> {
  const editor = page.getByRole('dialog').locator('.cm-content');
  // A click waits for the dialog, which takes the focus when it has opened.
  await editor.click();
  await editor.press('ControlOrMeta+a');
  await page.keyboard.insertText(text);
}

async function assertRefused(page: Page, message: string): Promise<void> {
  await button(page.getByRole('dialog'), 'Save').click();
  await page.getByRole('dialog').getByRole('alert').getByText(message).waitFor();
  await submit(page, 'Cancel');
}

async function auditRecord(operation: string, text: string): Promise<Readonly<Record<string, unknown>>> {
  const { cluster } = rig();
  const { nodes } = await cluster.status();
  const isWanted = (line: string): boolean => line.includes(`"operation":"${operation}"`) && line.includes(text);
  const line = await waitUntil(operation, () => nodes.flatMap(({ name }) => cluster.log(name).split('\n')).find(isWanted));
  return JSON.parse(line) as Record<string, unknown>;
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
  await dialog.getByLabel('Folder').fill('team/*');
  await dialog.getByText('Wildcards are not supported').waitFor();
  assert.ok(await button(dialog, 'Create user and key').isDisabled());
  await dialog.getByLabel('Folder').fill('s3://shared//t* ');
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
  await button(page, 'Edit policy').click();
  await dialog.getByLabel('Delete version v1 to make room').check();
  await typePolicy(page, policy('GetObject'));
  await dialog.getByRole('status').getByText('Statement 1: Action is "GetObject"').waitFor();
  assert.equal(await dialog.locator('.cm-lintRange-error').innerText(), '"GetObject"');
  assert.ok(await button(dialog, 'Save').isDisabled());
  await assertAccessible(page);

  await typePolicy(page, policy('s3:DeleteObjects'));
  await dialog.getByRole('status').getByText('"s3:DeleteObjects" is not an action').waitFor();
  assert.equal(await dialog.locator('.cm-lintRange-warning').innerText(), '"s3:DeleteObjects"');
  assert.equal(await dialog.getByText('well-formed').count(), 0);
  await assertAccessible(page);

  await typePolicy(page, policy('s3:ListBucket'));
  await dialog.getByText('The policy is well-formed.').waitFor();
  await dialog.getByLabel('Delete version v1 to make room').uncheck();
  assert.ok(await button(dialog, 'Save').isDisabled());
  await dialog.getByLabel('Delete version v1 to make room').check();
  await submit(page, 'Save');
  const { Versions } = await iam.send(new ListPolicyVersionsCommand({ PolicyArn }));
  assert.deepEqual(Versions?.map(({ VersionId }) => VersionId).toSorted(), ['v2', 'v3', 'v4', 'v5', 'v6']);
});

test("no editor overwrites another administrator's change", needsChromium, async () => {
  const { iam, url, createUser, signIn } = rig();
  const [UserName, RoleName, CHANGED] = ['contended', 'contended', 'Someone else has changed this policy'];
  const theirs = policy('s3:PutObject');
  await createUser(UserName, [{ Action: 's3:GetObject', Resource: '*' }]);
  const inline = async (PolicyName: string): Promise<string> =>
    decodeURIComponent((await iam.send(new GetUserPolicyCommand({ UserName, PolicyName }))).PolicyDocument ?? '');
  await using tab = await signIn(`/access/users/${UserName}`);
  const { page } = tab;
  await button(page, 'Edit access').click();
  await typePolicy(page, policy('s3:ListBucket'));
  await iam.send(new PutUserPolicyCommand({ UserName, PolicyName: 'access', PolicyDocument: theirs }));
  await assertRefused(page, CHANGED);
  assert.equal(await inline('access'), theirs);
  await button(page, 'Edit access').click();
  await typePolicy(page, policy('s3:ListBucket'));
  await submit(page, 'Save');
  assert.equal(await inline('access'), policy('s3:ListBucket'));

  await button(page, 'Add inline policy').click();
  await page.getByRole('dialog').getByLabel('Name').fill('added');
  await typePolicy(page, policy('s3:ListBucket'));
  await iam.send(new PutUserPolicyCommand({ UserName, PolicyName: 'added', PolicyDocument: theirs }));
  await assertRefused(page, 'This name is in use.');
  assert.equal(await inline('added'), theirs);

  const { Policy } = await iam.send(new CreatePolicyCommand({ PolicyName: 'contended', PolicyDocument: policy('s3:GetObject') }));
  await page.goto(`${url}/access/policies/contended`);
  await button(page, 'Edit policy').click();
  await iam.send(new CreatePolicyVersionCommand({ PolicyArn: Policy?.Arn, PolicyDocument: theirs, SetAsDefault: true }));
  await assertRefused(page, CHANGED);
  assert.equal((await iam.send(new ListPolicyVersionsCommand({ PolicyArn: Policy?.Arn }))).Versions?.length, 2);

  const { User } = await iam.send(new GetUserCommand({ UserName }));
  const trust = (Sid: string): string =>
    JSON.stringify({
      Version: '2012-10-17',
      Statement: [{ Sid, Effect: 'Allow', Principal: { AWS: User?.Arn }, Action: 'sts:AssumeRole' }],
    });
  await iam.send(new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument: trust('First') }));
  await page.goto(`${url}/access/roles/${RoleName}`);
  await button(page, 'Edit trust policy').click();
  await iam.send(new UpdateAssumeRolePolicyCommand({ RoleName, PolicyDocument: trust('Theirs') }));
  await assertRefused(page, CHANGED);
  await page.getByText('"Theirs"').waitFor();
  await button(page, 'Edit trust policy').click();
  await typePolicy(page, trust('Mine'));
  await submit(page, 'Save');
  assert.match((await iam.send(new GetRoleCommand({ RoleName }))).Role?.AssumeRolePolicyDocument ?? '', /Mine/);
});

test("what Kubernetes manages is marked, and an administrator checks another user's access", needsChromium, async () => {
  const { iam, createUser, signIn } = rig();
  // A local cluster has no OpenLakeUsers, so these are the operator's requests for one.
  await iam.send(new CreateUserCommand({ UserName: 'job', Tags: [{ Key: NAMESPACE_TAG, Value: 'team' }] }));
  await iam.send(new PutUserPolicyCommand({ UserName: 'job', PolicyName: BUCKETS_POLICY, PolicyDocument: policy('s3:GetObject') }));
  const keys = await createUser('operator', [{ Action: ['iam:*', 's3:ListBucket'], Resource: '*' }]);
  await using tab = await signIn('/buckets', keys);
  const { page } = tab;
  const marked = page.getByRole('row').filter({ hasText: 'Kubernetes: ' });
  await marked.filter({ hasText: 'Kubernetes: default' }).getByRole('link', { name: 'managed' }).click();
  await page.getByRole('tab', { name: 'Settings' }).click();
  await page.getByText('its OpenLakeBucket in the namespace default').waitFor();

  await page.getByRole('link', { name: 'Users' }).click();
  await marked.getByText('Kubernetes: team').waitFor();
  assert.deepEqual(await marked.getByRole('link').allTextContents(), ['job']);
  await marked.getByRole('link').click();
  await button(page, `View ${BUCKETS_POLICY}`).waitFor();
  await button(page, 'Add inline policy').waitFor();
  assert.equal(await page.getByRole('button', { name: BUCKETS_POLICY }).count(), 1);
  await page.getByText('Kubernetes: team').hover();
  await page.getByText('An OpenLakeUser in the namespace team').waitFor();

  await page.getByRole('main').getByRole('link', { name: 'Check access' }).click();
  // Each decision is the opposite of the administrator's own.
  for (const [action, decision] of Object.entries({ 's3:ListBucket': 'Not allowed', 's3:GetObject': 'Allowed' })) {
    await page.getByLabel('Action', { exact: true }).and(page.locator('input')).fill(action);
    await page.getByLabel('Resource', { exact: true }).and(page.locator('input')).fill('managed/a');
    await page.keyboard.press('Enter');
    await page.getByRole('region', { name: 'Decision' }).getByText(decision, { exact: true }).waitFor();
  }
  await page.getByRole('row').filter({ hasText: 'Inline policy of user job' }).getByText('Allows').waitFor();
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

test('a user rotates their own key, and the audit log names them', needsChromium, async () => {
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
  const { who, accessKey } = await auditRecord('CreateAccessKey', fresh.accessKeyId);
  assert.deepEqual({ who, accessKey }, { who: 'user rotor', accessKey: old.accessKeyId });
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

test('a delegate is offered what their names allow, and starts no deletion that they cannot finish', needsChromium, async () => {
  const { iam, createUser, signIn } = rig();
  await createUser('team-ada', [{ Action: 's3:GetObject', Resource: '*' }]);
  const keys = await createUser('delegate', [
    { Action: ['iam:Get*', 'iam:List*'], Resource: '*' },
    { Action: ['iam:CreateUser', 'iam:DeleteUser', 'iam:DeleteAccessKey'], Resource: 'arn:aws:iam::*:user/team-*' },
  ]);
  await using tab = await signIn('/access/users', keys);
  const { page } = tab;
  await button(page, 'Create user').waitFor();
  await page.getByRole('link', { name: 'team-ada' }).click();
  await button(page, 'Delete user').click();
  await page.getByText('Deleting it also needs iam:DeleteUserPolicy').waitFor();
  assert.equal((await iam.send(new ListAccessKeysCommand({ UserName: 'team-ada' }))).AccessKeyMetadata?.length, 1);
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
