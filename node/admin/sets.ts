/**
 * This node's view of every set, from its own drives and its links. Pure.
 *
 * A slot on another node counts as serving while a link to that node is up. Only that node knows whether the drive works. The operator
 * merges the views of all nodes.
 */
import type { NodeConfig } from '../config/schema.ts';
import type { EngineStatus } from '../engine/addon.ts';
import { type Quorums, quorums } from '../layout/quorum.ts';
import { writtenOffSets } from '../layout/write-off.ts';
import { healStates } from './heal.ts';
import type { SetState, SetView, SlotView } from './schemas.ts';

/** Without the peers that the layout lacks. A node that is about to join, or has left, is not a member that is down. */
export function amongMembers(status: EngineStatus, { nodes }: NodeConfig): EngineStatus {
  const members = new Set(nodes.map(({ id }) => id));
  return { ...status, peers: status.peers.filter(({ node }) => members.has(node)) };
}

/** One view for each set of the layout that is not written off. */
export function viewSets(config: NodeConfig, status: Pick<EngineStatus, 'drives' | 'peers'>): SetView[] {
  const writtenOff = writtenOffSets(config.layout.write_offs);
  const sets = config.sets.filter(({ id }) => !writtenOff.includes(id));
  return sets.map((set) => {
    const slots = set.slots.map(({ node, drive }, slot): SlotView => {
      const seen = node === config.node.id ? viewOwn(drive, status) : viewPeer(node, status);
      return { slot, nodeId: node, drive, ...seen };
    });
    const voting = slots.filter((slot) => slot.state === 'Serving').length;
    const { write, read, size } = quorums(set);
    return {
      id: set.id,
      data: set.data,
      parity: set.parity,
      writeQuorum: write,
      readQuorum: read,
      voting,
      state: setState(voting, { write, read, size }),
      slots,
    };
  });
}

/** Views of the sets in which this node has a drive, and the IDs of the others. The size of this follows the node's drives. */
export function viewOwnSets(config: NodeConfig, status: Pick<EngineStatus, 'drives' | 'peers'>): { sets: SetView[]; otherSets: number[] } {
  const writtenOff = writtenOffSets(config.layout.write_offs);
  const sets = config.sets.filter(({ id }) => !writtenOff.includes(id));
  const byOwnership = Map.groupBy(sets, ({ slots }) => slots.some(({ node }) => node === config.node.id));
  const [own, other] = [byOwnership.get(true) ?? [], byOwnership.get(false) ?? []];
  return { sets: viewSets({ ...config, sets: own }, status), otherSets: other.map(({ id }) => id) };
}

/** The state of a set of which `voting` slots take part. */
export function setState(voting: number, { write, read, size }: Pick<Quorums, 'write' | 'read' | 'size'>): SetState {
  if (voting >= size) return 'Healthy';
  if (voting >= write) return 'Degraded';
  return voting >= read ? 'ReadOnly' : 'Offline';
}

type Seen = Pick<SlotView, 'state' | 'reason' | 'redundancy' | 'heal'>;

function viewOwn(index: number, status: Pick<EngineStatus, 'drives'>): Seen {
  const drive = status.drives.find((candidate) => candidate.index === index);
  if (drive === undefined) return { state: 'Failed', reason: `drive ${index} is not open` };
  if (drive.state === 'Failed' || drive.state === 'Rebuilding') return { state: 'Failed', reason: drive.reason };
  const { redundancy, released } = healStates(drive);
  return { state: 'Serving', reason: '', redundancy, heal: released };
}

function viewPeer(node: number, status: Pick<EngineStatus, 'peers'>): Seen {
  const peer = status.peers.find((candidate) => candidate.node === node);
  if (peer === undefined) return { state: 'Unreachable', reason: `no connection to node ${node} has been attempted yet` };
  return peer.connected ? { state: 'Serving', reason: '' } : { state: 'Unreachable', reason: peer.reason };
}
