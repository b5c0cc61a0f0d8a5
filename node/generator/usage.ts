/** What this node and its machine use during a step, from the counters that its metrics are made of. */
import { counterOf } from '../admin/heal.ts';
import type { NodeState } from '../admin/node-state.ts';
import type { ThreadUsage, Usage } from '../benchmark/contract.ts';
import { sumOf } from '../benchmark/measurement.ts';
import type { EngineStatus } from '../engine/addon.ts';
import { type MachineCounters, machineCounters, ownThreads, type Thread } from './machine.ts';

/** Linux keeps this much of a thread's name. */
const THREAD_NAME_BYTES = 15;

export type Reading = Pick<EngineStatus, 'cores' | 'drives' | 'peers' | 'slowMembers'> & {
  readonly cpuSeconds: number;
  readonly threads: readonly Thread[];
  readonly machine: MachineCounters;
};

export async function takeReading(state: NodeState, nic: string | undefined): Promise<Reading> {
  const { user, system } = process.cpuUsage();
  const [threads, machine] = [ownThreads(), machineCounters(nic)];
  const { cores, drives, peers, slowMembers } = await state.status();
  return { cpuSeconds: (user + system) / 1e6, threads, machine, cores, drives, peers, slowMembers };
}

/**
 * The thread of each core; undefined unless all are found. A name has room for only one digit of the core's number, so cores 1 and 10 differ
 * only by the order in which native/node/src/lifecycle.rs starts them.
 */
export function coreThreads(threads: readonly Thread[], cores: number): Thread[] | undefined {
  const found: Thread[] = [];
  for (const thread of threads)
    if (found.length < cores && thread.name === `openlake-core-${found.length}`.slice(0, THREAD_NAME_BYTES)) found.push(thread);
  return found.length === cores ? found : undefined;
}

function threadUsage(first: Reading, last: Reading): ThreadUsage | undefined {
  const [control, cores] = [last.threads.find(({ id }) => id === process.pid), coreThreads(last.threads, last.cores)];
  if (control === undefined || cores === undefined) return undefined;
  const grown = (thread: Thread, counter: 'cpuSeconds' | 'cpuWaitSeconds'): number =>
    thread[counter] - (first.threads.find(({ id }) => id === thread.id)?.[counter] ?? 0);
  return {
    controlCpuSeconds: grown(control, 'cpuSeconds'),
    cores: cores.map((thread, core) => ({
      cpuSeconds: grown(thread, 'cpuSeconds'),
      cpuWaitSeconds: grown(thread, 'cpuWaitSeconds'),
      drives: last.drives.filter((drive) => drive.core === core).map(({ index }) => index),
    })),
  };
}

/** Counters are compared between the first and the last reading. Round trips are gauges, and the first precedes the load. */
export function usageOf(first: Reading, later: readonly Reading[]): Usage {
  const last = later.at(-1) ?? first;
  const machine = (name: keyof MachineCounters): number => last.machine[name] - first.machine[name];
  const links = later.flatMap(({ peers }) => peers.filter(({ connected }) => connected));
  const threads = threadUsage(first, last);
  return {
    cpuSeconds: last.cpuSeconds - first.cpuSeconds,
    ...(threads && { threads }),
    machineBusyShare: machine('busyMs') / (machine('busyMs') + machine('idleMs')) || 0,
    throttledShare: machine('throttledPeriods') / machine('periods') || 0,
    nicBytes: Math.max(machine('receivedBytes'), machine('sentBytes')),
    drives: last.drives.map((drive) => {
      const before = first.drives.find(({ index }) => index === drive.index) ?? drive;
      const grown = (...names: readonly string[]): number =>
        sumOf(names, (name) => Math.max(0, counterOf(drive, name) - counterOf(before, name)));
      return {
        index: drive.index,
        operations: grown('read_latency_le_inf', 'write_latency_le_inf', 'flush_latency_le_inf'),
        seconds: grown('read_latency_us', 'write_latency_us', 'flush_latency_us') / 1e6,
        cacheHits: grown('cache_hits'),
        cacheMisses: grown('cache_misses'),
      };
    }),
    peers: [...Map.groupBy(links, ({ node }) => node)].map(([id, own]) => ({
      id,
      roundTripUs: sumOf(own, ({ roundTripUs }) => roundTripUs) / own.length,
    })),
    slowMembers: last.slowMembers ?? [],
  };
}
