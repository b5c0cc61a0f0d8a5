/** `kubectl openlake enable`: makes a cluster admit a team's namespace, and lets the operator write the Secrets of its users. */
import type { KubernetesObject, V1Namespace, V1RoleBinding, V1RoleBindingList } from '@kubernetes/client-node';
import { stringify } from 'yaml';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { SelectorSpec } from '../../api/label-selector.ts';
import { describeUnknown } from '../../api/unknown-fields.ts';
import { isConflict, isNotFound, unless } from '../../kube/errors.ts';
import { deleteObject, getObject } from '../../kube/patch.ts';
import { type Resource, resourcePath, resources } from '../../kube/resources.ts';
import { LocalError } from '../../local/local-error.ts';
import { unknownFieldsOf } from '../../tenants/find-cluster.ts';
import { describeTakeover } from '../../tenants/retained-buckets.ts';
import type { Access } from './access.ts';
import { type Admission, admitNamespace } from './admit-namespace.ts';
import { findCluster } from './find-cluster.ts';

const RBAC = 'rbac.authorization.k8s.io';
const CLUSTER_ROLES: Resource = { apiVersion: `${RBAC}/v1`, kind: 'ClusterRole', plural: 'clusterroles', namespaced: false };
/** Each write of the cluster's status, and each concurrent call, can cause one conflict. */
const MAX_ATTEMPTS = 10;

export type EnableOptions = {
  readonly team: string;
  readonly name: string | undefined;
  readonly dryRun: boolean;
  readonly adoptBuckets: boolean;
  readonly print: (text: string) => void;
};

/** Returns the exit code. Throws LocalError, before it changes anything, if the namespace cannot be enabled. */
export async function enableNamespace(access: Access, { team, name, dryRun, adoptBuckets, print }: EnableOptions): Promise<number> {
  const { client, namespace: home } = access;
  const { cluster: valid, stored } = await findCluster(access, name);
  const cluster = valid.metadata.name;
  if (team === home) {
    print(`# namespace ${team} is the cluster's own, which is always enabled`);
    return 0;
  }
  const found: V1Namespace | undefined = await unless(
    [isNotFound],
    getObject(client, resources.namespaces, { namespace: undefined, name: team }),
  );
  if (found?.metadata?.deletionTimestamp !== undefined)
    throw new LocalError(`Namespace ${team} is being deleted: expected an active namespace, or none`);
  const takeover = describeTakeover(stored, team, found?.metadata?.uid);
  if (takeover !== undefined && !adoptBuckets)
    throw new LocalError(
      `Cluster ${home}/${cluster}: ${takeover}. For another team, first delete them or move them with ` +
        "'openlake bucket NAME --namespace NS'. Then confirm with --adopt-buckets",
    );
  const wanted = await tenantBinding(access, team);
  const place = { namespace: team, name: wanted.roleRef.name };
  const present = (await unless([isNotFound], getObject(client, resources.roleBindings, place))) as V1RoleBinding | undefined;
  const hasOtherRole = present !== undefined && (present.roleRef.kind !== wanted.roleRef.kind || present.roleRef.name !== place.name);
  const binding = present === undefined || hasOtherRole ? wanted : withOtherSubjects(wanted, present);
  const { labels, selector } = await admit(access, { cluster, team, labels: found?.metadata?.labels ?? {}, dryRun });
  const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: team, ...(Object.keys(labels).length > 0 && { labels }) } };
  const apply = (resource: Resource, body: KubernetesObject): Promise<unknown> =>
    client.request({
      method: 'PATCH',
      path: resourcePath(resource, body.metadata ?? {}),
      // A field manager for each cluster, so that the labels for another cluster stay. Another one may own the subjects of the RoleBinding.
      query: { fieldManager: `openlake-enable-${home}-${cluster}`, force: resource === resources.roleBindings },
      body,
      contentType: 'application/apply-patch+yaml',
    });
  if (!dryRun) {
    await apply(resources.namespaces, namespace);
    // The role of a binding is immutable.
    if (hasOtherRole) await deleteObject(client, resources.roleBindings, { ...place, uid: present.metadata?.uid ?? '' });
    await apply(resources.roleBindings, binding);
  }
  // Comments, so that the whole output is YAML.
  const comments = [
    dryRun
      ? `dry run: nothing was changed; this enables namespace ${team} for cluster ${home}/${cluster}`
      : `namespace ${team} is enabled for cluster ${home}/${cluster}`,
    ...(takeover === undefined ? [] : [takeover]),
    ...(hasOtherRole ? [`this replaces the RoleBinding ${place.name} to ${present.roleRef.kind} ${present.roleRef.name}`] : []),
    ...(selector === undefined
      ? []
      : [`keep this in the cluster's manifest, as spec.allowedNamespaces: ${JSON.stringify({ from: 'Selector', selector })}`]),
  ];
  // kubectl reads YAML 1.1, in which a label's value `yes` needs quotes.
  const manifests = [namespace, binding].map((object) => stringify(object, { version: '1.1' })).join('---\n');
  print([...comments.map((comment) => `# ${comment}`), manifests.trimEnd()].join('\n'));
  return 0;
}

