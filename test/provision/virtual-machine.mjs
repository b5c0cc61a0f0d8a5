/**
 * Unpacks Debian kernels for QEMU virtual machines into the cache, each with the modules that its tests need. Nothing is installed into the
 * host's /boot.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cache } from './cache.mjs';
import { aptFor, text } from './debian-release.mjs';

const VIRTIO_NET = ['drivers/virtio', 'drivers/net/virtio_net.ko', 'drivers/net/net_failover.ko', 'net/core/failover.ko'];

/** By folder of the cache. Modules are files and folders below lib/modules/VERSION/kernel. */
const KERNELS = {
  kernel: {
    why: 'the Debian kernel: for power failure tests in a virtual machine',
    metapackage: 'linux-image-amd64',
    modules: ['drivers/nvme/host', 'block/t10-pi.ko', 'lib', 'crypto'],
  },
  'kernel-debian-11': {
    why: 'the kernel of Debian 11: a storage node runs on it',
    release: 'bullseye',
    metapackage: 'linux-image-cloud-amd64',
    modules: VIRTIO_NET,
  },
  'kernel-arm64': {
    why: 'the arm64 kernel of Debian 12, which has 4 KiB pages',
    release: 'bookworm',
    architecture: 'arm64',
    metapackage: 'linux-image-cloud-arm64',
    modules: VIRTIO_NET,
  },
  'kernel-rdma': {
    why: 'a newer Debian kernel, with software RDMA (Soft-RoCE)',
    metapackage: 'linux-image-6.12-amd64',
    modules: [
      'drivers/nvme fs/configfs fs/ext4 fs/jbd2 fs/mbcache.ko lib crypto arch/x86/crypto',
      'drivers/virtio drivers/net/virtio_net.ko drivers/net/net_failover.ko net/core/failover.ko drivers/net/veth.ko',
      'drivers/infiniband/core drivers/infiniband/sw/rxe net/ipv4/udp_tunnel.ko net/ipv6/ip6_udp_tunnel.ko',
    ].flatMap((names) => names.split(' ')),
  },
};

/** Without arguments those that every run needs. */
const wanted = process.argv.slice(2);

/** Downloads and unpacks a kernel once: `folder` then holds `vmlinuz` and `modules/lib/modules/VERSION`. */
function fetchKernel(folder, { why, release, architecture, metapackage, modules }) {
  if (existsSync(join(folder, 'vmlinuz'))) return;
  console.log(`provision: ${why}`);
  const scratch = mkdtempSync(join(tmpdir(), 'openlake-kernel-'));
  try {
    const options = release === undefined ? [] : aptFor({ release, architecture }, scratch);
    const name = /Depends: (linux-image-[\w.+-]+)/.exec(text('apt-cache', ...options, 'depends', metapackage))?.[1];
    if (name === undefined) throw new Error(`no kernel package found: expected ${metapackage} to depend on one`);
    // The unsigned package holds the same kernel and leaves out the signing tools.
    const ended = spawnSync('apt-get', [...options, 'download', '-qq', `${name}-unsigned`], { cwd: scratch, stdio: 'inherit' });
    if (ended.status !== 0) throw new Error(`apt-get download ${name}-unsigned failed`);
    const archive = readdirSync(scratch).find((file) => file.endsWith('.deb'));
    text('dpkg-deb', '-x', join(scratch, archive), join(scratch, 'x'));
    const unfinished = `${folder}.unfinished`;
    rmSync(unfinished, { recursive: true, force: true });
    mkdirSync(unfinished, { recursive: true });
    const version = readdirSync(join(scratch, 'x/lib/modules'))[0];
    const kernel = join('lib/modules', version, 'kernel');
    // Newer kernels have their modules compressed, which busybox does not read.
    text('find', join(scratch, 'x', kernel), '-name', '*.ko.xz', '-exec', 'xz', '--decompress', '{}', '+');
    for (const module of modules) {
      cpSync(join(scratch, 'x', kernel, module), join(unfinished, 'modules', kernel, module), { recursive: true });
    }
    cpSync(join(scratch, 'x/boot', `vmlinuz-${version}`), join(unfinished, 'vmlinuz'));
    text('busybox', 'depmod', '-b', join(unfinished, 'modules'), version);
    renameSync(unfinished, folder);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

if (!existsSync(join(cache, 'kernel', 'vmlinuz'))) text('apt-get', 'update', '-qq');
for (const folder of wanted.length > 0 ? wanted : ['kernel', 'kernel-debian-11']) fetchKernel(join(cache, folder), KERNELS[folder]);
