/** Validates incoming policy documents and their sizes, which in IAM exclude white space. */
import type { PolicyText } from '../identity/identities.ts';
import { policyText } from '../identity/managed-policies.ts';
import { compactBytes } from '../policy/json.ts';
import { PolicyError } from '../policy/policy-error.ts';
import { requireAllNodesEvaluate } from '../policy/rolling-upgrade.ts';
import { readUserPolicy } from '../policy/user-policy.ts';
import { IamError } from './errors.ts';
import type { Operation } from './operation.ts';
import type { Form } from './parameters.ts';

export function readPolicy(document: string): PolicyText {
  return readDocument(() => policyText(document));
}

export function readDocument<Result>(read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (error instanceof PolicyError) throw new IamError('MalformedPolicyDocument', error.message, error.detail);
    throw error;
  }
}

/** Refuses the identity or session policy of a request if some nodes could not evaluate it yet. The operation reports any other problem. */
export async function refuseDuringUpgrade({ name }: Operation, form: Form, clusterVersion: () => Promise<number>): Promise<void> {
  const document = form.get('PolicyDocument') ?? form.get('Policy');
  if (document === undefined || name === 'UpdateAssumeRolePolicy') return;
  try {
    await requireAllNodesEvaluate(readUserPolicy(document), clusterVersion);
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    if (error.isMissing) throw new IamError('MalformedPolicyDocument', error.message, error.detail);
  }
}

/** The bytes of these documents together. */
export function lengthOf(documents: readonly string[]): number {
  return documents.reduce((sum, document) => sum + compactBytes(document), 0);
}
