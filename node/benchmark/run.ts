/** A run on all members: holds their leases, starts each step on all of them at once, and cleans up. */
import { messageOf } from '../text/message-of.ts';
import { bucketOf, LEASE_MS, type RunState, type Step } from './contract.ts';
import { type NodeResult, sumOf } from './measurement.ts';
import type { Clock, Member } from './members.ts';
import { BenchmarkError } from './plan.ts';

const POLL_MS = 200;
/** Time for a step to reach every node, and for its load generator to find the cluster, besides the round trips. */
const LEAD_MS = 500;
/** It must also load libfabric, and open and test its devices. */
const RDMA_LEAD_MS = 3000;
/** Each connection needs only one endpoint, and the others' share of the load comes from other nodes. */
const MAX_ENDPOINTS = 32;

/** The members that generate a load. */
export type Senders = 'all' | 'first';

export type SharedStep = Pick<Step, 'work' | 'data' | 'transport' | 'streams' | 'warmUpMs' | 'durationMs'> & {
  readonly senders: Senders;
  readonly objects: (member: Member) => number;
  readonly threads: (member: Member) => number;
  /** Called while the step runs, with the share of its time that has passed, and the objects that all nodes have written. */
  readonly onProgress: (timeShare: number, written: number) => void;
};

/** The load generator of a node failed, but the node responds. */
export class StepError extends BenchmarkError {}

type Settings = { readonly id: string; readonly clock: Clock; readonly interrupted: AbortSignal };

export class Run {
  readonly #members: readonly Member[];
  readonly #settings: Settings;
  readonly #opened = new Set<Member>();
  #steps = 0;
  #hasBucket = false;
  #isClosed = false;

  constructor(members: readonly Member[], settings: Settings) {
    this.#members = members;
    this.#settings = settings;
  }

