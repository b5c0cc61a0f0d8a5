/** Rebalancing in the resource: its settings, the states of pools, and the progress of a move. */
import { Type } from 'typebox';
import { POOL_STATES } from '../../node/layout/next-layout.ts';
import { SIZE_PATTERN } from './quantity.ts';

export const Rebalance = Type.Object(
  {
    paused: Type.Optional(
      Type.Boolean({ nodeKey: 'rebalance.paused', description: 'Stops moving objects between pools. The move resumes where it stopped.' }),
    ),
    ratePerSecond: Type.Optional(
      Type.String({
        pattern: SIZE_PATTERN,
        maxLength: 20,
        nodeKey: 'rebalance.rate_bytes_per_second',
        expected: 'a size such as 1Gi, 500MB or a number in quotes',
        description: 'Maximum bytes that the entire cluster moves per second, at least 1Mi. If unset, only client latency limits the rate.',
      }),
    ),
  },
  { additionalProperties: false, description: 'Controls how objects move when a pool is added or decommissioned. Restarts no pod.' },
);

export const PoolStatus = Type.Object({
  name: Type.String({ maxLength: 20 }),
  state: Type.Enum([...POOL_STATES]),
  message: Type.Optional(Type.String({ maxLength: 512, description: 'What the pool waits for.' })),
  usedBytes: Type.Optional(Type.Integer({ description: 'Data in the pool without parity, rounded to 1 GB and two significant digits.' })),
  liveBytes: Type.Optional(Type.Integer({ description: '`usedBytes` without what compaction frees, rounded in the same way.' })),
  recordBytes: Type.Optional(
    Type.Integer({ description: 'The part of `liveBytes` that holds keys and metadata, rounded in the same way.' }),
  ),
  capacityBytes: Type.Optional(Type.Integer({ description: 'Usable capacity, rounded to two significant digits.' })),
});

const MAX_STUCK_OBJECTS = 10;

export const RebalanceStatus = Type.Object(
  {
    state: Type.String({ maxLength: 64, description: '`Moving`, `Purging`, or the reason why the move waits.' }),
    message: Type.Optional(Type.String({ maxLength: 512 })),
    movedBytes: Type.Integer(),
    plannedBytes: Type.Integer({ description: 'Estimate of all bytes that move.' }),
    bytesPerSecond: Type.Integer(),
    secondsLeft: Type.Optional(Type.Integer({ description: 'Estimated time left at the current rate. Unset if nothing moves.' })),
    stuck: Type.Array(
      Type.Object({
        bucket: Type.String({ maxLength: 64 }),
        key: Type.String({ maxLength: 1024 }),
        versionId: Type.Optional(Type.String({ maxLength: 32, description: 'Set for a noncurrent version.' })),
        uploadId: Type.Optional(Type.String({ maxLength: 32, description: 'Set for a multipart upload or a part.' })),
        kind: Type.String({ maxLength: 16 }),
        reason: Type.String({ maxLength: 512 }),
      }),
      { maxItems: MAX_STUCK_OBJECTS, description: 'The first objects that cannot be moved.' },
    ),
  },
  { description: 'Progress of the current move between pools. Absent if there is none.' },
);

export type RebalanceSpec = Type.Static<typeof Rebalance>;
export type PoolStatus = Type.Static<typeof PoolStatus>;
export type RebalanceStatus = Type.Static<typeof RebalanceStatus>;
