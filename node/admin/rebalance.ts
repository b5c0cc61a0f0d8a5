/** The progress of the sets that this node leads, and the space of its drives. */
import type { EngineStatus } from '../engine/addon.ts';
import { WAITING_REASONS } from '../layout/progress.ts';
import type { BucketNames } from './bucket-names.ts';
import { counterOf } from './heal.ts';
import type { NodeState } from './node-state.ts';
import type { RebalanceView } from './schemas.ts';

type SetStatus = EngineStatus['rebalance'][number];

/** The bytes that follow the object's key in a stored name (on-disk-format.md). */
const SUFFIX_BYTES = { object: 0, upload: 17, version: 17, part: 35 } as const;

/** A stored name has the ID inverted, so that newer versions sort first, and zeros for the null version. */
function versionIdOf(stored: Buffer): string {
  return stored.every((byte) => byte === 0) ? 'null' : Buffer.from(stored.map((byte) => ~byte)).toString('hex');
}

/** The response of GET /v1/rebalance. */
export async function viewRebalance(state: NodeState, names: BucketNames): Promise<RebalanceView> {
  // Read first, so that the status is at least as new as the epoch.
  const { node, layout, rebalance } = state.config();
  const status = await state.status();
  const { ready } = state.readiness();
  return {
    node: node.id,
    epoch: layout.epoch,
    placementEpoch: layout.placement_epoch ?? 0,
    clusterVersion:
      (ready
        ? await state
            .primitives?.()
            ?.clusterVersion()
            .catch(() => 0)
        : 0) ?? 0,
    supportsWriteQuorum: true,
    paused: rebalance?.paused ?? false,
    sets: status.rebalance.map((set) => viewSet(set, names)),
    drives: status.drives.map((drive) => ({
      setId: drive.set,
      slot: drive.slot,
      serving: ready && drive.state !== 'Failed' && drive.state !== 'Rebuilding' && drive.healState !== 'blank',
      fullyRedundant: drive.healState === 'whole',
      capacityBytes: counterOf(drive, 'capacity_bytes'),
      usedBytes: counterOf(drive, 'used_bytes'),
      liveBytes: counterOf(drive, 'live_bytes'),
      recordBytes: counterOf(drive, 'record_bytes'),
    })),
  };
}

export function viewSet(set: SetStatus, names: BucketNames): RebalanceView['sets'][number] {
  const { sequence, placementEpoch, needsPurge, message, movedKeys, movedBytes, plannedBytes, bytesPerSecond } = set;
  const waiting = WAITING_REASONS.find((reason) => reason === set.waiting);
  const stuck = set.stuck.map(({ bucket, name, kind, reason }) => {
    const stored = Buffer.from(name, 'hex');
    const keyBytes = stored.length - SUFFIX_BYTES[kind];
    const id = stored.subarray(keyBytes + 1, keyBytes + 17);
    return {
      bucket: names.of(bucket),
      key: stored.toString('utf8', 0, keyBytes),
      ...(kind === 'version' && { versionId: versionIdOf(id) }),
      ...((kind === 'upload' || kind === 'part') && { uploadId: id.toString('hex') }),
      kind,
      reason,
    };
  });
  const progress = { movedKeys, movedBytes, plannedBytes, bytesPerSecond };
  return {
    id: set.set,
    sequence,
    placementEpoch,
    complete: set.isComplete,
    needsPurge,
    ...(waiting && { waiting }),
    message,
    ...progress,
    stuck,
  };
}
