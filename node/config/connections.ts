/** The limit of client connections that a node's memory budget and its limit of open files allow. */
import { readFileSync } from 'node:fs';
import { DEFAULT_MAX_CONNECTIONS } from './defaults.ts';

/** An idle connection without TLS takes about 25 KiB, so connections get a tenth of the budget. */
const BUDGET_BYTES_PER_CONNECTION = 256 * 1024;

/**
 * Four times the connections of 4,096 processes with two each, because the limit is divided among cores and not all get an equal load.
 * It does not grow further, because the kernel's memory for sockets is outside the budget.
 */
const LARGEST_DEFAULT = 32_768;

/** The other files are for peers and drives, which must not fail because of clients. */
const OPEN_FILES_SHARE = 3 / 4;

export function defaultMaxConnections(memoryBytes: number): number {
  return Math.min(LARGEST_DEFAULT, Math.max(DEFAULT_MAX_CONNECTIONS, Math.floor(memoryBytes / BUDGET_BYTES_PER_CONNECTION)));
}

/** As many of these connections as this process can keep open. */
export function withinOpenFiles(connections: number): number {
  return Math.min(connections, Math.max(DEFAULT_MAX_CONNECTIONS, Math.floor(openFilesLimit() * OPEN_FILES_SHARE)));
}

/** The hard limit, to which the data plane raises the soft one. */
function openFilesLimit(): number {
  try {
    return Number(/^Max open files +\S+ +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    // Only Linux has the file.
    return Number.POSITIVE_INFINITY;
  }
}
