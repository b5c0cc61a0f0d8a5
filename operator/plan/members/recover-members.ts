/**
 * The step that replaces a provisional layout by the one that the drives store.
 *
 * A resource that adopts drives without the identity Secret has only the machines of its pools. Their nodes start with a provisional
 * layout, open no drive, and report what the drives store. Members and sets are recorded once every node has reported.
 */
import { describeLostSets, type Machine, type Recovery, recoverLayout } from '../../../node/config/layout-recovery.ts';
import { newSets } from '../../../node/layout/moves.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { drivesPerNode } from '../../api/rules.ts';
import type { LayoutStatus, MemberStatus } from '../../api/status.ts';
import { desiredLayout, encodeLayout, warnWriteQuorums, withPlacedPools } from '../../desired/layout.ts';
import { type Finding, no, yes } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { listMembers } from '../health/member-names.ts';
import { gatherMembers } from '../health/members.ts';
import type { PlacedCluster } from './place-members.ts';

/** A provisional member, and the drives of its machine. */
type Surveyed = Machine & { readonly provisional: MemberStatus };
type Recovered = { readonly members: readonly MemberStatus[]; readonly layout: LayoutStatus; readonly warnings: readonly string[] };

/** True if members and layout were recorded, which ends the pass: the next one acts on them. */
export function recoverMembers(draft: Draft, cluster: PlacedCluster): boolean {
  if (cluster.layout.provisional !== true) return false;
  const { snapshot, findings, status } = draft;
  const silent = cluster.members.filter(({ id }) => snapshot.answers.get(id)?.surveys === undefined);
  if (silent.length > 0) {
    const names = silent.map(({ nodeName }) => nodeName).join(', ');
    findings.Reconciling = yes('Progressing', `waiting for ${names} to report the layout that their drives store`);
    return false;
  }
  const machines = cluster.members.map((provisional): Surveyed => {
    const [survey = { drives: [] }] = snapshot.answers.get(provisional.id)?.surveys ?? [];
    return { ...survey, name: provisional.nodeName, address: provisional.address, provisional };
  });
  const result = recover(cluster, machines);
  if (!('members' in result)) {
    findings.SpecValid = result;
    return false;
  }
  const { members, layout, warnings } = result;
  // The answers are those of the provisional members.
  Object.assign(status, { members: gatherMembers(members, { ...snapshot, answers: new Map() }), layout, sets: [] });
  const names = listMembers(members);
  draft.events.push({ type: 'Normal', reason: 'LayoutRecovered', message: `the members of layout epoch ${layout.epoch} are ${names}` });
  for (const message of warnings) draft.events.push({ type: 'Warning', reason: 'LayoutWarning', message });
  findings.Reconciling = yes('Progressing', 'the layout is recovered; starting the nodes next');
  draft.requeueAfterMs = 0;
  return true;
}

function recover(cluster: PlacedCluster, machines: readonly Surveyed[]): Recovered | Finding {
  const result = recoverLayout(cluster.identity.clusterId, machines);
  if (result.kind === 'conflict') return no('LayoutNotRecovered', result.message);
  if (result.kind === 'no-record') return withoutRecord(cluster, machines);
  const { recovery } = result;
  const mismatch = whyPoolsDiffer(cluster.resource, recovery);
  if (mismatch !== undefined) return no('LayoutNotRecovered', mismatch);
  const assigned = assignMachines(recovery, machines);
  if (typeof assigned === 'string') return no('LayoutNotRecovered', assigned);
  // A pool that was never filled may still have blank drives, and nothing from which to backfill them.
  const empty = newSets(recovery).map(({ pool }) => pool);
  const joining = cluster.resource.spec.pools.filter(({ name, weight }) => weight > 0 && empty.includes(name));
  const members = assigned.map((member) => (joining.some(({ name }) => name === member.pool) ? { ...member, joining: true } : member));
  const layout = encodeLayout(recovery);
  const planned = desiredLayout({ pools: withPlacedPools(cluster.resource, layout).spec.pools, members }, layout);
  if (planned.kind === 'impossible') return no('LayoutNotRecovered', planned.message);
  return {
    members,
    layout: planned.layout,
    warnings: [...describeLostSets(recovery), ...warnWriteQuorums(cluster.resource.spec.pools, recovery.sets)],
  };
}

/** Releases that stored no layout could neither replace members nor add pools, so theirs follows from the resource. */
function withoutRecord({ identity, members, layout }: PlacedCluster, machines: readonly Surveyed[]): Recovered | Finding {
  const drives = machines.flatMap((machine) => machine.drives);
  if (drives.length === 0 || drives.some(({ place, problem }) => place?.cluster === identity.clusterId && problem === '')) {
    const { provisional: _settled, ...definite } = layout;
    return { members, layout: definite, warnings: [] };
  }
  const others = [...new Set(drives.flatMap(({ place }) => place?.cluster ?? []))].filter((id) => id !== identity.clusterId);
  const found = others.length > 0 ? `they hold the data of cluster ${others.join(', ')}` : drives.find(({ problem }) => problem)?.problem;
  return no('LayoutNotRecovered', `spec.adopt = "${identity.clusterId}": no drive of it can be read; ${found ?? 'all drives are blank'}`);
}

function whyPoolsDiffer({ spec }: OpenLakeCluster, { members, sets }: Recovery): string | undefined {
  for (const [name, own] of Map.groupBy(members, ({ pool }) => pool)) {
    const slots = sets.filter(({ pool }) => pool === name).flatMap((set) => set.slots);
    const drives = slots.reduce((count, { drive }) => Math.max(count, drive + 1), 0);
    const pool = spec.pools.find((candidate) => candidate.name === name);
    if (pool?.nodes.count === own.length && drivesPerNode(pool) === drives) continue;
    const given = pool === undefined ? 'no such pool' : `${pool.nodes.count} nodes x ${drivesPerNode(pool)} drives`;
    return `the drives store pool ${name} with ${own.length} nodes x ${drives} drives, but spec.pools has ${given}`;
  }
  return undefined;
}

/** The members on their machines, or why one has none. A machine with blank drives stands in for one that was not found. */
function assignMachines({ members }: Recovery, machines: readonly Surveyed[]): MemberStatus[] | string {
  const blank = machines.filter(({ drives }) => drives.every(({ place }) => place === undefined) && drives.some(({ problem }) => !problem));
  // A machine that has a member's address is that member with new drives.
  const standIns = blank.filter(({ address }) => !members.some((member) => member.machine === undefined && member.address === address));
  const assigned: MemberStatus[] = [];
  for (const { id, pool, address, machine, incarnation } of members) {
    const own = machines.find((candidate) => candidate === machine) ?? blank.find((candidate) => candidate.address === address);
    const chosen = own ?? standIns.find(({ provisional }) => provisional.pool === pool);
    if (chosen === undefined || assigned.some(({ nodeName }) => nodeName === chosen.name)) {
      return (
        `no node has the current drives of member ${id} of pool ${pool}, which was at ${address}: create the resource again with that ` +
        'node, or one with blank drives, in nodes.names'
      );
    }
    if (standIns.includes(chosen)) standIns.splice(standIns.indexOf(chosen), 1);
    const next = own === undefined ? incarnation + 1 : incarnation;
    const { nodeName, zone } = chosen.provisional;
    assigned.push({ id, pool, nodeName, address: chosen.provisional.address, zone, ...(next === 0 ? {} : { incarnation: next }) });
  }
  return assigned;
}
