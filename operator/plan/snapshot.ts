/**
 * The immutable input of one pass, so that planning is a pure function.
 *
 * operator/observe builds it from the objects on the API server and the responses of the nodes.
 */
import type { ConfigView, HealView, InfoView, SurveyView } from '../../node/admin/schemas.ts';
import type { NodeReport } from '../../node/layout/progress.ts';
import type { SlotReport } from '../../node/layout/slot-reports.ts';
import type { SlowMember } from '../../node/text/slow-member.ts';
import type { ClusterStatus } from '../api/status.ts';
import type { ClusterSecrets } from '../desired/config.ts';
import type { Platform } from '../desired/platform.ts';
import type { Taint, Toleration } from '../desired/tolerations.ts';
import type { Finding } from './conditions.ts';

/** The resource as the API server has it, not validated. */
export type ObservedCluster = {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly generation: number;
  readonly resourceVersion: string;
  readonly annotations: Readonly<Record<string, string>>;
  readonly finalizers: readonly string[];
  readonly deleting: boolean;
  readonly spec: unknown;
  readonly status: ClusterStatus;
};

/** The properties of a node that member selection considers. */
export type Candidate = {
  readonly name: string;
  readonly address: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Allocatable resources with an amount above 0. */
  readonly resources: readonly string[];
  readonly taints?: readonly Taint[];
  /** Its `spec.providerID`. */
  readonly providerId?: string;
  /** The name of its Machine in Cluster API. */
  readonly machineName?: string;
  /** Why no pool can have the node: it is not ready, is cordoned, or belongs to another cluster. */
  readonly unfit?: string | undefined;
};

export type ObservedNode = Candidate & {
  readonly ready: boolean;
  readonly cordoned: boolean;
  /** Whether it was deleted, and a finalizer holds it. */
  readonly deleting?: boolean;
  /** Only those that planning reads. Others change often, and each change would start a pass. */
  readonly annotations?: Readonly<Record<string, string>>;
  readonly allocatable?: Readonly<Record<string, string>> | undefined;
  /** The other cluster that it is a member of, as namespace/name. */
  readonly holder?: string;
};

export type ObservedPod = {
  readonly name: string;
  readonly uid: string;
  readonly nodeName: string;
  readonly pool: string;
  /** Revision of the template that it was made from. */
  readonly revision: string;
  /** Hashes of its restart fields (desired/revision.ts); empty if it has no such annotation. */
  readonly restartFields: string;
  readonly image?: string | undefined;
  readonly ready: boolean;
  /** When it became ready; undefined while it is not. */
  readonly readySinceMs: number | undefined;
  /** Whether its container is running. If not, deleting the pod does not reduce availability. */
  readonly running: boolean;
  /** The end of its grace period, if it was deleted. */
  readonly deletedAtMs: number | undefined;
  readonly phase: string;
  /** Where this pod has its admin API. The resource may name another port by now. */
  readonly adminPort: number;
  /** Why its container does not run, such as ImagePullBackOff; empty while it runs. */
  readonly trouble: string;
  /** Since when it has been unschedulable; undefined if it is scheduled. */
  readonly unschedulableSinceMs?: number | undefined;
  /** The termination message of its container's last run; empty if it never terminated. */
  readonly terminationMessage: string;
  /** The annotation that plan/children/config-refresh.ts wrote last; empty if there is none. */
  readonly configNews: string;
  /** The image pull Secrets that it has, or that its template had. */
  readonly pullSecrets?: readonly string[];
  /** The device plugin resources that it requests. */
  readonly devices?: readonly string[];
  /** What a ResourceQuota charges for it, by names such as `limits.cpu`. */
  readonly usage?: Readonly<Record<string, number>>;
  readonly tolerations?: readonly Toleration[];
  readonly createdAtMs?: number;
};

export type ObservedSecret = {
  readonly name: string;
  readonly resourceVersion?: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
  /** Decoded from base64. */
  readonly data: Readonly<Record<string, string>>;
};

/** The properties of a child that applying and deleting consider. */
export type ObservedChild = {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  /** It has no owner yet (desired/ownership.ts). */
  readonly isOrphan?: boolean;
  /** Revision, fields and image of the template that a DaemonSet makes pods from. */
  readonly revision?: string | undefined;
  readonly restartFields?: string | undefined;
  readonly image?: string | undefined;
  /** Its annotations about `kubectl rollout restart` (desired/revision.ts). */
  readonly restartedAt?: string | undefined;
  readonly ignoredRestart?: string | undefined;
  /** The device plugin resources that this template requests. */
  readonly devices?: readonly string[] | undefined;
  /** The path of the readiness probe in a Deployment's template. */
  readonly probePath?: string | undefined;
  /** Why a Deployment cannot create pods. */
  readonly failure?: string | undefined;
};

