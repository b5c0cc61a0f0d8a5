/** Normalizes a policy in a resource, which may be a JSON string or an object. */

/** The text of a policy; empty if there is none. */
export function policyText(policy: unknown): string {
  const text = typeof policy === 'string' ? policy.trim() : JSON.stringify(policy ?? {});
  return text === '{}' || text === 'null' ? '' : text;
}
