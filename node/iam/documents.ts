/** Validates incoming policy documents and their sizes, which in IAM exclude white space. */
import type { PolicyText } from '../identity/identities.ts';
import { policyText } from '../identity/managed-policies.ts';
import { compactBytes } from '../policy/json.ts';
import { PolicyError } from '../policy/policy-error.ts';
import { IamError } from './errors.ts';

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

/** The bytes of these documents together. */
export function lengthOf(documents: readonly string[]): number {
  return documents.reduce((sum, document) => sum + compactBytes(document), 0);
}
