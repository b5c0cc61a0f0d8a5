/**
 * Adjusts the node's OOM score, which is its share of the machine's memory in thousandths plus `oom_score_adj`.
 *
 * The kubelet derives `oom_score_adj` from the memory request: 996 for a storage node on a large machine, so the OOM killer would choose it
 * before the job that used the memory. With 0, only its own usage counts. Lowering the value requires CAP_SYS_RESOURCE.
 */
import { writeFileSync } from 'node:fs';
import { messageOf } from '../text/message-of.ts';
import type { Log } from './log.ts';

/** Sets `oom_score_adj`, unless `wanted` is undefined. Logs if that is not permitted. */
export function adjustOomScore(wanted: string | undefined, log: Log): void {
  if (wanted === undefined) return;
  try {
    writeFileSync('/proc/self/oom_score_adj', wanted);
  } catch (error) {
    const event = 'OOM_SCORE_ADJUST cannot be set: the OOM killer may choose this node first';
    log.info(event, { wanted, reason: messageOf(error) });
  }
}
