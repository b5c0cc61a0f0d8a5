/** A local cluster and Chromium, for the tests of the console. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { after, before } from 'node:test';
import { CreateAccessKeyCommand, CreateUserCommand, IAMClient, PutUserPolicyCommand } from '@aws-sdk/client-iam';
import { S3Client } from '@aws-sdk/client-s3';
import { AxeBuilder } from '@axe-core/playwright';
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core';
import { startCluster, startClusterIn, type TestCluster } from '../cluster/cluster.ts';
import { eventually } from '../support/wait.ts';

const CHROMIUM = '/usr/bin/chromium';
/** Not a limit on the console's speed: it only ends the wait for an element that never appears. */
const ELEMENT_TIMEOUT_MS = Number(process.env['OPENLAKE_CONSOLE_TIMEOUT_MS'] ?? 60_000);

/** The options of every test: `test(name, needsChromium, ...)`. */
export const needsChromium = { skip: !existsSync(CHROMIUM) && "Debian's chromium is not installed" };

export type Keys = { readonly accessKeyId: string; readonly secretAccessKey: string };
export type Statement = { readonly Effect?: string; readonly Action: unknown; readonly Resource: unknown; readonly Condition?: unknown };

/** A page in a browser profile of its own. Disposing of it fails if the browser logged an error, or opened an alert. */
export type Tab = AsyncDisposable & {
  readonly page: Page;
  /** Tolerates logged errors whose text or URL matches, such as a request to a killed node. */
  readonly expectErrors: (pattern: RegExp) => void;
};

export type ConsoleRig = AsyncDisposable & {
  readonly cluster: TestCluster;
  /** The console's origin. */
  readonly url: string;
  readonly rootKeys: Keys;
  /** Clients of the root user. */
  readonly s3: S3Client;
  readonly iam: IAMClient;
  readonly s3As: (keys: Keys) => S3Client;
  /** An IAM user with one inline policy, whose statements allow by default. */
  readonly createUser: (name: string, statements: readonly Statement[]) => Promise<Keys>;
  /** Opens a path without signing in. */
  readonly open: (path?: string, options?: BrowserContextOptions) => Promise<Tab>;
  /** Opens a path and signs in, by default as root. */
  readonly signIn: (path?: string, keys?: Keys, options?: BrowserContextOptions) => Promise<Tab>;
};

/** `address`: what `lake.test` and its subdomains resolve to. */
async function launchChromium(address: string): Promise<Browser> {
  // No other name resolves, so the browser cannot reach anything but addresses that a test gives it.
  const args = [
    `--host-resolver-rules=MAP lake.test ${address}, MAP *.lake.test ${address}, MAP * ~NOTFOUND, EXCLUDE 127.*, EXCLUDE localhost`,
    '--no-proxy-server',
    '--disable-gpu',
  ];
  return await chromium.launch({ executablePath: CHROMIUM, args });
}

