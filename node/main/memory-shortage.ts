/**
 * Whom the kernel ends when the memory of a machine runs out: the process with the highest score, which is its share of the memory and
 * what `oom_score_adj` adds, in thousandths.
 *
 * A kubelet adds the more, the less of the machine a pod asked for: 996 to a storage node on a large one, which would thus go before the
 * job that took the memory. With 0 it is judged by what it uses itself. To lower the number takes CAP_SYS_RESOURCE.
 */
import { writeFileSync } from 'node:fs';
import { messageOf } from '../text/message-of.ts';
import type { Log } from './log.ts';

/** Sets what is added for this process; undefined leaves it. The log says when that is not allowed. */
export function adjustOomScore(wanted: string | undefined, log: Log): void {
  if (wanted === undefined) return;
  try {
    writeFileSync('/proc/self/oom_score_adj', wanted);
  } catch (error) {
    const event = 'when memory runs out on this machine, the kernel may end this node first: OOM_SCORE_ADJUST cannot be set';
    log.info(event, { wanted, reason: messageOf(error) });
  }
}
