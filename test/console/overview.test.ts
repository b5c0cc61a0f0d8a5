/** The overview of a real cluster while nodes fail and return, and of a recorded one with 256 nodes. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { TagUserCommand } from '@aws-sdk/client-iam';
import { CreateBucketCommand, DeleteBucketCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { type ClusterStatus, STATUS_ACTION } from '../../node/cluster-api/contract.ts';
import { STATUS_POLL_MS } from '../../node/console/public-settings.ts';
import { NAMESPACE_TAG } from '../../node/names/namespace-protocol.ts';
import { assess } from '../../node/overview/assess.ts';
import { openlake } from '../cluster/cluster.ts';
import { healthyCluster, withMember } from '../node/overview/observations.ts';
import { assertAccessible, needsChromium, sharedConsole, type Tab } from './browser.ts';
import { recordedStatus } from './recorded-states.ts';
import { isCall, replay } from './replay.ts';

/** The polls within 5 s of a failure. */
const MAX_POLLS = Math.floor(5000 / STATUS_POLL_MS);

const rig = sharedConsole();
const verdict = (page: Page): Locator => page.getByRole('status', { name: 'Cluster health' });
const panelOf = ({ page }: Tab): Locator => page.getByRole('region', { name: 'Busiest users and buckets' });
const nodeCard = (page: Page, name: string): Locator =>
  page.getByRole('list', { name: 'Nodes' }).getByRole('listitem').filter({ hasText: name });

async function waitHealthy(page: Page): Promise<void> {
  await verdict(page)
    .and(page.locator('[data-tone=good]'))
    .getByText(/Writes survive the loss of\s*1 more node/)
    .waitFor();
}

async function killAndRecover(t: TestContext, isServing: boolean): Promise<void> {
  const { cluster, url } = rig();
  const { nodes } = await cluster.waitRedundant();
  const victim = nodes.find(({ endpoints }) => endpoints.console?.includes(new URL(url).host) === isServing);
  assert.ok(victim !== undefined);
  await using tab = await rig().signIn('/overview');
  const { page } = tab;
  if (isServing) tab.expectErrors(/net::ERR_(CONNECTION_|EMPTY_RESPONSE)/);
  await waitHealthy(page);

  await cluster.stopNode(victim.name);
  try {
    const killedMs = performance.now();
    let polls = 0;
    await page.waitForResponse(async (response) => {
      if (!isCall(response.request(), 'GetClusterStatus') || !response.ok()) return false;
      polls += 1;
      return ((await response.json()) as ClusterStatus).nodes.some(({ state }) => state === 'Unreachable');
    });
    await verdict(page).getByText('3 of 4', { exact: true }).waitFor();
    t.diagnostic(`the page showed the failure after ${Math.round(performance.now() - killedMs)} ms, with poll ${polls}`);
    assert.ok(polls <= MAX_POLLS, `it took ${polls} polls`);
    await verdict(page).getByText('No more nodes', { exact: true }).waitFor();
    await nodeCard(page, victim.name).getByText('Unreachable').first().waitFor();
    const problem = page.getByRole('region', { name: 'Problems' }).getByRole('group').filter({ hasText: victim.name }).first();
    await problem.getByText('Next step', { exact: true }).waitFor();
    await assertAccessible(page);
  } finally {
    await cluster.startNode(victim.name);
  }
  await waitHealthy(page);
}

