/**
 * A storage node in a virtual machine with its own kernel. Its single disk holds busybox, Node, the application, and any drive directories.
 * Its S3 and admin ports are forwarded from the same ports on the host.
 */
import { spawn } from 'node:child_process';
import { copyFileSync, cpSync, mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { renderNodeConfig } from '../../node/config/render.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { cache } from '../provision/cache.mjs';
import { copyLibraries } from './machine.ts';
import { run } from './torture.ts';

const checkout = path.join(import.meta.dirname, '..', '..');
const BOOTS = 3;
/** Below the runner's limit for a job, which would end the test without the machine's log. */
const BOOT_TIMEOUT_MS = 900_000;
const DISK_BYTES = 4 * 2 ** 30;
/** The guest's address in the network that QEMU makes up. */
export const ADDRESS = '10.0.2.15';

/** What a machine has besides the node. */
export type Equipment = {
  /** The folder of the cache with its kernel and modules. */
  readonly kernel: string;
  /** Its clocks run several times slower than real time, so that timeouts see a faster machine. */
  readonly hasSlowClock?: boolean;
  /** An initial file system for a kernel that needs modules to read its disk. */
  readonly initial?: string;
  /** Lines of the shell before the node starts. */
  readonly prepare?: string;
  /** Programs by their place here, each with its libraries; they go to /bin. */
  readonly programs?: readonly string[];
  /** Further files and folders, which have the same place there. */
  readonly files?: readonly string[];
  /** Executables and modules among those files, whose shared libraries are copied too. */
  readonly linked?: readonly string[];
  /** What is appended to the words of QEMU. */
  readonly devices?: readonly string[];
};

/** The kernel takes the host's time stamp counter for one of 16 GHz, and has no other timer by which to correct that. */
const SLOW_CLOCK = ' tsc_early_khz=16000000 tsc=reliable clocksource=tsc nohpet pmtmr=0';

const initOf = ({ prepare = '' }: Equipment): string => `#!/bin/busybox sh
/bin/busybox mount -t proc proc /proc
/bin/busybox mount -t sysfs sysfs /sys
/bin/busybox mount -t devtmpfs devtmpfs /dev
/bin/busybox modprobe -a virtio_pci virtio_net
/bin/busybox ip link set lo up
/bin/busybox ip link set eth0 up
/bin/busybox ip address add ${ADDRESS}/24 dev eth0
echo "kernel $(/bin/busybox uname -r)"
${prepare}
/bin/node /openlake/node/main.ts --config /node.toml
echo "the node ended with $?"
/bin/busybox poweroff -f
`;

/** Packages that a storage node may load: not those for development, nor the operator's client. */
function nodePackages(): readonly string[] {
  const { packages } = JSON.parse(readFileSync(path.join(checkout, 'package-lock.json'), 'utf8')) as {
    readonly packages: Readonly<Record<string, { readonly dev?: boolean }>>;
  };
  return Object.keys(packages).filter((place) => place !== '' && packages[place]?.dev !== true && !place.includes('@kubernetes/'));
}

/** Makes the machine's disk, a file in `folder`; returns its path. */
function makeDisk(folder: string, config: NodeConfig, equipment: Equipment): string {
  const root = path.join(folder, 'root');
  for (const name of ['bin', 'dev', 'proc', 'sys', 'tmp']) mkdirSync(path.join(root, name), { recursive: true });
  copyFileSync('/bin/busybox', path.join(root, 'bin/busybox'));
  copyFileSync(process.execPath, path.join(root, 'bin/node'));
  const dataPlane = 'native/openlake.node';
  const { programs = [], files = [], linked = [] } = equipment;
  for (const program of programs) copyFileSync(program, path.join(root, 'bin', path.basename(program)));
  for (const program of [process.execPath, path.join(checkout, dataPlane), ...programs, ...linked]) copyLibraries(program, root);
  // Python recompiles a module whose source has another modification time.
  for (const file of files) cpSync(file, path.join(root, file), { recursive: true, dereference: true, preserveTimestamps: true });
  cpSync(path.join(cache, equipment.kernel, 'modules'), root, { recursive: true });
  for (const part of ['package.json', 'node', dataPlane, ...nodePackages()]) {
    cpSync(path.join(checkout, part), path.join(root, 'openlake', part), { recursive: true });
  }
  for (const drive of config.drives) mkdirSync(path.join(root, drive.path ?? ''), { recursive: true });
  writeFileSync(path.join(root, 'node.toml'), renderNodeConfig(config), { mode: 0o600 });
  writeFileSync(path.join(root, 'init'), initOf(equipment), { mode: 0o755 });
  const disk = path.join(folder, 'disk');
  writeFileSync(disk, '');
  truncateSync(disk, DISK_BYTES);
  run('mke2fs', '-q', '-t', 'ext4', '-E', 'lazy_itable_init=1,lazy_journal_init=1', '-d', root, disk);
  rmSync(root, { recursive: true });
  return disk;
}

/** The endpoint inside of the machine that an endpoint here leads to. */
function inside(endpoint: string): string {
  return endpoint.replace(/^.*:/, `${ADDRESS}:`);
}

/** The configuration inside of the machine of a node that is reached as `config` says. */
function insideMachine(config: NodeConfig): NodeConfig {
  return {
    ...config,
    listen: { ...config.listen, s3: inside(config.listen.s3), admin: inside(config.listen.admin) },
    drives: config.drives.map((drive, index) =>
      drive.device === undefined ? { ...drive, path: `/drives/${index}`, capacity_bytes: 512 * 2 ** 20 } : drive,
    ),
  };
}

/** A running machine. Disposing it cuts its power. */
export type NodeMachine = AsyncDisposable & { readonly said: () => string; readonly ended: Promise<void> };

/** Shell lines that start a second node in the background. Its log lines begin with `second: `, and its process ID is in /second.pid. */
export const startSecondNode = (configFile: string): string => `
{
  /bin/node /openlake/node/main.ts --config ${configFile} &
  echo $! > /second.pid
  wait $!
  echo "the node ended with $?"
} 2>&1 | while read -r line; do echo "second: $line"; done &
`;

/** Emulated, the kernel may hit a stale breakpoint while it patches its own code at boot, and V8 may crash before a node logs anything. */
function hasCrashedAtOnce(log: string): boolean {
  if (log.includes(' int3: 0000 ') && !/^kernel \d/m.test(log)) return true;
  const prefix = /^(second: |)the node ended with 1[23]\d/m.exec(log)?.[1];
  return prefix !== undefined && !new RegExp(`^${prefix}\\d{4}-\\d\\d-\\d\\dT`, 'm').test(log);
}

/** Emulated, a CPU may also hang in the kernel before a node logs anything. A single report of a stall can be due to a busy host. */
function hasHungAtOnce(log: string): boolean {
  const stalls = log.match(/rcu: INFO: \w+ detected stalls/g) ?? [];
  return stalls.length > 1 && !/^(second: |)\d{4}-\d\d-\d\dT/m.test(log);
}

async function becomesReady(machine: NodeMachine): Promise<boolean> {
  const deadlineMs = performance.now() + BOOT_TIMEOUT_MS;
  while (!/^(?!second: ).*ready s3=/m.test(machine.said())) {
    const isOver = await Promise.race([machine.ended.then(() => true), sleep(100, false)]);
    if (hasHungAtOnce(machine.said())) return false;
    // The first node of a new cluster would wait for the second one indefinitely.
    if (isOver || /the node ended with \d+\s/.test(machine.said()) || performance.now() > deadlineMs) return false;
  }
  return true;
}

/** A machine whose node serves. It is booted again if the kernel crashes or hangs at startup, or V8 crashes. */
export async function bootServingNode(folder: string, config: NodeConfig, equipment: Equipment): Promise<NodeMachine> {
  for (let boot = 1; ; boot++) {
    const machine = bootNode(folder, config, equipment);
    if (await becomesReady(machine)) return machine;
    await machine[Symbol.asyncDispose]();
    const log = machine.said();
    const isEmulationFault = hasCrashedAtOnce(log) || hasHungAtOnce(log);
    if (!isEmulationFault || boot === BOOTS) throw new Error(`the node did not become ready, boot ${boot}: ${log}`);
  }
}

/** Boots a machine with the node of `config`. */
function bootNode(folder: string, config: NodeConfig, equipment: Equipment): NodeMachine {
  const disk = makeDisk(folder, insideMachine(config), equipment);
  const forwarded = [config.listen.s3, config.listen.admin].map((endpoint) => `,hostfwd=tcp:${endpoint}-${inside(endpoint)}`).join('');
  const devices = [
    `-drive file=${disk},if=none,id=disk,format=raw,cache=unsafe -device nvme,drive=disk,serial=openlake`,
    `-netdev user,id=net,restrict=on${forwarded} -device virtio-net-pci,netdev=net,romfile=`,
  ];
  const words = [
    // Without protection keys: V8 guards its machine code by them, and emulated that now and then ends in a segmentation fault.
    ...'-accel tcg,thread=multi -cpu max,-pku -m 4096 -smp 2 -display none -no-reboot -nodefaults -serial stdio'.split(' '),
    ...[...devices, ...(equipment.devices ?? [])].flatMap((device) => device.split(' ')),
    ...(equipment.initial === undefined ? [] : ['-initrd', equipment.initial]),
    '-kernel',
    path.join(cache, equipment.kernel, 'vmlinuz'),
    '-append',
    `console=ttyS0 quiet panic=-1 root=/dev/nvme0n1 rw init=/init${equipment.hasSlowClock === true ? SLOW_CLOCK : ''}`,
  ];
  const child = spawn('qemu-system-x86_64', words, { stdio: ['ignore', 'pipe', 'pipe'] });
  let said = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      said += text;
    });
  }
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()));
  return {
    said: () => said,
    ended,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await ended;
    },
  };
}
