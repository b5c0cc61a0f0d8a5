/** The rounds of the table `linked`, and the remote that they need: one OpenLake node with four drives, on the client's CPU. */
import { mkdtempDisposableSync } from 'node:fs';
import { join } from 'node:path';
import { s3Access, sendS3 } from '../../node/cli/s3-request.ts';
import { type AwsRequest, parseResponse } from '../../node/client/aws-client.ts';
import { type LinkOperation, requireLink, runOperation, type Send } from '../../node/client/link-requests.ts';
import type { RemoteConfig } from '../../node/config/remotes.ts';
import type { XmlElement } from '../../node/xml/reader.ts';
import { s5cmdPath } from '../provision/bench-peer.mjs';
import { type Relay, startRelay } from './delay-relay.ts';
import { FLUSHED_KEYS, type LinkedWork, type RemoteName, ROUND_TRIP_MS } from './linked-workloads.ts';
import { MIB, wordsOf } from './loads.ts';
import { type Figures, fill, measure, measureClient, OVERRUN_SECONDS, runClient, type Store, settle } from './measure.ts';
import { cancellation, pause, waitForStart } from './processes.ts';
import { CLIENT_PROCESSOR, pin, processorTimeUs, SERVER_PROCESSOR } from './processor-time.ts';
import { type RunningStore, startOpenLake } from './stores.ts';
import { FOUR_NODES, type Workload } from './workloads.ts';

type Transfer = Extract<LinkedWork, { readonly tool: string }>;
type Link = { readonly remote: RemoteName; readonly bucket: string; readonly mode: string };

/** What a link uses too: 256 requests, and parts of 16 MiB. */
const S5CMD_OPTIONS = ['--numworkers', '256', '--log', 'error', 'cp', '--concurrency', '8', '--part-size', '16'];

/** More than the eight failed keys after which a link only probes its remote. */
const OUTAGE_KEYS = 16;

function senderTo(store: Store): Send {
  return (request) => sendS3(s3Access(store.env, { endpoint: store.endpoints[0] }), request, cancellation.signal);
}

async function call(store: Store, request: AwsRequest): Promise<XmlElement> {
  return parseResponse((await senderTo(store)(request)).body);
}

/** As `openlake remote` does it, without the start of a process. Only `unlink` is forced. */
async function operate(store: Store, operation: LinkOperation['operation'], bucket: string): Promise<void> {
  const session = { send: senderTo(store), nowMs: () => performance.now(), sleep: pause, signal: cancellation.signal };
  await runOperation(session, { bucket, operation, isForced: operation === 'unlink' }, () => {});
}

async function assertHolds(store: Store, bucket: string, { objects }: Workload): Promise<void> {
  let [found, next] = [0, ''];
  do {
    const page = await call(store, { method: 'GET', path: `/${bucket}`, query: `list-type=2${next}` });
    found += page.texts('Key').length;
    const [token] = page.texts('NextContinuationToken');
    next = token === undefined ? '' : `&continuation-token=${encodeURIComponent(token)}`;
  } while (next !== '');
  if (found !== objects) throw new Error(`${bucket} has ${found} of ${objects} objects`);
}

/** Until a link has detected an outage, it reads and hashes objects to upload them. The rows "with its upload" measure that work. */
async function waitForOutage(store: Store, bucket: string): Promise<void> {
  const keys = Array.from({ length: OUTAGE_KEYS }, (_, index) => `outage/${index}`);
  await Promise.all(keys.map((key) => call(store, { method: 'PUT', path: `/${bucket}/${key}`, body: 'pending' })));
  await waitForStart(`The outage of ${bucket}`, async () => (await requireLink(senderTo(store), bucket)).status.state === 'Unavailable');
  await settle(store, 5000);
}

/** Times work whose amount is known. It has no latencies. */
function timed(store: Store, workload: Workload, work: () => Promise<number>): Promise<Figures> {
  return measureClient(store, workload, async () => {
    const startedMs = performance.now();
    const units = await work();
    return { units, perSecond: (units * 1000) / (performance.now() - startedMs), p50Us: Number.NaN, p99Us: Number.NaN };
  });
}

