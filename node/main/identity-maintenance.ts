/** Runs the background work of the identity store while the node serves. */

import { every } from '../engine/clock.ts';
import { EngineError } from '../engine/errors.ts';
import type { IamService } from '../iam/calls.ts';
import { MAINTENANCE_INTERVAL_MS } from '../identity/identity-store.ts';
import { unrestrictedRoles } from '../identity/unrestricted-roles.ts';
import { messageOf } from '../text/message-of.ts';
import type { Log } from './log.ts';

export function maintainIdentities(
  { identities, revocations }: Pick<IamService, 'identities' | 'revocations'>,
  isServing: () => boolean,
  log: Pick<Log, 'warn'>,
): void {
  const warn = (error: unknown): void => {
    if (isServing()) log.warn('background work on identities failed and will be retried', { reason: messageOf(error) });
  };
  const repeat = (work: () => Promise<void>): void => {
    let isRunning = false;
    const round = async (): Promise<void> => {
      if (isRunning || !isServing()) return;
      isRunning = true;
      await work().catch((error: unknown) => {
        // An unavailable cluster is reported elsewhere.
        if (!(error instanceof EngineError)) warn(error);
      });
      isRunning = false;
    };
    every(MAINTENANCE_INTERVAL_MS, () => void round(), { background: true });
  };
  repeat(() => identities.maintain(warn));
  repeat(() => revocations.maintain());
  // The status names these roles from the cache, which an idle node would otherwise refresh only once a minute.
  repeat(async () => {
    if (unrestrictedRoles(identities.cached).length > 0) await identities.read();
  });
}
