/** The npm package and the wheel work on the oldest supported glibc, Node.js and Python, in a root filesystem without any compiler. */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { version } from '../architecture/version-files.ts';
import { runProgram } from '../cluster/cluster.ts';
import { releaseFolder } from '../kube/images.ts';
import { npmCache } from '../provision/npm-cache.mjs';
import { oldLinux } from '../provision/release-tools.mjs';
import { QUICK_START } from './quick-start.ts';

/** The root is in memory, so that removing the folder cannot reach what is mounted below it. The environment knows its own path. */
const ENTER = `
root=$1 disk=$2 conda=$3 release=$4 npm=$5; shift 5
mount -t tmpfs tmpfs "$root" && cd "$root"
mkdir -p bin lib64 usr proc sys dev tmp release npm home etc ".$conda"
mount --bind -o ro "$conda" ".$conda"
mount --bind -o ro "$conda/x86_64-conda-linux-gnu/sysroot/lib64" lib64
mount --bind -o ro "$release" release
mount --bind "$npm" npm
mount --bind "$disk" home
mount -t proc proc proc && mount --rbind /dev dev && mount --rbind /sys sys
ln -s "$conda/bin/bash" bin/sh && ln -s "$conda/bin" usr/bin
exec chroot . /usr/bin/env -i HOME=/home PATH="/home/venv/bin:$conda/bin:/bin" AWS_EC2_METADATA_DISABLED=true \\
  npm_config_cache=/npm npm_config_offline=true npm_config_audit=false "$@"
`;

const SESSION = `
cd /home
command -v cc gcc cargo rustc && exit 1
npm install --prefix . /release/openlake-${version}.tgz
python -m venv --system-site-packages --without-pip venv
python -m pip install --no-index /release/openlake_client-${version}-*.whl
${QUICK_START}`;

test('openlake up serves the client of the wheel, on glibc 2.28', async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'openlake-old-root-'));
  using disk = mkdtempDisposableSync(join(tmpdir(), 'openlake-old-home-'));
  const enter = ['--mount', 'sh', '-ec', ENTER, 'sh', root.path, disk.path, oldLinux, releaseFolder, npmCache];
  const { code, stdout, stderr } = await runProgram('unshare', { args: [...enter, 'bash', '-euxc', SESSION] });
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  assert.match(stdout, /^same on x86_64 with glibc 2\.28$/m);
});
