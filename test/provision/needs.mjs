/**
 * Everything that a test or a benchmark can need beyond the npm packages, and how it is installed. Installing is the only step of a test
 * run that uses the network.
 */
import { isSuiteBuilt } from './conformance-suite.mjs';
import { NODE_GROUPS, whyNoTools } from './go-tools.mjs';
import { isInstalled, isRoot, whyNoCommand, whyNoGo, whyNoNodes, whyNoPython, whyNoRoot } from './machine.mjs';
import { dex } from './openid-provider.mjs';

/**
 * @typedef {object} Need
 * @property {() => string | undefined} [whyNot] Why this machine cannot provide it.
 * @property {Readonly<Record<string, string>>} [packages] Debian packages, by a command or a file that each contains.
 * @property {readonly string[]} [commands] Idempotent commands, run in the root of the repository.
 * @property {'cargo' | 'go'} [compiler] What they spend their time in. Without one, they mostly download.
 * @property {readonly string[]} [after] Needs that are installed with it, and before it. They are listed above it.
 */

const CARGO = '--manifest-path native/Cargo.toml --locked';
const whyNoRust = () => whyNoCommand('cargo') ?? whyNoCommand('cc');
const script = (name) => `node test/provision/${name}`;
const withCargo = (command) => /** @type {const} */ ({ whyNot: whyNoRust, compiler: 'cargo', commands: [command] });
const withGo = (name) => /** @type {const} */ ({ compiler: 'go', commands: [script(name)] });

/** The option of provision.mjs that installs only Debian's packages, so that a run calls apt-get once. */
export const PACKAGES_ONLY = '--packages-only';

/**
 * In the order of installation.
 * @satisfies {Readonly<Record<string, Need>>}
 */
