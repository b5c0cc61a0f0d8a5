/** Whether a namespace is enabled for a cluster: the cluster allows it, and the operator may use its Secrets. */
import { nearestKey } from '../../node/config/nearest-key.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import { hashOf } from '../desired/hash.ts';
import type { KubeClient } from '../kube/client.ts';
import { isForbidden, isNotFound, unless } from '../kube/errors.ts';
import { getObject } from '../kube/patch.ts';
import { resources } from '../kube/resources.ts';
import { type Finding, no } from '../plan/conditions.ts';
import { describeMismatch } from '../plan/match-labels.ts';
import { allowedNamespacesOf, unknownFieldsOf } from './find-cluster.ts';
import type { Member } from './members.ts';
import type { PassContext } from './pass.ts';
import { recordedBindings } from './recorded-bindings.ts';
import { describeAccount, findNewAccount, identifyBinding, type KnownBinding, reviewSecrets } from './role-binding.ts';

/** A label or a RoleBinding can be missing for seconds, as during an upgrade of a chart. */
const GRACE_MS = 60_000;
/** How often a namespace is checked. With the grace period, its users are locked out well within five minutes. */
const ENABLED_MS = 90_000;
const LACKING_MS = 10_000;

export type NamespaceState = {
  /** Undefined if it is enabled. It is all that the namespace may learn about the cluster. */
  readonly lack?: Finding;
  /** Whether its users are locked out. */
  readonly isClosed: boolean;
  readonly lackingSinceMs?: number;
  /** The one that last gave the operator its permission, until the users are locked out. */
  readonly binding?: KnownBinding | undefined;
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

/** Whether it lacks only a RoleBinding for the operator's new ServiceAccount. Its users then keep their access, but gain none. */
export const isOutdated = (state: NamespaceState | undefined): boolean => state?.lack?.reason === 'RoleBindingOutdated';

const ruleOf = ({ spec }: OpenLakeCluster): string => hashOf([spec.allowedNamespaces]);

/** Whether an unknown field may be meant to exclude namespaces that the known ones admit. A misspelled `complianceLock` is not. */
function mayExcludeMore(cluster: OpenLakeCluster): boolean {
  const keys = unknownFieldsOf(cluster, 'allowedNamespaces').map(({ path }) => path.slice('spec.allowedNamespaces.'.length));
  return keys.some((key) => nearestKey(key, ['complianceLock']) === undefined);
}

/** Whether the selector lacks the labels or values that would exclude a namespace, as after a merge patch has removed their nulls. */
function hasEmptySelector(cluster: OpenLakeCluster): boolean {
  const { from, selector } = allowedNamespacesOf(cluster);
  if (from !== 'Selector' || selector === undefined) return false;
  const { matchLabels = {}, matchExpressions = [] } = selector;
  const excludesNone = matchExpressions.some(({ operator, values = [] }) => operator === 'NotIn' && values.length === 0);
  return excludesNone || Object.keys(matchLabels).length + matchExpressions.length === 0;
}

/** A request that fails changes nothing: it enables no namespace, and locks nobody out. */
export async function checkNamespace(check: Check, context: PassContext): Promise<NamespaceState> {
  const { client, nowMs, onError } = context;
  const { cluster, namespace, previous } = check;
  const rule = ruleOf(cluster);
  const now = nowMs();
  if (!check.isDue && previous?.rule === rule && previous.nextCheckMs > now) return previous;
  const enabled = { isClosed: false, rule, nextCheckMs: now + ENABLED_MS };
  if (namespace === cluster.metadata.namespace) return enabled;
  const ask = <Answer>(question: Promise<Answer>): Promise<Answer | undefined> =>
    question.catch((error: unknown) => {
      onError(`namespace ${namespace}`, error);
      return undefined;
    });
  const last = previous === undefined ? recordedBindings(cluster).get(namespace) : previous.binding;
  const [isSelected, review] = await Promise.all([ask(allows(check, client)), ask(reviewSecrets({ namespace, client }))]);
  const isAllowed = isSelected === true && hasEmptySelector(cluster) && !wasAdmitted(check, last) ? undefined : isSelected;
  if (isAllowed === true && review?.isAllowed === true)
    return { ...enabled, binding: await followBinding({ namespace, name: review.bindingName, last }, context) };
  const lacksSecrets = review?.isAllowed === false;
  const newAccount = lacksSecrets && last !== undefined && (await ask(findNewAccount(last, { namespace, client })));
  const isRevoked = lacksSecrets && newAccount === false;
  return judgeLack(check, { isAllowed, isRevoked, newAccount: newAccount || undefined, last }, now);
}

/** The statuses tell where no RoleBinding gives the permission. */
function wasAdmitted({ previous, members }: Check, last: KnownBinding | undefined): boolean {
  if (last !== undefined) return true;
  return previous === undefined ? conditionsOf(members).some(({ reason }) => reason === 'InForce') : previous.lack === undefined;
}

type Answers = {
  /** Undefined if the request has failed. */
  readonly isAllowed: boolean | undefined;
  /** Whether the operator is known to lack its permission for another reason than a rename. */
  readonly isRevoked: boolean;
  /** The operator's user name after a rename. */
  readonly newAccount: string | undefined;
  readonly last: KnownBinding | undefined;
};

function judgeLack(check: Check, { isAllowed, isRevoked, newAccount, last }: Answers, nowMs: number): NamespaceState {
  const { cluster, namespace, previous } = check;
  const { name, namespace: home } = cluster.metadata;
  const open = { isClosed: false, binding: last, rule: ruleOf(cluster), nextCheckMs: nowMs + LACKING_MS };
  const command = `'kubectl openlake enable ${namespace} ${name} -n ${home}'`;
  if (isAllowed === true && last !== undefined && newAccount !== undefined)
    return { ...open, lack: explainOutdated(last, { newAccount, command }) };
  const causes = [
    ...(isAllowed === false ? [`spec.allowedNamespaces of OpenLakeCluster ${home}/${name} does not allow the namespace ${namespace}`] : []),
    ...(isRevoked ? [`no RoleBinding lets the operator use the Secrets of the namespace ${namespace}`] : []),
  ];
  const unknown = explainUndecided(check);
  if (causes.length === 0) return { ...(previous ?? { ...open, lack: unknown }), nextCheckMs: open.nextCheckMs };
  const message = `${causes.join(', and ')}: an administrator enables it with ${command}`;
  const lack = no(isAllowed === false ? 'NamespaceNotAllowed' : 'NamespaceNotEnabled', message);
  const { isClosed, lackingSinceMs } = judgeLockout(check, isAllowed, nowMs);
  return { ...open, lack, isClosed, lackingSinceMs, binding: isClosed ? undefined : last };
}

type Lockout = { readonly isClosed: boolean; readonly lackingSinceMs: number };

/** Whether the users of a namespace that is known not to be enabled are locked out by now. */
function judgeLockout(check: Check, isAllowed: Answers['isAllowed'], nowMs: number): Lockout {
  const { cluster, previous, members } = check;
  const lackingSinceMs = previous === undefined ? recallLapseStart(members, nowMs) : (previous.lackingSinceMs ?? nowMs);
  // A change of the cluster's spec is no lapse.
  const isSameRule = previous === undefined ? mayHaveLostLabel(check) : previous.rule === ruleOf(cluster);
  const isExcluded = isAllowed === false && !isSameRule;
  const isClosed = previous?.isClosed === true || nowMs - lackingSinceMs >= GRACE_MS || isExcluded;
  return { isClosed, lackingSinceMs };
}

type Grant = { readonly namespace: string; readonly name: string | undefined; readonly last: KnownBinding | undefined };

/** A failed read leaves what was known of the binding: during a rename, the previous operator loses its permissions one after another. */
async function followBinding({ namespace, name, last }: Grant, { client, onError }: PassContext): Promise<KnownBinding | undefined> {
  try {
    return name === undefined ? undefined : await identifyBinding(name, last, { namespace, client });
  } catch (error) {
    if (!isForbidden(error)) onError(`namespace ${namespace}`, error);
    return last;
  }
}

/** A GitOps controller would undo the command, and that edit of the binding would lock the users out. */
function explainOutdated({ name }: KnownBinding, { newAccount, command }: Readonly<Record<'newAccount' | 'command', string>>): Finding {
  const cause = `RoleBinding ${name} does not name ${describeAccount(newAccount)}, as which the operator now runs`;
  const remedy = `an administrator runs ${command} or, if the RoleBinding is applied from Git, commits the one that --dry-run prints`;
  return no('RoleBindingOutdated', `${cause}. Keys stay valid and access can be revoked, but other changes wait until ${remedy}`);
}

function explainUndecided({ cluster, namespace }: Check): Finding {
  const { name, namespace: home } = cluster.metadata;
  const refused = `spec.allowedNamespaces of OpenLakeCluster ${home}/${name} has an unknown field, which an administrator must correct`;
  const unanswered = `the API server has yet to tell whether the namespace ${namespace} is enabled`;
  const empty = `spec.allowedNamespaces.selector of OpenLakeCluster ${home}/${name} lacks its labels or values: expected them, or from: All`;
  if (mayExcludeMore(cluster)) return no('NamespaceNotEnabled', refused);
  return no('NamespaceNotEnabled', hasEmptySelector(cluster) ? empty : unanswered);
}

/** Whether a condition says that the namespace lacks its label or its RoleBinding. */
export function isLapse(condition: { readonly reason: string } | undefined): boolean {
  return condition?.reason === 'NamespaceNotAllowed' || condition?.reason === 'NamespaceNotEnabled';
}

const conditionsOf = (members: readonly Member[]) => members.flatMap(({ status }) => status.conditions ?? []);

/** The statuses tell since when a label or a RoleBinding is missing, so that a restart neither skips the grace period nor extends it. */
function recallLapseStart(members: readonly Member[], nowMs: number): number {
  const lapses = conditionsOf(members).filter(isLapse);
  return Math.min(nowMs, ...lapses.map(({ lastTransitionTime }) => Date.parse(lastTransitionTime)));
}

/** After a restart, whether the statuses show a namespace that a selector has admitted and that is not locked out yet. */
function mayHaveLostLabel({ cluster, members }: Check): boolean {
  const conditions = conditionsOf(members);
  const isLockedOut = conditions.some(({ type, reason }) => type === 'Stalled' && reason === 'NamespaceNotAllowed');
  return allowedNamespacesOf(cluster).from === 'Selector' && conditions.length > 0 && !isLockedOut;
}

/** Undefined if it is selected, but an unknown field may be meant to exclude it. */
async function allows({ cluster, namespace }: Check, client: KubeClient): Promise<boolean | undefined> {
  const { from = 'Same', selector } = allowedNamespacesOf(cluster);
  const selected = mayExcludeMore(cluster) ? undefined : true;
  if (from === 'All') return selected;
  // Without a selector nothing is selected, or a forgotten line would open the cluster to all.
  if (from === 'Same' || selector === undefined) return false;
  const found = await unless([isNotFound], getObject(client, resources.namespaces, { namespace: undefined, name: namespace }));
  if (found === undefined || describeMismatch(found.metadata?.labels ?? {}, selector) !== undefined) return false;
  return selected;
}
