/** The npm package and the wheel pass the quick start on an emulated arm64 machine, which has no compiler. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { version } from '../architecture/version-files.ts';
import { run } from '../drive/torture.ts';
import { releaseFolder } from '../kube/images.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { npmCache } from '../provision/npm-cache.mjs';
import { pythonFolder } from '../provision/python-clients.mjs';
import { bootArmMachine, PAGE_SIZES_KIB } from './arm-machine.ts';
import { QUICK_START } from './quick-start.ts';

/** On the host, because npm and pip take minutes under emulation. */
function install(home: string): void {
  run('npm', 'install', '--offline', '--no-audit', '--cache', npmCache, '--prefix', home, join(releaseFolder, `openlake-${version}.tgz`));
  const wheel = ['--no-index', '--no-deps', '--platform', 'manylinux_2_28_aarch64', '--find-links', join(releaseFolder, 'arm64')];
  run(join(pythonFolder, 'bin/pip'), 'install', '--no-compile', '--target', join(home, 'python'), ...wheel, 'openlake-client');
}

for (const pageKiB of PAGE_SIZES_KIB) {
  test(`the quick start passes on arm64 with pages of ${pageKiB} KiB`, async () => {
    using folder = temporaryFolder();
    const home = join(folder.path, 'home');
    install(home);
    await using machine = bootArmMachine({ pageKiB, home, script: QUICK_START, isLinked: false });
    await machine.finish();
    assert.match(machine.output(), /^same on aarch64 /m);
  });
}
