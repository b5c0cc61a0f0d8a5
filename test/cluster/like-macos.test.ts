/**
 * `openlake up` and `openlake serve` need nothing that macOS lacks. The scenario runs on Linux, in namespaces without /proc, /sys,
 * io_uring, loopback addresses other than 127.0.0.1, and programs other than ps.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { runProgram } from './cluster.ts';

const NAMESPACES = ['--user', '--map-root-user', '--mount', '--net'];
const skip = spawnSync('unshare', [...NAMESPACES, 'ip', 'link']).status === 0 ? false : 'needs user namespaces, unshare and ip';

/** The chart's seccomp profile without io_uring, and with the calls that the wrapper of ps needs. */
function profile(): string {
  const file = join(import.meta.dirname, '../../helm/operator/files/seccomp.json');
  const chart = JSON.parse(readFileSync(file, 'utf8')) as { readonly syscalls: readonly { readonly names: readonly string[] }[] };
  const allowed = ['unshare', 'mount', 'umount2'];
  const isKept = (name: string): boolean => !name.startsWith('io_uring') && !allowed.includes(name);
  const rules = chart.syscalls.map((rule) => ({ ...rule, names: rule.names.filter(isKept) }));
  return JSON.stringify({ ...chart, syscalls: [...rules, { names: allowed, action: 'SCMP_ACT_ALLOW' }] });
}

test('up and serve work without what macOS lacks', { skip }, async (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-macos-'));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, 'seccomp.json'), profile());
  const [script = '', scenario = ''] = ['like-macos.sh', 'like-macos-scenario.ts'].map((name) => join(import.meta.dirname, name));
  const { code, stdout, stderr } = await runProgram('unshare', {
    args: [...NAMESPACES, 'sh', script, folder, process.execPath, scenario, folder],
  });
  assert.equal(code, 0, `${stdout}${stderr}`);
  assert.equal(stdout, 'up passed\nserve passed\n');
});
