/** Annotations, labels and finalizers that the operator writes on objects or reads from them. */
import { GROUP } from './cluster.ts';

/**
 * Set by older operators to keep a deleted resource until its pods had terminated. This operator removes it: otherwise a namespace that is
 * deleted together with its operator would stay in Terminating.
 */
export const FINALIZER = `${GROUP}/cluster`;

/** On children: hash of what was applied, so that an unchanged child is not written again. */
export const DESIRED_HASH = `${GROUP}/desired-hash`;

/** On pods and their template: a pod needs a restart if its revision differs from that of the template (desired/revision.ts). */
export const REVISION = `${GROUP}/revision`;

/** On pods and their template: hashes of the fields whose changes require a restart. */
export const RESTART_FIELDS = `${GROUP}/restart-fields`;

/** On a pod template, set by `kubectl rollout restart`. */
export const RESTARTED_AT = 'kubectl.kubernetes.io/restartedAt';

/** On a pod template: the value of RESTARTED_AT that asks for no restart (desired/revision.ts). */
export const IGNORED_RESTART: string = `${GROUP}/ignored-restart`;

/** On pods and their template: the names of its pull Secrets, separated by spaces. An admission webhook may replace those of the spec. */
export const PULL_SECRETS: string = `${GROUP}/pull-secrets`;

/**
 * On a storage pod: identifies the configuration in its Secret, so that the kubelet refreshes the volume (plan/children/config-refresh.ts).
 */
export const CONFIG_NEWS = `${GROUP}/config-news`;

/** On the resource, set by an administrator to status.rollout.id: restart nodes even if writes stop meanwhile. */
export const APPROVE_ROLLOUT = `${GROUP}/approve-rollout`;

/** On the resource: the buckets whose limit `spec.rateLimits` has set, separated by spaces (tenants/limits/buckets.ts). */
export const LIMITED_BUCKETS: string = `${GROUP}/rate-limited-buckets`;

/** On the resource: by namespace, the RoleBinding that last let the operator use its Secrets (tenants/recorded-bindings.ts). */
export const TENANT_BINDINGS: string = `${GROUP}/tenant-bindings`;

/** On the resource: by namespace, its UID and the buckets that outlive it (tenants/retained-buckets.ts). */
export const RETAINED_BUCKETS: string = `${GROUP}/retained-buckets`;

/** On the identity Secret: the id of its cluster. */
export const CLUSTER_ID_LABEL = `${GROUP}/cluster-id`;

/** On Secrets with a master key of encryption at rest: the id of the cluster whose objects need it. */
export const MASTER_KEY_LABEL = `${GROUP}/master-key-of`;

/** On the identity Secret and those with a master key: a copy of `status.tlsDefault` (plan/issuer/tls-default.ts). */
export const TLS_DEFAULT_LABEL: string = `${GROUP}/tls-default`;

/** On the Secret of the S3 CA, set by an administrator to `true`: clients trust this CA, so nodes may switch to it. */
export const CA_TRUSTED_LABEL: string = `${GROUP}/trusted`;

/** On a former Node, set by an administrator to `MEMBER-INCARNATION`: its drives are blank, so it may be selected again. */
export const DRIVES_WIPED_LABEL = `${GROUP}/drives-wiped`;

/** On the resource, with the value `true`: a rollout deletes pods without a dry run of their successors. */
export const SKIP_ADMISSION_CHECK: string = `${GROUP}/skip-admission-check`;

/** On the resource, with the value `true`: the hosts allow settings that usual ones do not (plan/resource/conflicts.ts). */
export const SKIP_HOST_CHECKS: string = `${GROUP}/skip-host-checks`;

/** On a Node, set by GKE: the operation that it runs on the node. */
export const GKE_OPERATION = 'gke-current-operation';
