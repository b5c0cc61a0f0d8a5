/** A Secret that the resource references and that does not exist. Another controller may be about to create it, so it is waited for. */

import { OBJECT_NAME } from '../api/admission-rules.ts';
import type { Reason } from '../api/reasons.ts';
import { type Finding, no } from './conditions.ts';

/** A name that Kubernetes does not allow is a mistake, and nothing to wait for. */
export function missingSecret(reason: Reason, { name, message }: { readonly name: string; readonly message: string }): Finding {
  if (new RegExp(OBJECT_NAME).test(name)) return { ...no(reason, message), isLate: true };
  return no(reason, `${message}; no Secret can have the name "${name}": expected lowercase letters, digits, "-" and "."`);
}

/** The first finding that needs an administrator, or else the first late Secret, which must not hide it. */
export function gravest(findings: readonly (Finding | undefined)[]): Finding | undefined {
  const problems = findings.filter((finding) => finding?.status === false);
  return problems.find((finding) => finding?.isLate !== true) ?? problems[0];
}

/** Several problems in one condition. */
export function together(findings: readonly Finding[]): Finding | undefined {
  const first = gravest(findings);
  return first && { ...first, message: findings.map(({ message }) => message).join('; ') };
}
