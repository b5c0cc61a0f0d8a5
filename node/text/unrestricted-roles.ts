/** How every status reports the roles whose trust policy has no condition that identifies the holder of an OpenID token. */

/** A status names no more than this. */
export const MAX_UNRESTRICTED_ROLES = 100;

export const UNRESTRICTED_REMEDY = 'Add a condition on a claim such as sub to each trust policy.';

/** One list from the reports of several nodes. */
export function mergeRoleNames(reports: readonly (readonly string[] | undefined)[]): string[] {
  return [...new Set(reports.flatMap((names) => names ?? []))].toSorted().slice(0, MAX_UNRESTRICTED_ROLES);
}

export function describeUnrestricted(names: readonly string[]): string {
  const more = names.length < MAX_UNRESTRICTED_ROLES ? '' : ', and perhaps more';
  return `These roles trust an OpenID provider without a condition that identifies the caller: ${names.join(', ')}${more}.`;
}

/** For a terminal; empty without such roles. */
export function unrestrictedLines(names: readonly string[] = []): string[] {
  return names.length === 0 ? [] : [`warning: ${describeUnrestricted(names)} ${UNRESTRICTED_REMEDY}`];
}
