/** The lock of a data directory: DIR/supervisor.pid identifies its supervisor. The next supervisor takes over a stale lock. */
import { constants, copyFileSync, linkSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { LocalError } from '../local-error.ts';
import { identifyProcess, isAlive, type ProcessIdentity } from '../process/identity.ts';
import { openlakeCommand } from '../terminal-text.ts';
import { readJsonFile } from './files.ts';
import type { DataPaths } from './paths.ts';
import { readStoredState } from './state-file.ts';

export type Lock = { readonly identity: ProcessIdentity; readonly release: () => void };

/** Takes the lock, or returns the process that holds it. */
export function takeLock(paths: DataPaths): Lock | { readonly heldBy: ProcessIdentity } {
  const identity = identifyProcess(process.pid) ?? { pid: process.pid, startedAt: '' };
  const written = `${paths.lock}.${process.pid}`;
  try {
    // The second round follows when a stale lock was removed. A third one means that others keep taking the lock.
    for (let round = 0; round < 3; round += 1) {
      const holder = lockHolder(paths);
      if (holder !== undefined) return { heldBy: holder };
      writeFileSync(written, JSON.stringify(identity), { mode: 0o600 });
      if (linkFile(written, paths.lock)) return { identity, release: () => rmSync(paths.lock, { force: true }) };
      // Another process may have taken the lock in this moment. Then it gets it back.
      renameSync(paths.lock, written);
      if (isAlive(identityIn(written))) linkFile(written, paths.lock);
    }
  } finally {
    rmSync(written, { force: true });
  }
  throw new LocalError(`Cannot acquire ${paths.lock}: another process keeps acquiring it`);
}

/** Hard-links a complete file unless the target exists, so that no other process sees a partially written lock. */
function linkFile(written: string, name: string): boolean {
  try {
    linkSync(written, name);
    return true;
  } catch (error) {
    if (isTaken(error)) return false;
  }
  // Some filesystems have no hard links.
  try {
    copyFileSync(written, name, constants.COPYFILE_EXCL);
    return true;
  } catch (error) {
    if (isTaken(error)) return false;
    throw error;
  }
}

function isTaken(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'EEXIST';
}

/** The running supervisor that holds the lock. If the lock file is lost or damaged, the state file names it. */
export function lockHolder(paths: DataPaths): ProcessIdentity | undefined {
  const named = identityIn(paths.lock) ?? readStoredState(paths)?.supervisor;
  return isAlive(named) ? named : undefined;
}

function identityIn(file: string): ProcessIdentity | undefined {
  const found = readJsonFile(file);
  const { pid, startedAt } = found.kind === 'ok' ? found.value : {};
  return typeof pid === 'number' && typeof startedAt === 'string' ? { pid, startedAt } : undefined;
}

/** The message for the start of a cluster that runs already. */
export function alreadyRuns(paths: DataPaths, holder: ProcessIdentity): string {
  return `${paths.root} is already running (supervisor pid ${holder.pid}); see \`${openlakeCommand('status', paths.root)}\`, stop it with \`${openlakeCommand('down', paths.root)}\``;
}
