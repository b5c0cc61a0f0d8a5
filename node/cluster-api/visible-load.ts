/**
 * Removes the users and roles from a status whose names the caller may not see.
 *
 * The permission for the status shows all bucket names, but no identities. These need the permissions that list them anyway: with a new
 * action instead, an existing grant of `openlake:*` would begin to reveal them.
 */
import { type ClusterStatus, LIST_ACTIONS } from './contract.ts';

export function withVisibleLoad(status: ClusterStatus, isAllowed: (action: string) => boolean): ClusterStatus {
  const { load } = status;
  if (load === undefined) return status;
  const users = load.users.filter(({ kind }) => kind === 'root' || kind === 'anonymous' || isAllowed(LIST_ACTIONS[kind]));
  return users.length === load.users.length ? status : { ...status, load: { ...load, users, hasHiddenUsers: true } };
}
