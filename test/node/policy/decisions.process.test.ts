/**
 * Policy documents as users write them, evaluated by the data plane. What is expected follows AWS's "Policy evaluation logic"
 * for one account: an explicit deny ends it; a user needs an allow in an identity-based policy, or in a bucket policy for them or everyone;
 * an allow for the account does not extend to its users.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isAllowed } from '../../../node/engine/access.ts';
import { encodeStatements } from '../../../node/policy/statement.ts';
import { readUserPolicy } from '../../../node/policy/user-policy.ts';
import { ACCOUNT, policyWith, statementsOf } from './policies.ts';

type Fields = Readonly<Record<string, unknown>>;
/** What one policy says of the request: nothing, if its statement is about something else. */
type Word = 'silent' | 'allow' | 'deny';

const PEOPLE = { everyone: '*', Ann: { AWS: `arn:aws:iam::${ACCOUNT}:user/Ann` }, account: { AWS: ACCOUNT } } as const;
const CALLERS = { root: 'root', Ann: 'user Ann', role: 'role Trainer', stranger: 'anonymous' } as const;

/** Statements about the request GET b/team/x from 10.1.2.3, and about others. */
const FITTING: readonly (readonly [fits: boolean, fields: Fields])[] = [
  [true, { Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/team/*' }],
  [true, { Action: 's3:Get*', Resource: 'arn:aws:s3:::b/t?am/x', Condition: { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } } }],
  [true, { Action: undefined, NotAction: 's3:PutObject', Resource: 'arn:aws:s3:::b/*' }],
  [false, { Action: 's3:PutObject', Resource: 'arn:aws:s3:::b/*' }],
  [false, { Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/other/*' }],
  [false, { Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/*', Condition: { NotIpAddress: { 'aws:SourceIp': '10.0.0.0/8' } } }],
];

const EFFECTS = { Allow: 'allow', Deny: 'deny' } as const;

/** Whether a bucket's statement is about a caller. The account stands for all its users only where something is denied. */
function isAbout(named: keyof typeof PEOPLE, caller: keyof typeof CALLERS, effect: keyof typeof EFFECTS): boolean {
  if (named === 'everyone') return true;
  if (named === 'Ann') return caller === 'Ann';
  return caller === 'root' || (effect === 'Deny' && caller !== 'stranger');
}

test('what policies of a user and of a bucket say together is what AWS says', () => {
  const own: (readonly [Word, string])[] = [['silent', '']];
  for (const effect of ['Allow', 'Deny'] as const) {
    for (const [fits, fields] of FITTING) {
      const lines = encodeStatements(readUserPolicy(policyWith({ Principal: undefined, Effect: effect, ...fields })));
      own.push([fits ? EFFECTS[effect] : 'silent', lines]);
    }
  }
  let cases = 0;
  for (const [caller, principal] of Object.entries(CALLERS) as [keyof typeof CALLERS, string][]) {
    const hasPolicies = caller === 'Ann' || caller === 'role';
    for (const named of Object.keys(PEOPLE) as (keyof typeof PEOPLE)[]) {
      for (const effect of ['Allow', 'Deny'] as const) {
        for (const [fits, fields] of FITTING) {
          const document = policyWith({ Principal: PEOPLE[named], Effect: effect, ...fields });
          const ofBucket: Word = fits && isAbout(named, caller, effect) ? EFFECTS[effect] : 'silent';
          for (const [ofUser, lines] of hasPolicies ? own : own.slice(0, 1)) {
            const words = [ofBucket, ofUser];
            const expected = !words.includes('deny') && (caller === 'root' || words.includes('allow'));
            const resource = { policy: encodeStatements(statementsOf(document)) };
            const terms = { resource, identity: lines, principal, contextEntries: ['aws:sourceip', '10.1.2.3'] };
            const found = isAllowed(terms, { action: 's3:GetObject', resource: 'arn:aws:s3:::b/team/x' });
            assert.equal(found, expected, `${principal}\n${document}\n${lines}`);
            cases += 1;
          }
        }
      }
    }
  }
  assert.equal(cases, 1008);
});