/** One node's view of one set. */
export type SetView = {
  readonly id: number;
  readonly voting: number;
  readonly slots: readonly SlotReport[];
};

/** One node's view of all its sets, and when it answered. */
export type NodeView = {
  readonly nodeId: number;
  readonly atMs: number;
  readonly sets: readonly SetView[];
  /** IDs of the sets that it omitted because it has no drive in them. Its view of these follows from `peers`. */
  readonly otherSets?: readonly number[] | undefined;
  /** Number of hints that it holds for writes that other nodes' drives missed; undefined if not reported. */
  readonly hintsHeld?: number | undefined;
  /** The members of the whole cluster that are slow, if any. */
  readonly slowMembers?: readonly SlowMember[] | undefined;
  /** Its links to other nodes; undefined if not reported. */
  readonly peers?: readonly { readonly nodeId: number; readonly connected: boolean; readonly encrypted: boolean }[] | undefined;
};

/** The responses of one member's admin API. Missing parts are undefined. */
export type ObservedAnswer = {
  readonly info: InfoView | undefined;
  readonly config: ConfigView | undefined;
  readonly view: NodeView | undefined;
  /** Healing progress, if one of its drives is not fully redundant. */
  readonly heal?: HealView | undefined;
  /** Its layout epoch, drives and moves, if it is reachable. */
  readonly rebalance?: NodeReport | undefined;
  /** What its drives store, while its layout is provisional. */
  readonly surveys?: SurveyView['surveys'] | undefined;
  /** Why there is no info. */
  readonly error: string | undefined;
};

export type OtherCluster = {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly clusterId: string | undefined;
  /** Whether its pods were created, or are being created. */
  readonly hasPods: boolean;
};

export type Snapshot = {
  readonly nowMs: number;
  /** Time since the operator renewed its Lease. */
  readonly leaseAgeMs: number;
  /** Since when this operator has reconciled the resource without a gap. Absent: since now. */
  readonly observedSinceMs?: number;
  readonly cluster: ObservedCluster;
  readonly nodes: readonly ObservedNode[];
  readonly pods: readonly ObservedPod[];
  readonly guards?: readonly ObservedPod[];
  readonly secrets: readonly ObservedSecret[];
  readonly children: readonly ObservedChild[];
  /** Whether the objects that request the S3 certificate from cert-manager have no owner yet. */
  readonly isRequestOrphaned?: boolean;
  /** Why a pool lacks pods, by pool, if Kubernetes reported it. */
  readonly refusals?: ReadonlyMap<string, string>;
  /** Why the API server refused dry runs of the pods that would replace deleted ones, by pool. */
  readonly podRefusals?: ReadonlyMap<string, string> | undefined;
  /** The optional children that this pass could not apply. */
  readonly unapplied?: readonly Finding[];
  /** By member id. */
  readonly answers: ReadonlyMap<number, ObservedAnswer>;
  readonly others: readonly OtherCluster[];
  readonly platform?: Platform;
  /** What the nodes' configuration holds now. `peerTlsLost`: it names a certificate that is missing or can't be read. */
  readonly applied?: (ClusterSecrets & { readonly peerTlsLost?: boolean }) | undefined;
  /** The cluster that this configuration is for. Differs from the identity's right after spec.adopt was set. */
  readonly appliedClusterId?: string | undefined;
  /** Hash of each node's configuration as it was applied last, by node name. */
  readonly appliedHashes?: ReadonlyMap<string, string> | undefined;
  /** Hash of the later keys in it (desired/config-compatibility.ts); empty if there are none. */
  readonly appliedLaterHash?: string | undefined;
  /** New random secrets, for a cluster that has none. */
  readonly generated: ClusterSecrets & { readonly clusterId: string; readonly masterKey: string };
};

/** Whether the cluster's pods were created, or are being created. From then on its nodes may hold data. */
export function hasPods(observed: readonly ObservedChild[]): boolean {
  return observed.some(({ kind, isOrphan }) => kind === 'DaemonSet' && isOrphan !== true);
}
