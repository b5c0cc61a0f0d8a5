/** Moves the benchmark into a network namespace with only loopback, where no server can reach another host. */
import { spawnSync } from 'node:child_process';
import { isRoot } from '../provision/machine.mjs';

/** In a container, distributed MinIO refuses addresses in 127.0.0.0/8. This one is reserved for documentation (RFC 5737). */
export const MINIO_ADDRESS = '192.0.2.1';
const ENTERED = 'OPENLAKE_BENCH_NETWORK';

const SET_UP = [
  'export PATH="$PATH:/usr/sbin:/sbin"',
  'ip link set lo up',
  `ip address add ${MINIO_ADDRESS}/32 dev lo`,
  // OpenLake selects Reno on loopback. A default such as BBR would charge its pacing timers to MinIO alone.
  'echo reno > /proc/sys/net/ipv4/tcp_congestion_control',
  'exec "$@"',
].join(' && ');

/**
 * Replaces this process with itself in a new namespace, and returns undefined there. Returns the reason if the machine has none.
 * `others` are options of unshare(1) for further namespaces.
 */
export function enterNetworkNamespace(others: readonly string[] = []): string | undefined {
  if (process.env[ENTERED] === String(process.pid)) return undefined;
  const words = [...(isRoot() ? [] : ['--user', '--map-root-user']), '--net', ...others, 'sh', '-c', SET_UP, 'sh'];
  const tried = spawnSync('unshare', [...words, 'true'], { encoding: 'utf8' });
  if (tried.status !== 0) return tried.error?.message ?? tried.stderr.trim();
  if (process.execve === undefined) return `Node ${process.version} has no process.execve`;
  const command = ['env', 'unshare', ...words, process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  return process.execve('/usr/bin/env', command, { ...process.env, [ENTERED]: String(process.pid) });
}
