/**
 * `node test/console/screenshots.ts FOLDER [FILTER]` writes PAGE-THEME-WIDTH.png for every page of the console, from a local cluster with
 * sample data. FILTER is a regular expression for those names, such as `overview.*light-wide`.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { startConsole, submitKeys } from './browser.ts';
import { recordedStatus } from './recorded-states.ts';
import { replay } from './replay.ts';
import { addSampleData } from './sample-data.ts';

type Shot = {
  readonly name: string;
  readonly path: string;
  /** Before the page loads. */
  readonly prepare?: (page: Page) => Promise<void>;
  readonly act?: (page: Page) => Promise<void>;
};

const VIEWPORTS = { wide: { width: 1440, height: 900 }, narrow: { width: 390, height: 844 } };
const LOOKS = (['light', 'dark'] as const).flatMap((colorScheme) =>
  Object.entries(VIEWPORTS).map(([width, viewport]) => ({ suffix: `${colorScheme}-${width}`, options: { colorScheme, viewport } })),
);
/** One response often leads to the next request, so a page is complete only after a pause without any. */
const QUIET_MS = 400;
const MAX_QUIET_WAITS = 25;

const objectPath = (key: string): string => `/buckets/models?${new URLSearchParams({ prefix: 'ranker/', key: `ranker/${key}` })}`;
const PAGES = {
  'overview-live': '/overview',
  buckets: '/buckets',
  objects: '/buckets/models?prefix=ranker/',
  'object-json': objectPath('config.json'),
  'object-text': objectPath('README.md'),
  'object-image': objectPath('attention.png'),
  'object-tensors': objectPath('model.safetensors'),
  'bucket-settings': '/buckets/checkpoints/settings',
  'bucket-cache': '/buckets/kv-cache/settings',
  'bucket-connect': '/buckets/models/connect',
  users: '/access/users',
  user: '/access/users/alice',
  groups: '/access/groups',
  group: '/access/groups/researchers',
  roles: '/access/roles',
  role: '/access/roles/trainer',
  policies: '/access/policies',
  policy: '/access/policies/write-checkpoints',
  keys: '/access/keys',
  explain: '/access/explain?action=s3:DeleteObject&resource=arn:aws:s3:::models/ranker/config.json',
};

const firstNode = (page: Page) => page.getByRole('region', { name: 'Nodes and drives' }).getByRole('button').first();

async function explainForAlice(page: Page): Promise<void> {
  await page.getByLabel('User or role').first().fill('alice');
  await page.keyboard.press('Enter');
}

function overviewShots(nodes: 4 | 256): Shot[] {
  const shot = (state: 'empty' | 'healthy' | 'degraded', detail = ''): Shot => ({
    name: `overview-${nodes}-${state}${detail}`,
    path: '/overview',
    prepare: async (page) => {
      await replay(page, 'GetClusterStatus', recordedStatus(nodes, state));
      if (state === 'empty') await replay(page, 'ListBucketUsage', { buckets: [], isComplete: true });
    },
  });
  return [
    shot('empty'),
    shot('healthy'),
    shot('degraded'),
    { ...shot('degraded', '-sets'), act: (page) => page.getByText('By set', { exact: true }).click() },
    { ...shot('degraded', '-node'), act: (page) => firstNode(page).click() },
  ];
}

/** Returns a function that waits until the page shows all that it loads. */
function watchLoading(page: Page): () => Promise<void> {
  let events = 0;
  page.on('request', () => (events += 1)).on('requestfinished', () => (events += 1));
  return async () => {
    await page.getByRole('heading', { level: 1, includeHidden: true }).first().waitFor();
    for (let waits = 0, seen = -1; seen !== events && waits < MAX_QUIET_WAITS; waits += 1) {
      seen = events;
      await page.waitForTimeout(QUIET_MS);
    }
    await page.getByRole('status', { name: 'Loading' }).first().waitFor({ state: 'hidden' });
  };
}

const [folder, filter = ''] = process.argv.slice(2);
if (folder === undefined) {
  console.error('Usage: node test/console/screenshots.ts FOLDER [FILTER]');
  process.exit(2);
}
const wanted = new RegExp(filter);
const shots: readonly Shot[] = [
  ...overviewShots(4),
  ...overviewShots(256),
  { name: 'object-versions', path: objectPath('config.json'), act: (page) => page.getByRole('tab', { name: 'Versions' }).click() },
  { name: 'give-key', path: '/access/users', act: (page) => page.getByRole('button', { name: 'Give someone a key' }).click() },
  { name: 'create-bucket', path: '/buckets', act: (page) => page.getByRole('button', { name: 'Create bucket' }).click() },
  { name: 'explain-denied', path: PAGES.explain, act: explainForAlice },
  ...Object.entries(PAGES).map(([name, path]) => ({ name, path })),
];
mkdirSync(folder, { recursive: true });
await using rig = await startConsole();
await addSampleData(rig);

for (const { suffix, options } of LOOKS) {
  await using tab = await rig.open('/', options);
  const { page } = tab;
  const loaded = watchLoading(page);
  const save = async (name: string): Promise<void> => {
    await loaded();
    const path = join(folder, `${name}-${suffix}.png`);
    // The navigation is as tall as the viewport, so the viewport grows to the page's height. Dialogs are shown in the usual one.
    const height = await page.evaluate<number>('document.documentElement.scrollHeight');
    if ((await page.getByRole('dialog').count()) === 0) await page.setViewportSize({ ...options.viewport, height });
    await page.screenshot({ path, animations: 'disabled' });
    await page.setViewportSize(options.viewport);
    console.log(path);
  };
  if (wanted.test(`sign-in-${suffix}`)) await save('sign-in');
  await submitKeys(page, rig.rootKeys);
  await page.waitForURL('**/overview');
  for (const { name, path, prepare, act } of shots.filter((shot) => wanted.test(`${shot.name}-${suffix}`))) {
    await prepare?.(page);
    await page.goto(`${rig.url}${path}`);
    await act?.(page);
    await save(name);
    await page.unrouteAll({ behavior: 'wait' });
  }
}
