/** What lifecycle rules removed in the sets that drives of this node lead, from the engine's counters. */
import type { EngineStatus } from '../engine/addon.ts';
import { counterOf } from './heal.ts';
import type { LifecycleView } from './schemas.ts';

/** The response of GET /v1/lifecycle. It omits drives that have not led their set since the start. */
export function viewLifecycle({ drives }: Pick<EngineStatus, 'drives'>): LifecycleView {
  const views = drives.map((drive) => {
    const counter = (name: string): number => counterOf(drive, `lifecycle_${name}`);
    const endedMs = counter('ended_ms');
    return {
      index: drive.index,
      setId: drive.set,
      bucket: drive.lifecycleBucket,
      reason: drive.lifecycleReason,
      passes: counter('passes_total'),
      endedAt: endedMs === 0 ? null : new Date(endedMs).toISOString(),
      objects: counter('objects_total'),
      versions: counter('versions_total'),
      markers: counter('markers_total'),
      uploads: counter('uploads_total'),
      failed: counter('failed_total'),
    };
  });
  return { sets: views.filter(({ passes, bucket, reason }) => passes > 0 || bucket !== '' || reason !== '') };
}
