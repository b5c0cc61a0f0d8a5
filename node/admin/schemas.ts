/**
 * The responses of the admin API: the operator's types, and the schemas of the OpenAPI document.
 *
 * An alias is sent beside its field for as long as a supported release reads it, or its manual shows it.
 */
import { Type } from 'typebox';
import { HostRecordSchema } from '../config/host/record.ts';
import { SurveySchema } from '../config/layout-recovery.ts';
import { NetworkView } from './network-schema.ts';
import { SlowMemberView } from './slow-members.ts';

export { LifecycleView } from './lifecycle-schema.ts';
export { NETWORK_REASONS } from './network-schema.ts';
export { RebalanceView } from './rebalance-schema.ts';

const closed = { additionalProperties: false } as const;
const aliasOf = (field: string) => ({ deprecated: true, description: `Use ${field}.` });

/** See docs/reference/admin-api.md, "Erasure set states". Unknown: this node has no view. */
export const SetState = Type.Enum(['Healthy', 'Degraded', 'ReadOnly', 'Offline', 'Unknown']);
/** Failed: the drive's node reports that it is not serving, and why. */
export const SlotState = Type.Enum(['Serving', 'Unreachable', 'Failed']);

/**
 * Redundant: nothing to heal. Blank: a replacement awaiting adoption. Backfilling: adopted and being filled. Healing: catching up on missed
 * writes, repairing damaged blocks, or not yet compared with its set.
 */
export const Redundancy = Type.Enum(['Redundant', 'Blank', 'Backfilling', 'Healing']);
/** The same states by their released names. */
export const HealState = Type.Enum(['Whole', 'Blank', 'Dirty', 'Healing'], aliasOf('redundancy'));

export const SlotView = Type.Object(
  {
    slot: Type.Integer(),
    nodeId: Type.Integer(),
    /** The drive's index on its node. */
    drive: Type.Integer(),
    state: SlotState,
    /** Empty while it serves. */
    reason: Type.String(),
    /** Absent if the drive does not serve, or if only the link to its node is known. */
    redundancy: Type.Optional(Redundancy),
    heal: Type.Optional(HealState),
    /** The drive rejects new data. */
    full: Type.Optional(Type.Boolean()),
    /** The number of objects that the drive lists as unrecoverable. */
    unrecoverable: Type.Optional(Type.Integer()),
  },
  closed,
);

export const SetView = Type.Object(
  {
    id: Type.Integer(),
    /** k and m. */
    data: Type.Integer(),
    parity: Type.Integer(),
    /** W and R. */
    writeQuorum: Type.Integer(),
    readQuorum: Type.Integer(),
    /** Slots that count toward the quorums: those that are serving and not blank. */
    voting: Type.Integer(),
    state: SetState,
    /** Why it is not Healthy. */
    reason: Type.Optional(Type.String()),
    slots: Type.Array(SlotView),
  },
  closed,
);

/** The link from this node to another one. */
export const PeerView = Type.Object({ nodeId: Type.Integer(), connected: Type.Boolean(), encrypted: Type.Boolean() }, closed);

/** GET /v1/sets: this node's own view of every set, or with `?scope=own` of those in which it has a drive. */
export const SetsView = Type.Object(
  {
    sets: Type.Array(SetView),
    /** With `?scope=own`, the IDs of the omitted sets. A slot of these is serving if its node is among the connected `peers`. */
    otherSets: Type.Optional(Type.Array(Type.Integer())),
    /** Keys whose writes the drives of other nodes missed, according to this node. */
    hintsHeld: Type.Optional(Type.Integer()),
    /** Links to the nodes that it has tried to reach. */
    peers: Type.Optional(Type.Array(PeerView)),
    /** The nodes and drives of the whole cluster that requests avoid, if any. */
    slowMembers: Type.Optional(Type.Array(SlowMemberView)),
  },
  closed,
);

