/** The problems of identities. Pure. */
import type { Problem } from '../cluster-api/contract.ts';
import { count } from '../text/count.ts';
import { shellQuote } from '../text/escape.ts';
import { describeUnrestricted, mergeRoleNames, UNRESTRICTED_REMEDY } from '../text/unrestricted-roles.ts';
import { type Facts, problemOf } from './findings.ts';

export function accessProblems({ members }: Facts): Problem[] {
  const roles = mergeRoleNames(members.map(({ report }) => report?.unrestrictedRoles));
  return problemOf(
    roles,
    () => [],
    (first) => ({
      severity: 'warning',
      title: `Any token of an OpenID provider can assume ${roles.length === 1 ? `the role ${first}` : count(roles.length, 'role')}`,
      cause: describeUnrestricted(roles),
      nextStep: UNRESTRICTED_REMEDY,
      command: `aws iam get-role --role-name ${shellQuote(first)}`,
    }),
  );
}
