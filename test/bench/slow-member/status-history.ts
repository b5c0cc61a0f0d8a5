/** Follows the status of a cluster, to tell afterwards when it named whom. */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../../node/text/message-of.ts';
import { type Named, namedIn, type SlowCluster } from '../../faults/slow-cluster.ts';

const POLL_MS = 500;

/** `state` is the error if the status was unavailable. */
export type Change = { readonly timeMs: number; readonly state: string; readonly named: readonly Named[] };

export type StatusHistory = AsyncDisposable & { readonly changes: readonly Change[] };

export function followStatus(cluster: SlowCluster): StatusHistory {
  const changes: Change[] = [];
  const ending = new AbortController();
  const follow = async (): Promise<void> => {
    let last = '';
    while (!ending.signal.aborted) {
      const seen = await cluster.status().then(
        (status) => ({ state: status.state, named: namedIn(status) }),
        (error: unknown) => ({ state: messageOf(error), named: changes.at(-1)?.named ?? [] }),
      );
      if (JSON.stringify(seen) !== last) changes.push({ timeMs: performance.now(), ...seen });
      last = JSON.stringify(seen);
      await sleep(POLL_MS);
    }
  };
  const ended = follow();
  const end = (): Promise<void> => {
    ending.abort();
    return ended;
  };
  return { changes, [Symbol.asyncDispose]: end };
}

export function titlesOf(named: readonly Named[]): string {
  return [...new Set(named.map(({ title }) => title))].join('; ');
}
