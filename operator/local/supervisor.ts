/** Supervises the cluster of a data directory: starts its pods, reports their events, and serves the control API until it is stopped. */
import { closeSync, existsSync, mkdirSync, openSync, readSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { isVoting } from '../../node/layout/health.ts';
import { messageOf } from '../../node/text/message-of.ts';
import { type AdminAccess, fetchSetHealth } from '../observe/admin-client.ts';
import { isBootstrapped, type SetHealth } from '../plan/health/sets.ts';
import { describePools } from '../plan/pools/states.ts';
import { acceptResource } from './apply-resource.ts';
import { makeBuckets } from './buckets.ts';
import { PoolChanges } from './change-pools.ts';
import { type ControlOrder, type ControlReply, serveControl } from './control.ts';
import { readAdminTls } from './directory/admin-tls.ts';
import type { ClusterPhase, LocalState } from './directory/local-state.ts';
import { alreadyRuns, takeLock } from './directory/lock.ts';
import type { DataPaths } from './directory/paths.ts';
import { writeState } from './directory/state-file.ts';
import { LocalError } from './local-error.ts';
import type { LocalPod } from './pods/pod.ts';
import { type PodEvent, SupervisedPod } from './pods/supervised-pod.ts';
import { readyText } from './ready-text.ts';
import { checkStart } from './start/check-start.ts';
import { type PreparedCluster, type PrepareOptions, prepareCluster } from './start/prepare-cluster.ts';
import { type Replacement, replaceMember } from './start/replace-member.ts';
import { conditionsOf } from './start/stopped-sets.ts';

export type RunOptions = PrepareOptions & {
  /** Created when the cluster is ready. */
  readonly buckets: Parameters<typeof makeBuckets>[0];
  /** Aborted to stop the cluster. */
  readonly stop: AbortSignal;
  readonly background: boolean;
  /** Called when the cluster is ready, after printing how to use it. */
  readonly onReady: () => void;
};

/** A node that exits this many times without ever becoming ready is not restarted. */
const MAX_EARLY_EXITS = 3;
/** Exit code of a node that rejects its configuration. Restarting it would not help. */
const REFUSED_CONFIGURATION = 2;
/** Startup stops waiting if no further node becomes ready for this long. */
const STARTUP_TIMEOUT_MS = 120_000;
/** A replacement waits this long for drives that have just started to compare themselves with their sets. */
const HEALING_WAIT_MS = 10_000;

/**
 * Runs the cluster in this process. Returns when it was stopped and all nodes have ended.
 *
 * Throws LocalError if the directory is in use or the cluster does not start. No process is left running then.
 */
export async function runCluster(paths: DataPaths, options: RunOptions): Promise<void> {
  // A start that is refused must not create the directory.
  if (!existsSync(paths.root)) await checkStart(paths, options);
  mkdirSync(paths.root, { recursive: true, mode: 0o700 });
  const lock = takeLock(paths);
  if ('heldBy' in lock) throw new LocalError(alreadyRuns(paths, lock.heldBy));
  try {
    const prepared = await prepareCluster(paths, lock.identity, options);
    await new Supervisor(paths, prepared, options).run();
  } finally {
    lock.release();
  }
}

class Supervisor {
  readonly #paths: DataPaths;
  readonly #prepared: PreparedCluster;
  readonly #options: RunOptions;
  readonly #poolChanges = new PoolChanges();
  readonly #tls: AdminAccess['tls'];
  #pods: readonly SupervisedPod[];
  /** How often each pod exited before it first became ready. */
  readonly #earlyExits = new Map<string, number>();
  readonly #everReady = new Set<string>();
  #state: LocalState;
  #lastProgressMs = Date.now();
  /** Why the last write of a file failed; empty if it succeeded. */
  #writeError = '';
  /** False if the configurations of the latest state could not be written. */
  #isConfigured = true;
  /** The latest order or change of pools. Each waits for the previous one, because it decides from the state and then stops nodes. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(paths: DataPaths, prepared: PreparedCluster, options: RunOptions) {
    this.#paths = paths;
    this.#prepared = prepared;
    this.#options = options;
    this.#state = prepared.state;
    this.#tls = readAdminTls(paths);
    this.#pods = prepared.pods.map((pod) => this.#supervise(pod));
  }

  #supervise(pod: LocalPod): SupervisedPod {
    const supervised: SupervisedPod = new SupervisedPod(pod, (event) => this.#onEvent(supervised, event));
    return supervised;
  }

  async run(): Promise<void> {
    const { reservation, secrets } = this.#prepared;
    for (const server of reservation.servers)
      serveControl(server, { token: secrets.adminToken, carryOut: (order) => this.#carryOut(order) });
    const startedMs = Date.now();
    try {
      for (const pod of this.#pods) pod.start();
      const outcome = await this.#waitUntilReady();
      if (outcome === 'ready') {
        this.#update({ phase: 'Ready', lastReady: undefined });
        const text = readyText({
          ...this.#prepared,
          state: this.#state,
          paths: this.#paths,
          background: this.#options.background,
          tookMs: Date.now() - startedMs,
        });
        this.#options.print(text);
        const nodes = this.#state.members.map(({ address }) => address);
        const port = this.#prepared.cluster.spec.network.s3Port + (reservation.placements[0]?.portOffset ?? 0);
        await makeBuckets(this.#options.buckets, { ...this.#options, ...this.#prepared, nodes, port, tls: this.#tls });
        this.#options.onReady();
      }
      await this.#untilStopped();
    } catch (error) {
      await this.#stopAll('Failed');
      throw error;
    }
    await this.#stopAll('Stopped');
  }

  /** Throws LocalError if a new cluster does not start. One that holds data continues with the nodes that are ready. */
  async #waitUntilReady(): Promise<'ready' | 'stopped'> {
    let reportedMs = Date.now();
    while (!this.#options.stop.aborted) {
      const waiting = this.#pods.filter((pod) => !pod.state.ready && !pod.state.stoppedOnPurpose);
      if (waiting.length === 0) return 'ready';
      const givenUp = waiting.filter((pod) => (this.#earlyExits.get(pod.pod.name) ?? 0) >= MAX_EARLY_EXITS);
      if (givenUp.length > 0 && (!this.#state.bootstrapped || givenUp.length === this.#pods.length)) {
        throw new LocalError(
          `Cannot start: ${givenUp.map((pod) => `node ${pod.pod.name} exited before it was ready, its log is ${pod.pod.logFile}`).join('; ')}`,
        );
      }
      if (givenUp.length === waiting.length) {
        this.#options.print(`continuing without ${givenUp.map((pod) => pod.pod.name).join(', ')}; restarts continue in the background`);
        return 'ready';
      }
      const details = waiting.map((pod) => `${pod.pod.name} (${pod.detail || pod.state.phase})`).join(', ');
      if (Date.now() - this.#lastProgressMs > STARTUP_TIMEOUT_MS) {
        if (!this.#state.bootstrapped) throw new LocalError(`Cannot start: not ready after ${STARTUP_TIMEOUT_MS / 1000} s: ${details}`);
        this.#options.print(`continuing, although not ready: ${details}`);
        return 'ready';
      }
      if (Date.now() - reportedMs > 10_000) {
        reportedMs = Date.now();
        this.#options.print(`waiting for ${details}`);
      }
      await this.#pause(50);
    }
    return 'stopped';
  }

  /** Waits for the stop signal, and meanwhile for the moment when every erasure set is healthy for the first time, or after a replacement. Also changes pools. */
  async #untilStopped(): Promise<void> {
    while (!this.#options.stop.aborted) {
      const { layout, members, bootstrapped } = this.#state;
      const isPending = members.some(({ backfillPending }) => backfillPending === true);
      const isWaiting = layout !== undefined && (!bootstrapped || isPending);
      const sets = isWaiting ? await this.#fetchSets() : [];
      const isBackfilled = sets.every((set) => set.healing === '' && set.agreeing.length === members.length);
      if (isWaiting && !bootstrapped && isBootstrapped(bootstrapped, sets)) {
        this.#update({ bootstrapped: true });
        this.#write(() => void this.#prepared.reconfigure(this.#state));
      } else if (isWaiting && isPending && isBackfilled && members === this.#state.members) {
        this.#update({ members: members.map(({ backfillPending: _backfillPending, ...member }) => member) });
        const isLossy = sets.some(({ unrecoverable }) => unrecoverable > 0);
        this.#options.print(`the drives of the new nodes are backfilled${isLossy ? ', but some objects are unrecoverable' : ''}`);
      } else if (this.#writeError !== '') this.#update({});
      if (bootstrapped) await this.#inTurn(() => this.#changePools(this.#access()));
      await this.#pause(500);
    }
  }

  #access(): AdminAccess {
    const { cluster, secrets } = this.#prepared;
    const { portOffsets } = this.#state;
    return {
      adminPort: cluster.spec.network.adminPort,
      token: secrets.adminToken,
      timeoutMs: 2_000,
      nowMs: Date.now,
      tls: this.#tls,
      portOffsets,
    };
  }

  async #fetchSets(): Promise<SetHealth[]> {
    const { members, layout } = this.#state;
    return layout === undefined ? [] : await fetchSetHealth({ members, layout }, this.#access());
  }

  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(change);
    this.#turn = result.catch(() => undefined);
    return result;
  }

  /** Takes the next step, if there is one. A step that fails is tried again, and the cluster runs on. */
  async #changePools(access: AdminAccess): Promise<void> {
    const cluster = this.#prepared.localized(this.#state.cluster);
    const { members: current, layout: recorded } = this.#state;
    if (recorded === undefined) return;
    const before = describePools(cluster.spec.pools, { members: current, layout: recorded });
    let holds: LocalState['holds'];
    try {
      if (!this.#isConfigured) this.#configure();
      const decision = await this.#poolChanges.decide(cluster, this.#state, access);
      if (decision?.hasChanged === true) {
        const { members, layout, portOffsets, warnings, pools } = decision;
        // First, so that they finish their requests, and their drives are closed once the state is Decommissioned.
        const leaving = this.#pods.filter(({ pod }) => members.every(({ nodeName }) => nodeName !== pod.name));
        await Promise.all(leaving.map((pod) => pod.stop('SIGTERM')));
        this.#switchTo({ ...this.#state, members, layout, portOffsets });
        for (const warning of warnings) this.#options.print(`warning: ${warning}`);
        const changed = pools.filter(({ state }, index) => state !== before[index]?.state);
        for (const { name, state } of changed) this.#options.print(`pool ${name} is ${state}`);
      }
      holds = decision && Object.fromEntries(decision.holds.map(({ pool, message }) => [pool, message]));
    } catch (error) {
      holds = Object.fromEntries(before.map(({ name }) => [name, messageOf(error)]));
    }
    if (!isDeepStrictEqual(holds, this.#state.holds)) this.#update({ holds });
  }

  /** Records a state, has the nodes reload their configurations, and starts the new ones. Nodes that it lacks must have stopped. */
  #switchTo(state: LocalState): void {
    // Before any node learns of it: the next start must not lower an epoch or an incarnation.
    writeState(this.#paths, state);
    this.#state = state;
    this.#pods = this.#pods.filter(({ pod }) => state.members.some(({ nodeName }) => nodeName === pod.name));
    this.#isConfigured = false;
    this.#configure();
  }

  #configure(): void {
    const pods = this.#prepared.reconfigure(this.#state);
    this.#isConfigured = true;
    const added = pods.filter(({ name }) => this.#pods.every(({ pod }) => pod.name !== name)).map((pod) => this.#supervise(pod));
    this.#pods = [...this.#pods, ...added];
    for (const pod of added) pod.start();
    this.#update({});
  }

  async #stopAll(phase: ClusterPhase): Promise<void> {
    this.#update({ phase: 'Stopping' });
    if (phase === 'Stopped') this.#options.print(`stopping ${this.#pods.length} nodes ...`);
    this.#update({ drivesAtStop: conditionsOf(await this.#fetchSets()) });
    // All nodes stop, so they need not give clients time to go to another one.
    await Promise.all(this.#pods.map((pod) => pod.stop('SIGINT')));
    for (const server of [...this.#prepared.reservation.servers, ...this.#poolChanges.servers]) {
      server.close();
      server.closeAllConnections();
    }
    this.#update({ phase, supervisor: undefined, control: undefined });
    if (phase === 'Stopped') this.#options.print('stopped; the data is retained for the next start');
  }

  async #carryOut(order: ControlOrder): Promise<ControlReply> {
    if (order.kind === 'apply') return await this.#inTurn(async () => this.#apply(order)).catch(refuse);
    const pod = this.#pods.find((candidate) => candidate.pod.name === order.name);
    if (pod === undefined) {
      return {
        status: 404,
        message: `no node ${order.name}: expected one of ${this.#pods.map((candidate) => candidate.pod.name).join(', ')}`,
      };
    }
    if (order.kind === 'replace')
      return await this.#inTurn(() => this.#replace(pod, { from: order.name, to: order.by, poweredOff: order.poweredOff })).catch(refuse);
    if (order.kind === 'start') {
      pod.start();
    } else {
      await pod.stop(order.signal);
    }
    this.#update({});
    return { status: 200, message: `node ${order.name} is ${order.kind === 'start' ? 'starting' : 'stopped'}` };
  }

  #apply(source: Extract<ControlOrder, { kind: 'apply' }>): ControlReply {
    const cluster = acceptResource(source, { state: this.#state, paths: this.#paths, prepared: this.#prepared });
    this.#switchTo({ ...this.#state, cluster });
    return { status: 200, message: `the running cluster applies ${source.name}; \`openlake status\` shows the progress` };
  }

  /** Stops the old node, whose address the new one takes. The other nodes reload their configurations. */
  async #replace(old: SupervisedPod, replacement: Replacement): Promise<ControlReply> {
    const { from, to } = replacement;
    let sets = await this.#fetchSets();
    for (const endMs = Date.now() + HEALING_WAIT_MS; isSettling(sets) && Date.now() < endMs && !this.#options.stop.aborted;) {
      await this.#pause(200);
      sets = await this.#fetchSets();
    }
    const plan = (): LocalState => {
      if (this.#state.phase !== 'Ready') throw new LocalError(`Cannot replace ${from}: the cluster is ${this.#state.phase}, not Ready`);
      return replaceMember(this.#state, replacement, { paths: this.#paths, sets });
    };
    plan();
    await old.stop('SIGTERM');
    // Again, as the cluster may have begun to stop meanwhile.
    this.#switchTo(plan());
    return { status: 200, message: `node ${to} replaces ${from}` };
  }

  #onEvent(pod: SupervisedPod, event: PodEvent): void {
    const { name } = pod.pod;
    const { print } = this.#options;
    switch (event.kind) {
      case 'starting':
        print(`starting node ${name} on ${pod.pod.readinessProbe.address}${event.pid === undefined ? '' : ` (pid ${event.pid})`} ...`);
        break;
      case 'ready':
        this.#everReady.add(name);
        this.#lastProgressMs = Date.now();
        print(`node ${name} is ready (${(event.afterMs / 1000).toFixed(1)} s)`);
        break;
      case 'unready':
        print(`node ${name} is not ready: ${event.detail}`);
        break;
      case 'unhealthy':
        print(`node ${name} is restarting: ${event.detail}`);
        break;
      case 'ended': {
        if (event.restartInMs === undefined) break;
        const how = event.exit.signal === null ? `with code ${event.exit.code}` : `on ${event.exit.signal}`;
        print(`node ${name} exited ${how}, restarting in ${event.restartInMs / 1000} s`);
        if (!this.#everReady.has(name)) this.#countEarlyExit(pod, event.exit.code);
        break;
      }
    }
    this.#update({});
  }

  /** A node that fails before it was ever ready probably fails again in the same way, so the end of its log is printed once. */
  #countEarlyExit(pod: SupervisedPod, code: number | null): void {
    const { name, logFile } = pod.pod;
    const before = this.#earlyExits.get(name) ?? 0;
    this.#earlyExits.set(name, code === REFUSED_CONFIGURATION ? MAX_EARLY_EXITS : before + 1);
    if (before > 0) return;
    for (const line of logTail(logFile, pod.logOffset)) this.#options.print(`  ${name}: ${line}`);
  }

  #update(patch: Partial<LocalState>): void {
    this.#state = { ...this.#state, ...patch, pods: this.#pods.map((pod) => pod.state) };
    this.#write(() => writeState(this.#paths, this.#state));
  }

  /** Writes a file of the directory. If that fails, as on a full disk, the cluster runs on and the file keeps its old content. */
  #write(write: () => void): void {
    try {
      write();
      this.#writeError = '';
    } catch (error) {
      const reason = messageOf(error);
      if (this.#writeError !== reason) this.#options.print(`cannot write the latest state to ${this.#paths.root}: ${reason}`);
      this.#writeError = reason;
    }
  }

  /** Waits for `ms`, or until the stop signal. */
  async #pause(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: this.#options.stop }).catch(() => undefined);
  }
}

/** The last lines of a log, as far as they come after `offset`, where the last run began. */
function logTail(file: string, offset: number): string[] {
  const tailBytes = 8192;
  const { size } = statSync(file);
  const from = Math.max(offset, size - tailBytes);
  const buffer = Buffer.alloc(Math.max(0, size - from));
  const descriptor = openSync(file, 'r');
  const read = readSync(descriptor, buffer, 0, buffer.length, from);
  closeSync(descriptor);
  const lines = buffer.subarray(0, read).toString('utf8').trimEnd().split('\n');
  return lines.slice(-15);
}

/** Whether all drives serve, and some are catching up. */
function isSettling(sets: readonly SetHealth[]): boolean {
  const slots = sets.flatMap((set) => set.slots);
  return slots.every(isVoting) && slots.some(({ condition }) => condition === 'Healing');
}

function refuse(error: unknown): ControlReply {
  return { status: 409, message: messageOf(error) };
}
