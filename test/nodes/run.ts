/**
 * Runs a command of the tests on real Kubernetes nodes with a folder and a cgroup that are removed afterwards, also if a test fails.
 * The test runner calls it, and provides the network.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { ON_REAL_NODES } from '../provision/kubernetes.mjs';
import { requireOwnNetwork } from '../support/own-network.ts';
import { removeCgroup } from './cgroups.ts';
import { CGROUP } from './node-files.ts';

/** When the first process of a PID namespace ends, the kernel ends all others and removes their mounts. The shell reaps orphans. */
const ENTER = ['--mount', '--pid', '--fork', '--kill-child', '--mount-proc', 'sh', '-c', '"$@"; exit $?', 'sh'];

requireOwnNetwork();
const folder = mkdtempSync(join(tmpdir(), 'openlake-nodes-'));
const cgroup = basename(folder);
const child = spawn('unshare', [...ENTER, ...process.argv.slice(2)], {
  stdio: 'inherit',
  env: { ...process.env, TMPDIR: folder, [CGROUP]: cgroup, [ON_REAL_NODES]: 'yes' },
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill('SIGKILL'));
const [code] = (await once(child, 'exit')) as [number | null];
await removeCgroup(cgroup);
rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
process.exit(code ?? 1);
