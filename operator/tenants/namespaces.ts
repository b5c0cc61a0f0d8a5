/** Whether a namespace is enabled for a cluster: the cluster allows it, and the operator may use its Secrets. */
import type { OpenLakeCluster } from '../api/cluster.ts';
import { hashOf } from '../desired/hash.ts';
import type { KubeClient } from '../kube/client.ts';
import { isNotFound, unless } from '../kube/errors.ts';
import { getObject } from '../kube/patch.ts';
import { resources } from '../kube/resources.ts';
import { type Finding, no } from '../plan/conditions.ts';
import { describeMismatch } from '../plan/match-labels.ts';
import { specOf } from './find-cluster.ts';
import type { Member } from './members.ts';
import type { PassContext } from './pass.ts';

/** A label or a RoleBinding can be missing for seconds, as during an upgrade of a chart. */
const GRACE_MS = 60_000;
/** How often a namespace is checked. With the grace period, its users are locked out well within five minutes. */
const [ENABLED_MS, LACKING_MS] = [90_000, 10_000];

export type NamespaceState = {
  /** Undefined if it is enabled. It is all that the namespace may learn about the cluster. */
  readonly lack?: Finding;
  /** Whether its users are locked out. */
  readonly isClosed: boolean;
  readonly lackingSinceMs?: number;
  /** A hash of the `allowedNamespaces` that it was checked against. */
  readonly rule: string;
  readonly nextCheckMs: number;
};

type Check = {
  readonly cluster: OpenLakeCluster;
  readonly namespace: string;
  readonly previous: NamespaceState | undefined;
  /** Those in the namespace, and whether one of them is due. */
  readonly members: readonly Member[];
  readonly isDue: boolean;
};

const ruleOf = ({ spec }: OpenLakeCluster): string => hashOf([spec.allowedNamespaces]);

/** A request that fails changes nothing: it enables no namespace, and locks nobody out. */
export async function checkNamespace(check: Check, { client, nowMs, onError }: PassContext): Promise<NamespaceState> {
  const { cluster, namespace, previous } = check;
  const [rule, now] = [ruleOf(cluster), nowMs()];
  if (!check.isDue && previous?.rule === rule && previous.nextCheckMs > now) return previous;
  const ask = (question: Promise<boolean>) => question.catch((error: unknown) => onError(`namespace ${namespace}`, error));
  const { name, namespace: home } = cluster.metadata;
  const [isAllowed, hasSecrets] =
    namespace === home ? [true, true] : await Promise.all([ask(allows(check, client)), ask(mayUseSecrets(namespace, client))]);
  if (isAllowed === true && hasSecrets === true) return { isClosed: false, rule, nextCheckMs: now + ENABLED_MS };
  const causes = [
    ...(isAllowed === false ? [`spec.allowedNamespaces of OpenLakeCluster ${home}/${name} does not allow the namespace ${namespace}`] : []),
    ...(hasSecrets === false ? [`no RoleBinding lets the operator use the Secrets of the namespace ${namespace}`] : []),
  ];
  const nextCheckMs = now + LACKING_MS;
  const unknown = no('NamespaceNotEnabled', `the API server has yet to tell whether the namespace ${namespace} is enabled`);
  if (causes.length === 0) return { ...(previous ?? { lack: unknown, isClosed: false, rule }), nextCheckMs };
  const message = `${causes.join(', and ')}: an administrator enables it with 'kubectl openlake enable ${namespace} ${name} -n ${home}'`;
  const before = previous ?? recallLapse(check, now);
  const { lackingSinceMs = now } = before ?? {};
  // A change of the cluster's spec is no lapse.
  const isClosed = previous?.isClosed === true || now - lackingSinceMs >= GRACE_MS || (isAllowed === false && before?.rule !== rule);
  const lack = no(isAllowed === false ? 'NamespaceNotAllowed' : 'NamespaceNotEnabled', message);
  return { lack, isClosed, lackingSinceMs, rule, nextCheckMs };
}

/** After a restart, the statuses tell since when a label is missing, so that it neither skips the grace period nor extends it. */
function recallLapse({ cluster, members }: Check, nowMs: number): Pick<NamespaceState, 'rule' | 'lackingSinceMs'> | undefined {
  const conditions = members.flatMap(({ status }) => status.conditions ?? []);
  const refusals = conditions.filter(({ reason }) => reason === 'NamespaceNotAllowed');
  const isByLabel = specOf(cluster).allowedNamespaces?.from === 'Selector';
  if (!isByLabel || conditions.length === 0 || refusals.some(({ type }) => type === 'Stalled')) return undefined;
  return { rule: ruleOf(cluster), lackingSinceMs: Math.min(nowMs, ...refusals.map((one) => Date.parse(one.lastTransitionTime))) };
}

async function allows({ cluster, namespace }: Check, client: KubeClient): Promise<boolean> {
  const { from = 'Same', selector } = specOf(cluster).allowedNamespaces ?? {};
  if (from === 'All') return true;
  // Without a selector nothing is selected, or a forgotten line would open the cluster to all.
  if (from === 'Same' || selector === undefined) return false;
  const found = await unless([isNotFound], getObject(client, resources.namespaces, { namespace: undefined, name: namespace }));
  return found !== undefined && describeMismatch(found.metadata?.labels ?? {}, selector) === undefined;
}

/** Asks about `create`, because a Role can limit the other verbs to the names of the users' Secrets. */
async function mayUseSecrets(namespace: string, client: KubeClient): Promise<boolean> {
  const apiVersion = 'authorization.k8s.io/v1';
  const spec = { resourceAttributes: { namespace, verb: 'create', resource: 'secrets' } };
  const body = { apiVersion, kind: 'SelfSubjectAccessReview', spec };
  const review = await client.request({ method: 'POST', path: `/apis/${apiVersion}/selfsubjectaccessreviews`, body });
  return (review as { readonly status: { readonly allowed: boolean } }).status.allowed;
}