export async function openTab(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<Tab> {
  const context = await browser.newContext({
    viewport: { width: 1440, height: 900 },
    reducedMotion: 'reduce',
    locale: 'en-US',
    ...options,
  });
  context.setDefaultTimeout(ELEMENT_TIMEOUT_MS);
  const [errors, expected]: [string[], RegExp[]] = [[], []];
  context.on('console', (message) => message.type() === 'error' && errors.push(`${message.text()} at ${message.location().url}`));
  context.on('weberror', (error) => errors.push(String(error.error().stack)));
  context.on('dialog', (dialog) => {
    if (dialog.type() !== 'beforeunload') errors.push(`a script opened a dialog: ${dialog.message()}`);
    void dialog.accept();
  });
  const page = await context.newPage();
  await page.goto(url);
  const close = async (): Promise<void> => {
    const unexpected = errors.filter((error) => !expected.some((pattern) => pattern.test(error)));
    await context.close();
    // If the test has failed too, its report shows neither error.
    if (unexpected.length > 0) console.error(unexpected.join('\n'));
    assert.deepEqual(unexpected, [], "errors in the browser's log");
  };
  return { page, expectErrors: (pattern) => void expected.push(pattern), [Symbol.asyncDispose]: close };
}

export const button = (within: Page | Locator, name: string): Locator => within.getByRole('button', { name, exact: true });

export async function submitKeys(page: Page, { accessKeyId, secretAccessKey }: Keys): Promise<void> {
  await page.getByLabel('Access key', { exact: true }).fill(accessKeyId);
  await page.getByLabel('Secret key', { exact: true }).fill(secretAccessKey);
  await page.getByRole('button', { name: 'Sign in', exact: true }).click();
}

/** `dataFolder`: a prepared data directory, which is removed with the cluster. */
export async function startConsole(resource?: string, dataFolder?: string): Promise<ConsoleRig> {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await (dataFolder === undefined ? startCluster(resource) : startClusterIn(dataFolder, resource)));
  await cluster.waitHealthy();
  const { OPENLAKE_CONSOLE_URL: url, AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID = '', AWS_SECRET_ACCESS_KEY = '' } = cluster.env;
  assert.ok(url !== undefined && endpoint !== undefined, 'the cluster exports no console');
  const browser = stack.adopt(await launchChromium(new URL(url).hostname), (launched) => launched.close());
  const rootKeys = { accessKeyId: AWS_ACCESS_KEY_ID, secretAccessKey: AWS_SECRET_ACCESS_KEY };
  const caFile = cluster.env['AWS_CA_BUNDLE'];
  const client = {
    endpoint,
    region: 'us-east-1',
    requestHandler: caFile === undefined ? {} : { httpsAgent: { ca: readFileSync(caFile) } },
  };
  const s3As = (keys: Keys) => new S3Client({ ...client, credentials: { ...keys }, forcePathStyle: true });
  const iam = new IAMClient({ ...client, credentials: { ...rootKeys } });
  const open: ConsoleRig['open'] = (path = '/', options) => openTab(browser, new URL(path, url).href, options);
  const owned = stack.move();
  return {
    cluster,
    url: new URL(url).origin,
    rootKeys,
    s3: s3As(rootKeys),
    iam,
    s3As,
    createUser: async (UserName, statements) => {
      await iam.send(new CreateUserCommand({ UserName }));
      const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement: statements.map((one) => ({ Effect: 'Allow', ...one })) });
      if (statements.length > 0) await iam.send(new PutUserPolicyCommand({ UserName, PolicyName: 'access', PolicyDocument }));
      const { AccessKey: key } = await iam.send(new CreateAccessKeyCommand({ UserName }));
      return { accessKeyId: key?.AccessKeyId ?? '', secretAccessKey: key?.SecretAccessKey ?? '' };
    },
    open,
    signIn: async (path, keys = rootKeys, options) => {
      const tab = await open(path, options);
      await submitKeys(tab.page, keys);
      await tab.page.getByRole('button', { name: 'Sign out', includeHidden: true }).waitFor({ state: 'attached' });
      return tab;
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** One cluster for all tests of a file: `const rig = sharedConsole()`, and then `rig().signIn()` in each. */
export function sharedConsole(): () => ConsoleRig {
  let rig: ConsoleRig | undefined;
  before(async () => {
    if (needsChromium.skip === false) rig = await startConsole();
  });
  after(() => rig?.[Symbol.asyncDispose]());
  return () => rig ?? assert.fail('the cluster did not start');
}

/** Fails if axe finds a serious or critical violation. */
export async function assertAccessible(page: Page): Promise<void> {
  // Text that is still fading in has too little contrast.
  await eventually(() => page.evaluate<boolean>('document.getAnimations().every((one) => one.effect.getTiming().iterations === Infinity)'));
  const { violations } = await new AxeBuilder({ page }).setLegacyMode().analyze();
  const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
  const texts = serious.flatMap(({ id, nodes }) =>
    nodes.slice(0, 3).map(({ html, failureSummary }) => `${id}: ${html}: ${failureSummary}`),
  );
  assert.deepEqual(texts, []);
}
