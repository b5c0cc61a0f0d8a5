/** The child processes of a benchmark: pinned to a CPU, bounded in time, and never left behind. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../node/text/message-of.ts';

/** Aborting it ends every wait and every client with its reason, so that the callers unwind and dispose of their servers. */
export const cancellation: AbortController = new AbortController();

/** An exit code above this one reports a signal, as in a shell. */
export const SIGNAL_EXIT_BASE = 128;

/**
 * Runs a benchmark, which SIGINT, SIGTERM and SIGHUP cancel, and passes its error to `say`. Returns the exit code: that of the first
 * signal, otherwise 0 if `succeeds` returns true, and 1 if not.
 */
export async function exitCodeOf(say: (text: string) => void, succeeds: () => Promise<boolean>): Promise<number> {
  let received: NodeJS.Signals | undefined;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      received ??= signal;
      cancellation.abort(new Error(`received ${signal}`));
    });
  }
  const hasSucceeded = await succeeds().catch((error: unknown) => {
    say(messageOf(cancellation.signal.aborted ? cancellation.signal.reason : error));
    return false;
  });
  if (received !== undefined) return SIGNAL_EXIT_BASE + constants.signals[received];
  return hasSucceeded ? 0 : 1;
}

/** The kernel kills a command behind these words when this process ends, even by SIGKILL. */
export const DIES_WITH_PARENT: readonly string[] = ['setpriv', '--pdeathsig', 'KILL'];

export type Environment = Readonly<Record<string, string | undefined>>;

export type Child = AsyncDisposable & {
  readonly pid: number;
  /** What it has written so far. */
  readonly output: { readonly stdout: string; readonly stderr: string };
  readonly hasEnded: () => boolean;
  /** The exit code; null after a signal. */
  readonly ended: Promise<number | null>;
};

export function startPinned(processors: number | readonly number[], command: readonly string[], env: Environment): Child {
  cancellation.signal.throwIfAborted();
  // Both wrappers exec their command, so the process ID is the command's.
  const child = spawn('taskset', ['-c', String(processors), ...DIES_WITH_PARENT, ...command], { env });
  const output = { stdout: '', stderr: '' };
  child.stdout.on('data', (chunk: Buffer) => (output.stdout += chunk.toString()));
  child.stderr.on('data', (chunk: Buffer) => (output.stderr += chunk.toString()));
  const ended = once(child, 'close').then(
    () => child.exitCode,
    (error: unknown) => {
      output.stderr += String(error);
      return null;
    },
  );
  return {
    pid: child.pid ?? Number.NaN,
    output,
    hasEnded: () => child.exitCode !== null || child.signalCode !== null,
    ended,
    [Symbol.asyncDispose]: async () => {
      child.kill('SIGKILL');
      await ended;
    },
  };
}

/** Runs a command and returns its standard output. Throws, with that output as the cause, if it fails or exceeds its time limit. */
export async function runPinned(
  processor: number,
  command: readonly string[],
  { env, limitSeconds }: { readonly env: Environment; readonly limitSeconds: number },
): Promise<string> {
  await using child = startPinned(processor, command, env);
  const done = new AbortController();
  const timer = sleep(limitSeconds * 1000, 'late', { signal: AbortSignal.any([done.signal, cancellation.signal]) });
  const result = await Promise.race([child.ended, timer]).finally(() => done.abort());
  if (result === 0) return child.output.stdout;
  const name = command.slice(0, 3).map((word) => basename(word));
  const problem = result === 'late' ? `exceeded its limit of ${limitSeconds} s` : `exited with ${result}`;
  throw new Error(`'${name.join(' ')}' ${problem} ${child.output.stderr}${child.output.stdout}`.trim(), { cause: child.output.stdout });
}

export async function pause(durationMs: number): Promise<void> {
  await sleep(durationMs, undefined, { signal: cancellation.signal });
}

/** Waits for a server that is starting. */
export async function waitForStart(name: string, isReady: () => boolean | Promise<boolean>, limitSeconds = 60): Promise<void> {
  const endMs = performance.now() + limitSeconds * 1000;
  while (!(await isReady())) {
    if (performance.now() > endMs) throw new Error(`${name} was not ready within ${limitSeconds} s`);
    await pause(100);
  }
}