test('a healthy cluster shows its tolerance, capacity, traffic, nodes and sets', needsChromium, async () => {
  const { nodes } = await rig().cluster.status();
  const name = nodes[0]?.name ?? '';
  await using tab = await rig().signIn('/overview');
  const { page } = tab;
  await waitHealthy(page);
  await verdict(page)
    .getByText(/Reads survive the loss of\s*2 more nodes/)
    .waitFor();
  await page.getByRole('link', { name: 'Create a bucket' }).waitFor();
  for (const region of ['Capacity', 'Throughput', 'Requests', 'Latency', 'Errors'])
    await page.getByRole('region', { name: region }).waitFor();
  await assertAccessible(page);

  await page.getByRole('button', { name, exact: true }).click();
  const drawer = page.getByRole('dialog');
  for (const property of ['Version', 'RDMA', 'TLS for S3']) await drawer.getByText(property, { exact: true }).waitFor();
  await assertAccessible(page);
  await drawer.getByRole('button', { name: /^Set \d+$/ }).click();
  await drawer.getByText('2 data + 2 parity').waitFor();
  for (const node of nodes) await drawer.getByRole('button', { name: node.name, exact: true }).waitFor();
});

test('a killed node shows within three polls, and the verdict recovers when it returns', needsChromium, (t) => killAndRecover(t, false));

test('the page outlives the node that served it', needsChromium, (t) => killAndRecover(t, true));

for (const failure of ['fail', 'hang'] as const) {
  test(`the verdict gives way to a warning while polls ${failure}`, needsChromium, async () => {
    await using tab = await rig().signIn('/overview');
    const { page } = tab;
    tab.expectErrors(/net::ERR_FAILED/);
    await waitHealthy(page);
    let isBroken = true;
    await page.route('**/*', async (route) => {
      if (!isBroken) await route.fallback();
      else if (failure === 'fail') await route.abort();
    });
    await verdict(page)
      .getByText(/No status has arrived since .*\d:\d\d/)
      .waitFor();
    assert.doesNotMatch(await verdict(page).innerText(), /survive/);
    assert.equal(await verdict(page).getAttribute('data-tone'), 'warning');
    isBroken = false;
    await waitHealthy(page);
  });
}

test('during an upgrade, the tolerance is shown as not known', needsChromium, async () => {
  const older = { report: undefined, isCurrent: false, failure: 'unsupported' } as const;
  await using tab = await rig().signIn('/overview');
  await replay(tab.page, 'GetClusterStatus', assess(withMember(healthyCluster(4, 1, { data: 2, parity: 2 }), 1, older)));
  for (const text of [
    /Writes survive the loss of\s*Not known yet/,
    /Reads survive the loss of\s*At least 1 node/,
    /3 of 4 drives healthy, 1 not known/,
  ])
    await verdict(tab.page).getByText(text).waitFor();
});

test('one permission is enough to see the overview', needsChromium, async () => {
  const keys = await rig().createUser('on-call', [{ Action: STATUS_ACTION, Resource: '*' }]);
  await using tab = await rig().signIn('/', keys);
  await waitHealthy(tab.page);
  assert.equal(await tab.page.getByRole('link', { name: 'Create a bucket' }).count(), 0);
});

test('without the permission, the page names it and causes no failing request', needsChromium, async () => {
  await using tab = await rig().signIn('/overview', await rig().createUser('guest', []));
  await tab.page.getByText(STATUS_ACTION).waitFor();
  await assertAccessible(tab.page);
});

test(
  'a runaway lister shows with its OpenLakeUser, then with its limit and refusals, and vanishes when it ends',
  needsChromium,
  async () => {
    const { cluster, s3, iam, s3As, createUser, signIn } = rig();
    await s3.send(new CreateBucketCommand({ Bucket: 'crawl' }));
    const lister = s3As(await createUser('search.indexer', [{ Action: 's3:ListBucket', Resource: '*' }]));
    await iam.send(new TagUserCommand({ UserName: 'search.indexer', Tags: [{ Key: NAMESPACE_TAG, Value: 'search' }] }));
    await using tab = await signIn('/overview');
    await using guest = await signIn('/overview', await createUser('watcher', [{ Action: 'openlake:*', Resource: '*' }]));
    const row = panelOf(tab).getByRole('row').filter({ hasText: 'search.indexer' });

    const ending = new AbortController();
    const listing = (async () => {
      while (!ending.signal.aborted) await Promise.allSettled([lister.send(new ListObjectsV2Command({ Bucket: 'crawl' })), sleep(50)]);
    })();
    try {
      await row.getByText('OpenLakeUser search/indexer').waitFor();
      assert.equal(await row.getByRole('link').getAttribute('href'), '/access/users/search.indexer');
      await panelOf(guest).getByRole('link', { name: 'crawl' }).waitFor();
      await panelOf(guest).getByText('iam:ListUsers').waitFor();
      assert.doesNotMatch(await guest.page.getByRole('main').innerText(), /indexer/);

      assert.equal((await openlake(['user', 'search.indexer', '--requests-per-second', '1'], cluster.env)).code, 0);
      await row.getByText('1 request/s').waitFor();
      await row.getByRole('cell').nth(4).getByText(/\d\/s/).waitFor();
      await waitHealthy(tab.page);
      await assertAccessible(tab.page);
    } finally {
      ending.abort();
      await listing;
    }
    await s3.send(new DeleteBucketCommand({ Bucket: 'crawl' }));
    await panelOf(tab).waitFor({ state: 'detached' });
  },
);

