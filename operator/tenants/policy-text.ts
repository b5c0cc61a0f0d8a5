/** Normalizes a policy in a resource, which may be a JSON string or an object. */
import { isDeepStrictEqual } from 'node:util';
import { isObject, parseJson } from '../../node/text/json.ts';

/** The text of a policy; empty if there is none. */
export function policyText(policy: unknown): string {
  const text = typeof policy === 'string' ? policy.trim() : JSON.stringify(withPlainVersion(policy ?? {}));
  return text === '{}' || text === 'null' ? '' : text;
}

/** None if the text is not a policy in JSON. */
export function statementsOf(document: string): readonly Record<string, unknown>[] {
  const policy = parseJson(document);
  return [isObject(policy) ? policy['Statement'] : undefined].flat().filter(isObject);
}

/** The statements whose effect is not Allow, which includes a misspelled Deny. Undefined if the text has no statements to read. */
export function denyStatements(document: string): readonly Record<string, unknown>[] | undefined {
  const statements = statementsOf(document);
  return statements.length === 0 ? undefined : statements.filter((statement) => statement['Effect'] !== 'Allow');
}

/** The words of a policy or of a part of it, which need not be valid JSON. An ARN is one word. */
export function wordsOf(text: string): readonly string[] {
  return text.toLowerCase().match(/[\w.+=@:/*-]+/g) ?? [];
}

/** Also with a mistake that gets the policy rejected: without an ARN, or with the account of another cluster. */
export function namesUser(text: string, userName: string): boolean {
  return wordsOf(text).some((word) => word === userName || word.endsWith(`user/${userName}`));
}

export function liftsDenial(before: string, after: string): boolean {
  const kept = denyStatements(after) ?? [];
  return (denyStatements(before) ?? []).some((denial) => !kept.some((other) => isDeepStrictEqual(denial, other)));
}

/** Kustomize, and so Flux, takes the unquoted `Version: 2012-10-17` for a timestamp, and adds a time. */
function withPlainVersion(policy: unknown): unknown {
  if (!isObject(policy) || typeof policy['Version'] !== 'string') return policy;
  return { ...policy, Version: policy['Version'].replace(/T00:00:00Z$/, '') };
}
