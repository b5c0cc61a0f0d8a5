/** The linked buckets that this node leads. Reasons are left out: they can name keys, which a viewer of the cluster may not list. */
import type { EngineStatus, LinkStatus } from '../engine/addon.ts';
import type { LinkView } from './schemas.ts';

/** Undefined for a link that does not verify automatically. */
export function unverifiedSince({ uploads, verifiedMs, linkedMs }: LinkStatus): number | undefined {
  return uploads ? Math.max(verifiedMs, linkedMs) : undefined;
}

export function viewLinks({ linkedBuckets = [] }: Pick<EngineStatus, 'linkedBuckets'>): LinkView[] {
  return linkedBuckets.flatMap(({ bucket, status }) => {
    if (status === undefined) return [];
    const { state, lagSeconds, pendingObjects, pendingDeletes, pendingBytes } = status;
    const { stuckCount, differenceCount, unreadableCount, verifiedMs } = status;
    const unverifiedSinceMs = unverifiedSince(status);
    const faults = {
      stuckCount,
      differenceCount,
      unreadableCount,
      verifiedMs,
      ...(unverifiedSinceMs !== undefined && { unverifiedSinceMs }),
    };
    return [{ bucket, state, lagSeconds, pendingObjects, pendingDeletes, pendingBytes, ...faults }];
  });
}
