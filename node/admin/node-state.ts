/** The state and actions that a node provides to the admin API. */
import type { LaterKeys } from '../config/later-keys.ts';
import type { Survey } from '../config/layout-recovery.ts';
import type { S3Tls } from '../config/s3-tls.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { EngineStatus, NativeMemory, Usage } from '../engine/addon.ts';
import type { Primitives } from '../engine/primitives.ts';
import type { Sample } from '../metrics/definitions.ts';
import type { LoadSummary } from '../text/load-summary.ts';
import type { TransferCount } from '../text/transfer-summary.ts';
import type { NetworkView } from './network-schema.ts';
import type { HostView, NewDevicesView } from './schemas.ts';
import type { PeerDrives } from './sets.ts';

/** `reason`: what the node waits for, or why it is not serving. */
export type Readiness = { readonly ready: boolean; readonly reason: string };

/** The applied configuration, for GET /v1/config. */
export type ConfigState = {
  readonly hash: string;
  readonly restartKeys: readonly string[];
  readonly refusal: string;
  readonly later?: Pick<LaterKeys, 'hash' | 'ignored'> | undefined;
};

/** The data plane has not started yet. The admin API responds with `statusCode`. */
export class NotStartedError extends Error {
  readonly statusCode: number = 503;
}

export type NodeState = {
  readonly version: string;
  /** The configuration that was applied last. */
  config(): NodeConfig;
  configState(): ConfigState;
  /** The certificate for clients, if there is one. */
  s3Tls(): S3Tls | undefined;
  readiness(): Readiness;
  /** True once the cluster record was written or seen. */
  isBootstrapped(): boolean;
  uptimeSeconds(): number;
  status(): Promise<EngineStatus>;
  network?(): NetworkView;
  /** What the RDMA NICs are used for, unless they all do the same. */
  nicUses?(): string | undefined;
  newRdmaDevices?(): NewDevicesView | undefined;
  /** The roles that any token of a provider can assume, by the identities that the node read last. */
  unrestrictedRoles?(): readonly string[];
  /** Asks the other nodes about their drives. Those that do not report are absent. */
  peerDrives?(): Promise<PeerDrives>;
  /** Asks the other nodes too. */
  clusterLoad(): Promise<LoadSummary>;
  /** The part of the transfer counters of `status` that is recent. */
  recentTransfers(status: EngineStatus): TransferCount[];
  /** Undefined before the data plane has started, and on systems other than Linux. */
  memory(): NativeMemory | undefined;
  /** Usage by bucket, at most 30 s old. */
  usage(): Promise<Usage>;
  /** Undefined before the data plane has started. */
  primitives?(): Pick<Primitives, 'clusterVersion' | 'listBuckets' | 'headBucket'> | undefined;
  readonly listVersions?: Primitives['listVersions'];
  /** Only where the node's file has the short form. */
  host?(): HostView | undefined;
  /** What the drives store; only while the layout is provisional. */
  surveys?(): Survey[] | undefined;
  /** What the control plane counts itself. */
  samples(): readonly Sample[];
  /** Lets the drives that are rolled back serve what they have. */
  acceptRollbacks(): void;
  /** Starts a graceful shutdown. */
  drain(): void;
};
