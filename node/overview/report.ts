/** What a node tells the others about itself. Unknown keys are allowed, because the caller may be older. */
import { Type } from 'typebox';
import { NetworkView } from '../admin/network-schema.ts';
import { LinkView, MemoryNeedView, RebalanceView, Redundancy, TransferView } from '../admin/schemas.ts';
import { SlowMemberView } from '../admin/slow-members.ts';

const TlsMode = Type.Enum(['off', 'offered', 'required']);
const NumberOrNull = Type.Union([Type.Number(), Type.Null()]);

/** The requests that ended between two samples. */
const Interval = Type.Object({
  /** On a monotonic clock: the sender's in a report, the receiver's once it is collected. */
  startMs: Type.Number(),
  endMs: Type.Number(),
  readBytes: Type.Number(),
  writeBytes: Type.Number(),
  errors: Type.Number(),
  /** The upper bound of each latency bucket that has requests, in microseconds, and their number. */
  latencies: Type.Array(Type.Tuple([Type.Number(), Type.Number()])),
});

const Validity = Type.Object({ fromMs: Type.Number(), untilMs: Type.Number() });

const DriveReport = Type.Object({
  index: Type.Integer(),
  path: Type.String(),
  state: Type.Enum(['Healthy', 'Suspect', 'Rebuilding', 'Failed', 'Unused']),
  reason: Type.String(),
  warnings: Type.Array(Type.String()),
  redundancy: Redundancy,
  capacityBytes: Type.Number(),
  usedBytes: Type.Number(),
  cacheBytes: Type.Number(),
  isFull: Type.Boolean(),
  unrecoverableObjects: Type.Number(),
  /** Absent until it is measured. */
  growth: Type.Optional(Type.Object({ bytesPerSecond: Type.Number(), windowSeconds: Type.Number() })),
  /** Absent while the drive is fully redundant. */
  healing: Type.Optional(
    Type.Object({ doneBytes: Type.Number(), leftBytes: Type.Number(), secondsLeft: NumberOrNull, waitsFor: Type.String() }),
  ),
});

/** A user or a bucket, with the fields of the data plane. */
const ReportedLoad = Type.Object({
  name: Type.String(),
  requests: Type.Number(),
  readBytes: Type.Number(),
  writeBytes: Type.Number(),
  refusals: Type.Number(),
  requestsPerSecondLimit: Type.Optional(Type.Union([Type.Number(), Type.Undefined()])),
  bytesPerSecondLimit: Type.Optional(Type.Union([Type.Number(), Type.Undefined()])),
  /** Only if it was sampled (load/select.ts): the number of nodes that this entry stands for. */
  weight: Type.Optional(Type.Number()),
});

const LoadReport = Type.Object({
  seconds: Type.Number({ exclusiveMinimum: 0 }),
  users: Type.Array(ReportedLoad),
  buckets: Type.Array(ReportedLoad),
});

export const Report = Type.Object({
  node: Type.Integer(),
  name: Type.String(),
  version: Type.String(),
  /** Differs after each restart. */
  run: Type.String(),
  wallMs: Type.Number(),
  monotonicMs: Type.Number(),
  uptimeSeconds: Type.Number(),
  /** Why the node is not ready; empty if it is. */
  waitsFor: Type.String(),
  ioEngine: Type.String(),
  cores: Type.Integer(),
  rdma: Type.Object({
    state: Type.Enum(['hardware', 'software', 'off']),
    devices: Type.Array(Type.String()),
    reason: Type.String(),
    uses: Type.Optional(Type.String()),
  }),
  network: Type.Optional(NetworkView),
  s3Tls: TlsMode,
  peerTls: TlsMode,
  /** Of its S3 and peer certificates. */
  certificates: Type.Array(Validity),
  configRefusal: Type.String(),
  restartKeys: Type.Array(Type.String()),
  /** Members to which its link has been down for longer than a reconnect takes. */
  lostPeers: Type.Array(Type.Integer()),
  /** Of the whole cluster, if there are any. */
  slowMembers: Type.Optional(Type.Array(SlowMemberView)),
  /** Empty until its data plane runs. */
  drives: Type.Array(DriveReport),
  rebalance: RebalanceView.properties.sets,
  /** The linked buckets that it leads. */
  links: Type.Optional(Type.Array(LinkView)),
  /** The roles that any token of an OpenID provider can assume. */
  unrestrictedRoles: Type.Optional(Type.Array(Type.String())),
  /** Of the recent period. */
  transfers: Type.Optional(Type.Array(TransferView)),
  /** Of the last seconds. */
  load: Type.Optional(LoadReport),
  /** Only if its memory budget is too small. */
  memoryShortage: Type.Optional(MemoryNeedView),
  /** Those that the caller does not have yet. */
  traffic: Type.Array(Interval),
});

export type Interval = Type.Static<typeof Interval>;
export type Validity = Type.Static<typeof Validity>;
export type DriveReport = Type.Static<typeof DriveReport>;
export type ReportedLoad = Type.Static<typeof ReportedLoad>;
export type LoadReport = Type.Static<typeof LoadReport>;
export type Report = Type.Static<typeof Report>;

/** What the collecting node knows of a member. */
export type Observation = {
  readonly id: number;
  readonly address: string;
  /** Why the peer link to it is down; undefined while it is up. */
  readonly linkFailure?: string | undefined;
  /** Its last report, however old. */
  readonly report?: Report | undefined;
  readonly isCurrent: boolean;
  /** Why the last request for a report failed. */
  readonly failure?: 'unsupported' | 'refused' | 'silent' | undefined;
  /** How far its clock is at least ahead of the collector's. Negative: behind. */
  readonly clockOffsetMs: number;
  /** On the collector's monotonic clock. */
  readonly traffic: readonly Interval[];
};
