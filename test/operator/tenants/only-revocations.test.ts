/** Changes of a bucket's policy while the RoleBinding of its namespace is outdated. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AccessModel, arnOf, policyOf, wantedBucket, wantedUser } from './access-model.ts';

const USERS = ['home.a', 'home.b'];
const REQUESTS = USERS.flatMap((user) =>
  ['s3:GetObject', 's3:PutObject'].flatMap((action) => ['k', 'public/k'].map((key) => ({ user, action, key, bucket: 'data' }))),
);
const statement = (users: readonly string[] | '*', Action: string, more: object = {}): object => ({
  Sid: 'Same',
  Effect: 'Allow',
  Principal: users === '*' ? users : { AWS: users.map(arnOf) },
  Action,
  Resource: 'arn:aws:s3:::data/*',
  ...more,
});
const POLICIES = [
  '',
  policyOf(statement(USERS, 's3:*')),
  policyOf(statement(['home.a'], 's3:*')),
  policyOf(statement(['home.b'], 's3:GetObject')),
  policyOf(statement('*', 's3:GetObject')),
  policyOf(statement(USERS, 's3:*', { Resource: 'arn:aws:s3:::data/public/*' })),
  policyOf(statement(USERS, 's3:*', { Sid: 'Other' }), statement(['home.a'], 's3:PutObject', { Effect: 'Deny' })),
];

function apply(model: AccessModel, policy: string, onlyRevokes: boolean): readonly boolean[] {
  model.run({ home: 'home', buckets: [{ ...wantedBucket('data', policy), onlyRevokes }], users: USERS.map((name) => wantedUser(name)) });
  return REQUESTS.map(model.judge());
}

test('a request is allowed exactly if both the previous policy and the new one allow it', () => {
  for (const before of POLICIES)
    for (const after of POLICIES) {
      const model = new AccessModel();
      model.addBucket('data');
      const [was, meanwhile, wanted] = [apply(model, before, false), apply(model, after, true), apply(model, after, false)];
      const both = was.map((isAllowed, index) => isAllowed && wanted[index]);
      assert.deepEqual(meanwhile, both, `${before} to ${after}`);
    }
});
