/** Normalizes a policy in a resource, which may be a JSON string or an object. */
import { isObject } from '../../node/text/json.ts';

/** The text of a policy; empty if there is none. */
export function policyText(policy: unknown): string {
  const text = typeof policy === 'string' ? policy.trim() : JSON.stringify(withPlainVersion(policy ?? {}));
  return text === '{}' || text === 'null' ? '' : text;
}

/** Kustomize, and so Flux, takes the unquoted `Version: 2012-10-17` for a timestamp, and adds a time. */
function withPlainVersion(policy: unknown): unknown {
  if (!isObject(policy) || typeof policy['Version'] !== 'string') return policy;
  return { ...policy, Version: policy['Version'].replace(/T00:00:00Z$/, '') };
}
