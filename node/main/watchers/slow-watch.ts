/** Logs when a member of the cluster becomes slow, with the evidence, and when that ends. */
import { slowKey } from '../../layout/slow-members.ts';
import { causeOf, type SlowMember } from '../../text/slow-member.ts';
import type { Log } from '../log.ts';

function fieldsOf(slow: SlowMember): Readonly<Record<string, string | number>> {
  return { member: slow.node, cause: slow.cause, ...(causeOf(slow) === 'Drive' && { drive: slow.drive }) };
}

/** Returns a function that takes the members that are slow now. */
export function slowWatch(log: Log): (members: readonly SlowMember[]) => void {
  let before = new Map<string, SlowMember>();
  return (members) => {
    const now = new Map(members.map((slow) => [slowKey(slow), slow]));
    for (const [key, slow] of now) {
      if (before.get(key)?.cause === slow.cause) continue;
      const evidence = { probe_ms: slow.probeMs, usual_ms: slow.usualMs, witnesses: slow.witnesses.join() };
      log.warn('a member is slow, and requests avoid it', { ...fieldsOf(slow), ...evidence });
    }
    for (const [key, slow] of before) {
      if (!now.has(key)) log.info('a member is no longer slow', { ...fieldsOf(slow), seconds: Math.round(slow.seconds) });
    }
    before = now;
  };
}
