/** What is wrong with a request is said in IAM's words, before anything is changed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoryIam } from './iam-fixture.ts';

const constraint = (field: string, rest: string): string =>
  `400 ValidationError: 1 validation error detected: Value at '${field}' failed to satisfy constraint: Member must ${rest}`;

for (const [action, words, expected] of [
  ['CreateUser', {}, constraint('userName', 'not be null')],
  ['CreateUser', { UserName: 'a'.repeat(65) }, constraint('userName', 'have length less than or equal to 64')],
  ['CreateUser', { UserName: 'a b' }, /^400 ValidationError: The specified value for userName is invalid\. .* \+=,\.@_-$/],
  ['CreateUser', { UserName: 'a', Path: 'x' }, /The specified value for path is invalid/],
  [
    'CreateUser',
    { UserName: 'a', PermissionsBoundary: 'arn' },
    /^400 InvalidInput: CreateUser with the parameter PermissionsBoundary is not implemented here/,
  ],
  ['DeleteUser', {}, '400 MissingParameter: The request must contain the parameter UserName.'],
  ['ListUsers', { MaxItems: '0' }, constraint('maxItems', 'have value greater than or equal to 1')],
  ['ListUsers', { MaxItems: 'x' }, '400 MalformedInput: '],
  [
    'CreateAccessKey',
    {},
    "400 ValidationError: Must specify userName when calling with non-User credentials. The root user's access keys are not managed by IAM: they are in the cluster's configuration (on Kubernetes, in its credentials Secret).",
  ],
  ['UpdateAccessKey', { UserName: 'a', AccessKeyId: 'A'.repeat(20), Status: 'On' }, /Value 'On' at 'status' .*\[Active, Inactive\]$/],
  ['AttachUserPolicy', { UserName: 'a', PolicyArn: 'x'.repeat(20) }, '400 ValidationError: ARN xxxxxxxxxxxxxxxxxxxx is not valid.'],
  ['Nonsense', {}, '400 InvalidAction: Could not find operation Nonsense for version 2010-05-08'],
] as const) {
  test(`${action} ${JSON.stringify(words).slice(0, 80)}`, async () => {
    const iam = memoryIam();
    const found = (await iam.refusal(action, words)).replaceAll('&apos;', "'");
    if (typeof expected === 'string') assert.equal(found, expected);
    else assert.match(found, expected);
    assert.equal(iam.buckets.size, 0);
  });
}
