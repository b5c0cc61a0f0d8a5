/** Joins nodes, drives and erasure sets, and describes them in words. */
import type { ClusterStatus, DriveStatus, NodeStatus, SetStatus } from '../../../cluster-api/contract.ts';
import { countOf, formatPercent } from '../ui/format.ts';
import type { Tile } from './heat-map.tsx';
import { fullness, needsAttention, stateName, TONES } from './states.tsx';

export type Slot = { readonly slot: number; readonly node: NodeStatus | undefined; readonly drive: DriveStatus | undefined };
export type ErasureSet = Omit<SetStatus, 'slots'> & { readonly name: string; readonly slots: readonly Slot[] };
export type Details = NonNullable<NodeStatus['details']>;

export const RDMA_NAMES = { hardware: 'RDMA', software: 'RDMA in software', off: 'No RDMA' } as const;

export function tlsName({ s3Tls, peerTls }: Details): string {
  if (s3Tls === 'off') return peerTls === 'off' ? 'No TLS' : 'TLS for peers';
  return peerTls === 'off' ? 'TLS for S3' : 'TLS';
}

export const codingOf = ({ data, parity }: ErasureSet): string => `${data} data + ${parity} parity`;

export function erasureSets({ nodes, sets }: Pick<ClusterStatus, 'nodes' | 'sets'>): ErasureSet[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  return sets.map((set) => ({
    ...set,
    name: `Set ${set.id}`,
    slots: set.slots.map((place, slot) => {
      const node = byId.get(place.node);
      return { slot, node, drive: node?.drives.find(({ index }) => index === place.drive) };
    }),
  }));
}

export function spaceOf({ drives }: NodeStatus): Pick<DriveStatus, 'usedBytes' | 'capacityBytes'> {
  return {
    usedBytes: drives.reduce((sum, drive) => sum + drive.usedBytes, 0),
    capacityBytes: drives.reduce((sum, drive) => sum + drive.capacityBytes, 0),
  };
}

/** Such as "1 drive failed". */
export function driveTroubles(drives: Tile['drives']): string[] {
  const troubled = drives.filter((drive) => drive !== undefined).filter(needsAttention);
  const states = troubled.map(({ state }) => (state === 'Healthy' ? 'nearly full' : state.toLowerCase()));
  return [...new Set(states)].map((state) => `${countOf(states.filter((one) => one === state).length, 'drive')} ${state}`);
}

/** `hasProblem`: a problem names the node, as one about its certificate does. */
export function nodeTile(node: NodeStatus, hasProblem: boolean): Tile {
  const { id, name, state, drives } = node;
  if (state === 'Unreachable' || state === 'Starting') return { id, name, drives, summary: state, tone: TONES[state] };
  const troubles = driveTroubles(drives);
  const space = spaceOf(node);
  const usage = space.capacityBytes === 0 ? [] : [`${formatPercent(fullness(space))} full`];
  const summary = [state, ...(troubles.length > 0 ? troubles : usage)].join(', ');
  if (drives.some((drive) => drive.state === 'Failed')) return { id, name, drives, summary, tone: 'critical' };
  if (state !== 'Healthy') return { id, name, drives, summary, tone: TONES[state] };
  if (troubles.length > 0) return { id, name, drives, summary, tone: 'warning' };
  return hasProblem
    ? { id, name, drives, summary: 'Serving, with a problem', tone: 'warning' }
    : { id, name, drives, summary, tone: undefined };
}

export function setTile(set: ErasureSet): Tile {
  const { id, name, state } = set;
  const drives = set.slots.map(({ drive }) => drive);
  const summary = [stateName(state), codingOf(set), ...driveTroubles(drives)].join(', ');
  return { id, name, drives, summary, tone: state === 'Healthy' ? undefined : TONES[state] };
}