type Request = { readonly cluster: string; readonly team: string; readonly labels: Record<string, string>; readonly dryRun: boolean };

/** Changes the cluster's selector if that is needed. */
async function admit({ client, namespace }: Access, request: Request): Promise<Extract<Admission, { kind: 'possible' }>> {
  const { cluster: name, team, labels, dryRun } = request;
  const path = resourcePath(resources.clusters, { namespace, name });
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
    const cluster = (await client.request({ method: 'GET', path })) as OpenLakeCluster & KubernetesObject;
    const { metadata, spec } = cluster;
    const refusal = describeUnknown(unknownFieldsOf(cluster, 'allowedNamespaces'));
    if (refusal !== undefined) throw new LocalError(`Cluster ${namespace}/${name}: ${refusal}. Correct it, and run this command again`);
    const admission = admitNamespace(spec.allowedNamespaces, { name: team, labels });
    if (admission.kind === 'refused')
      throw new LocalError(
        `Namespace ${team} does not match spec.allowedNamespaces.selector of cluster ${namespace}/${name}: ${admission.mismatch}. ` +
          'Label the namespace or change the selector, and run this command again',
      );
    if (admission.selector === undefined) return admission;
    const patched = client.request({
      method: 'PATCH',
      path,
      query: { fieldManager: 'openlake-enable', dryRun: dryRun ? 'All' : undefined },
      body: { metadata: { resourceVersion: metadata.resourceVersion }, spec: { allowedNamespaces: asMergePatch(admission.selector) } },
      contentType: 'application/merge-patch+json',
    });
    if ((await unless([isConflict], patched)) !== undefined) return admission;
  }
  throw new LocalError(`Cluster ${namespace}/${name} changed during each of ${MAX_ATTEMPTS} attempts: run this command again`);
}

/** The null removes the labels of a selector that `from: Same` had left unused. */
function asMergePatch(selector: SelectorSpec): object {
  return { from: 'Selector', selector: { matchLabels: null, ...selector } };
}

/** An apply replaces the whole list. Other ServiceAccounts of the operator's namespace are taken for its former ones, and lose the role. */
function withOtherSubjects(wanted: V1RoleBinding, { subjects: present = [] }: V1RoleBinding): V1RoleBinding {
  const { subjects = [] } = wanted;
  const others = present.filter(({ kind, namespace }) => kind !== 'ServiceAccount' || namespace !== subjects[0]?.namespace);
  return { ...wanted, subjects: [...subjects, ...others] };
}

/** The names depend on the Helm release, which the chart's RoleBinding in the cluster's namespace identifies. */
async function tenantBinding({ client, namespace }: Access, team: string): Promise<V1RoleBinding> {
  const { items } = (await client.request({
    method: 'GET',
    path: resourcePath(resources.roleBindings, { namespace }),
    query: { labelSelector: 'app.kubernetes.io/name=openlake-operator' },
  })) as V1RoleBindingList;
  for (const { roleRef, subjects = [] } of items) {
    const name = `${subjects[0]?.namespace}-${roleRef.name}-tenant`;
    if ((await unless([isNotFound], getObject(client, CLUSTER_ROLES, { namespace: undefined, name }))) === undefined) continue;
    const { apiVersion, kind } = resources.roleBindings;
    return { apiVersion, kind, metadata: { name, namespace: team }, roleRef: { apiGroup: RBAC, kind: CLUSTER_ROLES.kind, name }, subjects };
  }
  throw new LocalError(
    `The operator of namespace ${namespace} has no ClusterRole for teams: expected its chart to be installed with rbac.create. ` +
      `Otherwise grant it the rules "tenant" of the chart's files/permissions.yaml in namespace ${team}, and set spec.allowedNamespaces`,
  );
}
