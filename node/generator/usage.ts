/** What this node and its machine use during a step, from the counters that its metrics are made of. */
import { counterOf } from '../admin/heal.ts';
import type { NodeState } from '../admin/node-state.ts';
import type { Usage } from '../benchmark/contract.ts';
import { sumOf } from '../benchmark/measurement.ts';
import type { EngineStatus } from '../engine/addon.ts';
import { type MachineCounters, machineCounters } from './machine.ts';

export type Reading = { readonly cpuSeconds: number; readonly machine: MachineCounters } & Pick<EngineStatus, 'drives' | 'peers'>;

export async function takeReading(state: NodeState, nic: string | undefined): Promise<Reading> {
  const { user, system } = process.cpuUsage();
  const machine = machineCounters(nic);
  const { drives, peers } = await state.status();
  return { cpuSeconds: (user + system) / 1e6, machine, drives, peers };
}

/** Counters are compared between the first and the last reading. Round trips are gauges, and the first precedes the load. */
export function usageOf(first: Reading, later: readonly Reading[]): Usage {
  const last = later.at(-1) ?? first;
  const machine = (name: keyof MachineCounters): number => last.machine[name] - first.machine[name];
  const links = later.flatMap(({ peers }) => peers.filter(({ connected }) => connected));
  return {
    cpuSeconds: last.cpuSeconds - first.cpuSeconds,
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
  };
}
