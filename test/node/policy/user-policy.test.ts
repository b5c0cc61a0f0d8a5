/** Policies of users and roles: about any bucket and service, and refused in the words of IAM. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readUserPolicy } from '../../../node/policy/user-policy.ts';
import { outcomeOf, policyWith } from './policies.ts';

/** May read objects; fields replace those that are there. */
const userPolicy = (fields: object): string => policyWith({ Principal: undefined, Resource: '*', ...fields });

for (const [fields, lines] of [
  [{}, 'allow\naction s3:getobject\nresource *\n'],
  [
    { Effect: 'Deny', Action: undefined, NotAction: ['iam:*', 'sts:GetCallerIdentity'], Resource: ['arn:aws:s3:::a/*', 'arn:aws:s3:::b'] },
    'deny\naction-not iam:*\naction-not sts:getcalleridentity\nresource arn:aws:s3:::a/*\nresource arn:aws:s3:::b\n',
  ],
  [
    { Action: '*', Resource: undefined, NotResource: 'arn:aws:iam::*:user/A:b', Condition: { Null: { 'aws:SourceIp': 'false' } } },
    'allow\naction *\nresource-not arn:aws:iam::*:user/A:b\nif Null aws:SourceIp\nis false\n',
  ],
] as const) {
  test(`accepted: ${JSON.stringify(fields)}`, () => {
    assert.equal(outcomeOf(userPolicy(fields), readUserPolicy), lines);
  });
}

const statement = JSON.parse(userPolicy({ Sid: 'a' })).Statement[0];
const syntax = 'Syntax errors in policy.';

for (const [document, message, detail] of [
  ['{not valid', syntax, /invalid Json/],
  ['{}', syntax, /Missing required field Statement/],
  [userPolicy({}).replace('2012', '2020'), syntax, /valid version/],
  [userPolicy({ Effect: 'Maybe' }), syntax, /expected Allow or Deny/],
  [userPolicy({ NotAction: 's3:*' }), syntax, /Action and NotAction/],
  [userPolicy({ Action: 5 }), syntax, /Statement 1 has 5/],
  [userPolicy({ Condition: { Odd: { 'aws:referer': 'a' } } }), syntax, /Condition type : Odd/],
  [userPolicy({ Principal: '*' }), 'Policy document should not specify a principal.', /Statement 1/],
  [userPolicy({ Action: [] }), 'Policy statement must contain actions.', /no Action/],
  [userPolicy({ Action: '' }), 'Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.', /""/],
  [userPolicy({ Action: 'iam :Get' }), 'Vendor iam  is not valid', /"iam :Get"/],
  [userPolicy({ Resource: undefined }), 'Policy statement must contain resources.', /no Resource/],
  [userPolicy({ Resource: 'b' }), 'Resource b must be in ARN format or "*".', /"b"/],
  [userPolicy({ Resource: 's3::b/*' }), 'Partition "" is not valid for resource "arn::b/*:*:*:*".', /"s3::b/],
  [userPolicy({ Resource: 'arn:awss3::b/*' }), 'The policy failed legacy parsing', /awss3/],
  [userPolicy({ Resource: 'arn:aws2:s3:::b/*' }), 'Partition "aws2" is not valid for resource "arn:aws2:s3:::b/*".', /aws2/],
  [JSON.stringify({ Statement: [statement, statement] }), 'Statement IDs (SID) in a single policy must be unique.', /"a" appears twice/],
  [
    userPolicy({ Condition: { Null: { 'kms:ViaService': 'true' } } }),
    'missing: The condition key kms:ViaService is not implemented here.',
    /1/,
  ],
  ...['iam:GetUser', '*', 'sts:*'].map(
    (Action) =>
      [
        userPolicy({ Action, Condition: { Null: { 'aws:CalledVia': 'true' } } }),
        'missing: The condition key aws:CalledVia is not implemented here.',
        /Statement 1/,
      ] as const,
  ),
  [
    userPolicy({ Action: 's3:Put*', Condition: { Null: { 's3:isReplicationPauseRequest': 'true' } } }),
    'missing: The condition key s3:isReplicationPauseRequest is not implemented here.',
    /putreplicationconfiguration/,
  ],
] as const) {
  test(`refused as "${message}": ${document}`, () => {
    const [found = '', more = ''] = outcomeOf(document, readUserPolicy).split(' | ');
    assert.equal(found, message);
    assert.match(more, detail);
  });
}
