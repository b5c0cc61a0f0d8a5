/** The requests and responses of the cluster API. It imports no code, because the console's browser code uses it too. */
import type { LoadSummary } from '../text/load-summary.ts';
import type { TransferSummary } from '../text/transfer-summary.ts';

export const CLUSTER_API_VERSION = '2026-12-01';
export const STATUS_ACTION = 'openlake:GetClusterStatus';
/** The status names users and roles only to callers who have these permissions too. */
export const LIST_ACTIONS = { user: 'iam:ListUsers', role: 'iam:ListRoles' } as const;
/** The most pairs in one GetPermissions request. */
export const MAX_PERMISSIONS = 100;
/** A link with a larger lag is a problem, as for the alert OpenLakeLinkLagging. */
export const MAX_LAG_SECONDS = 900;

/** Healing: every drive serves, but some are not fully redundant yet. */
export type HealthState = 'Healthy' | 'Healing' | 'Degraded' | 'ReadOnly' | 'Offline';

/** Further failures that are tolerated, in the worst case: whole nodes, or drives of one set. */
export type Tolerance = {
  readonly nodes: number;
  readonly drives: number;
  /** The fields that may be higher, because some nodes have not reported. Absent if both are exact. */
  readonly lowerBounds?: readonly ('nodes' | 'drives')[];
};

export type Problem = {
  readonly severity: 'critical' | 'warning' | 'info';
  readonly title: string;
  readonly cause: string;
  readonly nextStep: string;
  /** A command for the next step. */
  readonly command?: string;
  /** IDs of the affected nodes. */
  readonly nodes: readonly number[];
};

export type Capacity = {
  /** All drives, including parity. */
  readonly rawBytes: number;
  /** Without parity. */
  readonly usableBytes: number;
  readonly usedBytes: number;
  /** The part of the free usable space that cache buckets borrow. They have no parity, so they store more bytes than this. */
  readonly cacheBytes: number;
  /** Of `usedBytes`. Null until the nodes have run long enough to measure it. */
  readonly growthBytesPerSecond: number | null;
  /** The period over which the growth was measured. */
  readonly growthWindowSeconds: number;
  /** Until the first drive is full; 0 if one is. Null if usage does not grow. */
  readonly fullInSeconds: number | null;
};

export type TrafficPoint = {
  readonly timeMs: number;
  readonly readBytesPerSecond: number;
  readonly writeBytesPerSecond: number;
  readonly requestsPerSecond: number;
  /** Responses with a 5xx status. */
  readonly errorsPerSecond: number;
  /** Null without requests. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
};

export type DriveStatus = {
  readonly index: number;
  /** Empty if its node has never reported. */
  readonly path: string;
  /** Suspect: it serves, but reports errors or is slow. Unreachable: its node is. */
  readonly state: 'Healthy' | 'Healing' | 'Suspect' | 'Failed' | 'Unreachable' | 'Unused';
  readonly reason: string;
  readonly setId: number | null;
  readonly slot: number | null;
  /** The last known values; 0 if there are none. */
  readonly capacityBytes: number;
  readonly usedBytes: number;
};

export type NodeStatus = {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  /** Degraded: it serves, but one of its drives does not, or it or a drive is slow. */
  readonly state: 'Healthy' | 'Healing' | 'Degraded' | 'Starting' | 'Unreachable';
  readonly reason: string;
  readonly drives: readonly DriveStatus[];
  /** Null if the node did not report. */
  readonly details: {
    readonly version: string;
    readonly uptimeSeconds: number;
    readonly ioEngine: string;
    readonly cores: number;
    /** `hardware`: an RDMA NIC. `software`: only TCP or shared memory. */
    readonly rdma: {
      readonly state: 'hardware' | 'software' | 'off';
      readonly devices: readonly string[];
      readonly reason: string;
      /** What the NICs are used for. Absent if they all do the same. */
      readonly uses?: string;
    };
    readonly s3Tls: 'off' | 'offered' | 'required';
    readonly peerTls: 'off' | 'offered' | 'required';
    /** When the first of its certificates expires. */
    readonly certificateExpiresMs: number | null;
    readonly readBytesPerSecond: number;
    readonly writeBytesPerSecond: number;
  } | null;
};

export type SetStatus = {
  readonly id: number;
  readonly data: number;
  readonly parity: number;
  readonly state: HealthState;
  /** By slot: the node's ID, and the drive's index on it. */
  readonly slots: readonly { readonly node: number; readonly drive: number }[];
};

/** Background work with an end. */
export type Activity = {
  readonly kind: 'healing' | 'replacement' | 'rebalancing';
  readonly title: string;
  /** Its rate, or why it waits. */
  readonly detail: string;
  /** From 0 to 1; null if unknown. */
  readonly progress: number | null;
  readonly secondsLeft: number | null;
};

