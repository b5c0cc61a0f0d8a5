/**
 * A virtual machine with Soft-RoCE: a storage node, and two directly connected devices. The test receives the output of the other programs
 * in it, and sends them commands.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { bootServingNode, type Equipment } from '../../drive/node-machine.ts';
import { cache } from '../../provision/cache.mjs';

const KERNEL = 'kernel-rdma';
/** An emulated machine on a busy host takes its time. */
const OUTPUT_TIMEOUT_MS = 480_000;

/** Reads the disk, whose driver is a module of this kernel. */
const FIRST = `#!/bin/busybox sh
/bin/busybox mount -t proc proc /proc
/bin/busybox mount -t sysfs sysfs /sys
/bin/busybox mount -t devtmpfs devtmpfs /dev
/bin/busybox modprobe -a crc32c_generic nvme ext4
while [ ! -b /dev/nvme0n1 ]; do /bin/busybox sleep 0.05; done
/bin/busybox mount -t ext4 /dev/nvme0n1 /new
exec /bin/busybox switch_root /new /init
`;

/** Two devices at the ends of a cable. Both have to be in the first network namespace: the kernel serves no other. */
const DEVICES = `
/bin/busybox modprobe -a crc32_generic veth rdma_rxe ib_uverbs rdma_ucm
/bin/ip link add va type veth peer name vb
for end in all va vb; do echo 0 > /proc/sys/net/ipv4/conf/$end/rp_filter; done
for end in va vb; do echo 1 > /proc/sys/net/ipv4/conf/$end/accept_local; /bin/ip link set $end mtu 9000 up; done
/bin/ip address add 10.0.0.1/24 dev va
/bin/ip address add 10.0.0.2/24 dev vb
/bin/rdma link add rxa type rxe netdev va
/bin/rdma link add rxb type rxe netdev vb
/bin/busybox sleep 1
/bin/busybox stty -F /dev/ttyS1 raw -echo
`;

/** Precedes a libfabric client, whose default completion queue exceeds the limit of Soft-RoCE. The node sets its own sizes. */
export const CLIENT_SETTINGS = 'FI_UNIVERSE_SIZE=16';

/** Runs the lines that the test sends. */
export const SHELL = '(while read -r line; do eval "$line"; done) < /dev/ttyS1 > /dev/ttyS1 2>&1';

/** A program of this folder, which the machine runs beside the node. */
export type Program = {
  readonly source: string;
  readonly libraries: readonly string[];
  /** The shell's lines that start it in the background. Its name is that of the source; /dev/ttyS1 leads here. */
  readonly start: string;
};

export type RdmaMachine = AsyncDisposable & {
  readonly config: NodeConfig;
  /** Waits until a program prints what the pattern asks for, behind the place `from` of all that was printed. */
  readonly printed: (pattern: RegExp, from?: number) => Promise<RegExpExecArray>;
  /** Has the machine's {@link SHELL} run a command, and waits for the output that matches. */
  readonly run: (command: string, output: RegExp) => Promise<RegExpExecArray>;
  /** The kernel's count of pinned memory for each process that has any, the largest first. Needs the {@link SHELL}. */
  readonly pinnedBytes: () => Promise<readonly number[]>;
  /** How much was printed so far. */
  readonly length: () => number;
  readonly send: (line: string) => void;
  /** What the node logged. */
  readonly said: () => string;
};

function build(folder: string, { source, libraries }: Program): string {
  const program = path.join(folder, path.parse(source).name);
  const words = ['-O1', '-Wall', '-o', program, path.join(import.meta.dirname, source), ...libraries.map((name) => `-l${name}`)];
  const built = spawnSync('cc', words, { encoding: 'utf8' });
  assert.equal(built.status, 0, built.stderr);
  return program;
}

