/** Runs one job, with its output in a log file, and classifies the outcome. */
import { spawn } from 'node:child_process';
import { chmodSync, closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from '../architecture/sources.ts';
import type { Job, Result } from './job.ts';

/** A shell that records the CPU time of its children, as every POSIX shell can, and passes the exit code on. */
const TIMED = '"$@"; code=$?; times > "$0"; exit $code';

/** Time for a job to remove its cgroups and devices after SIGTERM. */
const GRACE_MS = 10_000;

export type Execution = {
  readonly log: string;
  /** Words before the command: its isolation. */
  readonly prefix: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /** Stops the job. */
  readonly signal: AbortSignal;
  /** Receives the output while the job runs. */
  readonly follow?: ((output: Uint8Array) => void) | undefined;
};

/** Seconds in the output of `times`: `1m2.50s 0m0.25s` for the shell, then for its children. */
function secondsOf(times: string): number {
  const found = [...times.matchAll(/(\d+)m([\d.,]+)s/g)];
  return found.reduce((sum, [, minutes, seconds]) => sum + Number(minutes) * 60 + Number(seconds?.replace(',', '.')), 0);
}

function signalGroup(pid: number | undefined, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, signal);
  } catch {
    // The group has ended.
  }
}

/** Resolves with the reason why the command failed, or undefined. */
async function runCommand(words: readonly string[], folder: string, { log, environment, signal }: Execution): Promise<string | undefined> {
  const [program = '', ...args] = words;
  const output = openSync(log, 'a');
  // A session of its own: the job can be signaled as a group, and the kernel shares the CPUs equally between jobs.
  const child = spawn(program, args, { cwd: folder, env: environment, stdio: ['ignore', output, output], detached: true });
  closeSync(output);
  let kill: NodeJS.Timeout | undefined;
  const stop = (): void => {
    signalGroup(child.pid, 'SIGTERM');
    kill = setTimeout(() => signalGroup(child.pid, 'SIGKILL'), GRACE_MS);
  };
  signal.addEventListener('abort', stop);
  const failure = await new Promise<string | undefined>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('exit', (code, ended) => resolve(code === 0 ? undefined : `exited with ${code ?? ended}`));
  });
  signal.removeEventListener('abort', stop);
  clearTimeout(kill);
  return signal.aborted ? `stopped: ${signal.reason instanceof Error ? signal.reason.message : String(signal.reason)}` : failure;
}

/**
 * Process IDs repeat in every PID namespace, so a file that a test names after its process would collide with what another job or an
 * earlier run left. The name is short because the paths of Unix sockets have at most 107 bytes.
 */
function temporaryDirectory(): AsyncDisposable & { readonly path: string } {
  const path = mkdtempSync(join(tmpdir(), 'job-'));
  // Like /tmp: some tests run programs as another user.
  chmodSync(path, 0o1777);
  // A file that cannot be deleted affects no other job.
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }).catch(() => undefined) };
}

/** A test that cannot run prints `SKIPPED: reason`. For tests of Node, skip-reporter.ts does. */
export async function execute(job: Job, execution: Execution): Promise<Result> {
  const { log, prefix, follow } = execution;
  const startedMs = performance.now();
  const times = `${log}.times`;
  for (const file of [log, times]) writeFileSync(file, '');
  let followedBytes = 0;
  const forward = (): void => {
    const fresh = readFileSync(log).subarray(followedBytes);
    followedBytes += fresh.length;
    if (fresh.length > 0) follow?.(fresh);
  };
  const follower = follow === undefined ? undefined : setInterval(forward, 200);
  await using temporary = temporaryDirectory();
  const environment = { ...execution.environment, TMPDIR: temporary.path };
  const words = [...prefix, 'sh', '-c', TIMED, times, ...job.command];
  const failure = await runCommand(words, join(root, job.folder ?? ''), { ...execution, environment });
  clearInterval(follower);
  forward();
  const cpuSeconds = secondsOf(readFileSync(times, 'utf8'));
  rmSync(times);
  const skips = [...new Set([...readFileSync(log, 'utf8').matchAll(/SKIPPED: (.+)/g)].map(([, reason = '']) => reason))];
  // A signal's name is the reason of an interrupt, which says nothing about the job. A timeout is an Error.
  const ending = typeof execution.signal.reason === 'string' ? 'not run' : 'failed';
  const status = failure === undefined ? (skips.length > 0 ? 'skipped' : 'passed') : ending;
  const reasons = failure === undefined ? skips : [failure];
  return { name: job.name, stage: job.stage, status, reasons, durationSeconds: (performance.now() - startedMs) / 1000, cpuSeconds, log };
}