export class LinkedRounds implements AsyncDisposable {
  readonly #stack: AsyncDisposableStack;
  readonly #remote: Store;
  readonly #relays: { readonly far: Relay; readonly gone: Relay };
  /** The buckets that several rounds use. */
  readonly #prepared = new Map<string, Promise<string>>();
  #buckets = 0;

  private constructor(stack: AsyncDisposableStack, remote: Store, relays: { readonly far: Relay; readonly gone: Relay }) {
    this.#stack = stack;
    this.#remote = remote;
    this.#relays = relays;
  }

  static async start(folder: string): Promise<LinkedRounds> {
    await using stack = new AsyncDisposableStack();
    const remote = stack.use(await startOpenLake(folder, { ...FOUR_NODES, nodes: 1, drivesPerNode: 4 }));
    for (const pid of remote.pids) pin(pid, CLIENT_PROCESSOR);
    const [endpoint = ''] = remote.endpoints;
    const relays = { far: stack.use(await startRelay(endpoint, ROUND_TRIP_MS)), gone: stack.use(await startRelay(endpoint, 0)) };
    return new LinkedRounds(stack.move(), remote, relays);
  }

  /** For the configuration of the measured nodes. */
  get remotes(): RemoteConfig[] {
    const { AWS_ACCESS_KEY_ID: access_key = '', AWS_SECRET_ACCESS_KEY: secret_key = '' } = this.#remote.env;
    return (['near', 'far', 'gone'] as const).map((name) => ({ name, endpoint: this.#endpointOf(name), access_key, secret_key }));
  }

  async round(store: RunningStore, workload: Workload, work: LinkedWork, seconds: number): Promise<Figures> {
    await Promise.all([settle(store, 5000), settle(this.#remote, 5000)]);
    if (work.kind === 'flushes') return await this.#flushes(store, workload, seconds);
    if (work.kind !== 'requests') return await this.#transfer(store, workload, work);
    if (workload.operation === 'put') return await this.#writes(store, workload, work.remote, seconds);
    const bucket = await this.#once(`${workload.prefix} ${work.remote}`, async () => {
      if (work.remote === undefined) return await this.#filled(store, workload);
      return await this.#warmed(store, { remote: work.remote, bucket: await this.#filled(this.#remote, workload), mode: 'ReadOnly' });
    });
    return await measure(store, { ...workload, words: [...workload.words, '--bucket', bucket] }, seconds);
  }

  /** Each round has a new bucket, and unlinks it, so that no baseline is charged with a link's backlog. */
  async #writes(store: Store, workload: Workload, remote: RemoteName | undefined, seconds: number): Promise<Figures> {
    const bucket = await this.#create(store);
    const load = { ...workload, words: [...workload.words, '--bucket', bucket] };
    if (remote === undefined) return await measure(store, load, seconds);
    await this.#link(store, bucket, { remote, bucket: await this.#create(this.#remote), mode: 'WriteBack' });
    await operate(store, 'sync', bucket);
    await using stack = new AsyncDisposableStack();
    if (remote === 'gone') {
      this.#relays.gone.close();
      stack.defer(this.#relays.gone.listen);
    }
    stack.defer(() => operate(store, 'unlink', bucket));
    if (remote === 'gone') await waitForOutage(store, bucket);
    const beforeUs = processorTimeUs(store.pids);
    const figures = await measure(store, load, seconds);
    if (workload.count === undefined) return figures;
    await operate(store, 'flush', bucket);
    return {
      ...figures,
      processorUs: (processorTimeUs(store.pids) - beforeUs) / (workload.count * workload.unitsEach),
      busyUs: Number.NaN,
    };
  }

  /** The time of a link includes its creation and its listing, as that of s5cmd includes its start and its listing. */
  async #transfer(store: Store, workload: Workload, { kind, remote, tool }: Transfer): Promise<Figures> {
    const [from, to] = kind === 'upload' ? [store, this.#remote] : [this.#remote, store];
    const source = await this.#once(`${kind} ${workload.prefix}`, () => this.#filled(from, workload));
    const target = await this.#create(to);
    const local = kind === 'upload' ? source : target;
    using files = mkdtempDisposableSync('/dev/shm/openlake-bench-');
    const figures = await timed(store, workload, async () => {
      if (tool === 's5cmd') {
        // s5cmd has one endpoint for each run, so its maintainers advise a copy through files.
        await this.#s5cmd(from, remote, [`s3://${source}/${workload.prefix}*`, join(files.path, '/')]);
        await this.#s5cmd(to, remote, [join(files.path, '/'), `s3://${target}/${workload.prefix}`]);
      } else {
        const link = kind === 'upload' ? { bucket: target, mode: 'Backup' } : { bucket: source, mode: 'ReadOnly' };
        await this.#link(store, local, { remote, ...link });
        await operate(store, kind === 'upload' ? 'flush' : 'warm', local);
      }
      return workload.objects * workload.unitsEach;
    });
    // A forced unlink drops the stubs, so the listing shows what was fetched.
    if (tool === 'link') await operate(store, 'unlink', local);
    await assertHolds(to, target, workload);
    return figures;
  }

  async #flushes(store: Store, workload: Workload, seconds: number): Promise<Figures> {
    const { prefix, objects } = workload;
    const bucket = await this.#once(workload.work, async () => {
      const filled = await this.#filled(store, workload);
      await this.#link(store, filled, { remote: 'near', bucket: await this.#create(this.#remote), mode: 'Backup' });
      await operate(store, 'flush', filled);
      await settle(store, 5000);
      return filled;
    });
    // Spread over the whole bucket, and named as `openlake bench` names them.
    const keys = Array.from({ length: FLUSHED_KEYS }, (_, index) => String(Math.floor((index * objects) / FLUSHED_KEYS)).padStart(10, '0'));
    const overwrite = async (): Promise<void> => {
      await Promise.all(keys.map((key) => call(store, { method: 'PUT', path: `/${bucket}/${prefix}${key}`, body: 'new' })));
      await operate(store, 'flush', bucket);
    };
    // The first round after the bucket's upload still visits the keys that were pending then.
    await overwrite();
    return await timed(store, workload, async () => {
      let flushed = 0;
      for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; flushed += keys.length) await overwrite();
      return flushed;
    });
  }

