/** A cluster from `openlake up` whose remotes lead through a faulty proxy, and the links that tests make in it with `openlake remote`. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, suite } from 'node:test';
import { parse } from 'yaml';
import { parseResponse } from '../../node/client/aws-client.ts';
import { readSource, root } from '../architecture/sources.ts';
import { type Finished, openlake, runProgram, startCluster, type TestCluster } from '../cluster/cluster.ts';
import { type RawClient, rawClient } from '../cluster/signed-request.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { WAIT_TIMEOUT_MS, waitForValue } from '../support/wait.ts';
import { Bucket, type Objects } from './bucket.ts';
import { type Fault, type FaultyProxy, type Request, type Selector, startProxy } from './faulty-proxy.ts';
import type { Environment, RemoteStore } from './remotes.ts';

/** The timeout of the remote `hasty`, for tests that wait for it to pass. `origin` has the default. */
export const HASTY_TIMEOUT_SECONDS = 3;
/** The prefix of every link at its remote. */
export const PREFIX = 'team/';
/** The program that `openlake remote` runs. Starting it directly takes a sixth of the CPU time. */
const REMOTE_COMMAND = join(root, 'node/cli/remote.ts');

/** Runs tests that share a cluster concurrently, because they mostly wait. Unlike `suite`, it resolves only when they have ended. */
export function sideBySide(name: string, define: () => void): Promise<void> {
  return new Promise((resolve) => {
    void suite(name, { concurrency: 6, timeout: 2 * WAIT_TIMEOUT_MS }, () => {
      after(() => resolve());
      define();
    });
  });
}

type Declared = { readonly remotes: readonly object[]; readonly secrets: readonly object[] };

export function secret(name: string, stringData: object): object {
  return { apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData };
}

export function keysOf({ AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY }: Environment): object {
  return { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY };
}

export function remoteAt(name: string, endpoint: string, more: object = {}): object {
  return { name, provider: 'Other', endpoint, region: 'us-east-1', credentials: { secretRef: { name: 'origin' } }, ...more };
}

/** Writes the minimal cluster with these remotes, and returns the file's path. */
export function writeResource(folder: string, { remotes, secrets }: Declared): string {
  const minimal = parse(readSource('crds/examples/minimal.yaml')) as { readonly spec: object };
  const documents = [{ ...minimal, spec: { ...minimal.spec, service: { bucketMetrics: true }, remotes } }, ...secrets];
  const file = join(folder, 'cluster.yaml');
  writeFileSync(file, documents.map((document) => JSON.stringify(document)).join('\n---\n'));
  return file;
}

export async function clientsOf(cluster: TestCluster, stack: AsyncDisposableStack): Promise<readonly RawClient[]> {
  const { nodes } = await cluster.waitHealthy();
  return nodes.map(({ endpoints }) => stack.use(rawClient({ ...cluster.env, AWS_ENDPOINT_URL: endpoints.s3 })));
}

export type LinkedCluster = AsyncDisposable & {
  readonly cluster: TestCluster;
  /** The folder of the resource's file. */
  readonly folder: string;
  readonly proxy: FaultyProxy;
  /** One for each node. */
  readonly clients: readonly RawClient[];
  /** Reaches the remote without faults, and is not recorded. */
  readonly remoteClient: RawClient;
  /** Replaces the remotes other than `origin` and `hasty`. The nodes apply them a moment later. */
  readonly redeclare: (remotes: readonly object[]) => Promise<void>;
};

type Further = Partial<Declared>;