export const DriveHealView = Type.Object(
  {
    index: Type.Integer(),
    setId: Type.Integer(),
    slot: Type.Integer(),
    redundancy: Redundancy,
    state: HealState,
    /** What healing waits for, if anything. */
    reason: Type.String(),
    /** Objects with too few intact shards, as bucket/key. They do not block healing; delete them or upload them again. */
    unrecoverable: Type.Array(Type.String()),
    irreparable: Type.Array(Type.String(), aliasOf('unrecoverable')),
    /** Shards and bytes written by healing since the process started, and failed attempts, which are retried. */
    objectsTotal: Type.Number(),
    bytesTotal: Type.Number(),
    failedTotal: Type.Number(),
    /** Estimates for the rest of the current pass. */
    objectsLeft: Type.Number(),
    bytesLeft: Type.Number(),
    /** At the rate so far; null if nothing is left or the rate is unknown. */
    secondsLeft: Type.Union([Type.Number(), Type.Null()]),
    /** The backfill runs below full speed because of clients. */
    throttled: Type.Optional(Type.Boolean()),
    /** Queued keys: writes missed while the drive was unavailable, and keys with a damaged block. */
    hintsWaiting: Type.Number(),
    damagedWaiting: Type.Number(),
    /** The fewest intact shards of any object in the last pass (null before the first), and the set size. */
    leastShards: Type.Union([Type.Integer(), Type.Null()]),
    allShards: Type.Integer(),
    /** What the scrub read, found damaged, found different from other drives, and its completed passes. */
    scrub: Type.Object(
      {
        objects: Type.Number(),
        bytes: Type.Number(),
        damaged: Type.Number(),
        differences: Type.Number(),
        passes: Type.Number(),
        /** When the next scrub is due, in milliseconds since 1970; in the past while one runs. Null until the schedule is loaded. */
        dueMs: Type.Optional(Type.Union([Type.Number(), Type.Null()])),
      },
      closed,
    ),
  },
  closed,
);

/** GET /v1/heal: the healing progress of this node's drives. */
export const HealView = Type.Object(
  {
    /** No drive of this node needs healing. */
    fullyRedundant: Type.Boolean(),
    whole: Type.Boolean(aliasOf('fullyRedundant')),
    drives: Type.Array(DriveHealView),
    /** Keys whose writes the drives of other nodes missed, according to this node. */
    hintsHeld: Type.Integer(),
  },
  closed,
);

export const DriveView = Type.Object(
  {
    index: Type.Integer(),
    path: Type.String(),
    /** Rebuilding: it joins its set when its index is rebuilt. Unused: it has no slot. */
    state: Type.Enum(['Healthy', 'Suspect', 'Rebuilding', 'Failed', 'Unused']),
    reason: Type.String(),
    /** Risks that do not stop the drive from serving, such as storage that is not durable or is shared with another drive. */
    warnings: Type.Optional(Type.Array(Type.String())),
    setId: Type.Union([Type.Integer(), Type.Null()]),
    slot: Type.Union([Type.Integer(), Type.Null()]),
    capacityBytes: Type.Number(),
    usedBytes: Type.Number(),
    /** It rejects new data until some is deleted. */
    full: Type.Optional(Type.Boolean()),
    durabilityClass: Type.String(),
  },
  closed,
);

/** RDMA devices that the node can use only after a restart. `id` stays the same, also in the next process, until the devices change. */
const NewDevicesView = Type.Object({ id: Type.String(), names: Type.Array(Type.String()) }, closed);

/** S3 over RDMA: the devices of this node, or why it is unavailable. */
export const RdmaView = Type.Object(
  {
    /** libfabric is there and in use. */
    loaded: Type.Boolean(),
    reason: Type.String(),
    /** Usable NICs and other devices that were used, with their open endpoints to clients. */
    devices: Type.Array(Type.Object({ name: Type.String(), provider: Type.String(), endpoints: Type.Integer() }, closed)),
    /** What the NICs are used for. Absent if they all do the same. */
    uses: Type.Optional(Type.String()),
    /** Requests that could not use the client's memory since the start. They fell back to HTTP. */
    declined: Type.Array(Type.Object({ reason: Type.String(), requests: Type.Integer() }, closed)),
    /** The network interfaces of the NICs, with their MTU. */
    frames: Type.Array(Type.Object({ interface: Type.String(), mtuBytes: Type.Integer() }, closed)),
    newDevices: Type.Optional(NewDevicesView),
  },
  closed,
);

