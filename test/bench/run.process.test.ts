/** `npm run bench` on real nodes: it reports a row, and leaves no process or directory behind however it ends. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { waitUntil } from '../support/wait.ts';
import type { Row } from './table.ts';

function start(...words: readonly string[]) {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'openlake-run-'));
  const command = [join(import.meta.dirname, 'run.ts'), '--no-peer', '--rounds', '1', ...words];
  const child = spawn(process.execPath, command, { env: { ...process.env, TMPDIR: folder.path } });
  const output = { stdout: '', stderr: '' };
  child.stdout.on('data', (chunk: Buffer) => (output.stdout += chunk.toString()));
  child.stderr.on('data', (chunk: Buffer) => (output.stderr += chunk.toString()));
  const ended = once(child, 'close').then(() => child.exitCode);
  const leftovers = (): readonly string[] => readdirSync(folder.path).filter((name) => name.startsWith('openlake-'));
  const dispose = async (): Promise<void> => {
    child.kill('SIGKILL');
    await ended;
    folder.remove();
  };
  return { child, output, ended, leftovers, [Symbol.asyncDispose]: dispose };
}

test('a row is measured on new nodes in each run, and printed as JSON', async () => {
  await using run = start('--only', 'PUT 4 KiB', '--seconds', '0.5', '--runs', '2', '--json');
  assert.equal(await run.ended, 0, run.output.stderr);
  const [row, ...others] = (JSON.parse(run.output.stdout) as { readonly rows: readonly Row[] }).rows;
  assert.deepEqual([row?.workload.work, others.length, run.leftovers()], ['PUT 4 KiB', 1, []]);
  assert.equal(new Set(run.output.stderr.match(/process IDs .*/g)).size, 2);
  assert.ok(row?.ours !== undefined && row.ours.processorUs > 0 && row.ours.perSecond > 0 && row.ours.p99Us >= row.ours.p50Us);
});

test('a round of ranges lasts for its minimum of requests, and alternates with another checkout', async () => {
  const checkout = join(import.meta.dirname, '../../node/main.ts');
  await using run = start('--only', 'Range 4 KiB, multipart', '--seconds', '0.001', '--requests', '500', '--addon', checkout, '--json');
  assert.equal(await run.ended, 0, run.output.stderr);
  const [row] = (JSON.parse(run.output.stdout) as { readonly rows: readonly Row[] }).rows;
  const requests = row?.rounds?.flatMap(({ ours, other }) => [ours?.units, other?.units]);
  assert.deepEqual(requests, [500, 500]);
});

for (const [signal, code] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const) {
  test(`${signal} stops the nodes and the client, and removes the drives`, async () => {
    await using run = start('--only', 'GET 4 KiB', '--seconds', '3600', '--minutes', '120');
    const children = await waitUntil('four nodes and a client', () => {
      assert.equal(run.child.exitCode, null, run.output.stderr);
      const pids = readFileSync(`/proc/${run.child.pid}/task/${run.child.pid}/children`, 'utf8').trim().split(' ');
      return run.output.stderr.includes('is running') && pids.length === 5 && pids;
    });
    assert.equal(run.leftovers().length, 1);
    run.child.kill(signal);
    assert.equal(await run.ended, code, run.output.stderr);
    assert.deepEqual([children.filter((pid) => existsSync(`/proc/${pid}`)), run.leftovers()], [[], []]);
  });
}

test('the time limit ends the run, which names the rows that it cut off', async () => {
  await using run = start('--only', 'GET 4 KiB', '--seconds', '3600', '--minutes', '0.05');
  assert.equal(await run.ended, 1);
  assert.match(run.output.stderr, /reached the time limit of 0.05 minutes.*not measured: GET 4 KiB/s);
  assert.deepEqual(run.leftovers(), []);
});

test('--help and invalid options start nothing', async () => {
  await using help = start('--help');
  await using wrong = start('--markdown', '/nowhere/at/all.md');
  assert.deepEqual([await help.ended, await wrong.ended], [0, 2]);
  assert.match(help.output.stdout, /^Usage: npm run bench/);
  assert.match(wrong.output.stderr, /--markdown is '\/nowhere\/at\/all.md': expected a file in a writable directory/);
});
