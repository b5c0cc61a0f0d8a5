/** An emulated arm64 machine. Its disk holds the node image of the release, BusyBox and Python, and a folder of the test as /home. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { run } from '../drive/torture.ts';
import { mountImage } from '../kube/images.ts';
import { armPrograms, largePageKernel } from '../provision/arm-machine.mjs';
import { cache } from '../provision/cache.mjs';

/** Folders with a kernel, by its page size in KiB. */
const KERNELS = { 4: join(cache, 'kernel-arm64'), 64: largePageKernel };
export const PAGE_SIZES_KIB = [4, 64] as const;

const TAP = 'arm0';
export const HOST_ADDRESS = '192.0.2.1';
export const GUEST_ADDRESS = '192.0.2.2';

/** Gives the test's network namespace the host's end of the link to a machine. */
export function createLink(): Disposable {
  run('ip', 'tuntap', 'add', TAP, 'mode', 'tap');
  run('ip', 'address', 'add', `${HOST_ADDRESS}/24`, 'dev', TAP);
  run('ip', 'link', 'set', TAP, 'up');
  return { [Symbol.dispose]: () => void run('ip', 'link', 'delete', TAP) };
}

type Options = {
  readonly pageKiB: keyof typeof KERNELS;
  /** The disk is created next to this folder. */
  readonly home: string;
  /** Runs in /home, and then the machine powers off. */
  readonly script: string;
  /** Uses the link of `createLink`. */
  readonly isLinked: boolean;
};

const initOf = ({ pageKiB, isLinked }: Options, env: readonly string[]): string => `#!/bin/sh
export ${env.join(' ')} PATH=/usr/local/bin:/usr/bin HOME=/home PYTHONPATH=/python:/home/python AWS_EC2_METADATA_DISABLED=true
mount -t proc proc /proc && mount -t sysfs sysfs /sys && mount -t devtmpfs devtmpfs /dev
[ ! -d /lib/modules ] || busybox modprobe -a virtio_pci virtio_net
busybox ip link set lo up
${isLinked ? `busybox ip link set eth0 up && busybox ip address add ${GUEST_ADDRESS}/24 dev eth0` : ''}
cd /home && getconf PAGESIZE | grep -x ${pageKiB * 1024} && sh -eu /script
echo "the script ended with $?"
busybox mount -o remount,ro /
busybox poweroff -f
`;

function makeDisk(disk: string, options: Options): void {
  using image = mountImage('node', 'arm64');
  const modules = join(KERNELS[options.pageKiB], 'modules/lib/modules');
  if (existsSync(modules)) run('cp', '-a', modules, join(image.folder, 'usr/lib'));
  run('cp', '-aT', armPrograms, image.folder);
  run('cp', '-aT', options.home, join(image.folder, 'home'));
  writeFileSync(join(image.folder, 'script'), options.script);
  writeFileSync(join(image.folder, 'init'), initOf(options, image.config.Env), { mode: 0o755 });
  run('mke2fs', '-q', '-t', 'ext4', '-b', '4096', '-E', 'lazy_itable_init=1,lazy_journal_init=1', '-d', image.folder, disk, '16G');
}

/** Disposing of it cuts its power. */
export type ArmMachine = AsyncDisposable & {
  readonly output: () => string;
  readonly hasEnded: () => boolean;
  /** Sends the script an empty line, and waits for its end. Rejects if it fails. */
  readonly finish: () => Promise<void>;
  /** After `finish`, replaces a folder in `home` with the machine's. */
  readonly copyBack: (name: string) => void;
};

export function bootArmMachine(options: Options): ArmMachine {
  const disk = join(dirname(options.home), 'disk');
  makeDisk(disk, options);
  const words = [
    '-machine virt -cpu neoverse-n1 -m 4096 -display none -no-reboot -nodefaults -serial stdio',
    '-drive file=disk,if=none,id=disk,format=raw,cache=unsafe -device nvme,drive=disk,serial=openlake',
    // A machine without peers counts instructions as its time, so that a slow host causes no timeouts in it.
    options.isLinked
      ? `-smp 2 -netdev tap,id=net,ifname=${TAP},script=no,downscript=no -device virtio-net-pci,netdev=net,romfile=`
      : '-icount shift=0',
  ].flatMap((line) => line.split(' '));
  const kernel = join(KERNELS[options.pageKiB], 'vmlinuz');
  const boot = ['-kernel', kernel, '-append', 'console=ttyAMA0 quiet panic=-1 root=/dev/nvme0n1 rootwait rw init=/init'];
  const child = spawn('qemu-system-aarch64', [...words, ...boot], { cwd: dirname(disk) });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      process.stderr.write(text);
    });
  }
  const ended = once(child, 'close');
  return {
    output: () => output,
    hasEnded: () => child.exitCode !== null || child.signalCode !== null,
    async finish() {
      child.stdin.write('\n');
      await ended;
      if (!/^the script ended with 0/m.test(output)) throw new Error('The script of the arm64 machine failed; see its output above');
    },
    copyBack(name) {
      rmSync(join(options.home, name), { recursive: true });
      run('debugfs', '-R', `rdump /home/${name} "${options.home}"`, disk);
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await ended;
    },
  };
}
