/** IAM user names. A name includes the namespace, so that no two resources share one. */
import { createHash } from 'node:crypto';

/** The maximum length of an IAM user name. */
const LONGEST = 64;
const HASH_LENGTH = 24;
/** The length of the prefix that is kept when a name is truncated. */
const KEPT_LENGTH = LONGEST - HASH_LENGTH - 1;

/** `NAMESPACE.NAME`; namespaces contain no dots. A long name is truncated and ends in `+` and a hash; resource names contain no `+`. */
export function userNameOf({ namespace, name }: { readonly namespace: string; readonly name: string }): string {
  const full = `${namespace}.${name}`;
  if (full.length <= LONGEST) return full;
  const hash = createHash('sha256').update(full).digest('hex').slice(0, HASH_LENGTH);
  return `${full.slice(0, KEPT_LENGTH)}+${hash}`;
}

/** Whether this name could belong to a resource's user. With a long namespace, truncation removes the dot. */
export function mayBeOfResource(userName: string): boolean {
  return /^[a-z0-9][-a-z0-9]*\.[a-z0-9][-a-z0-9.]*$/.test(userName) || (userName.length === LONGEST && userName[KEPT_LENGTH] === '+');
}

/** Whether a resource of this namespace could have a user of this name. */
export function isNameOfResource({ namespace, name }: { readonly namespace: string; readonly name: string }): boolean {
  const isShortened = name.length === LONGEST && name[KEPT_LENGTH] === '+';
  return /^[a-z0-9][-a-z0-9]*$/.test(namespace) && name.startsWith(`${namespace}.`.slice(0, isShortened ? KEPT_LENGTH : undefined));
}
