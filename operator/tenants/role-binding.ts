/**
 * The RoleBinding that lets the operator use the Secrets of a team's namespace.
 *
 * To the authorizer, a revocation looks like a rename of the operator's ServiceAccount. The binding tells them apart: an administrator
 * who revokes the permission deletes or edits it, and a rename leaves it as it was.
 */
import type { V1RoleBinding, V1UserInfo } from '@kubernetes/client-node';
import { hashOf } from '../desired/hash.ts';
import type { KubeClient } from '../kube/client.ts';
import { isForbidden, isNotFound, unless } from '../kube/errors.ts';
import { getObject } from '../kube/patch.ts';
import { resources } from '../kube/resources.ts';

/** `hash` covers the UID, the role and the subjects. Labels and annotations grant nothing, and tools change them with each release. */
export type KnownBinding = { readonly name: string; readonly hash: string };

/** `bindingName` is undefined if something other than a RoleBinding gives the permission. */
export type SecretsReview = { readonly isAllowed: boolean; readonly bindingName: string | undefined };

type Lookup = { readonly namespace: string; readonly client: KubeClient };

const ACCOUNT_PREFIX = 'system:serviceaccount:';

/** Asks about `create`, because a Role can limit the other verbs to the names of the users' Secrets. */
export async function reviewSecrets({ namespace, client }: Lookup): Promise<SecretsReview> {
  const apiVersion = 'authorization.k8s.io/v1';
  const spec = { resourceAttributes: { namespace, verb: 'create', resource: 'secrets' } };
  const body = { apiVersion, kind: 'SelfSubjectAccessReview', spec };
  const review = await client.request({ method: 'POST', path: `/apis/${apiVersion}/selfsubjectaccessreviews`, body });
  const { allowed, reason = '' } = (review as { readonly status: { readonly allowed: boolean; readonly reason?: string } }).status;
  // Only the authorizer's wording names the binding. It saves listing all bindings, and reading their roles.
  return { isAllowed: allowed, bindingName: /^RBAC: allowed by RoleBinding "([^"/]+)\//.exec(reason)?.[1] };
}

/** The binding `name`, which has just given the permission, unless `last` still does. Throws if they cannot be read. */
export async function identifyBinding(name: string, last: KnownBinding | undefined, lookup: Lookup): Promise<KnownBinding | undefined> {
  // The authorizer names any one of the bindings that allow a request.
  if (last !== undefined && last.name !== name && (await stillApplies(last, lookup))) return last;
  const binding = await readBinding(name, lookup);
  if (binding === undefined) return undefined;
  if (hashOfBinding(binding) === last?.hash) return last;
  // The authorizer's cache may lag behind an edit that revokes the permission, which must not be recorded as the state that gave it.
  return appliesTo(binding, await reviewSelf(lookup.client)) ? { name, hash: hashOfBinding(binding) } : undefined;
}

async function stillApplies({ name, hash }: KnownBinding, lookup: Lookup): Promise<boolean> {
  const binding = await readBinding(name, lookup);
  return binding !== undefined && hashOfBinding(binding) === hash && appliesTo(binding, await reviewSelf(lookup.client));
}

/** The operator's user name if the binding is unchanged, but is for another account. Otherwise false, also if it may not be read. */
export async function findNewAccount(last: KnownBinding, lookup: Lookup): Promise<string | false> {
  const binding = await unless([isForbidden], readBinding(last.name, lookup));
  if (binding === undefined || hashOfBinding(binding) !== last.hash) return false;
  const self = await unless([isForbidden], reviewSelf(lookup.client));
  // If it still names the operator, the permission was taken from its role.
  return self?.username === undefined || appliesTo(binding, self) ? false : self.username;
}

export function describeAccount(userName: string): string {
  const [namespace, name] = userName.slice(ACCOUNT_PREFIX.length).split(':');
  return userName.startsWith(ACCOUNT_PREFIX) ? `the ServiceAccount ${name} of the namespace ${namespace}` : `the user ${userName}`;
}

export async function readBinding(name: string, { namespace, client }: Lookup): Promise<V1RoleBinding | undefined> {
  return (await unless([isNotFound], getObject(client, resources.roleBindings, { namespace, name }))) as V1RoleBinding | undefined;
}

function hashOfBinding({ metadata, roleRef, subjects }: V1RoleBinding): string {
  return hashOf([metadata?.uid, roleRef, subjects]).slice(0, 16);
}

function appliesTo({ metadata, subjects = [] }: V1RoleBinding, { username, groups = [] }: V1UserInfo): boolean {
  return subjects.some(({ kind, name, namespace = metadata?.namespace }) => {
    if (kind === 'Group') return groups.includes(name);
    return username === (kind === 'ServiceAccount' ? `${ACCOUNT_PREFIX}${namespace}:${name}` : name);
  });
}

/** Every authenticated user may ask who they are. */
async function reviewSelf(client: KubeClient): Promise<V1UserInfo> {
  const apiVersion = 'authentication.k8s.io/v1';
  const body = { apiVersion, kind: 'SelfSubjectReview' };
  const review = await client.request({ method: 'POST', path: `/apis/${apiVersion}/selfsubjectreviews`, body });
  return (review as { readonly status: { readonly userInfo: V1UserInfo } }).status.userInfo;
}