export type ClusterStatus = {
  readonly timeMs: number;
  /** That of the worst set, and at least Degraded if the network is partitioned or objects are unrecoverable. */
  readonly state: HealthState;
  /** Whether the data is safe, in a few words and then in a sentence. */
  readonly headline: string;
  readonly summary: string;
  /** Null: already unavailable. */
  readonly tolerance: { readonly writes: Tolerance | null; readonly reads: Tolerance | null };
  /** The most severe first. */
  readonly problems: readonly Problem[];
  readonly capacity: Capacity;
  /** The last five minutes, oldest first. */
  readonly traffic: readonly TrafficPoint[];
  /** The paths that object data took recently. */
  readonly transfers?: TransferSummary;
  /** The busiest users and buckets. */
  readonly load?: LoadSummary;
  readonly activities: readonly Activity[];
  readonly nodes: readonly NodeStatus[];
  readonly sets: readonly SetStatus[];
};

export type CacheUsage = {
  readonly maxBytes: number;
  readonly maxAgeSeconds: number | null;
  readonly hits: number;
  readonly misses: number;
  readonly lookupHits: number;
  readonly lookupMisses: number;
  readonly evictions: number;
  /** Writes that were acknowledged without being stored. */
  readonly declined: number;
  /** Their keys miss. Their objects, and the requests for them, are in no other figure. */
  readonly unavailableDrives: number;
};

export type LinkState =
  'Synced' | 'Syncing' | 'Importing' | 'Diverged' | 'Degraded' | 'Stuck' | 'Unavailable' | 'Denied' | 'Suspended' | 'Unlinking';

export type LinkKeyFault = { readonly key: string; readonly reason: string };

export type BucketLink = {
  readonly remote: string;
  readonly bucket: string;
  readonly prefix: string;
  readonly mode: 'Backup' | 'ReadOnly' | 'WriteBack';
  readonly mirrorsDeletes: boolean;
  readonly state: LinkState;
  /** Empty unless something is wrong. */
  readonly reason: string;
  readonly pendingObjects: number;
  readonly pendingDeletes: number;
  readonly pendingBytes: number;
  /** The recovery point; 0 if there is none yet. */
  readonly syncedThroughMs: number;
  /** 0 if nothing is pending. */
  readonly lagSeconds: number;
  /** What the last import has listed, and when it began. Until `isImported`, what the first one has listed so far. */
  readonly isImported: boolean;
  readonly remoteObjects: number;
  readonly remoteBytes: number;
  readonly importedMs: number;
  readonly stuckCount: number;
  /** The first ten. */
  readonly stuckKeys: readonly LinkKeyFault[];
  /** The end of the last complete verification; 0 if there is none. */
  readonly verifiedMs: number;
  readonly differenceCount: number;
  /** The first ten. */
  readonly differentKeys: readonly LinkKeyFault[];
  readonly unreadableCount: number;
  /** The first ten. */
  readonly unreadableKeys: readonly LinkKeyFault[];
  /** GETs since the nodes started. Only if the request names the bucket. */
  readonly reads?: { readonly hits: number; readonly misses: number };
};

export type BucketUsage = {
  readonly name: string;
  readonly createdMs: number;
  readonly isCache: boolean;
  /** Null if the caller may see only the name. At most 30 s old. */
  readonly usage: {
    readonly objects: number;
    readonly bytes: number;
    readonly noncurrentVersions: number;
    readonly noncurrentVersionBytes: number;
    readonly uploadBytes: number;
    readonly maxObjects: number | null;
    readonly maxBytes: number | null;
    readonly cache: CacheUsage | null;
  } | null;
  /** Only if the bucket is linked, and the caller has s3:GetBucketRemote. */
  readonly link?: BucketLink;
  /** The Kubernetes namespace whose OpenLakeBucket manages it. */
  readonly namespace: string | null;
  /** Only if the request names the bucket: its versioning, and the subresources that are configured, such as `lifecycle` or `policy`. */
  readonly versioning?: 'Off' | 'Enabled' | 'Suspended';
  readonly settings?: readonly string[];
  /** Likewise: folders that policies grant to the caller by name, and that the caller may list or write to. */
  readonly folders?: readonly string[];
};

/** `resource`: an ARN, or `*`. `context`: condition keys besides those of the request, such as `s3:prefix`. */
export type PermissionQuery = {
  readonly action: string;
  readonly resource: string;
  readonly context?: Readonly<Record<string, string>>;
  /** Asks whether any such request is allowed: a `*` that ends the resource, or is a value of the context, stands for a name. */
  readonly hasWildcards?: boolean;
};

export type PermissionResult = {
  readonly outcome: 'allow' | 'explicit-deny' | 'implicit-deny';
  /** A sentence. */
  readonly reason: string;
  /** Only with `Explain`: the policies that apply to the principal, and what each one decides alone. */
  readonly policies?: readonly { readonly name: string; readonly source: string; readonly outcome: PermissionResult['outcome'] }[];
};

/** Parameters that are not strings are sent as JSON. */
export type ClusterApi = {
  readonly GetClusterStatus: { readonly input: Record<string, never>; readonly output: ClusterStatus };
  readonly ListBucketUsage: {
    readonly input: { readonly BucketName?: string };
    /** `isComplete`: false if some erasure sets did not report, so that sizes are too low or links are missing. */
    readonly output: { readonly buckets: readonly BucketUsage[]; readonly isComplete: boolean };
  };
  readonly GetPermissions: {
    readonly input: { readonly Permissions: readonly PermissionQuery[]; readonly PrincipalArn?: string; readonly Explain?: boolean };
    readonly output: { readonly results: readonly PermissionResult[] };
  };
};
