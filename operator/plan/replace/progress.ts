/** Follows a member after its replacement: the backfill of its new drives, and the nodes that it had before. */
import { setsOf } from '../../../node/layout/safety.ts';
import type { MemberStatus } from '../../api/status.ts';
import type { PlannedEvent } from '../actions.ts';
import { type Finding, no } from '../conditions.ts';
import { nameMember } from '../health/member-names.ts';
import { describeMember, type ObservedMember } from '../health/members.ts';
import type { SetHealth } from '../health/sets.ts';
import { wipedLabel } from '../members/former-nodes.ts';
import type { ObservedNode } from '../snapshot.ts';

export type ProgressInput = {
  readonly nowMs: number;
  readonly progressDeadlineSeconds: number;
  readonly sets: readonly SetHealth[];
  readonly nodes: readonly ObservedNode[];
};

export type Progress = {
  readonly observed: ObservedMember;
  readonly finding: Finding | undefined;
  readonly events: readonly PlannedEvent[];
};

export function followReplacement(observed: ObservedMember, input: ProgressInput): Progress {
  const { member, events } = followPreviousNodes(observed.member, input.nodes);
  if (member.backfillPending !== true) return { observed: { ...observed, member }, finding: undefined, events };
  const sets = setsOf(input.sets, member.id);
  // By what its drives report, so that a backfill ends on a slow node too.
  if (
    !sets.every(
      ({ state, slots }) => state !== 'Unknown' && slots.every((slot) => slot.node !== member.id || slot.condition === 'Redundant'),
    )
  )
    return { observed: { ...observed, member }, finding: describeBackfill(observed, input), events };
  const lossy = sets.find(({ unrecoverable }) => unrecoverable > 0);
  const outcome =
    lossy === undefined ? 'is fully redundant' : `is backfilled, but keep the old drives: set ${lossy.id} has ${lossy.reason}`;
  const type = lossy === undefined ? 'Normal' : 'Warning';
  const completed: PlannedEvent = { type, reason: 'ReplacementCompleted', message: `${nameMember(member)} ${outcome}` };
  return { observed: { ...observed, member: { ...member, backfillPending: false } }, finding: undefined, events: [...events, completed] };
}

function followPreviousNodes(
  member: MemberStatus,
  nodes: readonly ObservedNode[],
): { readonly member: MemberStatus; readonly events: readonly PlannedEvent[] } {
  if (member.previousNodes === undefined) return { member, events: [] };
  const events: PlannedEvent[] = [];
  const previousNodes = member.previousNodes.map((previous) => {
    const { nodeName, incarnation } = previous;
    const online = nodes.some(({ name, ready }) => name === nodeName && ready);
    const message =
      `node ${nodeName} is back, but member ${member.id} now runs on ${member.nodeName}; the node is fenced and its drives are outdated: ` +
      `to use it as a spare, wipe them once all sets are Healthy, and set the label ${wipedLabel(member.id, incarnation)}`;
    if (online && !previous.online) events.push({ type: 'Warning', reason: 'ReplacedNodeReturned', message });
    return { ...previous, online };
  });
  return { member: { ...member, previousNodes }, events };
}

/** The operator cannot see the drives of a node before its pod runs, so missing or foreign drives show only here. */
function describeBackfill(observed: ObservedMember, { nowMs, progressDeadlineSeconds }: ProgressInput): Finding {
  const { member, serving, drives } = observed;
  const [previous] = member.previousNodes ?? [];
  const isLate = previous !== undefined && nowMs - Date.parse(previous.replacedAt) > progressDeadlineSeconds * 1000;
  if (serving === drives || !isLate)
    return no('ReplacementInProgress', `${nameMember(member)} has a new node, and is not fully redundant yet`);
  const why = describeMember(observed).message ?? '';
  return no(
    'ReplacementStalled',
    `${nameMember(member)} is not serving with all its drives ${progressDeadlineSeconds} s after it moved: ${why}`,
  );
}
