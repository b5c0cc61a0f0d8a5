/**
 * Logs when the number of available CPUs differs from that at startup, which determined the number of data cores. The kubelet's static CPU
 * manager policy and changes of a cgroup quota cause that.
 */
import { availableParallelism } from 'node:os';
import type { Log } from '../log.ts';

/** Returns a function to call periodically. `count`: the CPUs in the affinity mask, limited by the quota. */
export function cpuWatch(log: Log, cores: number, count: () => number = availableParallelism): () => void {
  let last = count();
  return () => {
    const processors = count();
    if (processors === last) return;
    const fields = { processors, before: last, cores };
    last = processors;
    const what = 'the available CPUs changed; the number of data cores is adjusted at the next restart';
    if (processors < cores) log.warn(what, fields);
    else log.info(what, fields);
  };
}
