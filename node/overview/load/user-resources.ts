/** Names the OpenLakeUser behind each busy user that the operator has created. */
import { within } from '../../engine/clock.ts';
import { findNamed } from '../../identity/identities.ts';
import type { IdentityStore } from '../../identity/identity-store.ts';
import { namespaceOf } from '../../identity/namespace-users.ts';
import type { LoadSummary, UserLoad, UserResource } from '../../text/load-summary.ts';

/** The status must not depend on a quorum. A read that takes longer still serves the next status. */
const READ_WAIT_MS = 200;

export type IdentitySource = Pick<IdentityStore, 'cached' | 'read'>;

export async function withResources(summary: LoadSummary, store: IdentitySource): Promise<LoadSummary> {
  const hasNewUser = summary.users.some(({ kind, name }) => kind === 'user' && findNamed(store.cached.users, name) === undefined);
  if (hasNewUser) await within(READ_WAIT_MS, store.read()).catch(() => undefined);
  const withResource = (load: UserLoad): UserLoad => {
    const user = load.kind === 'user' ? findNamed(store.cached.users, load.name) : undefined;
    const namespace = user && namespaceOf(user);
    return namespace === undefined ? load : { ...load, resource: resourceOf(load.name, namespace) };
  };
  return { ...summary, users: summary.users.map(withResource) };
}

/** The operator names a user NAMESPACE.NAME, and replaces the end of a long name by `+` and a hash. */
function resourceOf(userName: string, namespace: string): UserResource {
  const isComplete = userName.startsWith(`${namespace}.`) && !userName.includes('+');
  return isComplete ? { namespace, name: userName.slice(namespace.length + 1) } : { namespace };
}
