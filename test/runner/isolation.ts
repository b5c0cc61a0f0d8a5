/**
 * Confines a job to what it starts. In its network namespace there is only loopback, so it reaches no other host, no metadata service and
 * no port of another job. When it ends, the kernel removes its processes and mounts.
 */
import { spawnSync } from 'node:child_process';
import { isRoot } from '../provision/machine.mjs';
import { OWN_NETWORK } from '../support/own-network.ts';

const NAMESPACES = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc'];

/** The words that run a command in its own namespaces, or why this machine has none. */
export function findIsolation(): { readonly prefix: readonly string[] } | { readonly problem: string } {
  // Other users get a user namespace, and keep its capabilities only until loopback is up.
  const user = isRoot() ? [] : ['--user', '--map-current-user', '--keep-caps'];
  const dropCapabilities = isRoot() ? [] : ['setpriv', '--ambient-caps=-all', '--inh-caps=-all'];
  // libfabric names shared memory after the process ID, which repeats in every job, and a killed process leaves its file.
  const setUp = 'mount -t tmpfs tmpfs /dev/shm && PATH=$PATH:/usr/sbin:/sbin ip link set lo up';
  const enter = ['sh', '-c', `${setUp} && exec "$@"`, 'sh', 'env', `${OWN_NETWORK}=yes`];
  const words = ['--pdeathsig', 'KILL', 'unshare', ...user, ...NAMESPACES, ...enter, ...dropCapabilities];
  const tried = spawnSync('setpriv', [...words, 'true'], { encoding: 'utf8' });
  if (tried.status === 0) return { prefix: ['setpriv', ...words] };
  return { problem: `tests ran in the network of this machine, which has no namespaces: ${tried.error?.message ?? tried.stderr.trim()}` };
}

/**
 * The words that run a command at a lower priority. Linux shares the CPUs between sessions first, and each job is one, so the session's own
 * nice value matters too (sched(7), "The autogroup feature").
 */
export function withNice(value: number): readonly string[] {
  return ['sh', '-c', `{ echo ${value} > /proc/self/autogroup; } 2> /dev/null; exec nice -n ${value} "$@"`, 'sh'];
}

/** The environment of a test: without the user's credentials, clusters and proxies, and with the telemetry of clients off. */
export function testEnvironment(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const inherited = Object.entries(environment).filter(([name]) => !/^(AWS_|VAULT_|KUBE|HELM_|MC_)|^(https?|all)_proxy$/i.test(name));
  return {
    ...Object.fromEntries(inherited),
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    CHECKPOINT_DISABLE: '1',
    DO_NOT_TRACK: '1',
    CARGO_NET_OFFLINE: 'true',
    npm_config_update_notifier: 'false',
  };
}
