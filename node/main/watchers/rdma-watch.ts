/** Logs the RDMA library once, and the first occurrence of each reason why a client could not use RDMA. */
import type { RdmaStatus } from '../../engine/addon.ts';
import type { Log } from '../log.ts';

/** Returns a function that takes the current status, and logs what is new. */
export function rdmaWatch(log: Log): (rdma: RdmaStatus) => void {
  let isLogged = false;
  const known = new Set<string>();
  return ({ loaded, reason: library, reasons }) => {
    if (loaded && !isLogged) log.info('S3 over RDMA is ready', { library });
    isLogged ||= loaded;
    for (const { name: reason } of reasons) {
      if (!known.has(reason)) log.warn('an RDMA request was declined or failed', { reason });
      known.add(reason);
    }
  };
}
