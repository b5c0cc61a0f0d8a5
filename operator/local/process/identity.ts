/** Identifies processes by PID and start time, because the system reuses PIDs. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

export type ProcessIdentity = { readonly pid: number; readonly startedAt: string };

/** macOS has no /proc, so `ps` is asked there. */
const hasProc = existsSync('/proc/self/stat');

/** The identity of the process with this id; undefined if there is none. */
export function identifyProcess(pid: number): ProcessIdentity | undefined {
  const startedAt = startOf(pid);
  return startedAt === undefined ? undefined : { pid, startedAt };
}

/** Whether the process still runs. */
export function isAlive(identity: ProcessIdentity | undefined): boolean {
  return identity !== undefined && startOf(identity.pid) === identity.startedAt;
}

/** Sends a signal. Returns false if the process is gone. */
export function signalProcess(identity: ProcessIdentity, signal: NodeJS.Signals): boolean {
  if (!isAlive(identity)) return false;
  try {
    process.kill(identity.pid, signal);
    return true;
  } catch {
    return false;
  }
}

const GRACE_MS = 30_000;

/** Sends SIGINT, then SIGKILL after the grace period. Resolves when all processes have exited. */
export async function endProcesses(identities: readonly ProcessIdentity[]): Promise<void> {
  for (const identity of identities) signalProcess(identity, 'SIGINT');
  await waitForEnd(identities, GRACE_MS);
  for (const identity of identities) signalProcess(identity, 'SIGKILL');
  // A killed process ends when the kernel has freed its memory and finished its I/O.
  await waitForEnd(identities, 10_000);
}

/** Resolves to true when all processes have exited, or to false after `timeoutMs`. */
export async function waitForEnd(identities: readonly ProcessIdentity[], timeoutMs: number): Promise<boolean> {
  for (let waitedMs = 0; identities.some(isAlive); waitedMs += 50) {
    if (waitedMs >= timeoutMs) return false;
    await sleep(50);
  }
  return true;
}

/** The start time as the kernel writes it; undefined if the process has ended, also if it is a zombie. */
function startOf(pid: number): string | undefined {
  if (!hasProc) return startFromPs(pid);
  try {
    // Field 2 is the command in parentheses, which may contain anything. Fields 3 (state) and 22 (start) follow the last ')'.
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /s, '')
      .split(' ');
    return fields[0] === 'Z' || fields[0] === 'X' ? undefined : fields[19];
  } catch {
    return undefined;
  }
}

function startFromPs(pid: number): string | undefined {
  return /^[^Z\s]\S*\s+(.+)$/.exec(ps('-o', 'stat=', '-o', 'lstart=', '-p', String(pid)).trim())?.[1];
}

/** The command line of every process, with spaces between its arguments. */
export function commandLines(): (readonly [pid: number, command: string])[] {
  if (!hasProc) {
    const lines = ps('-A', '-ww', '-o', 'pid=', '-o', 'args=').matchAll(/^ *(\d+) (.*)$/gm);
    return Array.from(lines, ([, pid, command = '']) => [Number(pid), command]);
  }
  return readdirSync('/proc').flatMap((name) => {
    try {
      return /^\d+$/.test(name) ? [[Number(name), readFileSync(`/proc/${name}/cmdline`, 'utf8').replaceAll('\0', ' ')] as const] : [];
    } catch {
      // The process has exited, or belongs to another user.
      return [];
    }
  });
}

/** Empty if no process matches. The locale is fixed: start times are compared between shells, and paths may be non-ASCII. */
function ps(...args: readonly string[]): string {
  const env = { PATH: process.env['PATH'], LC_TIME: 'C', LC_CTYPE: 'en_US.UTF-8', TZ: 'UTC' };
  const { error, stdout } = spawnSync('ps', args, { encoding: 'utf8', env, maxBuffer: 64 * 2 ** 20 });
  if (error !== undefined) throw new Error(`Cannot list processes: /proc is missing and ps failed: ${error.message}`);
  return stdout;
}
