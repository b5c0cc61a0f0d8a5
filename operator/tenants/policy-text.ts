/** Normalizes a policy in a resource, which may be a JSON string or an object. */
import { isObject } from '../../node/text/json.ts';

/** The text of a policy; empty if there is none. */
export function policyText(policy: unknown): string {
  // Kustomize, and so Flux, takes the unquoted `Version: 2012-10-17` for a timestamp, and adds a time.
  const version = isObject(policy) ? policy['Version'] : undefined;
  const plain = typeof version === 'string' ? { ...(policy as object), Version: version.replace(/T00:00:00Z$/, '') } : policy;
  const text = typeof plain === 'string' ? plain.trim() : JSON.stringify(plain ?? {});
  return text === '{}' || text === 'null' ? '' : text;
}
