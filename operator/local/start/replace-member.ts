/** Gives a member of a local cluster to a new node: a new folder with blank drives, at the same address. The old folder stays. */
import { existsSync, readdirSync } from 'node:fs';
import { check } from '../../../node/config/check.ts';
import { slotsToRebuild } from '../../../node/layout/quorum.ts';
import { writtenOffSets } from '../../../node/layout/write-off.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { NodeName } from '../../api/pool.ts';
import type { MemberStatus } from '../../api/status.ts';
import { decodeSets } from '../../desired/layout.ts';
import type { LocalState } from '../directory/local-state.ts';
import { type DataPaths, OWN_NAMES } from '../directory/paths.ts';
import { LocalError } from '../local-error.ts';

export type Replacement = { readonly from: string; readonly to: string };

/** The state after the replacement. Changes no file. Throws LocalError if it is invalid or unsafe. */
export function replaceMember(state: LocalState, { from, to }: Replacement, paths: DataPaths): LocalState {
  const member = state.members.find(({ nodeName }) => nodeName === from);
  if (member === undefined)
    throw new LocalError(`Cannot replace ${from}: expected one of ${state.members.map(({ nodeName }) => nodeName).join(', ')}`);
  const problem = whyNotSuccessor(to, state, paths) ?? whyUnsafe(member, state, paths);
  if (problem !== undefined) throw new LocalError(`Cannot replace ${from} by ${to}: ${problem}`);
  const moved = { ...member, nodeName: to, incarnation: (member.incarnation ?? 0) + 1, backfillPending: true };
  const offsets = Object.entries(state.portOffsets ?? {}).map(([name, offset]) => [name === from ? to : name, offset] as const);
  return {
    ...state,
    members: state.members.map((other) => (other === member ? moved : other)),
    portOffsets: state.portOffsets === undefined ? undefined : Object.fromEntries(offsets),
  };
}

/** Applies the entries of `spec.replacement.members` that have not taken effect yet. */
export function applyReplacements(previous: LocalState, cluster: OpenLakeCluster, paths: DataPaths): LocalState {
  let state = previous;
  for (const { id, incarnation, nodeName } of cluster.spec.replacement?.members ?? []) {
    const field = `spec.replacement.members[id=${id}]`;
    const member = state.members.find((candidate) => candidate.id === id);
    if (member === undefined) throw new LocalError(`Cannot start: ${field}: expected the ID of a member`);
    const next = (member.incarnation ?? 0) + 1;
    if (incarnation > next) throw new LocalError(`Cannot start: ${field}.incarnation = ${incarnation}: expected ${next}`);
    if (incarnation === next) state = replaceMember(state, { from: member.nodeName, to: nodeName }, paths);
  }
  return state;
}

function whyNotSuccessor(name: string, { members }: LocalState, paths: DataPaths): string | undefined {
  if (check(NodeName, name).problems.length > 0) return 'expected a lower-case DNS name for the new node';
  if (OWN_NAMES.includes(name)) return `expected a name other than ${OWN_NAMES.join(', ')}`;
  const holder = members.find(({ nodeName }) => nodeName === name);
  if (holder !== undefined) return `${name} is the node of member ${holder.id} already`;
  return hasData(name, paths) ? `${paths.node(name).drives} has data: remove it, or choose another name` : undefined;
}

function whyUnsafe(member: MemberStatus, state: LocalState, paths: DataPaths): string | undefined {
  if (!state.bootstrapped || state.layout === undefined) return 'the cluster has never had all its drives in service';
  const pool = state.cluster.spec.pools.find(({ name }) => name === member.pool);
  if (pool?.drives.adoptBlank === false) return `drives.adoptBlank of pool ${pool.name} is false, so blank drives would be rejected`;
  const lacking = state.members.filter((other) => other === member || other.backfillPending === true || !hasData(other.nodeName, paths));
  const writtenOff = writtenOffSets(state.layout.writeOffs);
  for (const set of decodeSets(state.layout).filter(({ id }) => !writtenOff.includes(id))) {
    const left = set.slots.filter((slot) => lacking.every(({ id }) => id !== slot.node)).length;
    if (left >= slotsToRebuild(set) || set.slots.every((slot) => slot.node !== member.id)) continue;
    const names = lacking.map(({ nodeName }) => nodeName).join(', ');
    return `without ${names}, set ${set.id} would keep ${left} slots with data, and needs ${slotsToRebuild(set)}`;
  }
  return undefined;
}

export function hasData(name: string, paths: DataPaths): boolean {
  const { drives } = paths.node(name);
  return existsSync(drives) && readdirSync(drives, { recursive: true, withFileTypes: true }).some((entry) => entry.isFile());
}
