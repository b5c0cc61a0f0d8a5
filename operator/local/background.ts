/** Starts the supervisor as a process in the background, and shows what it prints until the cluster is ready. */
import { spawn } from 'node:child_process';
import { closeSync, ftruncateSync, mkdirSync, openSync, readSync, writeSync } from 'node:fs';
import { alreadyRuns, lockHolder } from './directory/lock.ts';
import type { DataPaths } from './directory/paths.ts';
import { LocalError } from './local-error.ts';

/** Free disk space that the log of a start needs. */
const ROOM_BYTES = 64 * 1024;

/**
 * Runs `command`, the supervisor in the foreground, with `input` on its standard input. Resolves when it reports that the cluster is ready.
 *
 * `check` runs before anything is changed, and may throw. Throws LocalError if the supervisor fails.
 */
export async function runInBackground(
  paths: DataPaths,
  options: {
    readonly command: readonly string[];
    readonly input: string;
    readonly check: () => Promise<unknown>;
    readonly print: (text: string) => void;
  },
): Promise<void> {
  const holder = lockHolder(paths);
  if (holder !== undefined) throw new LocalError(alreadyRuns(paths, holder));
  await options.check();
  mkdirSync(paths.root, { recursive: true, mode: 0o700 });
  const [command = '', ...args] = options.command;
  const log = openSync(paths.supervisorLog, 'w+', 0o600);
  try {
    // Fails here on a full disk, where the log could not record why the supervisor exited.
    writeSync(log, Buffer.alloc(ROOM_BYTES), 0, ROOM_BYTES, 0);
    ftruncateSync(log);
    const child = spawn(command, args, { detached: true, stdio: ['pipe', log, log, 'ipc'] });
    // If the child exited before it read its input, the log has the reason.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(options.input);
    const outcome = new Promise<number | 'ready'>((resolve) => {
      child.once('message', () => resolve('ready'));
      child.once('exit', (code) => resolve(code ?? 1));
      child.once('error', () => resolve(127));
    });
    const show = follow(log, options.print);
    const showing = setInterval(show, 50);
    const ended = await outcome;
    clearInterval(showing);
    show();
    if (ended !== 'ready') throw new LocalError(`The supervisor exited with code ${ended}; its log is ${paths.supervisorLog}`);
    child.disconnect();
    child.unref();
  } finally {
    closeSync(log);
  }
}

/** Returns a function that prints the whole lines that were added to a file since its last call. */
function follow(descriptor: number, print: (text: string) => void): () => void {
  let offset = 0;
  let rest = '';
  const buffer = Buffer.alloc(65536);
  return () => {
    for (;;) {
      const length = readSync(descriptor, buffer, 0, buffer.length, offset);
      if (length === 0) return;
      offset += length;
      const lines = (rest + buffer.toString('utf8', 0, length)).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) print(line);
    }
  };
}
