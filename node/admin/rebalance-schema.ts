/** The response of GET /v1/rebalance. It is a `NodeReport` for node/layout/next-layout.ts. */
import { Type } from 'typebox';
import { WAITING_REASONS } from '../layout/progress.ts';

const StuckView = Type.Object({
  /** The bucket's name, or its ID in hex if the name is unknown. */
  bucket: Type.String(),
  key: Type.String(),
  /** Of a noncurrent version. */
  versionId: Type.Optional(Type.String()),
  /** Of an upload or a part. */
  uploadId: Type.Optional(Type.String()),
  kind: Type.Enum(['object', 'upload', 'part', 'version']),
  reason: Type.String(),
});

const SetRebalanceView = Type.Object({
  id: Type.Integer(),
  /** Of the set's handoff record. If two nodes report a set, the higher one counts. */
  sequence: Type.Number(),
  placementEpoch: Type.Integer(),
  /** The set has handed off everything that the moves of this placement epoch take from it. */
  complete: Type.Boolean(),
  /** Some drive may still hold objects that have moved. */
  needsPurge: Type.Boolean(),
  /** Absent while the set moves objects, and when it is done. */
  waiting: Type.Optional(Type.Enum(WAITING_REASONS)),
  message: Type.String(),
  movedKeys: Type.Number(),
  movedBytes: Type.Number(),
  plannedBytes: Type.Number(),
  bytesPerSecond: Type.Number(),
  /** Up to 100 versions that cannot be read. The move continues when all drives of the set answer, or they are deleted. */
  stuck: Type.Array(StuckView),
});

/** Unknown keys are allowed, because the caller may be older. */
export const RebalanceView = Type.Object({
  node: Type.Integer(),
  /** The layout that the node has applied. */
  epoch: Type.Integer(),
  placementEpoch: Type.Integer(),
  /** 0 until the node has joined. */
  clusterVersion: Type.Integer(),
  /** Always true. Without it, the operator and the hosts of 0.6.0 add no pool with a minimal write quorum. */
  supportsWriteQuorum: Type.Optional(Type.Boolean()),
  paused: Type.Boolean(),
  /** The sets that this node leads. */
  sets: Type.Array(SetRebalanceView),
  /** The drives of this node. */
  drives: Type.Array(
    Type.Object({
      setId: Type.Integer(),
      slot: Type.Integer(),
      serving: Type.Boolean(),
      fullyRedundant: Type.Boolean(),
      capacityBytes: Type.Number(),
      usedBytes: Type.Number(),
      liveBytes: Type.Number(),
      recordBytes: Type.Number(),
    }),
  ),
});

export type RebalanceView = Type.Static<typeof RebalanceView>;
