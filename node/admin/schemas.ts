/**
 * What the admin API answers. The operator's client uses these types, the OpenAPI document is made of these schemas.
 */
import { Type } from 'typebox';

const closed = { additionalProperties: false } as const;

/** Healthy: all slots vote. Degraded: at least W. ReadOnly: at least R. Offline: fewer. Unknown: this node has no view. */
export const SetState = Type.Enum(['Healthy', 'Degraded', 'ReadOnly', 'Offline', 'Unknown']);
/** Failed: its node says that the drive takes no part, and for which reason. */
export const SlotState = Type.Enum(['Serving', 'Unreachable', 'Failed']);

/**
 * How far a drive is from holding all that its slot should. Whole: nothing to heal. Blank: a replacement that waits for its adoption. Dirty:
 * adopted and being filled; what it lacks is unknown. Healing: it gets what it missed while it was away, or damaged blocks again.
 */
export const HealState = Type.Enum(['Whole', 'Blank', 'Dirty', 'Healing']);

export const SlotView = Type.Object(
  {
    slot: Type.Integer(),
    nodeId: Type.Integer(),
    /** The drive's place in its node's list. */
    drive: Type.Integer(),
    state: SlotState,
    /** Empty while it serves. */
    reason: Type.String(),
    /** Of this node's own slots; others know of theirs. */
    heal: Type.Optional(HealState),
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
    /** Slots that take part, as this node sees it. */
    voting: Type.Integer(),
    state: SetState,
    slots: Type.Array(SlotView),
  },
  closed,
);

/** The link from this node to another one. */
export const PeerView = Type.Object({ nodeId: Type.Integer(), connected: Type.Boolean(), encrypted: Type.Boolean() }, closed);

/** GET /v1/sets: this node's own view of every set. */
export const SetsView = Type.Object(
  {
    sets: Type.Array(SetView),
    /** Keys of which this node remembers that a slot elsewhere missed them. */
    hintsHeld: Type.Optional(Type.Integer()),
    /** Links to the nodes that it has tried to reach. */
    peers: Type.Optional(Type.Array(PeerView)),
  },
  closed,
);

export const DriveHealView = Type.Object(
  {
    index: Type.Integer(),
    setId: Type.Integer(),
    slot: Type.Integer(),
    state: HealState,
    /** What it waits for; empty if for nothing. */
    reason: Type.String(),
    /** Objects beyond repair, as bucket/key: too few sound shards are left. Nothing waits for them; delete them or write them anew. */
    irreparable: Type.Array(Type.String()),
    /** Shards and bytes written by healing since the process started, and tries that failed (made again later). */
    objectsTotal: Type.Number(),
    bytesTotal: Type.Number(),
    failedTotal: Type.Number(),
    /** Estimates of what is left of the pass under way. */
    objectsLeft: Type.Number(),
    bytesLeft: Type.Number(),
    /** At the pace so far; null while nothing is left or no pace is known. */
    secondsLeft: Type.Union([Type.Number(), Type.Null()]),
    /** Keys that wait to be looked at: missed while the drive was away, and with a block that was found damaged. */
    hintsWaiting: Type.Number(),
    damagedWaiting: Type.Number(),
    /** Fewest sound shards of any object met in the last pass, of all that the set has; null before the first pass. */
    leastShards: Type.Union([Type.Integer(), Type.Null()]),
    allShards: Type.Integer(),
    /** What the scrub read, found damaged, found different from other drives, and whole passes over the drive. */
    scrub: Type.Object(
      { objects: Type.Number(), bytes: Type.Number(), damaged: Type.Number(), differences: Type.Number(), passes: Type.Number() },
      closed,
    ),
  },
  closed,
);

/** GET /v1/heal: what this node's drives lack, and how far their healing is. */
export const HealView = Type.Object(
  {
    /** Nothing of this node waits to be healed. */
    whole: Type.Boolean(),
    drives: Type.Array(DriveHealView),
    /** Keys of which this node remembers that a slot elsewhere missed them. */
    hintsHeld: Type.Integer(),
  },
  closed,
);

/** GET /v1/lifecycle: what lifecycle rules removed in the sets that drives of this node lead, since the process started. */
export const LifecycleView = Type.Object(
  {
    sets: Type.Array(
      Type.Object(
        {
          /** The drive that leads the set. */
          index: Type.Integer(),
          setId: Type.Integer(),
          /** The bucket that is being looked at; empty: none. */
          bucket: Type.String(),
          /** Why the last pass left something undone; empty: it did not. */
          reason: Type.String(),
          passes: Type.Integer(),
          /** When the last pass ended. */
          endedAt: Type.Union([Type.String(), Type.Null()]),
          objects: Type.Integer(),
          /** Older versions, removed for good. */
          versions: Type.Integer(),
          /** Delete markers that no older version needed. */
          markers: Type.Integer(),
          uploads: Type.Integer(),
          /** Removals that failed, and are repeated. */
          failed: Type.Integer(),
        },
        closed,
      ),
    ),
  },
  closed,
);

export const DriveView = Type.Object(
  {
    index: Type.Integer(),
    path: Type.String(),
    /** Healthy, Suspect, Failed; Rebuilding: it joins its set when its index is made anew; Unused without a slot. */
    state: Type.Enum(['Healthy', 'Suspect', 'Rebuilding', 'Failed', 'Unused']),
    reason: Type.String(),
    /** What may cost data or service later: a place that does not keep its word, or one shared with another drive. It serves all the same. */
    warnings: Type.Optional(Type.Array(Type.String())),
    setId: Type.Union([Type.Integer(), Type.Null()]),
    slot: Type.Union([Type.Integer(), Type.Null()]),
    capacityBytes: Type.Number(),
    usedBytes: Type.Number(),
    /** It takes no new data until some is deleted. */
    full: Type.Optional(Type.Boolean()),
    durabilityClass: Type.String(),
  },
  closed,
);

