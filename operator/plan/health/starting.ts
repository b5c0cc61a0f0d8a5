/** Whether the start of nodes, in a rollout, a new cluster or a new pool, explains all that is missing. That is progress, and no failure. */
import type { SlotFacts } from '../../../node/layout/health.ts';
import type { ClusterStatus } from '../../api/status.ts';
import type { ObservedMember } from './members.ts';
import type { SetHealth } from './sets.ts';

/** The other nodes connect to a new one within this time. */
const RECONNECT_MS = 15_000;

export type Shortfall = {
  readonly nowMs: number;
  /** The IDs of the members that the operator is restarting. */
  readonly restarting: readonly number[];
  readonly members: readonly ObservedMember[];
  /** The IDs of those that do not serve. */
  readonly unavailable: readonly number[];
  /** Those that are not Healthy. */
  readonly sets: readonly SetHealth[];
};

/** Whether the last pass saw nodes start. They may still heal when their rollout has ended. */
export function wereNodesStarting({ bootstrapped, rollout, members = [], conditions = [] }: ClusterStatus): boolean {
  const isNew = bootstrapped !== true || members.some(({ joining }) => joining === true);
  return isNew || rollout?.current !== undefined || conditions.some(({ reason }) => reason === 'NodesStarting');
}

export function isExplainedByStarts({ nowMs, restarting, members, unavailable, sets }: Shortfall): boolean {
  // A node serves some seconds before the kubelet's probe notices.
  const returning = members.flatMap(({ member, pod, serving }) => {
    const isUp = serving !== undefined && pod !== undefined && pod.deletedAtMs === undefined;
    return isUp && nowMs - (pod.readySinceMs ?? nowMs) < RECONNECT_MS ? [member.id] : [];
  });
  const isExplained = ({ node, condition, full, slow }: SlotFacts): boolean => {
    if (full === true) return false;
    if (restarting.includes(node) || (condition === 'Unreachable' && returning.includes(node))) return true;
    if (slow === true) return false;
    return condition === 'Redundant' || condition === 'Healing' || condition === 'Unreported';
  };
  return (
    unavailable.every((id) => restarting.includes(id) || returning.includes(id)) && sets.every(({ slots }) => slots.every(isExplained))
  );
}
