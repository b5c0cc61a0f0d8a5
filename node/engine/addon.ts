/**
 * Loads the data plane. The only file that does, and the only description of what it exports.
 *
 * The types here are those of `native/addon/src/{lib,config,convert,status,versions}.rs`, field by field. Nothing of this is used
 * outside of node/engine: primitives.ts gives it a shape that fits TypeScript.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { PeerTls } from '../config/peer-tls.ts';
import type { S3Tls } from '../config/s3-tls.ts';
import { dataPlaneFile, instructionsToLeaveOut } from '../runtime/installation.ts';
import { messageOf } from '../text/message-of.ts';
import type { AccessTerms, Decision, Permission } from './access-terms.ts';
import type { BenchConfig, BenchReport, DriveBenchConfig, DriveBenchReport } from './bench-figures.ts';
import type { Usage } from './bucket-usage.ts';
import type { DriveInspection, DrivePlace, DriveRebuilt, DriveVerification } from './drive-facts.ts';
import type { FolderConfig } from './folder-config.ts';
import type { PeerStatus, PortStatus } from './network-status.ts';

/** What `startEngine` takes. */
export type EngineConfig = {
  /** 32 hex digits. */
  readonly cluster: string;
  readonly node: number;
  readonly bootstrap: boolean;
  /** Hex, one or two; the first signs. */
  readonly peerSecrets: readonly string[];
  readonly masterKeys: readonly MasterKeyConfig[];
  /** Absent: links without TLS. */
  readonly peerTls?: PeerTls | undefined;
  /** Absent: S3 without TLS. */
  readonly s3Tls?: S3Tls | undefined;
  /** `address:port`. */
  readonly listenS3: string;
  /** One more address for S3. */
  readonly listenS3Also?: string | undefined;
  readonly listenPeer: string;
  readonly engine: 'auto' | 'uring' | 'poll';
  readonly rdma: 'auto' | 'off' | 'required';
  /** Empty: any. */
  readonly rdmaDevices: readonly string[];
  /** 0: as many bytes as keep the port busy. */
  readonly receiveWindowBytes: number;
  /** Absent: bulk between nodes goes over their links alone. `always`: beside TLS too, and without a card. */
  readonly rdmaLinks?: { readonly addresses: readonly string[]; readonly always: boolean } | undefined;
  /** 0: chosen by the cores that there are. */
  readonly cores: number;
  readonly pin: boolean;
  readonly memoryBytes: number;
  readonly deadlineMs: number;
  readonly drives: readonly {
    readonly index: number;
    readonly path: string;
    readonly set: number;
    readonly slot: number;
    readonly mustBeMount: boolean;
    /** A blank drive in a slot that was filled before replaces the lost one and is healed; otherwise it is refused. */
    readonly adoptBlank: boolean;
    /** 0: all there is. */
    readonly capacityBytes: number;
  }[];
  readonly layout: LayoutConfig;
};

/** What may change while the engine runs. */
export type LiveConfig = Pick<EngineConfig, 's3Tls' | 'peerSecrets' | 'peerTls' | 'layout' | 'masterKeys'>;

/** A key that wraps the data keys of objects; `secret` has 64 hex digits. The first one is for new objects. */
export type MasterKeyConfig = { readonly id: string; readonly secret: string };

/** Sets, and where the peer ports of their nodes are. */
export type LayoutConfig = {
  readonly epoch: number;
  readonly hash: string;
  readonly sets: readonly {
    readonly id: number;
    readonly data: number;
    readonly parity: number;
    readonly weight: number;
    readonly slots: readonly { readonly node: number; readonly drive: number }[];
  }[];
  readonly nodes: readonly { readonly id: number; readonly address: string }[];
};

/** A control request as it crosses; `query` and `headers` are name, value, name, value, ... */
export type RawRequest = {
  readonly id: number;
  readonly requestId: string;
  readonly method: string;
  readonly bucket?: string | null;
  readonly key?: string | null;
  readonly query: readonly string[];
  readonly headers: readonly string[];
  readonly body: Buffer;
  readonly accessKey: string;
  readonly principal: string;
  readonly session?: string | null;
  readonly terms?: AccessTerms | null;
};

