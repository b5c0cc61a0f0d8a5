/** Policies by hand, for tests: a document for the bucket `b` with one statement, and who there is. */
import { accountIdOf } from '../../../node/policy/account-id.ts';
import { readBucketPolicy } from '../../../node/policy/bucket-policy.ts';
import { PolicyError } from '../../../node/policy/policy-error.ts';
import type { People } from '../../../node/policy/principals.ts';
import { encodeStatements, type Statement } from '../../../node/policy/statement.ts';

const OWNER = 'owner-id';
export const ACCOUNT = accountIdOf(OWNER);

/** The owner with a key of theirs, the user Ann and the role Trainer. */
const people: People = {
  ownerId: OWNER,
  account: ACCOUNT,
  find: ({ kind, name }) => {
    if (kind === 'id' || kind === 'session') return name === 'AKIAOWNER' ? 'root' : undefined;
    return (kind === 'user' ? 'Ann' : 'Trainer') === name ? `${kind} ${name}` : undefined;
  },
};

/** Everyone may read objects. Fields replace those that are there; undefined removes one. */
export function policyWith(fields: Readonly<Record<string, unknown>>, version = '2012-10-17'): string {
  const statement = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/*', ...fields };
  return JSON.stringify({ Version: version, Statement: [statement] });
}

export function statementsOf(document: string): readonly Statement[] {
  return readBucketPolicy(document, { bucket: 'b', people });
}

/** The lines of a document that is accepted, or the error's message and what it says beside it. */
export function outcomeOf(document: string, read: (document: string) => readonly Statement[] = statementsOf): string {
  try {
    return encodeStatements(read(document));
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    return `${error.isMissing ? 'missing: ' : ''}${error.message} | ${error.detail}`;
  }
}
