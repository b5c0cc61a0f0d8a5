/**
 * Decides whether the erasure sets of a member can lose its drives for good.
 *
 * | The member | Each of its sets must keep, without it |
 * |---|---|
 * | is down, and an administrator replaces it | k fully redundant slots, from which its shards are rebuilt |
 * | is down, and the operator replaces it | also the write quorum; without it, the return of the old node is the better outcome |
 * | still serves | what a restart requires (restart/gates.ts), including the write quorum |
 */
import { setsWithout } from '../health/availability.ts';
import type { ObservedMember } from '../health/members.ts';
import { type GateInput, mayRestart } from '../restart/gates.ts';

export type SafetyInput = Omit<GateInput, 'approved' | 'previous'> & {
  /** Whether a rolling restart has chosen a member. */
  readonly isRestarting: boolean;
};

/** Its nodes reject a configuration with `incarnation`, and do not fence a replaced node. */
const RELEASE_WITHOUT_FENCING = '0.1.0';

/** Why the member must keep its node for now; undefined if it may move. */
export function whyUnsafe(target: ObservedMember, input: SafetyInput & { readonly automatic: boolean }): string | undefined {
  const older = input.members.find(({ answer }) => answer?.info?.version === RELEASE_WITHOUT_FENCING);
  if (older !== undefined)
    return `member ${older.member.id} runs release ${RELEASE_WITHOUT_FENCING}, which cannot fence a replaced node: upgrade spec.version first`;
  const remainders = setsWithout(target, { ...input, unavailable: new Map() });
  for (const { id, health, coding, left, missing } of remainders) {
    if (health === undefined || health.state === 'Unknown') return `the state of set ${id} is unknown: ${health?.reason ?? ''}`;
    const others = missing.length === 0 ? '' : `; unavailable or healing: ${missing.join(', ')}`;
    if (left < coding.data) return `set ${id} would keep ${left} fully redundant slots, and needs ${coding.data}${others}`;
    if (input.automatic && health.voting < health.writeQuorum) return `set ${id} has no write quorum${others}`;
  }
  const { id } = target.member;
  const isServing = target.answer?.info?.ready === true || remainders.some(({ health }) => (health?.serving[id] ?? 0) > 0);
  if (!isServing) return undefined;
  if (input.isRestarting) return 'a rolling restart is in progress';
  const update = { ...input.update, availability: 'Writable' } as const;
  // Without its pod, so that the gates also apply if Kubernetes reports the container as stopped.
  const gate = mayRestart({ ...target, pod: undefined }, { ...input, update, approved: false, previous: undefined });
  return gate.allowed ? undefined : gate.message;
}
