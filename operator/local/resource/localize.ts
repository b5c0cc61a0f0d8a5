/**
 * Changes a resource so that it can run on one machine, with a note to the user for each change.
 *
 * There are no node labels, drives are directories, and all nodes share CPUs and memory.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { ConsoleSpec } from '../../api/console.ts';
import type { PoolSpec } from '../../api/pool.ts';
import { parseBytes } from '../../api/quantity.ts';
import type { Candidate } from '../../plan/snapshot.ts';

export type Machine = { readonly cores: number; readonly memoryBytes: number };

/** The resource as it can run on this machine, and what was changed. */
export function localize(
  cluster: OpenLakeCluster,
  machine: Machine,
): { readonly cluster: OpenLakeCluster; readonly notes: readonly string[] } {
  const notes: string[] = [];
  const nodes = cluster.spec.pools.reduce((sum, pool) => sum + pool.nodes.count, 0);
  const pools = cluster.spec.pools.map((pool) => localizePool(pool, notes));
  const { io, credentials, adopt, encryption, ...spec } = cluster.spec;
  const { kms, ...masterKey } = encryption;
  const { ingress: _ingress, oidc, ...webConsole } = spec.console;
  const { storageNetworks, ...network } = spec.network;
  const cores = io.cores === 'Auto' ? Math.max(1, Math.floor(machine.cores / nodes)) : io.cores;
  // All nodes together get half of the memory, but each at least what it needs to start.
  const share = Math.max(64, Math.floor(machine.memoryBytes / 2 / nodes / 2 ** 20));
  const asked = Math.floor(parseBytes(io.memory) / 2 ** 20);
  if (asked > share) notes.push(`io.memory is ${share}Mi per node instead of ${io.memory}: all nodes share this machine`);
  if (adopt !== undefined) notes.push('adopt is ignored: the data directory determines which cluster its drives belong to');
  if (spec.replacement?.automatic !== undefined) notes.push('replacement.automatic is ignored: there are no spare nodes on this machine');
  if (spec.console.ingress !== undefined) notes.push('console.ingress is ignored: Ingresses exist only on Kubernetes');
  if (oidc?.clientSecretRef !== undefined) notes.push('console.oidc.clientSecretRef is ignored: Secrets exist only on Kubernetes');
  if (storageNetworks !== undefined) notes.push('network.storageNetworks is ignored: all nodes run on this machine');
  if (spec.rateLimits !== undefined)
    notes.push("rateLimits is ignored: 'openlake user', 'role' and 'bucket' set the limits of a local cluster");
  if (kms !== undefined) notes.push('encryption.kms is ignored: Secrets exist only on Kubernetes');
  if (credentials.root !== undefined) notes.push('root credentials are generated; Secrets exist only on Kubernetes');
  return {
    cluster: {
      ...cluster,
      spec: {
        ...spec,
        pools,
        network,
        credentials: {},
        console: { ...webConsole, ...(oidc !== undefined && { oidc: asPublicClient(oidc) }) },
        encryption: masterKey,
        io: { ...io, cores, memory: `${Math.min(asked, share)}Mi` },
      },
    },
    notes,
  };
}

function asPublicClient(client: NonNullable<ConsoleSpec['oidc']>): NonNullable<ConsoleSpec['oidc']> {
  const { clientSecretRef: _, ...oidc } = client;
  return oidc;
}

function localizePool(pool: PoolSpec, notes: string[]): PoolSpec {
  const { selector, ...nodes } = pool.nodes;
  if (selector !== undefined || nodes.gpu === 'Require' || nodes.rdma === 'Require') {
    notes.push(`pool ${pool.name}: selector, gpu and rdma are ignored, because all nodes run on this machine`);
  }
  return { ...pool, nodes: { ...nodes, gpu: 'Ignore', rdma: 'Ignore' }, drives: localizeDrives(pool, notes) };
}

function localizeDrives(pool: PoolSpec, notes: string[]): PoolSpec['drives'] {
  const { directories, devices: _, ...rest } = pool.drives;
  if (directories !== undefined) {
    if (directories.mountCheck === 'Strict') notes.push(`pool ${pool.name}: drives are plain directories, not mount points`);
    return { ...rest, directories: { ...directories, mountCheck: 'Directory' } };
  }
  notes.push(`pool ${pool.name}: drives are plain directories, not raw devices`);
  const spares = rest.spares === undefined ? {} : { spares: rest.spares.map((_device, index) => `spare-device${index}`) };
  return { ...rest, ...spares, directories: { parent: '/mnt/openlake', names: localDriveNames(pool.drives), mountCheck: 'Directory' } };
}

/** The names of the directories that serve as a node's drives. */
export function localDriveNames({ directories, devices }: Pick<PoolSpec['drives'], 'directories' | 'devices'>): string[] {
  return directories?.names ?? (devices?.paths ?? []).map((_, index) => `device${index}`);
}

/** The names of a pool's nodes: those in nodes.names, else POOL-0, POOL-1, ... */
export function poolNodeNames(pool: PoolSpec): string[] {
  return pool.nodes.names ?? Array.from({ length: pool.nodes.count }, (_, index) => `${pool.name}-${index}`);
}

/** The nodes to choose members from. */
export function localCandidates(names: readonly string[], addresses: readonly string[]): Candidate[] {
  return names.map((name, index) => ({ name, address: addresses[index] ?? '', labels: {}, resources: [] }));
}
