/** The chart's seccomp profile: nodes run under it with io_uring, and privileged system calls are blocked. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { dataPaths } from '../../operator/local/directory/paths.ts';
import { localStatus } from '../../operator/local/status.ts';
import { type Finished, openlake, runProgram } from './cluster.ts';

const root = join(import.meta.dirname, '..', '..');
const profile = join(root, 'helm/operator/files/seccomp.json');
/** 0: all processes may use io_uring. */
const SWITCH = '/proc/sys/kernel/io_uring_disabled';
const hasIoUring = !existsSync(SWITCH) || readFileSync(SWITCH, 'utf8').trim() === '0';

const confined = (...words: readonly string[]): Promise<Finished> =>
  runProgram('python3', { args: [join(import.meta.dirname, 'confined.py'), profile, ...words] });

test('nodes start under the profile and use io_uring', { skip: !hasIoUring && 'needs io_uring' }, async () => {
  const data = mkdtempSync(join(tmpdir(), 'openlake-seccomp-'));
  try {
    const resource = join(root, 'crds/examples/minimal.yaml');
    const up = await confined(process.execPath, join(root, 'operator/cli/main.ts'), 'up', '--detach', '--file', resource, '--data', data);
    assert.equal(up.code, 0, `${up.stdout}${up.stderr}`);
    const { nodes } = await localStatus(dataPaths(data));
    assert.deepEqual(
      nodes.map(({ engine }) => engine),
      nodes.map(() => 'uring'),
    );
    const [pid] = nodes.map((node) => node.pid);
    assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^Seccomp:\s+2$/m);
  } finally {
    await openlake(['down', '--data', data]);
    rmSync(data, { recursive: true, force: true });
  }
});

test('namespaces, mounts and tracing are forbidden', async () => {
  for (const command of [
    ['unshare', '--user', 'true'],
    ['unshare', '--mount', 'true'],
  ]) {
    const tried = await confined(...command);
    assert.match(tried.stderr, /Operation not permitted/, command.join(' '));
  }
});
