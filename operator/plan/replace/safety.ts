/**
 * Decides whether the erasure sets of a member can lose its drives for good.
 *
 * | The member | Each of its sets must keep, without it |
 * |---|---|
 * | is down, and an administrator replaces it | k fully redundant slots, from which its shards are rebuilt, and members that fence it |
 * | is confirmed to be powered off | k slots with data, and enough members that are up or are replaced with it |
 * | is down, and the operator replaces it | also the write quorum; without it, the return of the old node is the better outcome |
 * | still serves | what a restart requires (restart/gates.ts), including the write quorum |
 */
import { slotsToRebuild } from '../../../node/layout/quorum.ts';
import type { MemberReplacementSpec } from '../../api/replacement.ts';
import { setsWithout } from '../health/availability.ts';
import type { ObservedMember } from '../health/members.ts';
import type { SetHealth } from '../health/sets.ts';
import { type GateInput, mayRestart } from '../restart/gates.ts';

export type SafetyInput = Omit<GateInput, 'approved' | 'previous'> & {
  /** Whether a rolling restart has chosen a member. */
  readonly isRestarting: boolean;
};

type Request = SafetyInput & {
  /** The administrator's entries that are pending. A member without one is replaced automatically. */
  readonly entries: readonly MemberReplacementSpec[];
};

/** Its nodes reject a configuration with `incarnation`, and do not fence a replaced node. */
const RELEASE_WITHOUT_FENCING = '0.1.0';

const POWER_OFF = 'if the node is lost for good, power it off, and confirm that with --powered-off (poweredOff: true in its entry)';

/** Why the member must keep its node for now; undefined if it may move. */
export function whyUnsafe(target: ObservedMember, input: Request): string | undefined {
  const older = input.members.find(({ answer }) => answer?.info?.version === RELEASE_WITHOUT_FENCING);
  if (older !== undefined)
    return `member ${older.member.id} runs release ${RELEASE_WITHOUT_FENCING}, which cannot fence a replaced node: upgrade spec.version first`;
  const remainders = setsWithout(target, { ...input, unavailable: new Map() });
  const isServing = target.answer?.info?.ready === true || remainders.some(({ health }) => (health?.serving[target.member.id] ?? 0) > 0);
  const entry = input.entries.find(({ id }) => id === target.member.id);
  const isOff = !isServing && entry?.poweredOff === true;
  for (const { id, health, coding, left, missing } of remainders) {
    if (health === undefined) continue;
    if (health.state === 'Unknown') return `the state of set ${id} is unknown: ${health.reason}`;
    const others = missing.length === 0 ? '' : `; unavailable or healing: ${missing.join(', ')}`;
    // After a restart, a drive of a set that has lost many others cannot compare itself with them, and never reports full redundancy.
    const [kept, kind] = isOff ? [health.minShards, 'slots with data'] : [left, 'fully redundant slots'];
    if (kept < slotsToRebuild(coding)) {
      const remedy = entry === undefined || isServing || health.minShards < slotsToRebuild(coding) ? '' : `; ${POWER_OFF}`;
      return `set ${id} would keep ${kept} ${kind}, and needs ${slotsToRebuild(coding)}${others}${remedy}`;
    }
    if (entry === undefined && health.voting < health.writeQuorum) return `set ${id} has no write quorum${others}`;
    const unfenced = isServing ? undefined : whyUnfenced(target.member.id, health, { ...input, isOff });
    if (unfenced !== undefined) return unfenced;
  }
  if (!isServing) return undefined;
  if (input.isRestarting) return 'a rolling restart is in progress';
  const update = { ...input.update, availability: 'Writable' } as const;
  // Without its pod, so that the gates also apply if Kubernetes reports the container as stopped.
  const gate = mayRestart({ ...target, pod: undefined }, { ...input, update, approved: false, previous: undefined });
  return gate.allowed ? undefined : gate.message;
}

/**
 * A new drive waits until members with W slots have confirmed its node (protocol.md, "Replaced machines"). New nodes confirm each other,
 * which does not stop their predecessors from serving stale reads together, so only an administrator can rely on those.
 */
function whyUnfenced(target: number, set: SetHealth, input: Request & { readonly isOff: boolean }): string | undefined {
  const { layout, members, entries, isOff } = input;
  const slots = layout.sets.find(({ id }) => id === set.id)?.slots ?? [];
  const others = slots.flatMap((slot) => members.filter(({ member }) => member.id !== target && slot.startsWith(`${member.id}/`)));
  const established = others.filter(({ member, answer }) => answer?.info !== undefined && member.backfillPending !== true);
  if (established.length >= set.writeQuorum) return undefined;
  if (!isOff)
    return `members with ${established.length} slots of set ${set.id} can fence the node, and ${set.writeQuorum} are needed: ${POWER_OFF}`;
  const absent = others.filter(
    ({ member, answer }) =>
      answer?.info === undefined &&
      member.backfillPending !== true &&
      !entries.some(({ id, poweredOff }) => id === member.id && poweredOff),
  );
  const lacking = Math.min(set.writeQuorum, others.length) - (others.length - absent.length);
  if (lacking <= 0) return undefined;
  const names = [...new Set(absent.map(({ member }) => member.nodeName))].join(', ');
  return `set ${set.id} needs members with ${lacking} more slots: bring back ${names}, or replace them too with --powered-off`;
}