/** S3 over RDMA: what it goes over on this node, or why it does not. */
export const RdmaView = Type.Object(
  {
    /** libfabric is there and in use. */
    loaded: Type.Boolean(),
    reason: Type.String(),
    /** Cards that can be used, and other devices that were; endpoints: those towards clients that are open. */
    devices: Type.Array(Type.Object({ name: Type.String(), provider: Type.String(), endpoints: Type.Integer() }, closed)),
    /** Requests that could not use the client's memory since the start. Their bytes went over HTTP, or the client was told to send them there. */
    declined: Type.Array(Type.Object({ reason: Type.String(), requests: Type.Integer() }, closed)),
    /** Network interfaces of its cards, with the size of their frames. */
    frames: Type.Array(Type.Object({ interface: Type.String(), mtuBytes: Type.Integer() }, closed)),
  },
  closed,
);

/** GET /v1/info: what this node is and runs on. */
export const InfoView = Type.Object(
  {
    node: Type.Object({ id: Type.Integer(), name: Type.String() }, closed),
    version: Type.String(),
    engine: Type.Object({ kind: Type.String(), reason: Type.String() }, closed),
    /** Absent from nodes of the first release. */
    rdma: Type.Optional(RdmaView),
    cores: Type.Integer(),
    uptimeSeconds: Type.Number(),
    ready: Type.Boolean(),
    drives: Type.Array(DriveView),
    cluster: Type.Object({ id: Type.String(), name: Type.String(), bootstrapped: Type.Boolean() }, closed),
  },
  closed,
);

export const BucketView = Type.Object(
  {
    name: Type.String(),
    /** Keys whose newest version is an object, and their sizes as clients see them. */
    objects: Type.Number(),
    bytes: Type.Number(),
    /** Versions that are kept behind the newest ones. */
    olderVersions: Type.Number(),
    olderVersionBytes: Type.Number(),
    /** Of uploads that are no object yet, and what is about to be removed. */
    uploadParts: Type.Number(),
    uploadBytes: Type.Number(),
    /** Its quota; null: no limit. */
    maxObjects: Type.Union([Type.Number(), Type.Null()]),
    maxBytes: Type.Union([Type.Number(), Type.Null()]),
  },
  closed,
);

/** GET /v1/buckets: what each bucket uses in the whole cluster, at most half a minute ago. */
export const BucketsView = Type.Object(
  {
    buckets: Type.Array(BucketView),
    /** Erasure sets that are not in the numbers, as none of their drives could tell. */
    missingSets: Type.Integer(),
  },
  closed,
);

/** GET /v1/config: which configuration is in force, without any secret. */
export const ConfigView = Type.Object(
  {
    /** Hash of the configuration file that was applied last (node/config/hash.ts). */
    hash: Type.String(),
    epoch: Type.Integer(),
    /** Keys of the file that differ from what the process started with and wait for a restart. */
    restartKeys: Type.Array(Type.String()),
    /** Why the newest file is not in force; empty when it is. */
    refusal: Type.String(),
    /** Keys that came after the first release (node/config/later-keys.ts): hash of their file, and those that this node does not know. */
    later: Type.Optional(Type.Object({ hash: Type.String(), ignored: Type.Array(Type.String()) }, closed)),
    /** Ids of the master keys in force; the first one encrypts. Absent from nodes that know nothing of encryption. */
    masterKeys: Type.Optional(Type.Array(Type.String())),
  },
  closed,
);

const Texts = Type.Unsafe<Readonly<Record<string, string>>>({ type: 'object', additionalProperties: { type: 'string' } });

/** What a host remembers of its cluster (node/config/host/record.ts). */
const FormedView = Type.Object({ cluster: Type.String(), whole: Type.Boolean(), served: Type.Boolean(), settings: Texts });

/**
 * GET /v1/host: what hosts without an operator ask each other before they form a cluster (node/main/host-cluster.ts). Open to further
 * keys: the one who asks may be older.
 */
export const HostView = Type.Object({
  /** Its id: two hosts may have been given one file. */
  node: Type.Integer(),
  /** Why this host cannot be part of a new cluster, but for waiting for others; empty if it can. */
  problem: Type.String(),
  /** Absent before a cluster was formed. */
  formed: Type.Optional(FormedView),
  /** What all hosts have to agree on, secrets as fingerprints. */
  settings: Texts,
});

/** POST /v1/drain */
export const DrainView = Type.Object({ draining: Type.Boolean() }, closed);

/** Every answer that is not a success. */
export const ErrorView = Type.Object({ error: Type.String() }, closed);

export type SetState = Type.Static<typeof SetState>;
export type HealState = Type.Static<typeof HealState>;
export type DriveHealView = Type.Static<typeof DriveHealView>;
export type HealView = Type.Static<typeof HealView>;
export type LifecycleView = Type.Static<typeof LifecycleView>;
export type SlotView = Type.Static<typeof SlotView>;
export type SetView = Type.Static<typeof SetView>;
export type PeerView = Type.Static<typeof PeerView>;
export type SetsView = Type.Static<typeof SetsView>;
export type DriveView = Type.Static<typeof DriveView>;
export type RdmaView = Type.Static<typeof RdmaView>;
export type InfoView = Type.Static<typeof InfoView>;
export type BucketView = Type.Static<typeof BucketView>;
export type BucketsView = Type.Static<typeof BucketsView>;
export type ConfigView = Type.Static<typeof ConfigView>;
export type HostView = Type.Static<typeof HostView>;
export type DrainView = Type.Static<typeof DrainView>;
