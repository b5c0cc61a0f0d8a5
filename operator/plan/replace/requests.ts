/** Turns the entries of `spec.replacement.members` and the outages that are due into moves, or into the reasons why they must wait. */
import type { MemberReplacementSpec } from '../../api/replacement.ts';
import type { MemberStatus } from '../../api/status.ts';
import { type Finding, no } from '../conditions.ts';
import { nameMember } from '../health/member-names.ts';
import type { ObservedMember } from '../health/members.ts';
import type { Outage, Outages } from './outages.ts';
import { type SafetyInput, whyUnsafe } from './safety.ts';
import { chooseSpare, type PlacedFleet, whyNotSpare, whyNotSuccessor } from './successor.ts';

/** A replacement that passes every check now. */
export type Move = { readonly member: MemberStatus; readonly nodeName: string; readonly automatic: boolean };

export type Requests = { readonly moves: readonly Move[]; readonly findings: readonly Finding[] };

type Context = { readonly fleet: PlacedFleet; readonly safety: SafetyInput };

/** The administrator's moves come first, and a member with a pending entry is never replaced automatically. */
export function checkRequests(outages: Outages, context: Context): Requests {
  const { members, layout } = context.safety;
  // An entry may stay in Git after the pool of its member was decommissioned.
  const isRetired = (id: number): boolean => id < (layout.nextNodeId ?? 0) && members.every(({ member }) => member.id !== id);
  const entries = (context.fleet.resource.spec.replacement?.members ?? []).filter(
    (entry) => !isRetired(entry.id) && entry.incarnation > (members.find(({ member }) => member.id === entry.id)?.member.incarnation ?? 0),
  );
  const others = (outages.kind === 'timed' ? outages.outages : []).filter(({ observed }) =>
    entries.every(({ id }) => id !== observed.member.id),
  );
  const results = [
    ...entries.map((entry) => checkEntry(entry, { ...context, entries })),
    ...others.map((outage) => checkOutage(outage, context)),
    ...(outages.kind === 'too-many' ? [describeSuspension(outages.unavailable, context)] : []),
  ];
  return { moves: results.filter((result) => 'nodeName' in result), findings: results.filter((result) => 'reason' in result) };
}

function checkEntry(entry: MemberReplacementSpec, from: Context & { readonly entries: readonly MemberReplacementSpec[] }): Move | Finding {
  const { fleet, safety, entries } = from;
  const observed = safety.members.find(({ member }) => member.id === entry.id);
  const field = `spec.replacement.members[id=${entry.id}]`;
  if (observed === undefined) return no('ReplacementInvalid', `${field}: expected the ID of a member`);
  const { member } = observed;
  const next = (member.incarnation ?? 0) + 1;
  if (entry.incarnation !== next) return no('ReplacementInvalid', `${field}.incarnation = ${entry.incarnation}: expected ${next}`);
  const ineligible = whyNotSuccessor(member, entry, fleet);
  if (ineligible !== undefined) return no('ReplacementInvalid', `${field}.nodeName: node ${entry.nodeName} ${ineligible}`);
  const unsafe = whyUnsafe(observed, { ...safety, entries });
  return unsafe === undefined ? { member, nodeName: entry.nodeName, automatic: false } : waitForSets(member, unsafe);
}

function checkOutage({ observed, dueMs }: Outage, { fleet, safety }: Context): Move | Finding {
  const { member } = observed;
  // A claimed spare is kept even if a better one has appeared.
  const claimed = fleet.nodes.find(({ name }) => name === member.claimedNode);
  const isKept = claimed !== undefined && whyNotSpare(member, claimed, fleet) === undefined;
  const spare = isKept ? { nodeName: claimed.name } : chooseSpare(member, fleet);
  // Reported before the delay has passed, so that there is time to provide a spare.
  if ('problem' in spare) return no('NoEligibleSpare', `${nameMember(member)} is down, and no node can replace it: ${spare.problem}`);
  if (safety.nowMs < dueMs)
    return no(
      'ReplacementScheduled',
      `${nameMember(member)} is down; unless it returns, a spare replaces it at ${new Date(dueMs).toISOString()}`,
    );
  const unsafe = whyUnsafe(observed, { ...safety, entries: [] });
  if (unsafe !== undefined) return waitForSets(member, unsafe);
  const neighbor = findBackfillingNeighbor(member, safety);
  if (neighbor === undefined) return { member, nodeName: spare.nodeName, automatic: true };
  return no('ReplacementScheduled', `${nameMember(member)} is down; a spare replaces it after the backfill of ${nameMember(neighbor)}`);
}

function waitForSets(member: MemberStatus, why: string): Finding {
  return no('ReplacementUnsafe', `${nameMember(member)} is not replaced yet: ${why}`);
}

/** Another replaced member that shares a set with this one, and is not fully redundant yet. */
function findBackfillingNeighbor({ id }: MemberStatus, { layout, members }: SafetyInput): MemberStatus | undefined {
  const sets = layout.sets.map(({ slots }) => slots.map((slot) => Number(slot.split('/')[0]))).filter((ids) => ids.includes(id));
  const neighbors = new Set(sets.flat());
  return members.find(({ member }) => member.backfillPending === true && member.id !== id && neighbors.has(member.id))?.member;
}

function describeSuspension(unavailable: readonly ObservedMember[], { fleet }: Context): Finding {
  const limit = fleet.resource.spec.replacement?.automatic?.maxUnavailableNodes;
  const names = unavailable.map(({ member }) => member.nodeName).join(', ');
  return no(
    'TooManyNodesDown',
    `automatic replacement is suspended: ${unavailable.length} members are down or being backfilled, and maxUnavailableNodes is ${limit}: ${names}`,
  );
}
