/** Three ways to make a member of slow-cluster.ts slow. Disposing of the result ends the fault. */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Worker } from 'node:worker_threads';
import type { Member } from './slow-cluster.ts';

const CGROUPS = '/sys/fs/cgroup';
const LINK_RATE = '6mbit';
const DRIVE_BYTES_PER_SECOND = 2 ** 20;

/** The node runs for 10 ms of every 190. A thread keeps that time, because this one is busy with requests. */
export function starveNode(member: Member): AsyncDisposable {
  const node = member.process();
  const worker = new Worker(new URL('./starver.ts', import.meta.url), { workerData: node.pid });
  return {
    [Symbol.asyncDispose]: async () => {
      await worker.terminate();
      node.signal('SIGCONT');
    },
  };
}

export function slowLink({ machine }: Member): Disposable {
  return machine.limit(LINK_RATE);
}

/** Limits the reads and the writes of its first drive, which must be a block device. */
export function slowDrive(member: Member): Disposable {
  return throttleDrives(member, member.config.drives.slice(0, 1), DRIVE_BYTES_PER_SECOND);
}

/** Limits the reads and the writes of each of these block devices, with either version of cgroups. */
export function throttleDrives(member: Member, drives: Member['config']['drives'], bytesPerSecond: number): Disposable {
  const devices = drives.map(({ device = '' }) => readFileSync(`/sys/class/block/${path.basename(device)}/dev`, 'utf8').trim());
  const isVersion2 = existsSync(path.join(CGROUPS, 'cgroup.controllers'));
  const parent = isVersion2 ? CGROUPS : path.join(CGROUPS, 'blkio');
  const group = path.join(parent, `openlake-${randomUUID()}`);
  const limit = (device: string, rate: number | 'max'): void => {
    if (isVersion2) return writeFileSync(path.join(group, 'io.max'), `${device} rbps=${rate} wbps=${rate}`);
    for (const direction of ['read', 'write'])
      writeFileSync(path.join(group, `blkio.throttle.${direction}_bps_device`), `${device} ${rate === 'max' ? 0 : rate}`);
  };
  using stack = new DisposableStack();
  if (isVersion2) writeFileSync(path.join(parent, 'cgroup.subtree_control'), '+io');
  mkdirSync(group);
  stack.defer(() => {
    const pids = readFileSync(path.join(group, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [];
    for (const pid of pids) writeFileSync(path.join(parent, 'cgroup.procs'), pid);
    rmdirSync(group);
  });
  for (const device of devices) {
    limit(device, bytesPerSecond);
    stack.defer(() => limit(device, 'max'));
  }
  writeFileSync(path.join(group, 'cgroup.procs'), String(member.process().pid));
  return stack.move();
}