/** An operation of IAM that came by the admin port, as the access log tells it. */
export type AdminRequest = {
  readonly requestId: string;
  readonly client: string;
  readonly operation: string;
  /** A line with name and value for each thing that it was about. */
  readonly about: string;
  readonly status: number;
  /** Empty: it was carried out. */
  readonly error: string;
  readonly milliseconds: number;
};

/** Key, value, key, value, ... */
type RawTagChange = { readonly tags: readonly string[]; readonly expected: readonly string[] | undefined };

/** The end of a call: `code` when it failed, otherwise at most one of the others. */
export type RawCompletion = {
  readonly id: number;
  readonly code?: string | null;
  readonly message?: string | null;
  /** With a failure: what is there in place of an object. */
  readonly marker?: { readonly version: string; readonly lastModifiedMs: number } | null;
  readonly flag?: boolean | null;
  readonly clusterVersion?: number | null;
  readonly bucketId?: string | null;
  readonly page?: Buffer | null;
  readonly head?: RawHead | null;
  readonly deleted?: { readonly isMarker: boolean; readonly version?: string | null } | null;
  readonly versioning?: string | null;
  readonly upload?: string | null;
  /** Name and value of the header that tells how an upload's object will be encrypted. */
  readonly encryption?: readonly string[] | null;
  readonly settings?: { readonly text: string; readonly etag: string } | null;
  readonly buckets?: readonly { readonly name: string; readonly createdMs: number }[] | null;
  readonly partsCount?: number | null;
  readonly parts?: readonly RawPart[] | null;
  /** Algorithm and type of the checksum that an upload was created with. */
  readonly checksumKind?: readonly string[] | null;
  /** That of an upload; none: STANDARD. */
  readonly storageClass?: string | null;
  readonly status?: EngineStatus | null;
  readonly usage?: Usage | null;
};

/** An object's head; `metadata` and `tags` are name, value, name, value, ... */
export type RawHead = {
  readonly size: number;
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly metadata: readonly string[];
  readonly tags: readonly string[];
  readonly version?: string | null;
};

/** A part; size and time only as stored. */
export type RawPart = {
  readonly number: number;
  readonly etag: string;
  readonly size?: number | null;
  readonly lastModifiedMs?: number | null;
  /** Header name and base64 value of the checksum that it was sent with. */
  readonly checksum?: readonly string[] | null;
};

/** Something that happened unasked: a fact, the death of a core whose drives only a new process brings back, or the end of all drives. */
export type Notice = { readonly kind: 'Fact' | 'CoreLost' | 'Fatal'; readonly message: string };

export type RawBatch = {
  readonly requests: readonly RawRequest[];
  readonly completions: readonly RawCompletion[];
  readonly notices: readonly Notice[];
};

/** State and counters of the data plane. */
export type EngineStatus = {
  readonly engineKind: string;
  readonly engineReason: string;
  readonly rdma: RdmaStatus;
  readonly cores: number;
  readonly liveCores: number;
  /** The node's boot number. */
  readonly boot: number;
  /** Whether the bucket table was read since the start. */
  readonly loaded: boolean;
  readonly connections: number;
  readonly connectionsTotal: number;
  readonly controlWaiting: number;
  readonly controlRefused: number;
  readonly drives: readonly DriveStatus[];
  readonly peers: readonly PeerStatus[];
  /** Where the node receives what other nodes send. */
  readonly port: PortStatus;
  /** One row an operation: requests, those with a status of 500 or more, bytes both ways, summed time. */
  readonly operations: readonly {
    readonly name: string;
    readonly requests: number;
    readonly errors: number;
    readonly requestBytes: number;
    readonly responseBytes: number;
    readonly microseconds: number;
  }[];
  /** How long the requests of each operation took. */
  readonly latencies: {
    /** Upper bounds of the buckets; the last bucket has none. */
    readonly boundsUs: readonly number[];
    readonly operations: readonly {
      readonly operation: string;
      /** Requests by bucket, not cumulative. */
      readonly buckets: readonly number[];
      readonly microseconds: number;
      readonly slow: number;
    }[];
  };
  /** Bytes of the data plane's buffers: in use, and kept for the next ones. What drives take, they say themselves. */
  readonly memory: readonly { readonly name: string; readonly value: number }[];
};