export const NEEDS = {
  root: { whyNot: whyNoRoot },
  go: { whyNot: whyNoGo },
  isolation: { packages: { ip: 'iproute2' } },
  openssl: { packages: { openssl: 'openssl' } },
  libfabric: { packages: { fi_info: 'libfabric-bin', '/usr/include/rdma/fabric.h': 'libfabric-dev' } },
  crates: withCargo(`cargo fetch ${CARGO}`),
  // First, because it uses about one core, and would otherwise finish after all other work.
  'data plane': withCargo('node native/build.mjs'),
  'rust tests': withCargo(script('rust-tests.mjs')),
  'drive tests': withCargo(script('rust-tests.mjs drive')),
  console: { commands: ['node node/console/build.mjs'] },
  chromium: { packages: { chromium: 'chromium', unzip: 'unzip' } },
  'arm target': {
    whyNot: () => whyNoCommand('rustup'),
    packages: { 'qemu-aarch64-static': 'qemu-user-static' },
    commands: ['rustup target add aarch64-unknown-linux-musl'],
  },
  'command-line tools': { packages: { curl: 'curl', zstd: 'zstd', pgrep: 'procps' } },
  python: { whyNot: whyNoPython, packages: { python3: 'python3' }, commands: [script('python-clients.mjs')] },
  'macos target': {
    whyNot: () => whyNoCommand('rustup'),
    after: ['python'],
    commands: ['rustup target add aarch64-apple-darwin', 'node_modules/.bin/node test/macos/tools.ts'],
  },
  vault: { whyNot: () => whyNoCommand('micromamba'), commands: [script('vault.mjs')] },
  kubernetes: { whyNot: () => whyNoCommand('micromamba'), commands: [script('kubernetes.mjs')] },
  pytorch: { whyNot: () => whyNoCommand('micromamba'), after: ['python'], commands: [script('python-package.mjs environment')] },
  'python package': { ...withCargo(script('python-package.mjs')), after: ['pytorch'] },
  'reverse proxies': { whyNot: () => whyNoCommand('micromamba'), packages: { haproxy: 'haproxy' }, commands: [script('proxies.mjs')] },
  'training frameworks': { after: ['pytorch'], commands: [script('training-frameworks.mjs')] },
  'inference engines': { after: ['pytorch'], commands: [script('inference-engines.mjs')] },
  'cpu engine': { after: ['pytorch'], commands: [script('cpu-engine.mjs')] },
  's3 clients': {
    whyNot: () => whyNoCommand('micromamba'),
    after: ['python'],
    packages: { restic: 'restic' },
    commands: [script('s3-clients.mjs')],
  },
  'large s3 clients': {
    whyNot: () => whyNoGo() ?? whyNoCommand('micromamba'),
    after: ['s3 clients'],
    packages: { s3fs: 's3fs', javac: 'default-jdk-headless', mvn: 'maven' },
    commands: [script('s3-clients.mjs all')],
  },
  mounts: { packages: { rclone: 'rclone', s3fs: 's3fs', fusermount3: 'fuse3', pgrep: 'procps', python3: 'python3' } },
  mountpoint: {
    ...withCargo(script('mountpoint.mjs')),
    after: ['mounts'],
    packages: {
      cmake: 'cmake',
      make: 'make',
      'c++': 'g++',
      clang: 'clang',
      'pkg-config': 'pkg-config',
      '/usr/include/fuse3/fuse.h': 'libfuse3-dev',
    },
  },
  'npm cache': { commands: [script('npm-cache.mjs')] },
  dex: { ...withGo('openid-provider.mjs'), whyNot: () => (dex === undefined ? whyNoGo() : undefined) },
  'conformance suite': { ...withGo('conformance-suite.mjs'), whyNot: () => (isSuiteBuilt ? undefined : whyNoGo()) },
  shellcheck: { packages: { shellcheck: 'shellcheck' } },
  actionlint: { whyNot: () => whyNoCommand('micromamba'), after: ['shellcheck'], commands: [script('actionlint.mjs')] },
  firewall: { packages: { iptables: 'iptables', 'mkfs.ext4': 'e2fsprogs' } },
  'block devices': { packages: { losetup: 'mount', 'mkfs.ext4': 'e2fsprogs', parted: 'parted', sgdisk: 'gdisk', fdisk: 'fdisk' } },
  'virtual machine': {
    whyNot: () => whyNoCommand('apt-get'),
    packages: { 'qemu-system-x86_64': 'qemu-system-x86', busybox: 'busybox-static', cpio: 'cpio' },
    commands: [script('virtual-machine.mjs')],
  },
  'rdma kernel': {
    packages: { rdma: 'iproute2', '/etc/libibverbs.d/rxe.driver': 'ibverbs-providers' },
    commands: [script('virtual-machine.mjs kernel-rdma')],
  },
  'arm machine': {
    whyNot: () => whyNoCommand('apt-get'),
    after: ['python'],
    packages: {
      'qemu-system-aarch64': 'qemu-system-arm',
      'aarch64-linux-gnu-gcc': 'gcc-aarch64-linux-gnu',
      busybox: 'busybox-static',
      debugfs: 'e2fsprogs',
      xz: 'xz-utils',
      make: 'make',
      flex: 'flex',
      bison: 'bison',
      bc: 'bc',
    },
    commands: ['virtual-machine.mjs kernel-arm64', 'arm-machine.mjs'].map(script),
  },
  kubeconform: { ...withGo('go-tools.mjs kubeconform'), whyNot: () => whyNoTools(['kubeconform']) },
  // The tests ask Go for the folders of the modules that contain these definitions.
  'kubernetes add-ons': {
    whyNot: () => whyNoGo() ?? whyNoCommand('apt-get'),
    packages: { 'lua5.3': 'lua5.3' },
    commands: ['kube-definitions.mjs', 'promtool.mjs'].map(script),
  },
  'cert-manager': { ...withGo('cert-manager.mjs'), whyNot: whyNoGo },
  'gitops tools': { ...withGo('gitops-tools.mjs'), whyNot: () => whyNoGo() ?? whyNoCommand('apt-get') },
  'release tools': {
    whyNot: () => whyNoCommand('apt-get') ?? whyNoCommand('micromamba'),
    after: ['python'],
    packages: { skopeo: 'skopeo' },
    commands: [script('release-tools.mjs')],
  },
  // The whole release, whose charts need Helm.
  images: {
    compiler: 'cargo',
    commands: [
      'rustup target add aarch64-unknown-linux-gnu',
      'unshare --mount sh test/provision/with-arm64.sh node_modules/.bin/node test/kube/images.ts',
    ],
    whyNot: () => whyNoRoot() ?? whyNoRust() ?? whyNoCommand('rustup'),
    after: ['kubernetes', 'release tools'],
    packages: { buildah: 'buildah', debootstrap: 'debootstrap', 'qemu-aarch64-static': 'qemu-user-static' },
  },
  'source image': { ...withCargo('node test/kube/images.ts source'), after: ['images'] },
  kubelet: {
    ...withGo('node-tools.mjs'),
    whyNot: () => whyNoNodes() ?? whyNoTools(NODE_GROUPS),
    after: ['images'],
    packages: { nft: 'nftables' },
  },
  'previous release': withCargo(script('previous-release.mjs')),
  'language model': { after: ['python'], commands: [script('language-model.mjs')] },
  loaders: { after: ['python', 'pytorch'], commands: [script('loader-bench.mjs')] },
  'gpu libraries': { after: ['python'], commands: [script('gpu-libraries.mjs')] },
  'bench client': withGo('bench-client.mjs'),
  fio: { packages: { fio: 'fio' } },
  // Python evicts MinIO's files from the page cache.
  minio: { packages: { python3: 'python3' }, commands: [script('bench-peer.mjs')] },
  'minio client': { whyNot: () => whyNoCommand('micromamba'), commands: [script('minio-client.mjs')] },
  'seaweedfs and rclone': { whyNot: () => whyNoCommand('micromamba'), commands: [script('linked-remotes.mjs')] },
};

/** @typedef {keyof typeof NEEDS} NeedName */

/**
 * The needs, with those that they are installed after, in the order of installation.
 * @param {readonly NeedName[]} names
 * @returns {NeedName[]}
 */
export function withPrerequisites(names) {
  const wanted = new Set(names);
  for (const name of wanted) for (const other of NEEDS[name].after ?? []) wanted.add(other);
  return Object.keys(NEEDS).filter((name) => wanted.has(name));
}

/**
 * The Debian packages of a need that are not installed.
 * @param {Need} need
 */
export function missingPackages({ packages = {} }) {
  return Object.entries(packages).flatMap(([command, name]) => (isInstalled(command) ? [] : [name]));
}

/**
 * Why this machine cannot provide a need; undefined if it can.
 * @param {Need} need
 * @returns {string | undefined}
 */
export function whyUnavailable(need) {
  const missing = isRoot() && isInstalled('apt-get') ? [] : missingPackages(need);
  const noPackages = missing.length === 0 ? undefined : `needs Debian's ${missing.join(', ')}, and cannot run apt-get as root`;
  return need.whyNot?.() ?? noPackages ?? need.after?.map((other) => whyUnavailable(NEEDS[other])).find(Boolean);
}
