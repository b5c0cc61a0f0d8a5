/**
 * What an arm64 virtual machine needs besides the node image: programs, and a kernel with 64 KiB pages. Debian has no such kernel, so a
 * minimal one is compiled from its source.
 */
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedFolder } from './cache.mjs';
import { aptFor } from './debian-release.mjs';
import { runIn } from './go-program.mjs';
import { makeOnce, unpackDebianPackages } from './node-tools.mjs';
import { pythonFolder } from './python-clients.mjs';

const SOURCE = 'linux-source-6.1';

const KERNEL_OPTIONS = [
  'ARM64_64K_PAGES ARM64_VA_BITS_48 TRANSPARENT_HUGEPAGE TRANSPARENT_HUGEPAGE_ALWAYS',
  'EXPERT CC_OPTIMIZE_FOR_SIZE PRINTK BUG BASE_FULL HIGH_RES_TIMERS NO_HZ_IDLE BINFMT_ELF BINFMT_SCRIPT',
  'MULTIUSER POSIX_TIMERS FUTEX EPOLL SIGNALFD TIMERFD EVENTFD SHMEM IO_URING ADVISE_SYSCALLS MEMBARRIER FILE_LOCKING INOTIFY_USER',
  'PROC_FS PROC_SYSCTL PROC_PAGE_MONITOR SYSFS TMPFS DEVTMPFS BLOCK EXT4_FS NET UNIX INET',
  'TTY SERIAL_AMBA_PL011 SERIAL_AMBA_PL011_CONSOLE RTC_CLASS RTC_HCTOSYS RTC_DRV_PL031',
  'PCI PCI_MSI PCI_HOST_GENERIC BLK_DEV_NVME VIRTIO_MENU VIRTIO_PCI NETDEVICES NET_CORE VIRTIO_NET',
].flatMap((names) => names.split(' '));

/** Has the file `vmlinuz`. */
export const largePageKernel = cachedFolder('kernel-arm64-64k', [SOURCE, ...KERNEL_OPTIONS].join());

/** Of the image's release of Debian, without the libraries that the image has. */
const PACKAGES = [
  'busybox-static',
  'python3-minimal',
  'python3.13-minimal',
  'libpython3.13-minimal',
  'libpython3.13-stdlib',
  'libexpat1',
  'libffi8',
];

/** A part of a root filesystem: the packages, and the dependencies of the wheel in `/python`. */
export const armPrograms = cachedFolder('arm64-programs', PACKAGES.join());

function fetchPrograms() {
  makeOnce(armPrograms, 'BusyBox and Python for an arm64 virtual machine', (scratch) => {
    runIn(scratch, 'apt-get', ...aptFor({ release: 'trixie', architecture: 'arm64' }, scratch), 'download', '-qq', ...PACKAGES);
    for (const file of readdirSync(scratch).filter((name) => name.endsWith('.deb'))) runIn(scratch, 'dpkg-deb', '--extract', file, 'made');
    runIn(scratch, join(pythonFolder, 'bin/pip'), 'install', '--no-compile', '--target', 'made/python', 'botocore', 'tqdm');
  });
}

/** An interrupted build resumes. */
function compileKernel() {
  if (existsSync(join(largePageKernel, 'vmlinuz'))) return;
  unpackDebianPackages(largePageKernel, [SOURCE], 'compiling an arm64 kernel with 64 KiB pages takes minutes');
  const tree = join(largePageKernel, 'usr/src', SOURCE);
  const make = (...words) => runIn(tree, 'make', `-j${availableParallelism()}`, 'ARCH=arm64', 'CROSS_COMPILE=aarch64-linux-gnu-', ...words);
  if (!existsSync(join(tree, '.config'))) {
    runIn(join(tree, '..'), 'tar', '-xf', `${SOURCE}.tar.xz`);
    writeFileSync(join(tree, 'wanted.config'), KERNEL_OPTIONS.map((name) => `CONFIG_${name}=y\n`).join(''));
    make('KCONFIG_ALLCONFIG=wanted.config', 'allnoconfig');
  }
  make('Image');
  renameSync(join(tree, 'arch/arm64/boot/Image'), join(largePageKernel, 'vmlinuz'));
  rmSync(join(largePageKernel, 'usr'), { recursive: true });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  fetchPrograms();
  compileKernel();
}