/** S3 over RDMA: requests that name memory of the client. */
export type RdmaStatus = {
  readonly loaded: boolean;
  /** With what, or why not. */
  readonly reason: string;
  /** Cards that can be used, and other devices that were, each with its open endpoints. */
  readonly devices: readonly { readonly provider: string; readonly name: string; readonly endpoints: number }[];
  /** By what became of them: moved, declined, failed. */
  readonly requests: readonly { readonly name: string; readonly value: number }[];
  /** Bytes written into clients' memory, and read from it. */
  readonly writtenBytes: number;
  readonly readBytes: number;
  /** Why requests were declined or failed, and how many. */
  readonly reasons: readonly { readonly name: string; readonly value: number }[];
};

export type DriveStatus = {
  readonly index: number;
  readonly path: string;
  readonly set: number;
  readonly slot: number;
  readonly core: number;
  /** Rebuilding: it answers nothing yet, as its index is made anew from its log. */
  readonly state: 'Healthy' | 'Suspect' | 'Rebuilding' | 'Failed';
  readonly reason: string;
  /** What people should know of the place it lies on; it serves all the same. */
  readonly warnings: readonly string[];
  readonly generation: number;
  readonly durabilityClass: string;
  /**
   * whole: nothing to heal. blank: a replacement that waits for its adoption. dirty: adopted and being filled. healing: it gets what it
   * missed while it was away, or damaged blocks again, or it was not compared with the others of its set yet. Empty: not looked at yet.
   */
  readonly healState: '' | 'whole' | 'blank' | 'dirty' | 'healing';
  /** What healing waits for; empty if for nothing. */
  readonly healReason: string;
  /** Objects of which too few sound shards are left, as bucket/key. */
  readonly healIrreparable: readonly string[];
  /** The bucket whose lifecycle rules are being carried out, and why the last pass left something undone; empty: none, and it did not. */
  readonly lifecycleBucket: string;
  readonly lifecycleReason: string;
  readonly counters: readonly { readonly name: string; readonly value: number }[];
};

/** The engine's handle. Calls with a number return at once; their ends come back with `take`. */
export type NativeEngine = {
  take(): RawBatch;
  heartbeat(): void;
  /** `operation`: what the request was. */
  reply(id: number, status: number, headers: readonly string[], body: Buffer, operation: string): void;
  logAdminRequest(request: AdminRequest): void;
  /** Takes all of it, or throws and takes nothing. */
  reload(tables: Buffer, config: LiveConfig): void;
  open(): void;
  join(call: number): void;
  joinStatus(): string;
  leave(): void;
  drain(call: number, patienceMs: number): void;
  stop(call: number): void;
  release(): void;
  status(call: number): void;
  listObjects(call: number, query: RawQuery): void;
  headObject(call: number, bucket: string, key: string, version: string | undefined): void;
  objectParts(call: number, bucket: string, key: string, version: string | undefined, after: number, limit: number): void;
  /** `tags`: key, value, key, value, ... */
  replaceTags(call: number, bucket: string, key: string, version: string | undefined, change: RawTagChange): void;
  deleteObject(call: number, bucket: string, key: string, condition: RawCondition): void;
  deleteVersion(call: number, bucket: string, key: string, version: string, bypassesGovernance: boolean): void;
  /** `version`: the last one of the key `after` that was listed; undefined: all of them were. */
  listVersions(call: number, query: RawQuery, version: string | undefined): void;
  readVersioning(call: number, bucket: string): void;
  writeVersioning(call: number, bucket: string, isEnabled: boolean): void;
  writeObjectLock(call: number, bucket: string, text: string): void;
  changeLock(call: number, bucket: string, key: string, version: string | undefined, change: RawLockChange): void;
  headBucket(call: number, bucket: string): void;
  createBucket(call: number, bucket: string): void;
  deleteBucket(call: number, bucket: string): void;
  listBuckets(call: number, prefix: string, after: string, limit: number, isHidden: boolean): void;
  clusterVersion(call: number): void;
  usage(call: number, bucket: string | undefined): void;
  readBucketSettings(call: number, bucket: string, name: string, inForce: boolean): void;
  writeBucketSettings(call: number, bucket: string, name: string, text: string | undefined, condition: RawCondition): void;
  /** `headers` and `checksum`: name, value, name, value, ... */
  createUpload(call: number, bucket: string, key: string, headers: readonly string[], checksum: readonly string[]): void;
  listUploads(call: number, query: RawQuery): void;
  listParts(call: number, bucket: string, key: string, upload: string, after: number, limit: number): void;
  completeUpload(call: number, bucket: string, key: string, upload: string, parts: readonly RawPart[], condition: RawCondition): void;
  abortUpload(call: number, bucket: string, key: string, upload: string): void;
};

