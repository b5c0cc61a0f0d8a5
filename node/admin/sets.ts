/**
 * This node's view of every set, from its own drives, its links, and what other nodes reported about their drives. Pure.
 *
 * Without such a report, a slot on another node counts as serving while a link to that node is up.
 */
import { erasureSetOf } from '../config/layout-record.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { DriveStatus, EngineStatus } from '../engine/addon.ts';
import { assessSet, withoutHealing } from '../layout/health.ts';
import { quorums } from '../layout/quorum.ts';
import { slotFacts } from '../layout/slot-reports.ts';
import { withSlowSlots } from '../layout/slow-members.ts';
import { writtenOffSets } from '../layout/write-off.ts';
import { counterOf, healStates, RELEASED_NAMES } from './heal.ts';
import type { DriveView, Redundancy, SetView, SlotView } from './schemas.ts';

/** What a node knows of one of its drives. */
export type DriveHealth = Pick<DriveView, 'index' | 'state' | 'reason'> & {
  readonly redundancy: Redundancy;
  readonly isFull: boolean;
  readonly unrecoverableObjects: number;
};

/** The drives of other nodes, by node ID. */
export type PeerDrives = ReadonlyMap<number, readonly DriveHealth[]>;

type Status = Pick<EngineStatus, 'drives' | 'peers' | 'slowMembers'>;

export function driveHealth(drive: DriveStatus): DriveHealth {
  const { index, state, reason } = drive;
  const { redundancy } = healStates(drive);
  return { index, state, reason, redundancy, isFull: counterOf(drive, 'full') === 1, unrecoverableObjects: drive.healUnrecoverable.length };
}

/** Without the peers that the layout lacks. A node that is about to join, or has left, is not a member that is down. */
export function amongMembers(status: EngineStatus, { nodes }: NodeConfig): EngineStatus {
  const members = new Set(nodes.map(({ id }) => id));
  return { ...status, peers: status.peers.filter(({ node }) => members.has(node)) };
}

/** One view for each set of the layout that is not written off. */
export function viewSets(config: NodeConfig, status: Status, peerDrives: PeerDrives = new Map()): SetView[] {
  const writtenOff = writtenOffSets(config.layout.write_offs);
  const sets = config.sets.filter(({ id }) => !writtenOff.includes(id));
  const own = status.drives.map(driveHealth);
  return sets.map(erasureSetOf).map((set) => {
    const { id, data, parity, slots: places } = set;
    const slots = places.map(({ node, drive }, slot): SlotView => {
      const seen = node === config.node.id ? viewDrive(drive, own) : viewPeer({ node, drive }, status, peerDrives);
      return { slot, nodeId: node, drive, ...seen };
    });
    const { state, voting, reason } = assessSet(withSlowSlots({ ...set, slots: slots.map(slotFacts) }, status.slowMembers ?? []));
    const { write, read } = quorums(set);
    const why = reason === '' ? {} : { reason };
    return { id, data, parity, writeQuorum: write, readQuorum: read, voting, state: withoutHealing(state), ...why, slots };
  });
}

/** Views of the sets in which this node has a drive, and the IDs of the others. The size of this follows the node's drives. */
export function viewOwnSets(config: NodeConfig, status: Status): { sets: SetView[]; otherSets: number[] } {
  const writtenOff = writtenOffSets(config.layout.write_offs);
  const sets = config.sets.filter(({ id }) => !writtenOff.includes(id));
  const byOwnership = Map.groupBy(sets, ({ slots }) => slots.some(({ node }) => node === config.node.id));
  const [own, other] = [byOwnership.get(true) ?? [], byOwnership.get(false) ?? []];
  return { sets: viewSets({ ...config, sets: own }, status), otherSets: other.map(({ id }) => id) };
}

type Seen = Omit<SlotView, 'slot' | 'nodeId' | 'drive'>;

/** The slot of one of these drives. */
export function viewDrive(index: number, drives: readonly DriveHealth[]): Seen {
  const drive = drives.find((candidate) => candidate.index === index);
  if (drive === undefined || drive.state === 'Unused') return { state: 'Failed', reason: `drive ${index} is not open` };
  if (drive.state === 'Failed' || drive.state === 'Rebuilding') return { state: 'Failed', reason: drive.reason };
  const { redundancy, isFull: full, unrecoverableObjects: unrecoverable } = drive;
  return { state: 'Serving', reason: '', redundancy, heal: RELEASED_NAMES[redundancy], full, unrecoverable };
}

function viewPeer({ node, drive }: { readonly node: number; readonly drive: number }, status: Status, peerDrives: PeerDrives): Seen {
  const peer = status.peers.find((candidate) => candidate.node === node);
  if (peer === undefined) return { state: 'Unreachable', reason: `no connection to node ${node} has been attempted yet` };
  if (!peer.connected) return { state: 'Unreachable', reason: peer.reason };
  const drives = peerDrives.get(node);
  return drives === undefined ? { state: 'Serving', reason: '' } : viewDrive(drive, drives);
}
