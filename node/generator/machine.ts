/** What Linux reports about this node's machine and container. Other systems report less. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import os from 'node:os';
import type { Profile } from '../benchmark/contract.ts';

/** Empty if the file cannot be read. */
function read(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch {
    return '';
  }
}

/** Containers on one kernel have the same boot ID. */
export function machineId(): string {
  return read('/proc/sys/kernel/random/boot_id') || os.hostname();
}

/** That of this process's cgroup. Without one, the kernel reports 0 or a huge number. */
export function memoryLimitBytes(): number | undefined {
  const bytes = process.constrainedMemory() ?? 0;
  return bytes > 0 && bytes < os.totalmem() ? bytes : undefined;
}

/** Undefined for loopback and for interfaces that report no speed. */
export function nicOf(address: string): Profile['nic'] {
  const [name] = Object.entries(os.networkInterfaces()).find(([, own]) => own?.some((entry) => entry.address === address)) ?? [];
  const megabits = Number(read(`/sys/class/net/${name}/speed`));
  // A veth reports 10 Gbit/s, whatever it carries. Only a bond or a VLAN has a real speed without a device.
  const isReal =
    read(`/sys/class/net/${name}/device/uevent`) !== '' || /^DEVTYPE=(bond|vlan)$/m.test(read(`/sys/class/net/${name}/uevent`));
  return name !== undefined && isReal && megabits > 0 ? { name, bytesPerSecond: (megabits * 1e6) / 8 } : undefined;
}

export type Thread = {
  readonly id: number;
  readonly name: string;
  readonly cpuSeconds: number;
  /** For how long it was runnable without a CPU, whether other threads or the quota of any cgroup above it kept it waiting. */
  readonly cpuWaitSeconds: number;
};

/** 0 if the kernel keeps no scheduler statistics. */
function cpuWaitSecondsOf(threadId: number): number {
  const [, waitNs = 0] = read(`/proc/self/task/${threadId}/schedstat`).split(' ');
  return Number(waitNs) / 1e9;
}

/** The threads of this process, by ascending ID. */
export function ownThreads(): Thread[] {
  const ids = existsSync('/proc/self/task') ? readdirSync('/proc/self/task').map(Number) : [];
  return ids
    .toSorted((left, right) => left - right)
    .flatMap((id) => {
      // User and system time, in units of 10 ms. The thread may have ended meanwhile.
      const [, name, user, system] = /^\d+ \((.*)\)(?: \S+){11} (\d+) (\d+) /.exec(read(`/proc/self/task/${id}/stat`)) ?? [];
      if (name === undefined) return [];
      return [{ id, name, cpuSeconds: (Number(user) + Number(system)) / 100, cpuWaitSeconds: cpuWaitSecondsOf(id) }];
    });
}

export type MachineCounters = Readonly<
  Record<'busyMs' | 'idleMs' | 'periods' | 'throttledPeriods' | 'receivedBytes' | 'sentBytes', number>
>;

/** In a container, its cgroup may be mounted as the root. */
function cpuStatistics(): string {
  const groups = read('/proc/self/cgroup');
  const [, version1] = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)$/m.exec(groups) ?? [];
  const [, version2 = ''] = /^0::(.*)$/m.exec(groups) ?? [];
  const root = version1 === undefined ? '/sys/fs/cgroup' : '/sys/fs/cgroup/cpu';
  return read(`${root}${version1 ?? version2}/cpu.stat`) || read(`${root}/cpu.stat`);
}

export function machineCounters(nic: string | undefined): MachineCounters {
  const times = os.cpus().map((cpu) => cpu.times);
  const statistics = cpuStatistics();
  const statistic = (name: string): number => Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(statistics)?.[1] ?? 0);
  const bytes = (direction: string): number => Number(read(`/sys/class/net/${nic}/statistics/${direction}_bytes`));
  // Node.js omits I/O wait, which is idle time, and software interrupts, which are most of the network's. Both are in units of 10 ms.
  const [, ioWait = 0, softInterrupts = 0] = /^cpu(?: +\d+){4} +(\d+) +\d+ +(\d+)/.exec(read('/proc/stat')) ?? [];
  return {
    busyMs: times.reduce((sum, { user, nice, sys, irq }) => sum + user + nice + sys + irq, Number(softInterrupts) * 10),
    idleMs: times.reduce((sum, { idle }) => sum + idle, Number(ioWait) * 10),
    periods: statistic('nr_periods'),
    throttledPeriods: statistic('nr_throttled'),
    receivedBytes: bytes('rx'),
    sentBytes: bytes('tx'),
  };
}
