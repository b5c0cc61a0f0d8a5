/**
 * The operator's RBAC rules. The chart's roles are generated from them, and tests run with them.
 *
 * There is a Role in each watched namespace, a RoleBinding in each tenant namespace, and a cluster-wide role that can modify only buckets
 * and users. There are no wildcards, no permission to modify Nodes, and no access to the Secrets of other namespaces.
 */
import { BUCKET_PLURAL } from '../api/bucket.ts';
import { GROUP, PLURAL } from '../api/cluster.ts';
import { USER_PLURAL } from '../api/user.ts';

export type PolicyRule = {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
};

const rule = (group: string, names: readonly string[], verbs: readonly string[]): PolicyRule => ({
  apiGroups: [group],
  resources: [...names],
  verbs: [...verbs],
});

const watch = ['get', 'list', 'watch'] as const;
/** Server-side apply needs both create and patch. */
const own = [...watch, 'create', 'patch', 'delete'] as const;

const ours = [PLURAL, BUCKET_PLURAL, USER_PLURAL];

/** In each watched namespace. */
export const namespaceRules: readonly PolicyRule[] = [
  rule(GROUP, ours, [...watch, 'patch']),
  rule(
    GROUP,
    ours.map((plural) => `${plural}/status`),
    ['get', 'patch'],
  ),
  // Needed to set blockOwnerDeletion on children, if the API server runs with OwnerReferencesPermissionEnforcement.
  rule(
    GROUP,
    ours.map((plural) => `${plural}/finalizers`),
    ['update'],
  ),
  rule('', ['secrets', 'services', 'serviceaccounts'], own),
  // Only annotations are patched (plan/children/config-refresh.ts), and pods are created only in dry runs (apply/apply.ts).
  rule('', ['pods'], own),
  // Only drain guards are evicted (plan/replace/removals.ts).
  rule('', ['pods/eviction'], ['create']),
  rule('', ['events'], ['list', 'create']),
  rule('apps', ['daemonsets', 'deployments'], own),
  rule('policy', ['poddisruptionbudgets'], own),
  // For the console. Not watched, so that the operator also starts with a Role that lacks this rule.
  rule('networking.k8s.io', ['ingresses'], ['get', 'create', 'patch', 'delete']),
  // For the Service on the storage network. Not watched either.
  rule('discovery.k8s.io', ['endpointslices'], ['get', 'create', 'patch', 'delete']),
  // For S3 clients, where cert-manager is installed.
  rule('cert-manager.io', ['issuers', 'certificates'], ['get', 'create', 'patch']),
];

/** In each tenant namespace, which has buckets and users but no cluster. They suffice for an operator without the cluster-wide watch. */
export const tenantRules: readonly PolicyRule[] = [
  rule(GROUP, [BUCKET_PLURAL, USER_PLURAL], [...watch, 'patch']),
  rule(GROUP, [`${BUCKET_PLURAL}/status`, `${USER_PLURAL}/status`], ['patch']),
  // For blockOwnerDeletion on the Secret of a user.
  rule(GROUP, [`${USER_PLURAL}/finalizers`], ['update']),
  // Only by name. RBAC cannot limit this to the Secrets of users, whose names the namespace chooses.
  rule('', ['secrets'], ['get', 'create', 'patch']),
  rule('', ['events'], ['create']),
];

/** In the operator's own namespace. */
export const leaseRules: readonly PolicyRule[] = [rule('coordination.k8s.io', ['leases'], ['get', 'create', 'update'])];

/** For the whole cluster. */
export const clusterRules: readonly PolicyRule[] = [
  rule('', ['nodes'], watch),
  // To see which nodes belong to clusters of other namespaces.
  rule(GROUP, [PLURAL], ['list']),
  // In a namespace that is not enabled, or no longer, deletions must finish and resources must say what they lack.
  rule(GROUP, [BUCKET_PLURAL, USER_PLURAL], [...watch, 'patch']),
  rule(GROUP, [`${BUCKET_PLURAL}/status`, `${USER_PLURAL}/status`], ['patch']),
  rule('', ['events'], ['create']),
  // For clusters that are open to namespaces with certain labels, and to notice a namespace that was created again.
  rule('', ['namespaces'], ['get']),
  // To see whether the class for storage pods exists.
  rule('scheduling.k8s.io', ['priorityclasses'], ['get']),
  // To tell a rename of the operator's ServiceAccount, after which no binding of a team applies to it, from a revocation.
  rule('rbac.authorization.k8s.io', ['rolebindings'], ['get']),
];
