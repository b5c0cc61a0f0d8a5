/** The linked buckets that this node leads. Reasons are left out: they can name keys, which a viewer of the cluster may not list. */
import type { EngineStatus } from '../engine/addon.ts';
import type { LinkView } from './schemas.ts';

export function viewLinks({ linkedBuckets = [] }: Pick<EngineStatus, 'linkedBuckets'>): LinkView[] {
  return linkedBuckets.flatMap(({ bucket, status }) => {
    if (status === undefined) return [];
    const { state, lagSeconds, pendingObjects, pendingDeletes, pendingBytes } = status;
    return [{ bucket, state, lagSeconds, pendingObjects, pendingDeletes, pendingBytes }];
  });
}
