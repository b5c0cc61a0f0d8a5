/** Finds users and roles by the names that a bucket's policy can have for them: their ARNs as they are now, and their ids. */
import type { Name } from '../policy/principals.ts';
import type { Who } from '../policy/statement.ts';
import { type Entities, type Entity, findById, findNamed, type Identities } from './identities.ts';

export function findPerson({ users, roles }: Identities, wanted: Name): Who | undefined {
  const find = (entities: Entities<Entity>): Entity | undefined => {
    if (wanted.kind === 'id') return findById(entities, wanted.name);
    const found = findNamed(entities, wanted.name);
    return found?.path === wanted.path && found.name === wanted.name ? found : undefined;
  };
  const user = wanted.kind === 'role' ? undefined : find(users);
  const role = wanted.kind === 'user' ? undefined : find(roles);
  if (user !== undefined) return `user ${user.name}`;
  return role === undefined ? undefined : `role ${role.name}`;
}
