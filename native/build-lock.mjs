/**
 * The lock of a cargo target directory that several checkouts share.
 *
 * Cargo's own lock covers only one cargo call. If two builds both prepared the directory (content-freshness.mjs) before either compiled,
 * the second would take the crates of the first for its own. So this lock is held from the preparation until the results are copied.
 */
import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';

/** The exit code of flock(1) if another process holds the lock. */
const CONFLICT = 1;

/**
 * Takes the lock. A child process holds it until its input closes, so it never outlives this process.
 * @param {string} target the target directory; need not exist
 * @param {number} [waitSeconds] without it, waits as long as another process holds the lock
 * @returns {Promise<(() => void) | 'busy' | 'unsupported'>} a function that releases the lock, or why it was not taken
 */
export async function lockTarget(target, waitSeconds) {
  mkdirSync(target, { recursive: true });
  const wait = waitSeconds === undefined ? [] : ['--wait', String(waitSeconds)];
  const words = [...wait, join(target, 'sources.lock'), 'sh', '-c', 'echo held; exec cat'];
  const holder = spawn('flock', words, { stdio: ['pipe', 'pipe', 'ignore'] });
  const refusal = await new Promise((resolve) => {
    holder.on('error', () => resolve('unsupported'));
    holder.on('exit', (code) => resolve(code === CONFLICT ? 'busy' : 'unsupported'));
    holder.stdout.once('data', () => resolve(undefined));
  });
  if (refusal !== undefined) return refusal;
  holder.unref();
  holder.stdin.unref();
  holder.stdout.destroy();
  return () => void holder.stdin.end();
}