function initialFileSystem(folder: string): string {
  const root = mkdtempSync(path.join(folder, 'initial-'));
  for (const name of ['bin', 'new', 'proc', 'sys', 'dev']) mkdirSync(path.join(root, name));
  cpSync('/bin/busybox', path.join(root, 'bin/busybox'));
  cpSync(path.join(cache, KERNEL, 'modules'), root, { recursive: true });
  writeFileSync(path.join(root, 'init'), FIRST, { mode: 0o755 });
  const archive = path.join(folder, 'initial.cpio.gz');
  const packed = spawnSync('sh', ['-c', `cd '${root}' && find . | cpio --quiet -o -H newc | gzip -1 > '${archive}'`], { encoding: 'utf8' });
  assert.equal(packed.status, 0, packed.stderr);
  rmSync(root, { recursive: true });
  return archive;
}

/** What a machine has besides its programs. */
export type Setup = {
  /** Of its node. */
  readonly config: NodeConfig;
  /** Further files, which have the same place there. */
  readonly files?: readonly string[];
  /** Those among them whose shared libraries are copied too. */
  readonly linked?: readonly string[];
  /** Lines of the shell before the node starts. */
  readonly start?: string;
};

/** Boots a machine whose node serves. All files are in `folder`. */
export async function bootRdmaMachine(folder: string, programs: readonly Program[], setup: Setup): Promise<RdmaMachine> {
  let text = '';
  let serialLine: Socket | undefined;
  const listener = createServer((socket) => {
    serialLine = socket.setEncoding('utf8').on('data', (more: string) => {
      text += more;
    });
    // The machine loses its power in the end.
    socket.on('error', () => undefined);
  });
  // Otherwise it would keep the test's process alive after a failed boot.
  listener.unref();
  const place = path.join(folder, 'line');
  await new Promise<void>((resolve) => listener.listen(place, resolve));
  const equipment: Equipment = {
    kernel: KERNEL,
    initial: initialFileSystem(folder),
    prepare: [DEVICES, ...programs.map(({ start }) => start), setup.start ?? ''].join('\n'),
    programs: [
      ...programs.map((program) => build(folder, program)),
      '/bin/ip',
      '/usr/bin/rdma',
      '/usr/lib/x86_64-linux-gnu/libfabric.so.1',
    ],
    files: [
      '/etc/libibverbs.d/rxe.driver',
      '/usr/lib/x86_64-linux-gnu/libibverbs/librxe-rdmav34.so',
      '/usr/lib/x86_64-linux-gnu/libfabric.so.1',
      ...(setup.files ?? []),
    ],
    linked: setup.linked ?? [],
    devices: [`-chardev socket,id=line,path=${place} -serial chardev:line`],
  };
  const { config } = setup;
  const machine = await bootServingNode(folder, config, equipment);
  let isOver = false;
  void machine.ended.then(() => {
    isOver = true;
  });
  const self: RdmaMachine = {
    config,
    said: machine.said,
    length: () => text.length,
    send: (line) => serialLine?.write(`${line}\n`),
    async run(command, output) {
      const from = text.length;
      self.send(command);
      return await self.printed(output, from);
    },
    async pinnedBytes() {
      const [lines] = await self.run('/bin/busybox grep -hs VmPin /proc/[0-9]*/status; echo end', /[\s\S]*^end$/m);
      const all = Array.from(lines.matchAll(/VmPin:\s*(\d+) kB/g), ([, kib]) => 1024 * Number(kib));
      return all.filter((bytes) => bytes > 0).toSorted((one, other) => other - one);
    },
    async printed(pattern, from = 0) {
      const deadlineMs = performance.now() + OUTPUT_TIMEOUT_MS;
      for (;;) {
        const found = pattern.exec(text.slice(from));
        if (found !== null) return found;
        const isPointless: boolean = isOver || /there is no (window|device)|^failed /m.test(machine.said() + text.slice(from));
        assert.ok(performance.now() < deadlineMs && !isPointless, `${pattern} did not come: ${machine.said()}\n${text.slice(from)}`);
        await sleep(20);
      }
    },
    async [Symbol.asyncDispose]() {
      await machine[Symbol.asyncDispose]();
      listener.close();
    },
  };
  return self;
}
