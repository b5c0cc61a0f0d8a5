/**
 * The components of a real Kubernetes node, for the tests on such nodes: kubelet, kube-proxy, containerd and their control plane, built
 * from their Go modules; runc and the CNI plugins, unpacked from Debian's packages so that nothing is installed on this machine; and the pause image, whose
 * container holds a pod's namespaces.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../operator/local/prepare.mjs';
import { buildah } from './base-images.mjs';
import { cache } from './cache.mjs';
import { buildGoTools, NODE_GROUPS } from './go-tools.mjs';

const folder = join(cache, 'node');

/** The root of the unpacked packages: `usr/sbin/runc`, `usr/lib/cni`. */
export const packagesFolder = join(folder, 'packages');

/** An image in OCI's layout, with the tag 1, whose only program sleeps. */
export const pauseImage = join(folder, 'pause');

const PACKAGES = ['runc', 'containernetworking-plugins', 'busybox-static'];

/** Makes a folder whole or not at all. */
export function makeOnce(target, why, make) {
  if (existsSync(target)) return;
  console.log(`provision: ${why}`);
  mkdirSync(folder, { recursive: true });
  const scratch = mkdtempSync(join(folder, 'partial-'));
  try {
    make(scratch);
    renameSync(join(scratch, 'made'), target);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/**
 * @param {string} target
 * @param {readonly string[]} packages
 * @param {string} why
 */
export function unpackDebianPackages(target, packages, why) {
  makeOnce(target, `Debian's ${packages.join(', ')}, unpacked: ${why}`, (scratch) => {
    // The list of packages may be older than the packages.
    const fetch = `apt-get download -qq -o APT::Sandbox::User=root ${packages.join(' ')}`;
    run('sh', ['-c', `cd "$0" && { ${fetch} || { apt-get update -qq && ${fetch}; }; }`, scratch]);
    for (const file of readdirSync(scratch)) run('dpkg-deb', ['--extract', join(scratch, file), join(scratch, 'made')]);
  });
}

function makeNodeTools() {
  unpackDebianPackages(packagesFolder, PACKAGES, 'runc and CNI plugins for containerd');
  makeOnce(pauseImage, 'the pause image for pod sandboxes', (scratch) => {
    const container = buildah('from', 'scratch');
    try {
      buildah('copy', '--quiet', container, join(packagesFolder, 'bin/busybox'), '/busybox');
      buildah('config', '--entrypoint', '["/busybox", "sleep", "2147483647"]', '--user', '65535:65535', container);
      buildah('commit', '--quiet', container, `oci:${join(scratch, 'made')}:1`);
    } finally {
      buildah('rm', container);
    }
  });
  buildGoTools(NODE_GROUPS);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) makeNodeTools();
