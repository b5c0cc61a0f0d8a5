/** Names of users in the cluster. A name holds the namespace, so that no two resources share one. */
import { createHash } from 'node:crypto';

/** As many characters as IAM takes. */
const LONGEST = 64;
const HASH_LENGTH = 24;
/** What stays of a longer name. */
const KEPT_LENGTH = LONGEST - HASH_LENGTH - 1;

/** `NAMESPACE.NAME`. Namespaces have no dots. Of a long one the end is a hash, behind a `+`, which names of resources don't have. */
export function userNameOf({ namespace, name }: { readonly namespace: string; readonly name: string }): string {
  const full = `${namespace}.${name}`;
  if (full.length <= LONGEST) return full;
  const hash = createHash('sha256').update(full).digest('hex').slice(0, HASH_LENGTH);
  return `${full.slice(0, KEPT_LENGTH)}+${hash}`;
}

/** Whether a resource could have a user of this name. Behind a long namespace the dot is cut off. */
export function mayBeOfResource(userName: string): boolean {
  return /[.+]/.test(userName);
}

/** Whether a resource of this namespace could have a user of this name. */
export function isNameOfResource({ namespace, name }: { readonly namespace: string; readonly name: string }): boolean {
  const isShortened = name.length === LONGEST && name[KEPT_LENGTH] === '+';
  return /^[a-z0-9][-a-z0-9]*$/.test(namespace) && name.startsWith(`${namespace}.`.slice(0, isShortened ? KEPT_LENGTH : undefined));
}