/** A linked bucket, as its leader sees it. Not closed, because nodes validate it in the reports of newer ones. */
export const LinkView = Type.Object({
  bucket: Type.String(),
  state: Type.String(),
  lagSeconds: Type.Number(),
  pendingObjects: Type.Number(),
  pendingDeletes: Type.Number(),
  pendingBytes: Type.Number(),
  stuckCount: Type.Number(),
  differenceCount: Type.Number(),
  unreadableCount: Type.Number(),
  /** The end of the last complete verification; 0 if there is none. */
  verifiedMs: Type.Number(),
  /** That time, or when the link was made. Absent for a link that does not upload, and so does not verify automatically. */
  unverifiedSinceMs: Type.Optional(Type.Number()),
});

/** The bytes that took one path, by the names in text/transfer-reasons.ts. Not closed, like LinkView. */
export const TransferView = Type.Object({
  flow: Type.String(),
  path: Type.String(),
  reason: Type.String(),
  bytes: Type.Number(),
  idleSeconds: Type.Optional(Type.Number()),
});

/** The memory budget that a node needs, and the use that decides it. Not closed, like LinkView. */
export const MemoryNeedView = Type.Object({ neededBytes: Type.Number(), purpose: Type.String() });

/** GET /v1/info: the node's identity, version and resources. */
export const InfoView = Type.Object(
  {
    node: Type.Object({ id: Type.Integer(), name: Type.String() }, closed),
    version: Type.String(),
    engine: Type.Object({ kind: Type.String(), reason: Type.String() }, closed),
    /** Optional, because the operator also shows the status of nodes that are too old for it. */
    rdma: Type.Optional(RdmaView),
    network: Type.Optional(NetworkView),
    cores: Type.Integer(),
    /** The memory budget that the size of the drives calls for. Present only if `io.memory_bytes` is smaller. */
    recommendedMemoryBytes: Type.Optional(Type.Integer()),
    /** The budget that its drives, cores, erasure sets, NICs and peers call for. Present only if `io.memory_bytes` is too small. */
    memoryShortage: Type.Optional(MemoryNeedView),
    /** Of the last 15 minutes. */
    transfers: Type.Optional(Type.Array(TransferView)),
    uptimeSeconds: Type.Number(),
    ready: Type.Boolean(),
    drives: Type.Array(DriveView),
    /** The paths that no slot uses, if any. `problem` is empty if the drive there can replace a failed one. */
    spares: Type.Optional(Type.Array(Type.Object({ path: Type.String(), problem: Type.String() }, closed))),
    /** The linked buckets that the node leads, if any. */
    links: Type.Optional(Type.Array(LinkView)),
    /** The roles that any token of an OpenID provider can assume, if any. */
    unrestrictedRoles: Type.Optional(Type.Array(Type.String())),
    cluster: Type.Object({ id: Type.String(), name: Type.String(), bootstrapped: Type.Boolean() }, closed),
  },
  closed,
);

export const CacheView = Type.Object(
  {
    maxBytes: Type.Number(),
    /** Null: no limit. */
    maxAgeSeconds: Type.Union([Type.Number(), Type.Null()]),
    /** GETs. All counts start when a drive is opened. */
    hits: Type.Number(),
    misses: Type.Number(),
    /** Keys of HEAD and `exists` requests. */
    lookupHits: Type.Number(),
    lookupMisses: Type.Number(),
    /** Writes that a drive acknowledged without storing them. */
    declined: Type.Number(),
    evictions: Type.Number(),
    /** The mean age at eviction; null before the first. */
    evictionAgeSeconds: Type.Union([Type.Number(), Type.Null()]),
    /** Drives that are not included, because they did not report. */
    unavailableDrives: Type.Integer(),
  },
  closed,
);

export const BucketView = Type.Object(
  {
    name: Type.String(),
    /** Its value of the label `bucket` in metrics. */
    metricsLabel: Type.String(),
    /** Current versions and their logical size. */
    objects: Type.Number(),
    bytes: Type.Number(),
    noncurrentVersions: Type.Number(),
    noncurrentVersionBytes: Type.Number(),
    olderVersions: Type.Number(aliasOf('noncurrentVersions')),
    olderVersionBytes: Type.Number(aliasOf('noncurrentVersionBytes')),
    /** Parts of incomplete multipart uploads, and parts awaiting removal. */
    uploadParts: Type.Number(),
    uploadBytes: Type.Number(),
    /** Its quota; null: no limit. */
    maxObjects: Type.Union([Type.Number(), Type.Null()]),
    maxBytes: Type.Union([Type.Number(), Type.Null()]),
    /** Only for a cache bucket. */
    cache: Type.Optional(CacheView),
  },
  closed,
);

