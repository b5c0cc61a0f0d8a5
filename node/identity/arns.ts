/** The ARNs of users, groups, roles and policies. */
import type { Entity, Kind } from './identities.ts';
import { managedPolicies } from './managed-policies.ts';

const TYPES: Readonly<Record<Kind, string>> = {
  users: 'user',
  groups: 'group',
  roles: 'role',
  policies: 'policy',
  providers: 'oidc-provider',
};

/** `account`: the cluster's number (`node/policy`, account-id.ts). */
export function arnOf(account: string, kind: Kind, { id, path, name }: Pick<Entity, 'path' | 'name'> & { readonly id?: string }): string {
  const owner = managedPolicies.some((policy) => policy.id === id) ? 'aws' : account;
  return `arn:aws:iam::${owner}:${TYPES[kind]}${path}${name}`;
}

/** The ARN of an assumed-role session. */
export function sessionArn(account: string, role: string, session: string): string {
  return `arn:aws:sts::${account}:assumed-role/${role}/${session}`;
}

export function rootArn(account: string): string {
  return `arn:aws:iam::${account}:root`;
}
