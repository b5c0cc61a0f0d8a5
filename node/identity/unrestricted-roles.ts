/** The stored roles that any token of an OpenID provider can assume, for the status. No new trust policy can be like that. Pure. */
import { unrestrictedProviders } from '../policy/federated-trust.ts';
import { PolicyError } from '../policy/policy-error.ts';
import { readTrustPolicy } from '../policy/trust-policy.ts';
import { mergeRoleNames } from '../text/unrestricted-roles.ts';
import { type Entities, type Identities, listEntities, type Role } from './identities.ts';

// Every status asks, and snapshots share what has not changed.
const namesByRoles = new WeakMap<Entities<Role>, readonly string[]>();
const verdicts = new WeakMap<Role, boolean>();

export function unrestrictedRoles(identities: Identities): readonly string[] {
  return namesByRoles.getOrInsertComputed(identities.roles, () => {
    const found = [...listEntities(identities, 'roles')].filter((role) => verdicts.getOrInsertComputed(role, isUnrestricted));
    return mergeRoleNames([found.map(({ name }) => name)]);
  });
}

function isUnrestricted({ trust }: Role): boolean {
  try {
    return readTrustPolicy(trust).some((statement) => unrestrictedProviders(statement).length > 0);
  } catch (error) {
    // Nobody can assume a role whose policy cannot be read.
    if (error instanceof PolicyError) return false;
    throw error;
  }
}