  /** It may use both CPUs, as a link does with its remote. */
  async #s5cmd(store: Store, remote: RemoteName, paths: readonly string[]): Promise<void> {
    const endpoint = store === this.#remote ? this.#endpointOf(remote) : (store.endpoints[0] ?? '');
    const unpinned = ['taskset', '-c', `${SERVER_PROCESSOR},${CLIENT_PROCESSOR}`];
    await runClient(store, [...unpinned, s5cmdPath, '--endpoint-url', endpoint, ...S5CMD_OPTIONS, ...paths], OVERRUN_SECONDS);
  }

  #endpointOf(remote: RemoteName): string {
    return remote === 'near' ? (this.#remote.endpoints[0] ?? '') : this.#relays[remote].endpoint;
  }

  #once(name: string, prepare: () => Promise<string>): Promise<string> {
    const bucket = this.#prepared.get(name) ?? prepare();
    this.#prepared.set(name, bucket);
    return bucket;
  }

  async #create(store: Store): Promise<string> {
    const bucket = `linked-${this.#buckets++}`;
    await call(store, { method: 'PUT', path: `/${bucket}` });
    return bucket;
  }

  async #filled(store: Store, workload: Workload): Promise<string> {
    const bucket = await this.#create(store);
    const concurrency = Math.min(workload.objects, workload.sizeBytes < MIB ? 64 : 8);
    await fill(store, ['prepare', '--keep', '--bucket', bucket, ...wordsOf({ ...workload, concurrency })], OVERRUN_SECONDS);
    return bucket;
  }

  async #warmed(store: Store, link: Link): Promise<string> {
    const bucket = await this.#create(store);
    await this.#link(store, bucket, link);
    await operate(store, 'warm', bucket);
    await settle(store, 5000);
    return bucket;
  }

  async #link(store: Store, local: string, { remote, bucket, mode }: Link): Promise<void> {
    const body = `<RemoteConfiguration><Remote>${remote}</Remote><Bucket>${bucket}</Bucket><Mode>${mode}</Mode></RemoteConfiguration>`;
    await call(store, { method: 'PUT', path: `/${local}`, query: 'remote', body });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}
