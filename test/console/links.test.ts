/** Linked buckets in the console and in `openlake status`, with a second cluster as the remote. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { CreateBucketCommand, PutBucketPolicyCommand, PutObjectCommand, S3 } from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { dataPaths } from '../../operator/local/directory/paths.ts';
import { localStatus, type StatusReport } from '../../operator/local/status.ts';
import { openlake } from '../cluster/cluster.ts';
import { type OneNodeRemote, startOneNodeRemote } from '../cluster/one-node-remote.ts';
import { eventually } from '../support/wait.ts';
import { assertAccessible, button, type ConsoleRig, needsChromium, startConsole } from './browser.ts';

const HTML = '<img src=x onerror=alert(1)>';
const stack = new AsyncDisposableStack();
let [remote, rig, origin] = [] as unknown as [OneNodeRemote, ConsoleRig, S3];

before(async () => {
  if (needsChromium.skip !== false) return;
  remote = stack.use(await startOneNodeRemote());
  rig = stack.use(await startConsole(remote.declaredIn()));
  const { AWS_ENDPOINT_URL: endpoint = '', AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SECRET_ACCESS_KEY: secretAccessKey = '' } = remote.env;
  origin = new S3({ endpoint, region: 'us-east-1', credentials: { accessKeyId, secretAccessKey }, forcePathStyle: true });
});
after(() => stack.disposeAsync());

async function run(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await openlake(words, rig.cluster.env);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

const link = (bucket: string, mode: string): Promise<string> =>
  run('remote', 'link', bucket, '--to', `origin/corp/${bucket}`, '--mode', mode);
const put = (Bucket: string, Key: string): Promise<unknown> => rig.s3.send(new PutObjectCommand({ Bucket, Key, Body: 'data' }));
const section = (page: Page): Locator => page.getByRole('region', { name: 'Remote', exact: true });

const isIn = ({ nodes }: StatusReport, bucket: string, state: string): boolean =>
  nodes.flatMap(({ links = [] }) => links).some((one) => one.bucket === bucket && one.state === state);
const waitForState = (bucket: string, state: string): Promise<unknown> =>
  rig.cluster.waitFor(`${bucket} to be ${state}`, (status) => isIn(status, bucket, state));

test('a read-only bucket shows its remote and hits, and offers no writes', needsChromium, async () => {
  await origin.putObject({ Bucket: 'corp', Key: 'datasets/sample.txt', Body: 'from the remote' });
  await link('datasets', 'ReadOnly');
  await using tab = await rig.signIn('/buckets');
  const { page } = tab;
  await page
    .getByRole('row', { name: /datasets ReadOnly Synced/ })
    .getByRole('link')
    .click();
  await section(page).getByText('origin/corp/datasets/').waitFor();
  await section(page).getByText('1 object at the last import').waitFor();
  await page.getByRole('link', { name: 'sample.txt' }).click();
  await page.getByText('from the remote').waitFor();
  assert.equal(await page.getByRole('button', { name: /^(Upload|New folder|Delete)/, includeHidden: true }).count(), 0);
  await page.keyboard.press('Escape');
  await page.reload();
  await section(page)
    .getByText(/of [1-9] GETs?/)
    .waitFor();
  await assertAccessible(page);
});

test('a stuck key is shown as text, only with s3:GetBucketRemote, and the link recovers once it is deleted', needsChromium, async () => {
  // With the link's prefix, the key is too long for the remote. A linked bucket would refuse it.
  await rig.s3.send(new CreateBucketCommand({ Bucket: 'stuck' }));
  await put('stuck', HTML.padEnd(1024, 'x'));
  await link('stuck', 'WriteBack');
  await waitForState('stuck', 'Stuck');
  assert.match(
    await run('status', '--data', rig.cluster.dataFolder),
    /^stuck +Stuck +\w+ +1 object \(4 B\), 0 deletes +\S+ +1 key cannot be uploaded$/m,
  );

  const reading = { Action: ['openlake:GetClusterStatus', 's3:GetBucketRemote'], Resource: '*' };
  const keys = await rig.createUser('viewer', [reading]);
  const Statement = { Effect: 'Deny', Action: 's3:GetBucketRemote', Resource: 'arn:aws:s3:::stuck', Principal: '*' };
  const Condition = { StringEquals: { 'aws:username': 'viewer' } };
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [{ ...Statement, Condition }] });
  await rig.s3.send(new PutBucketPolicyCommand({ Bucket: 'stuck', Policy }));
  await link('visible', 'Backup');
  {
    await using tab = await rig.signIn('/', keys);
    const responses: Promise<string>[] = [];
    tab.page.on('response', (response) => response.request().method() === 'POST' && responses.push(response.text().catch(() => '')));
    await tab.page.getByText('Bucket stuck has keys that cannot be uploaded').waitFor();
    await tab.page.getByRole('link', { name: 'Buckets' }).click();
    await tab.page.getByRole('row', { name: /visible Backup/ }).waitFor();
    await tab.page.getByRole('link', { name: 'stuck', exact: true }).click();
    await tab.page.getByRole('heading', { name: 'stuck', exact: true }).waitFor();
    await tab.page.getByText(/· \d objects?$/).waitFor();
    assert.doesNotMatch((await Promise.all(responses)).join(), /onerror|WriteBack/);
  }

  await using tab = await rig.signIn('/buckets/stuck');
  const { page } = tab;
  await section(page).getByRole('cell', { name: HTML }).first().waitFor();
  await assertAccessible(page);
  await page.getByRole('checkbox', { name: HTML }).check();
  await button(page, 'Delete selected').click();
  await page.getByRole('dialog').getByText('also deleted at the remote').waitFor();
  await button(page.getByRole('dialog'), 'Delete').click();
  await waitForState('stuck', 'Synced');
});

test('writes wait while a link is denied, suspended or unavailable, and arrive once the cause is gone', needsChromium, async () => {
  await link('backup', 'Backup');
  await using tab = await rig.signIn('/');
  const apply = (file: string): Promise<string> => run('up', '--detach', '--file', file, '--data', rig.cluster.dataFolder);
  const restore = (): Promise<string> => apply(remote.declaredIn());
  const faults = [
    { state: 'Denied', title: /denied access to/, begin: () => apply(remote.declaredIn({ secretKey: 'wrong' })), end: restore },
    { state: 'Suspended', title: /suspended link/, begin: () => apply('crds/examples/minimal.yaml'), end: restore },
    { state: 'Unavailable', title: /cannot reach (its|their) remote/, begin: remote.down, end: remote.up },
  ];
  for (const { state, title, begin, end } of faults) {
    await begin();
    // Only an upload meets the fault, and a node applies its configuration a moment later.
    await eventually(async () => {
      await put('backup', randomUUID());
      return isIn(await localStatus(dataPaths(rig.cluster.dataFolder)), 'backup', state);
    });
    await put('backup', state);
    await tab.page.getByText(title).waitFor();
    await end();
    await eventually(async () => (await origin.listObjectsV2({ Bucket: 'corp', Prefix: `backup/${state}` })).KeyCount === 1);
    await waitForState('backup', 'Synced');
  }
});