  /** Of two runs that begin together, the first node admits only one. */
  async open(): Promise<void> {
    const [first, ...others] = this.#members;
    if (first === undefined) return;
    await this.#open(first, { createsBucket: false });
    // Every node that has opened must be known before the run can be closed.
    const failure = (await Promise.allSettled(others.map((member) => this.#open(member, { createsBucket: false })))).find(
      (outcome) => outcome.status === 'rejected',
    );
    if (failure !== undefined) throw failure.reason;
    await this.#open(first, { createsBucket: true });
    this.#hasBucket = true;
  }

  async step({ senders, objects, threads, onProgress, ...shared }: SharedStep): Promise<NodeResult[]> {
    const { id: run, clock } = this.#settings;
    // The plan budgets the memory of one step. Only a new process has neither memory nor connections of the previous one.
    await this.#on(senders, (member) => member.call('generator', { run }));
    const number = (this.#steps += 1);
    const profiles = this.#members.map(({ profile }) => profile);
    const digests = profiles.flatMap(({ certificateDigest }) => certificateDigest ?? []);
    const certificateDigests = digests.length === profiles.length ? [...new Set(digests)] : [];
    // Each node begins with its successor, so that every node gets as many connections as it opens.
    const targetsOf = (index: number): typeof profiles =>
      [...profiles.slice(index + 1), ...profiles.slice(0, index + 1)].slice(0, MAX_ENDPOINTS);
    const leadMs = shared.transport === 'http' || shared.transport === 'direct' ? LEAD_MS : RDMA_LEAD_MS;
    const startMs = clock.nowMs() + leadMs + 2 * Math.max(...this.#members.map(({ roundTripMs }) => roundTripMs));
    await this.#on(senders, (member, index) => {
      const own = { objects: objects(member), threads: threads(member), startMs: startMs + member.clockOffsetMs };
      const endpoints = targetsOf(index).map(({ endpoint }) => endpoint);
      return member.call('step', { run, step: { ...shared, ...own, number, endpoints, certificateDigests } });
    });
    const writes = shared.work === 'write' || shared.work === 'checkpoint';
    let states: readonly RunState[] = [];
    do {
      await this.#unlessInterrupted(clock.pause(POLL_MS));
      const timeShare = Math.max(0, (clock.nowMs() - startMs) / (shared.warmUpMs + shared.durationMs));
      // Polls would disturb the latency of reads, whose end is known.
      if (writes || timeShare >= 1) states = await this.#on(senders, (member) => member.call('state', { run }));
      onProgress(
        Math.min(1, timeShare),
        sumOf(states, ({ written }) => written),
      );
      // A failure over http ends the run, so the others' writes need not finish.
      if (shared.transport === 'http' && states.some(({ phase }) => phase === 'failed')) break;
    } while (states.length === 0 || states.some(({ phase }) => phase === 'running'));
    const failed = states.findIndex(({ phase }) => phase !== 'done' && phase !== 'running');
    if (failed >= 0) {
      const Failure = states[failed]?.phase === 'failed' ? StepError : BenchmarkError;
      throw new Failure(`${profiles[failed]?.name}: ${states[failed]?.problem || 'it has ended the run, because this command was silent'}`);
    }
    return await this.#on(senders, async (member, index) => ({
      ...(await member.call('result', { run })),
      profile: member.profile,
      threads: threads(member),
      objects: objects(member),
      targets: targetsOf(index).map(({ id }) => id),
    }));
  }

  /** All nodes delete their own objects, and then one deletes the rest. Returns why the bucket remains, if it does. */
  async close(): Promise<string | undefined> {
    const opened = [...this.#opened];
    const outcomes = await Promise.all(opened.map((member) => this.#clean(member, { removesBucket: false })));
    const remover = opened.find((_, index) => outcomes[index] === undefined);
    const problem = remover === undefined ? outcomes[0] : await this.#clean(remover, { removesBucket: true });
    this.#isClosed = true;
    if (problem === undefined || !this.#hasBucket) return undefined;
    const bucket = bucketOf(this.#settings.id);
    return `bucket ${bucket} was not removed (${problem}). If it remains, run: aws s3 rb --force s3://${bucket}`;
  }

  async #open(member: Member, { createsBucket }: { readonly createsBucket: boolean }): Promise<void> {
    await member.call('open', { run: this.#settings.id, createsBucket });
    if (!this.#opened.has(member)) void this.#renewLease(member);
    this.#opened.add(member);
  }

  /** For each node on its own, so that one which hangs does not cost the others their leases. */
  async #renewLease(member: Member): Promise<void> {
    const { id: run, clock } = this.#settings;
    for (await clock.pause(LEASE_MS / 5); !this.#isClosed; await clock.pause(LEASE_MS / 5))
      // The next step reports a node that is gone.
      await member.call('state', { run }).catch(() => undefined);
  }

  async #clean(member: Member, { removesBucket }: { readonly removesBucket: boolean }): Promise<string | undefined> {
    const { id: run, clock } = this.#settings;
    try {
      let state = await member.call('close', { run, removesBucket });
      while (state.phase === 'cleaning') {
        await clock.pause(POLL_MS);
        state = await member.call('state', { run });
      }
      return state.problem || undefined;
    } catch (error) {
      return messageOf(error);
    }
  }

  #on<Result>(senders: Senders, ask: (member: Member, index: number) => Promise<Result>): Promise<Result[]> {
    this.#settings.interrupted.throwIfAborted();
    return this.#unlessInterrupted(Promise.all((senders === 'all' ? this.#members : this.#members.slice(0, 1)).map(ask)));
  }

  #unlessInterrupted<Result>(promise: Promise<Result>): Promise<Result> {
    const { interrupted } = this.#settings;
    return new Promise((resolve, reject) => {
      const stop = (): void => reject(interrupted.reason as Error);
      if (interrupted.aborted) stop();
      interrupted.addEventListener('abort', stop);
      promise.then(resolve, reject).finally(() => interrupted.removeEventListener('abort', stop));
    });
  }
}
