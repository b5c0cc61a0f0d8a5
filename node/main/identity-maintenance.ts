/** Runs the background work of the identity store while the node serves. */

import { every } from '../engine/clock.ts';
import { EngineError } from '../engine/errors.ts';
import { type IdentityStore, MAINTENANCE_INTERVAL_MS } from '../identity/identity-store.ts';
import { messageOf } from '../text/message-of.ts';
import type { Log } from './log.ts';

export function maintainIdentities(identities: IdentityStore, isServing: () => boolean, log: Pick<Log, 'warn'>): void {
  const warn = (error: unknown): void => {
    if (isServing()) log.warn('background work on identities failed and will be retried', { reason: messageOf(error) });
  };
  let isRunning = false;
  const round = async (): Promise<void> => {
    if (isRunning || !isServing()) return;
    isRunning = true;
    await identities.maintain(warn).catch((error: unknown) => {
      // An unavailable cluster is reported elsewhere.
      if (!(error instanceof EngineError)) warn(error);
    });
    isRunning = false;
  };
  every(MAINTENANCE_INTERVAL_MS, () => void round(), { background: true });
}
