/**
 * The running data plane: start, serve, drain, stop.
 *
 * The data plane calls `wake` when it has events, and one `take` fetches all of them: requests, completions and notices.
 * A heartbeat signals to the data plane that this thread is responsive.
 */

import { messageOf } from '../text/message-of.ts';
import type { FolderConfig } from './addon.ts';
import {
  type AdminRequest,
  type EngineConfig,
  type EngineStatus,
  type LiveConfig,
  loadAddon,
  type NativeEngine,
  type NativeMemory,
  type Notice,
  type RawBatch,
  type RawLoad,
  type RawRateDemand,
  type RawRateShare,
  type StorageNetworkConfig,
} from './addon.ts';
import { Calls } from './calls.ts';
import { every } from './clock.ts';
import { nativePrimitives, type Primitives } from './primitives.ts';
import { type ControlReply, dispatchMessages, type Handlers } from './requests.ts';

/** The data plane considers the control plane stalled after one second without a beat, and unresponsive after two. */
const HEARTBEAT_MS = 250;
const TRIM_MEMORY_MS = 1000;

export type EngineOptions = {
  readonly config: EngineConfig | FolderConfig;
  /** See node/main/node-tables.ts. */
  readonly tables: object;
  /** Answer the data plane's messages; called once the S3 port is open. */
  readonly handlers: (primitives: Primitives) => Handlers;
  readonly onNotice: (notice: Notice) => void;
  readonly onFault: (requestId: string, error: unknown) => void;
};

/** Starts the data plane; resolves once all cores serve, with the S3 port still closed to clients. */
export async function startEngine(options: EngineOptions): Promise<Engine> {
  const parts: { native?: NativeEngine; engine?: Engine } = {};
  const calls = new Calls((id, ageMs) => parts.native?.announceClientCall(id, ageMs));
  const start = calls.run((id) => {
    const { config } = options;
    const tables = JSON.stringify(options.tables);
    // The first wake comes after this function has returned: it is an event of its own.
    const wake = (): void => parts.engine?.take();
    parts.native =
      'folder' in config ? loadAddon().serveFolder(id, config, tables, wake) : loadAddon().startEngine(id, config, tables, wake);
  });
  if (parts.native !== undefined) parts.engine = new Engine(parts.native, calls, options);
  try {
    await start;
  } catch (error) {
    parts.engine?.release('The engine did not start');
    throw error;
  }
  if (parts.engine === undefined) throw new Error('The data plane started without a handle');
  return parts.engine;
}

export class Engine implements AsyncDisposable {
  readonly primitives: Primitives;
  #native: NativeEngine | undefined;
  readonly #calls: Calls;
  readonly #handlers: Handlers;
  readonly #options: EngineOptions;
  readonly #timers: readonly Disposable[];

  /** Use startEngine. */
  constructor(native: NativeEngine, calls: Calls, options: EngineOptions) {
    this.#native = native;
    this.#calls = calls;
    this.#options = options;
    this.primitives = nativePrimitives(native, calls);
    this.#handlers = options.handlers(this.primitives);
    this.#timers = [every(HEARTBEAT_MS, () => this.#native?.heartbeat()), every(TRIM_MEMORY_MS, () => this.#native?.trimMemory())];
  }

  /** Registers the drives with the cluster, loads the bucket table, and waits for the node's own drives to serve. */
  async join(): Promise<void> {
    await this.#calls.run((id) => this.#alive().join(id));
    await this.#calls.run((id) => this.#alive().waitForDrives(id));
  }

  /** How far `join` has come, and what it waits for. */
  joinStatus(): string {
    return this.#native?.joinStatus() ?? 'stopped';
  }

  /** From now on the S3 port serves clients. */
  open(): void {
    this.#alive().open();
  }

  /** Applies new settings, secrets, certificates and addresses atomically, or throws. In-flight requests keep the old ones. */
  reload(tables: object, config: LiveConfig): void {
    this.#alive().reload(JSON.stringify(tables), config);
  }

  /** Opens and closes listeners, and moves peer connections without losing requests. Rejects if a listener cannot be opened. */
  async setStorageNetwork(config: StorageNetworkConfig): Promise<void> {
    await this.#calls.run((id) => this.#alive().setStorageNetwork(id, config));
  }

