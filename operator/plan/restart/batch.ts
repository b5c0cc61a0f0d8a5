/**
 * Chooses the batch of a rollout: the members that restart together.
 *
 * No two of them share an erasure set, so the safety rule holds for the batch if it holds for each, and no set has more members down than
 * if they restarted in turn. Members are taken in the order of `rank`, from the highest ID to the lowest, as far as the gates let them.
 */
import { setsOf } from '../../../node/layout/safety.ts';
import type { Reason } from '../../api/reasons.ts';
import type { RdmaDevices } from '../health/devices.ts';
import { whyLeaving } from '../health/machine.ts';
import type { ObservedMember } from '../health/members.ts';
import type { ObservedPod } from '../snapshot.ts';
import { type GateInput, mayRestart, type Previous, whyUnsafe } from './gates.ts';

export type BatchInput = GateInput & {
  readonly rolloutId: string;
  /** The members whose pods are outdated. */
  readonly stale: readonly ObservedMember[];
  /** IDs of those that an earlier pass has chosen. */
  readonly marked: readonly number[];
  /** IDs of those whose new pod may fit into a quota alone, but not with others. */
  readonly growing: ReadonlySet<number>;
  readonly devices?: Pick<RdmaDevices, 'waiting' | 'returning'>;
  readonly maxMembers: number;
};

export type Target = ObservedMember & { readonly pod: ObservedPod };

type Blocked = { readonly reason: Reason; readonly message: string };

/** If no member may restart, `blocked` is what the first one waits for. */
export function chooseBatch(input: BatchInput): { readonly targets: readonly Target[]; readonly blocked?: Blocked | undefined } {
  const order = input.stale
    .filter((observed): observed is Target => observed.pod !== undefined)
    .toSorted((left, right) => rank(left, input) - rank(right, input) || right.member.id - left.member.id);
  const targets: Target[] = [];
  const takenSets = new Set<number>();
  let blocked: Blocked | undefined;
  for (const target of order) {
    const sets = setsOf(input.sets, target.member.id);
    if (sets.some(({ id }) => takenSets.has(id))) continue;
    const why = whyBlocked(target, input);
    blocked ??= why;
    if (why !== undefined) continue;
    if (restartsAlone(target, input)) {
      if (targets.length === 0) return { targets: [target] };
      continue;
    }
    targets.push(target);
    if (targets.length === input.maxMembers) break;
    for (const { id } of sets) takenSets.add(id);
  }
  return targets.length === 0 ? { targets, blocked } : { targets };
}

/**
 * Pods that are not running go early, at no cost to availability. Nodes that are being drained go late: a restart may hang there. A choice
 * stands, because only the pass that deletes knows which pods admission refuses, and the one before it would choose those again.
 */
function rank({ member, pod, node }: Target, { obstacles, marked }: BatchInput): number {
  if (obstacles?.has(member.id) === true) return 5;
  if (pod.running && whyLeaving(node) !== undefined) return 4;
  if (marked.includes(member.id)) return 0;
  if (!pod.running) return 1;
  return pod.ready ? 3 : 2;
}

function restartsAlone(target: Target, input: BatchInput): boolean {
  // The template may omit an RDMA device for such a pod (health/devices.ts), which the others would lose too.
  if (!target.pod.running || input.devices?.returning.get(target.member.id)?.isAlone === true) return true;
  if (input.growing.has(target.member.id)) return true;
  // A set that loses its quorum may be the home of a bucket's record. The sets with its copies must then keep theirs.
  return whyUnsafe(target, input, { keep: 'Writable', approved: false }) !== undefined;
}

function whyBlocked(target: Target, input: BatchInput): Blocked | undefined {
  if (input.update.type === 'OnApproval' && !input.approved && target.pod.running) {
    return { reason: 'WaitingForApproval', message: `waiting for annotation openlake.dev/approve-rollout=${input.rolloutId}` };
  }
  const result = mayRestart(target, { ...input, previous: awaitedBy(target, input) });
  return result.allowed ? undefined : result;
}

/** Outdated members of one batch do not wait for each other, or no correction could reach two that a change has broken. */
function awaitedBy({ member }: Target, { previous, stale, obstacles }: BatchInput): Previous[] {
  const isInBatch = previous.some(({ id }) => id === member.id);
  const isStale = (id: number): boolean => stale.some((observed) => observed.member.id === id);
  return previous.filter(({ id }) => !((isInBatch || obstacles?.has(id) === true) && isStale(id)));
}