/** GET /v1/buckets: cluster-wide usage by bucket, at most 30 s old. */
export const BucketsView = Type.Object(
  {
    buckets: Type.Array(BucketView),
    /** Erasure sets that are not included, because none of their drives reported. */
    missingSets: Type.Integer(),
  },
  closed,
);

/** GET /v1/config: the applied configuration, without secrets. */
export const ConfigView = Type.Object(
  {
    /** Hash of the configuration file that was applied last (node/config/hash.ts). */
    hash: Type.String(),
    epoch: Type.Integer(),
    /** Keys of the file that differ from what the process started with and wait for a restart. */
    restartKeys: Type.Array(Type.String()),
    /** Why the latest file was rejected; empty if it was applied. */
    refusal: Type.String(),
    /** The later keys (node/config/later-keys.ts): hash of their file, and those that this node does not know. */
    later: Type.Optional(Type.Object({ hash: Type.String(), ignored: Type.Array(Type.String()) }, closed)),
    /** IDs of the applied master keys; the first one encrypts. */
    masterKeys: Type.Optional(Type.Array(Type.String())),
  },
  closed,
);

const Texts = Type.Unsafe<Readonly<Record<string, string>>>({ type: 'object', additionalProperties: { type: 'string' } });

/**
 * GET /v1/host: what hosts without an operator ask each other to form a cluster and to copy its layout. Unknown keys are
 * allowed, because the caller may be older.
 */
export const HostView = Type.Object({
  /** Its id: two hosts may have been given one file. */
  node: Type.Integer(),
  /** Why this host cannot be part of a new cluster or pool, other than waiting for other hosts; empty if it can. */
  problem: Type.String(),
  /** Its record of the cluster; absent before one was formed. */
  formed: Type.Optional(HostRecordSchema),
  /** What all hosts have to agree on, secrets as fingerprints. */
  settings: Texts,
});

/** GET /v1/survey: what the drives store, while the node's layout is provisional. The first survey is of most of its drives. */
export const SurveyView = Type.Object({ surveys: Type.Array(SurveySchema) });

/** GET /v1/remains: what the remaining drives of a set know of. `next`: the `after` of the next page. */
export const RemainsView = Type.Object(
  {
    objects: Type.Array(Type.Object({ key: Type.String(), size: Type.Number(), versionId: Type.Optional(Type.String()) }, closed)),
    deleteMarkers: Type.Array(Type.Object({ key: Type.String(), versionId: Type.String() }, closed)),
    uploads: Type.Array(Type.Object({ key: Type.String(), uploadId: Type.String() }, closed)),
    next: Type.Union([Type.String(), Type.Null()]),
  },
  closed,
);

/** POST /v1/drain */
export const DrainView = Type.Object({ draining: Type.Boolean() }, closed);

/** Every error response. */
export const ErrorView = Type.Object({ error: Type.String() }, closed);

export type Redundancy = Type.Static<typeof Redundancy>;
export type HealState = Type.Static<typeof HealState>;
export type DriveHealView = Type.Static<typeof DriveHealView>;
export type HealView = Type.Static<typeof HealView>;
export type SlotView = Type.Static<typeof SlotView>;
export type SetView = Type.Static<typeof SetView>;
export type PeerView = Type.Static<typeof PeerView>;
export type SetsView = Type.Static<typeof SetsView>;
export type DriveView = Type.Static<typeof DriveView>;
export type NewDevicesView = Type.Static<typeof NewDevicesView>;
export type RdmaView = Type.Static<typeof RdmaView>;
export type LinkView = Type.Static<typeof LinkView>;
export type InfoView = Type.Static<typeof InfoView>;
export type BucketView = Type.Static<typeof BucketView>;
export type BucketsView = Type.Static<typeof BucketsView>;
export type ConfigView = Type.Static<typeof ConfigView>;
export type HostView = Type.Static<typeof HostView>;
export type RemainsView = Type.Static<typeof RemainsView>;
export type SurveyView = Type.Static<typeof SurveyView>;
export type DrainView = Type.Static<typeof DrainView>;
