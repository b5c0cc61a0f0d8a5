/** A healthy cluster of equal nodes, and measurements of it in which no resource is saturated. */
import type { LoadFigures, Profile, ThreadUsage, Usage } from '../../../node/benchmark/contract.ts';
import type { Measurement } from '../../../node/benchmark/measurement.ts';
import { assess, type Report } from '../../../node/benchmark/report/assess.ts';

export const GIB = 2 ** 30;
const IDS = [0, 1, 2, 3];

export function profiles(change: (id: number) => Partial<Profile> = () => ({})): Profile[] {
  return IDS.map((id) => ({
    protocol: 1,
    addedWorkloads: ['shared', 'list'],
    id,
    name: `n${id}`,
    cluster: 'lake',
    version: '0.6.0',
    wallMs: 0,
    endpoint: `10.0.0.${id}:9000`,
    machine: `machine-${id}`,
    cpus: 32,
    cores: 8,
    ioEngine: 'uring',
    maxConnections: 10_000,
    generatorMemoryBytes: 16 * GIB,
    nic: { name: 'eth0', bytesPerSecond: 12.5e9 },
    isRebalancing: false,
    drives: [{ index: 0, path: '/mnt/d0', isHealthy: true, capacityBytes: 1000 * GIB, usedBytes: 0, share: 0.5 }],
    ...change(id),
  }));
}

export type Change = (id: number) => { readonly load?: Partial<LoadFigures>; readonly usage?: Partial<Usage> };

export const driveTaking = (seconds: number): Usage['drives'] => [{ index: 0, operations: 1000, seconds, cacheHits: 0, cacheMisses: 0 }];
export const peersOf = (id: number, roundTripUs: (peer: number) => number): Usage['peers'] =>
  IDS.filter((peer) => peer !== id).map((peer) => ({ id: peer, roundTripUs: roundTripUs(peer) }));

/** Eight cores, of which the first owns the drive. Those without a share in `shares` are 10% busy. */
export function threadsBusy(shares: Readonly<Record<number, number>> = {}, controlCpuSeconds = 0): ThreadUsage {
  const cores = Array.from({ length: 8 }, (_, core) => ({ cpuSeconds: shares[core] ?? 0.1, drives: core === 0 ? [0] : [] }));
  return { controlCpuSeconds, cores };
}

/** One second of large reads, unless `shape` differs. */
export function measurement(
  change: Change = () => ({}),
  shape: Partial<Measurement> = {},
  members: readonly Profile[] = profiles(),
): Measurement {
  const nodes = members.map((profile) => {
    const { load, usage } = change(profile.id);
    const quiet = { lateMs: 0, errors: 0, retries: 0, failures: [], served: [], fallbackShare: 0, fallbackReason: '', written: 0 };
    const idle = { cpuSeconds: 1, threads: threadsBusy(), machineBusyShare: 0.1, throttledShare: 0, nicBytes: 1e9 };
    return {
      profile,
      threads: 4,
      objects: 50,
      targets: IDS,
      load: { ...quiet, requests: 100, elapsedMs: 1000, latencies: [[500, 100]] as const, cpuSeconds: 1, ...load },
      usage: { ...idle, drives: driveTaking(0.1), peers: peersOf(profile.id, () => 100), ...usage },
    };
  });
  return { workload: 'large', transport: 'http', streams: 4, durationMs: 1000, nodes, ...shape };
}

export function reportOf(...measurements: readonly Measurement[]): Report {
  const members = measurements[0]?.nodes.map(({ profile }) => profile) ?? [];
  const plan = { shortOfMemory: undefined };
  return assess({ platform: 'kubernetes', startedMs: 0, profiles: members, absent: [], plan, measurements, skipped: [] });
}
