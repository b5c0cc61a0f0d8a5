/**
 * Everything that a test or a benchmark can need beyond the npm packages, and how it is installed. Installing is the only step of a test
 * run that uses the network. Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { isSuiteBuilt } from './conformance-suite.mjs';
import { KUBE_GROUPS, NODE_GROUPS, whyNoTools } from './go-tools.mjs';
import { isInstalled, isRoot, whyNoCommand, whyNoGo, whyNoNodes, whyNoPython, whyNoRoot } from './machine.mjs';
import { dex } from './openid-provider.mjs';

/**
 * @typedef {object} Need
 * @property {() => string | undefined} [whyNot] Why this machine cannot provide it.
 * @property {Readonly<Record<string, string>>} [packages] Debian packages, by a command or a file that each contains.
 * @property {readonly string[]} [commands] Idempotent commands, run in the root of the repository.
 */

const CARGO = '--manifest-path native/Cargo.toml --locked';
const whyNoRust = () => whyNoCommand('cargo') ?? whyNoCommand('cc');
const script = (name) => `node test/provision/${name}`;

/**
 * In the order of installation.
 * @satisfies {Readonly<Record<string, Need>>}
 */
export const NEEDS = {
  root: { whyNot: whyNoRoot },
  isolation: { packages: { ip: 'iproute2' } },
  openssl: { packages: { openssl: 'openssl' } },
  libfabric: { packages: { fi_info: 'libfabric-bin', '/usr/include/rdma/fabric.h': 'libfabric-dev' } },
  crates: { whyNot: whyNoRust, commands: [`cargo fetch ${CARGO}`] },
  'data plane': { whyNot: whyNoRust, commands: ['node native/build.mjs', 'node node/console/build.mjs'] },
  chromium: { packages: { chromium: 'chromium' } },
  'rust tests': { whyNot: whyNoRust, commands: [script('rust-tests.mjs')] },
  // With the features of all crates, so that it reuses what the Rust tests compiled.
  torture: { whyNot: whyNoRust, commands: [`cargo build ${CARGO} --workspace --example torture --quiet`] },
  'arm target': {
    whyNot: () => whyNoCommand('rustup'),
    packages: { 'qemu-aarch64-static': 'qemu-user-static' },
    commands: ['rustup target add aarch64-unknown-linux-musl'],
  },
  'macos target': { whyNot: () => whyNoCommand('rustup'), commands: ['rustup target add aarch64-apple-darwin'] },
  'command-line tools': { packages: { curl: 'curl', zstd: 'zstd', pgrep: 'procps' } },
  python: { whyNot: whyNoPython, packages: { python3: 'python3' }, commands: [script('python-clients.mjs')] },
  'python package': {
    whyNot: () => whyNoPython() ?? whyNoRust() ?? whyNoCommand('micromamba'),
    packages: { python3: 'python3' },
    commands: ['python-clients.mjs', 'python-package.mjs'].map(script),
  },
  'training frameworks': { commands: [script('training-frameworks.mjs')] },
  'inference engines': { commands: [script('inference-engines.mjs')] },
  'cpu engine': { commands: [script('cpu-engine.mjs')] },
  's3 clients': { whyNot: whyNoPython, packages: { python3: 'python3', restic: 'restic' }, commands: [script('s3-clients.mjs')] },
  'large s3 clients': {
    whyNot: () => whyNoGo() ?? whyNoCommand('micromamba'),
    packages: { s3fs: 's3fs', javac: 'default-jdk-headless', mvn: 'maven' },
    commands: [script('s3-clients.mjs all')],
  },
  'npm cache': { commands: [script('npm-cache.mjs')] },
  vault: { whyNot: () => whyNoCommand('micromamba'), commands: [script('vault.mjs')] },
  dex: { whyNot: () => (dex === undefined ? whyNoGo() : undefined), commands: [script('openid-provider.mjs')] },
  'conformance suite': { whyNot: () => (isSuiteBuilt ? undefined : whyNoGo()), commands: [script('conformance-suite.mjs')] },
  firewall: { packages: { iptables: 'iptables', 'mkfs.ext4': 'e2fsprogs' } },
  'block devices': { packages: { losetup: 'mount', 'mkfs.ext4': 'e2fsprogs', parted: 'parted', sgdisk: 'gdisk', fdisk: 'fdisk' } },
  'virtual machine': {
    whyNot: () => whyNoCommand('apt-get'),
    packages: { 'qemu-system-x86_64': 'qemu-system-x86', busybox: 'busybox-static', cpio: 'cpio' },
    commands: [script('virtual-machine.mjs')],
  },
  'rdma kernel': {
    packages: { rdma: 'iproute2', '/usr/include/infiniband/verbs.h': 'libibverbs-dev' },
    commands: [script('virtual-machine.mjs kernel-rdma')],
  },
  kubernetes: { whyNot: () => whyNoTools(KUBE_GROUPS), commands: [script('go-tools.mjs')] },
  // The tests ask Go for the folders of the modules that contain these definitions.
  'kubernetes add-ons': {
    whyNot: () => whyNoGo() ?? whyNoCommand('apt-get'),
    packages: { 'lua5.3': 'lua5.3' },
    commands: ['kube-definitions.mjs', 'promtool.mjs'].map(script),
  },
  'cert-manager': { whyNot: whyNoGo, commands: [script('cert-manager.mjs')] },
  images: { whyNot: whyNoRoot, packages: { buildah: 'buildah', debootstrap: 'debootstrap' }, commands: ['node test/kube/images.ts'] },
  kubelet: {
    whyNot: () => whyNoNodes() ?? whyNoTools(NODE_GROUPS),
    packages: { nft: 'nftables', buildah: 'buildah' },
    commands: [script('node-tools.mjs')],
  },
  'previous release': { whyNot: whyNoRust, commands: [script('previous-release.mjs')] },
  'language model': { whyNot: whyNoPython, commands: ['python-clients.mjs', 'language-model.mjs'].map(script) },
  loaders: { whyNot: whyNoPython, commands: [script('loader-bench.mjs')] },
  fio: { packages: { fio: 'fio' } },
  // Python evicts MinIO's files from the page cache.
  minio: { packages: { python3: 'python3' }, commands: [script('bench-peer.mjs')] },
};

/** @typedef {keyof typeof NEEDS} NeedName */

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
  return need.whyNot?.() ?? (missing.length === 0 ? undefined : `needs Debian's ${missing.join(', ')}, and cannot run apt-get as root`);
}