/** What to list; `after` is exclusive. */
export type RawQuery = {
  readonly bucket: string;
  readonly prefix: Buffer;
  readonly delimiter: Buffer;
  readonly after: Buffer;
  readonly limit: number;
};

/** With `legalHold` only that changes. `retention`: mode and date, or nothing to remove it. */
export type RawLockChange = { readonly legalHold?: boolean; readonly retention: readonly string[]; readonly bypassesGovernance: boolean };

/** When a write may take effect: at most one of the first four, and for a Complete the checksum's header and value, and its type. */
export type RawCondition = {
  readonly absent: boolean;
  readonly exists?: boolean;
  readonly matches?: string;
  readonly differs?: string;
  readonly checksum?: readonly string[];
  readonly checksumType?: string;
};

/** What the library for RDMA finds on this machine; without a release it could not be loaded. */
export type FabricTools = {
  readonly release?: string | null;
  readonly reason?: string | null;
  readonly interfaces: readonly { readonly provider: string; readonly domain: string }[];
};

export type NativeModule = {
  startEngine(call: number, config: EngineConfig, tables: Buffer, wake: () => void): NativeEngine;
  /** The same over a folder of this machine instead of drives. */
  serveFolder(call: number, config: FolderConfig, tables: Buffer, wake: () => void): NativeEngine;
  /** Throws with the reason when a node at this address could not link to others by these certificates. */
  tryPeerTls(peerTls: PeerTls, node: number, address: string): void;
  /** The same when S3 could not be served with this certificate. */
  tryS3Tls(s3Tls: S3Tls): void;
  inspectFabric(): FabricTools;
  /** Names of instructions, with commas between them, that nothing in this process uses from now on. */
  leaveOutInstructions(names: string): void;
  /** S3 error codes that the data plane names. */
  errorCodes(): readonly string[];
  /** Throws if a policy cannot be decoded. */
  evaluate(terms: AccessTerms, permissions: readonly Permission[]): readonly Decision[];
  runBench(config: BenchConfig, progress: (progress: { operations: number; bytes: number; errors: number }) => void): Promise<BenchReport>;
  runDriveBench(config: DriveBenchConfig): Promise<DriveBenchReport>;
  /** Answers every request on an address with a fixed body until the process ends; returns the bound `address:port`. */
  startResponder(address: string, bodyBytes: number): string;
  inspectDrive(path: string): Promise<DriveInspection>;
  verifyDrive(path: string): Promise<DriveVerification>;
  rebuildDriveIndex(path: string): Promise<DriveRebuilt>;
  orderDriveRebuild(path: string): Promise<void>;
  identifyPlace(path: string): Promise<DrivePlace>;
  repairPlace(path: string): Promise<string | null>;
  wipePlace(path: string, confirmed?: string): Promise<DrivePlace>;
};

/** Loads the data plane. Throws an Error whose message says what to do. */
export function loadAddon(file: string = dataPlaneFile()): NativeModule {
  const addon = load(file);
  addon.leaveOutInstructions(instructionsToLeaveOut());
  return addon;
}

function load(file: string): NativeModule {
  if (!existsSync(file)) {
    throw new Error(
      `The data plane is not built: ${file} is missing.\n` +
        '  1. Run `npm run build` in a checkout, which compiles it; an installed package does that by itself in `openlake up`.\n' +
        '  2. In a container, use an image that was built for this version: the file is part of it.',
    );
  }
  try {
    return createRequire(import.meta.url)(file) as NativeModule;
  } catch (error) {
    throw new Error(
      `The data plane cannot be loaded from ${file}: ${messageOf(error)}\n` +
        '  1. If it was built on another machine or for another system, run `npm run build` again here.\n' +
        '  2. If the message names a missing library or version, this system is older than the one it was built on.',
      { cause: error },
    );
  }
}
