/** The reason and message of a member that the nodes report as slow. */
import { mergeSlowMembers } from '../../../node/layout/slow-members.ts';
import { causeOf, SLOW_REMEDIES, type SlowCause, type SlowMember, slowEvidence, slowPart } from '../../../node/text/slow-member.ts';
import { formatTimestamp } from '../../../node/text/time.ts';
import type { Snapshot } from '../snapshot.ts';
import { isRecent } from './sets.ts';

export type Slowness = { readonly reason: `Slow${SlowCause}`; readonly message: string };

/** By member ID. */
export function findSlowness({ answers, nowMs, cluster }: Snapshot): Map<number, Slowness> {
  const views = [...answers.values()].map(({ view }) => (view !== undefined && isRecent(view, nowMs) ? view : undefined));
  const recorded = (id: number) => cluster.status.members?.find((member) => member.id === id);
  const describe = (slow: SlowMember): string => {
    const subject = `${slowPart(slow)} has been slow since `;
    // The first evidence stays. It changes with every probe, which would cause as many status writes.
    const earlier = recorded(slow.node)
      ?.message?.split('; ')
      .find((part) => part.startsWith(subject));
    const evidence = slowEvidence(slow, (id) => recorded(id)?.nodeName ?? `member ${id}`);
    return earlier ?? `${subject}${formatTimestamp(nowMs - slow.seconds * 1000)} (${evidence}): ${SLOW_REMEDIES[causeOf(slow)]}`;
  };
  const found = new Map<number, Slowness>();
  for (const slow of mergeSlowMembers(views)) {
    const first = found.get(slow.node);
    const message = first === undefined ? describe(slow) : `${first.message}; ${slowPart(slow)} is slow too`;
    found.set(slow.node, { reason: first?.reason ?? `Slow${causeOf(slow)}`, message });
  }
  return found;
}