/** Declares the remotes `origin` and `hasty`, whose keys are in the Secret `origin`. */
export async function startLinkedCluster(
  store: RemoteStore,
  further: Further | ((proxyEndpoint: string) => Further) = {},
): Promise<LinkedCluster> {
  await using stack = new AsyncDisposableStack();
  const { AWS_ENDPOINT_URL: target = '', AWS_CA_BUNDLE: bundle } = store.env;
  const ca = bundle === undefined ? undefined : readFileSync(bundle, 'utf8');
  const proxy = stack.use(await startProxy(target, ca));
  const more = typeof further === 'function' ? further(proxy.endpoint) : further;
  // The tests' client has no TLS.
  const plain = ca === undefined ? target : stack.use(await startProxy(target, ca)).endpoint;
  const remoteClient = stack.use(rawClient({ ...store.env, AWS_ENDPOINT_URL: plain }));
  const folder = stack.use(temporaryFolder()).path;
  const own = [remoteAt('origin', proxy.endpoint), remoteAt('hasty', proxy.endpoint, { timeoutSeconds: HASTY_TIMEOUT_SECONDS })];
  const secrets = [secret('origin', keysOf(store.env)), ...(more.secrets ?? [])];
  const declare = (remotes: readonly object[]): string => writeResource(folder, { remotes: [...own, ...remotes], secrets });
  const cluster = stack.use(await startCluster(declare(more.remotes ?? [])));
  const redeclare = async (remotes: readonly object[]): Promise<void> => {
    const { code, stdout, stderr } = await openlake(['up', '--detach', '--file', declare(remotes), '--data', cluster.dataFolder]);
    assert.equal(code, 0, stdout + stderr);
  };
  const clients = await clientsOf(cluster, stack);
  const kept = stack.move();
  return { cluster, folder, proxy, clients, remoteClient, redeclare, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

export const isRead: Selector = ({ method, key }) => method === 'GET' && key !== '';
export const isListing: Selector = ({ method, key }) => method === 'GET' && key === '';
export const isUpload: Selector = ({ method }) => method === 'PUT';
export const isAny: Selector = () => true;

/** A local bucket and a remote one, which belong to one test. */
export class Pair {
  readonly local: Bucket;
  readonly remote: Bucket;
  readonly #linked: LinkedCluster;

  private constructor(linked: LinkedCluster, name: string, remoteName = `${name}-remote`) {
    this.#linked = linked;
    this.local = new Bucket(linked.clients, name);
    this.remote = new Bucket([linked.remoteClient], remoteName, PREFIX);
  }

  /** Creates the remote bucket with these objects. */
  static async create(linked: LinkedCluster, name: string, objects: Objects = {}): Promise<Pair> {
    const pair = new Pair(linked, name);
    await pair.remote.must('PUT', '');
    await pair.remote.put(objects);
    return pair;
  }

  /** Another local bucket with the same remote one. */
  withLocal(name: string): Pair {
    return new Pair(this.#linked, name, this.remote.name);
  }

  /** `openlake remote VERB BUCKET`. A first word that begins with a slash is a prefix. */
  attempt(verb: string, ...words: readonly string[]): Promise<Finished> {
    const [prefix, rest] = words[0]?.startsWith('/') ? [words[0], words.slice(1)] : ['', words];
    return runProgram(process.execPath, {
      args: [REMOTE_COMMAND, verb, `${this.local.name}${prefix}`, ...rest],
      env: this.#linked.cluster.env,
    });
  }

  async run(verb: string, ...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(verb, ...words);
    assert.equal(code, 0, `openlake remote ${verb} ${this.local.name}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Returns the message of a command that must fail. */
  async refused(verb: string, ...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(verb, ...words);
    assert.equal(code, 1, `openlake remote ${verb} ${this.local.name}: ${stdout}${stderr}`);
    return stderr;
  }

  /** The options of `link`. */
  target(mode: string, remote = 'origin'): readonly string[] {
    return ['--to', `${remote}/${this.remote.name}/${PREFIX}`, '--mode', mode];
  }

  async link(mode: string, ...options: readonly string[]): Promise<void> {
    await this.run('link', ...this.target(mode), ...options);
  }

  /** The elements of the link's status, by name. Polls use the S3 API, because a process for each would occupy a CPU. */
  async status(): Promise<Readonly<Record<string, string>>> {
    const [status] = parseResponse((await this.local.must('GET', '', { query: 'remote' })).body.toString()).find('Status');
    return Object.fromEntries(status?.children.map((child) => [child.name, child.texts('Key')[0] ?? child.ownText()]) ?? []);
  }

  waitForStatus(wanted: Readonly<Record<string, string>>): ReturnType<Pair['status']> {
    const matches = (status: typeof wanted): boolean => Object.entries(wanted).every(([name, value]) => status[name] === value);
    return waitForValue(`${this.local.name} to have ${JSON.stringify(wanted)}`, () => this.status(), matches);
  }

  /** A fault for this link's requests. */
  inject(selects: Selector, fault: Fault): Disposable {
    return this.#linked.proxy.inject((request) => request.bucket === this.remote.name && selects(request), fault);
  }

  requests(selects: Selector = isAny, list: 'arrived' | 'succeeded' = 'arrived'): readonly Request[] {
    return this.#linked.proxy[list].filter((request) => request.bucket === this.remote.name && selects(request));
  }

  /** The bytes that the remote sends during some work, in the bodies of its responses to the selected requests. */
  async downloadedDuring(work: () => Promise<unknown>, selects: Selector = isAny): Promise<number> {
    const total = (): number => this.#linked.proxy.downloadedBytes((request) => request.bucket === this.remote.name && selects(request));
    const before = total();
    await work();
    return total() - before;
  }

  /** Which of these objects the nodes fetch while they are read and verified. The leader retries faulty keys at any time. */
  async fetchedFor(objects: Objects): Promise<readonly string[]> {
    const before = this.requests(isRead).length;
    await this.local.assertServes(objects);
    const fetches = this.requests(isRead).slice(before);
    return [...new Set(fetches.map(({ key }) => key.slice(PREFIX.length)))].filter((key) => key in objects).toSorted();
  }
}