  /** Writes the request to the access log. */
  logAdminRequest(request: AdminRequest): void {
    this.#native?.logAdminRequest(request);
  }

  /** Marks the node not ready. It continues to serve, but closes each connection after its response, so that clients move elsewhere. */
  leave(): void {
    this.#native?.leave();
  }

  /** Lets the drives that are rolled back serve what they have. */
  acceptRollbacks(): void {
    this.#alive().acceptRollbacks();
  }

  /** Closes the S3 port; resolves when every connection is done. Clients have up to `graceMs` to close theirs. */
  async drain(graceMs = 0): Promise<void> {
    await this.#calls.run((id) => this.#alive().drain(id, graceMs));
  }

  /** State and counters of all cores. */
  async status(): Promise<EngineStatus> {
    const end = await this.#calls.run((id) => this.#alive().status(id));
    if (end.status === undefined) throw new Error('The data plane ended a call without its status');
    return end.status;
  }

  /** What each user and bucket has done since the last call. */
  takeLoad(): readonly RawLoad[] {
    return this.#native?.takeLoad() ?? [];
  }

  /** The use of each rate limit since the last call. */
  takeRateDemands(): readonly RawRateDemand[] {
    return this.#native?.takeRateDemands() ?? [];
  }

  /** Replaces this node's shares of all rate limits. Those that are not listed get the fraction `idleShare`. */
  setRateShares(idleShare: number, shares: readonly RawRateShare[]): void {
    this.#native?.setRateShares(idleShare, shares);
  }

  /** The bytes of the layout record on an open drive; undefined if it has none. */
  async readLayout(drive: number): Promise<Uint8Array | undefined> {
    return (await this.#calls.run((id) => this.#alive().readLayout(id, drive))).layout;
  }

  /** Replaces the layout record on an open drive. Calls for one drive must not overlap. */
  async writeLayout(drive: number, record: Buffer): Promise<void> {
    await this.#calls.run((id) => this.#alive().writeLayout(id, drive, record));
  }

  /** Measures the resident memory of the process. Linux only. */
  memory(): NativeMemory | undefined {
    return this.#native?.memory() ?? undefined;
  }

  /** Closes links and drives and ends all cores. The engine cannot be used afterwards. */
  async stop(): Promise<void> {
    if (this.#native === undefined) return;
    await this.#calls.run((id) => this.#alive().stop(id));
    this.release('The engine has stopped');
  }

  #alive(): NativeEngine {
    if (this.#native === undefined) throw new Error('The engine has stopped');
    return this.#native;
  }

  /** As stop. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /** Releases the handle; in-flight calls are rejected with the reason. */
  release(reason: string): void {
    for (const timer of this.#timers) timer[Symbol.dispose]();
    this.#native?.release();
    this.#native = undefined;
    this.#calls.abandon(reason);
  }

  /** Fetches and dispatches all events of the data plane. */
  take(): void {
    if (this.#native === undefined) return;
    let batch: RawBatch;
    try {
      batch = this.#native.take();
    } catch (error) {
      // The batch is lost, so its calls and requests would never complete. Only a restart recovers from that.
      const reason = messageOf(error);
      this.#options.onNotice({ kind: 'Fatal', message: `The control plane lost events of the data plane: ${reason}` });
      return;
    }
    this.#calls.settle(batch.completions);
    for (const notice of batch.notices) this.#options.onNotice(notice);
    dispatchMessages(batch.messages, {
      handlers: this.#handlers,
      reply: (id, reply) => this.#reply(id, reply),
      isCallAwaited: (call) => this.#calls.isAwaited(call),
      isReplyAwaited: async (id) => (await this.#calls.run((call) => this.#alive().isReplyAwaited(call, id))).flag === true,
      onFault: this.#options.onFault,
    });
  }

  #reply(id: number, reply: ControlReply): void {
    this.#native?.reply(id, reply.status, Object.entries(reply.headers).flat(), Buffer.from(reply.body), reply.operation ?? '');
  }
}