test('the busiest users can be sorted, and their names stay text', needsChromium, async () => {
  const status = recordedStatus(4, 'healthy');
  assert.ok(status.load !== undefined);
  const users = status.load.users.map((user) => (user.kind === 'role' ? { ...user, name: '<img src=x>\u202e' } : user));
  await using tab = await rig().signIn('/overview');
  await replay(tab.page, 'GetClusterStatus', { ...status, load: { ...status.load, users } });
  const table = tab.page.getByRole('table', { name: 'Users' });
  const first = table.getByRole('row').nth(1);
  await first.getByText('120 requests/s').waitFor();
  await table.getByRole('button', { name: 'Write' }).click();
  await first.getByText('role/<img src=x>\\u202e').waitFor();
});

test('on a dark, narrow screen, 256 nodes are one tab stop, and the filters find those with problems', needsChromium, async () => {
  const status = recordedStatus(256, 'degraded');
  const troubled = status.nodes.find(({ state }) => state !== 'Healthy');
  assert.ok(troubled !== undefined);
  await using tab = await rig().signIn('/overview', rig().rootKeys, { colorScheme: 'dark', viewport: { width: 390, height: 844 } });
  const { page } = tab;
  await replay(page, 'GetClusterStatus', status);
  const map = page.getByRole('toolbar', { name: 'Nodes' });
  await map.waitFor();
  assert.equal(await map.getByRole('button').count(), 256);
  assert.equal(await map.locator('[tabindex="0"]').count(), 1);
  const text = await page.getByRole('main').innerText();
  for (const shown of [/Backfilling drive 2 of gpu-142\s+62%/, /Rebalancing between pools\s+36%/, /full in about 4 months/, /1\.08 TiB\/s/])
    assert.match(text, shown);
  assert.match(text, /Data paths.*not counted: 1 node .*Between nodes.*98\.9% encrypted RDMA\s+1\.1% TCP\s+1\.1% small_message/s);
  assert.match(text, /RDMA on 255 · TLS for S3 on 255/);
  await assertAccessible(page);

  await map.locator('[tabindex="0"]').focus();
  for (const key of ['Home', 'ArrowRight', 'Enter']) await page.keyboard.press(key);
  await page.getByRole('dialog', { name: status.nodes[1]?.name ?? '', exact: true }).waitFor();
  await page.getByRole('button', { name: 'Close' }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });

  const picture = page.getByRole('region', { name: 'Nodes and drives' });
  await picture.getByLabel('Only problems').check();
  await picture.getByRole('button', { name: troubled.name }).first().waitFor();
  assert.ok((await picture.getByRole('button').count()) < 256);
  await picture.getByLabel('Only problems').uncheck();
  await picture.getByText('By set', { exact: true }).click();
  await picture.getByRole('toolbar', { name: 'Erasure sets' }).waitFor();
  await picture.getByLabel('Filter by name').fill('no-such-node');
  await picture.getByText('No erasure set matches').waitFor();
});
