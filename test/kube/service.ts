/** Runs a server process for a test, with a log file. It is stopped by its process id. */
import { spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { waitUntil } from '../support/wait.ts';

export type Service = {
  readonly name: string;
  readonly pid: number;
  readonly logFile: string;
  /** How it ended; undefined while it runs. */
  readonly ended: () => string | undefined;
  /** Stops it with SIGTERM (or `signal`), and after `graceMs` with SIGKILL. Resolves when it has ended. */
  readonly stop: (signal?: NodeJS.Signals, graceMs?: number) => Promise<void>;
};

/** The command line of a process that the kernel kills when this one ends. The process id stays the same. */
export function untilParentEnds(command: { readonly file: string; readonly args: readonly string[] }): { file: string; args: string[] } {
  return { file: 'setpriv', args: ['--pdeathsig', 'KILL', '--', command.file, ...command.args] };
}

/** Starts a program, whose output goes to `logFile`. */
export function startService(
  name: string,
  options: {
    readonly command: string;
    readonly args: readonly string[];
    readonly logFile: string;
    readonly env?: Readonly<Record<string, string>>;
  },
): Service {
  const log = openSync(options.logFile, 'a');
  const { file, args } = untilParentEnds({ file: options.command, args: options.args });
  const child = spawn(file, args, { stdio: ['ignore', log, log], env: { ...process.env, ...options.env } });
  closeSync(log);
  let end: string | undefined;
  const gone = new Promise<void>((resolve) => {
    const ended = (how: string): void => {
      end ??= how;
      resolve();
    };
    child.once('exit', (code, signal) => ended(`ended with ${code ?? signal}`));
    child.once('error', (error) => ended(`did not start: ${error.message}`));
  });
  return {
    name,
    pid: child.pid ?? 0,
    logFile: options.logFile,
    ended: () => end,
    stop: async (signal = 'SIGTERM', graceMs = 10_000) => {
      if (end !== undefined) return;
      child.kill(signal);
      const kill = setTimeout(() => child.kill('SIGKILL'), graceMs);
      await gone;
      clearTimeout(kill);
    },
  };
}

/** The last lines of the log, for messages. */
export function logTail(service: Service, lines = 20): string {
  return readFileSync(service.logFile, 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
}

/** Polls `wanted` until it returns a value. Throws with the log if the service exits first, or on a timeout. */
export function waitForService<T>(service: Service, wanted: () => Promise<T | undefined>): Promise<T> {
  const probe = async (): Promise<T | undefined> => {
    const found = await wanted();
    const ended = service.ended();
    if (found === undefined && ended !== undefined) throw new Error(`${service.name} ${ended}:\n${logTail(service)}`);
    return found;
  };
  return waitUntil<T>(`${service.name} to be ready`, probe, () => logTail(service));
}
