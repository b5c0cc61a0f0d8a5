/** Decides the steps by which a running local cluster adds and decommissions pools, and reserves addresses for the new nodes. */
import type { Server } from 'node:http';
import type { OpenLakeCluster } from '../api/cluster.ts';
import { type AdminAccess, fetchReports } from '../observe/admin-client.ts';
import { decidePools, type PoolsDecision, type PoolsInput } from '../plan/pools/decide-pools.ts';
import { isChanging } from '../plan/pools/states.ts';
import { type Placement, reserveAddresses } from './addresses.ts';
import type { LocalState } from './directory/local-state.ts';
import { localCandidates, poolNodeNames } from './resource/localize.ts';
import { addedPools } from './start/added-pools.ts';

export type LocalDecision = PoolsDecision & Pick<LocalState, 'portOffsets'>;

export class PoolChanges {
  /** They hold the addresses of the added nodes, and must be closed when the cluster stops. */
  readonly servers: Server[] = [];
  /** By node name. */
  readonly #placements = new Map<string, Placement>();

  /** Undefined if the pools are as `cluster`, the localized resource, wants them. Throws if there are no free addresses. */
  async decide(cluster: OpenLakeCluster, state: LocalState, access: AdminAccess): Promise<LocalDecision | undefined> {
    const { members, layout } = state;
    if (layout === undefined || !isChanging(cluster.spec.pools, { members, layout })) return undefined;
    await this.#reserve(cluster, addedPools(cluster, state).flatMap(poolNodeNames));
    const candidatesOf: PoolsInput['candidatesOf'] = (pool) => {
      const names = poolNodeNames(pool);
      return localCandidates(
        names,
        names.map((name) => this.#placements.get(name)?.address ?? ''),
      );
    };
    const decision = decidePools({ cluster, members, layout, candidatesOf, reports: await fetchReports(members, access) });
    const offsets = decision.members.map(({ id, nodeName }) => {
      const isNew = members.every((member) => member.id !== id);
      return [nodeName, (isNew ? this.#placements.get(nodeName)?.portOffset : state.portOffsets?.[nodeName]) ?? 0] as const;
    });
    // A later pool may use the same names, while a replacement still has these addresses.
    for (const { nodeName } of members) this.#placements.delete(nodeName);
    return { ...decision, portOffsets: offsets.some(([, offset]) => offset !== 0) ? Object.fromEntries(offsets) : undefined };
  }

  async #reserve({ spec }: OpenLakeCluster, names: readonly string[]): Promise<void> {
    const missing = names.filter((name) => !this.#placements.has(name));
    if (missing.length === 0) return;
    const { placements, servers } = await reserveAddresses(missing.length, { ...spec, preferred: [] });
    this.servers.push(...servers);
    for (const [index, placement] of placements.entries()) this.#placements.set(missing[index] ?? '', placement);
  }
}
