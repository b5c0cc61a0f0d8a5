/** The policy editor warns of what IAM accepts although it can never match. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { warningsOf } from '../../../node/console/app/policy/warnings.ts';
import { apis } from '../../../node/iam/operations.ts';
import { IDENTITY_ACTION_NAMES } from '../../../node/policy/identity-actions.ts';

const S3 = 'arn:aws:s3:::';
const ACCOUNT = '111122223333';
const IAM = `arn:aws:iam::${ACCOUNT}:`;
const warn = (statement: object, Version = '2012-10-17'): string =>
  warningsOf(JSON.stringify({ Version, Statement: { Effect: 'Deny', Resource: '*', ...statement } }), ACCOUNT).join('\n');
const reading = (Resource: string) => ({ Action: 's3:GetObject', Resource });
const listing = (Condition: object) => ({ Action: 's3:ListBucket', Condition });

test('the names of the actions of IAM and STS are those of their operations', () => {
  const [iam = [], sts = []] = apis.map(({ operations }) => operations.map(({ name }) => name));
  const names = [...[...iam, 'SimulatePrincipalPolicy'].map((name) => `iam:${name}`), ...sts.map((name) => `sts:${name}`)];
  assert.deepEqual(IDENTITY_ACTION_NAMES.toSorted(), names.toSorted());
});

test('a slip gets a warning that quotes it', () => {
  for (const [statement, expected] of [
    [{ Action: 's3:DeleteObjects' }, /^Statement 1: "s3:DeleteObjects" is not an action .* Use s3:DeleteObject\.$/],
    [{ Action: ['s3:*', 's3:GetObjekt'] }, /"s3:GetObjekt" is not an action/],
    [{ NotAction: 's3:Gte*' }, /"s3:Gte\*" is not an action/],
    [{ Action: 'iam:CreateAccessKeys' }, /"iam:CreateAccessKeys" is not/],
    [{ Action: 'sts:AsumeRole' }, /"sts:AsumeRole" is not/],
    [{ Action: 's2:GetObject' }, /"s2:GetObject" is not/],
    [{ Action: 's3:GetObject ' }, /"s3:GetObject " is not/],
    [reading(`${S3}data`), /"s3:GetObject" applies to objects/],
    [{ Action: 's3:ListBucket', Resource: `${S3}data/*` }, /"s3:ListBucket" applies to buckets/],
    [reading(`${S3}data/team/`), /nothing inside the folder/],
    [reading(`${S3}data//team/*`), /doubled slash/],
    [reading(`${S3}Data/*`), /names no bucket/],
    [reading(`${S3}s3://data/*`), /names no bucket/],
    [reading(`${S3}data/* `), /ends with a space/],
    [reading('arn:aws:s3:us-east-1::data/*'), /region or an account/],
    [listing({ StringEquals: { 's3:prefix': 'team/*' } }), /"team\/\*" is compared literally/],
    [listing({ StringNotEquals: { 's3:prefix': 'secret/*' } }), /compared literally .* use StringNotLike/],
    [{ Action: '*', Resource: 'arn:aws:S3:::data/*' }, /names no service/],
    [{ Action: 'iam:*', Resource: 'arn:aws:iam::123456789012:user/*' }, /not in this account/],
    [{ Action: 'iam:*', Resource: 'arn:aws:iam:::user/*' }, /not in this account/],
    [{ Action: 'iam:*', Resource: `${IAM}users/*` }, /names nothing in IAM/],
    [{ Action: ['s3:ListBucket', 's3:ListAllMyBuckets'], Resource: `${S3}data` }, /"s3:ListAllMyBuckets" applies to the whole cluster/],
    [{ Action: 'openlake:GetClusterStatus', Resource: `${S3}*` }, /applies to the whole cluster/],
    [listing({ StringLike: { 's3:prefix': '/team/*' } }), /first slash/],
    [{ Action: 's3:GetObject', Condition: { StringLike: { 's3:prefix': 'team/*' } } }, /has no condition key s3:prefix/],
  ] as const) {
    assert.match(warn(statement), expected);
  }
  assert.match(warn(reading(`${S3}data/\${aws:username}/*`), '2008-10-17'), /variables need the Version/);
});

test('a sound statement gets none', () => {
  for (const statement of [
    { Action: ['*', 's3:*', 'S3:getobject', 's3:List*', 'iam:*AccessKey*', 'kms:Decrypt', 'openlake:GetClusterStatus'] },
    { Action: ['s3:GetObject', 's3:ListBucket'], Resource: [`${S3}data`, `${S3}data/*`] },
    { Action: ['s3:GetObject', 's3:ListBucket', 's3:ListAllMyBuckets'], Resource: `${S3}*` },
    { Action: 's3:*', Resource: `${S3}data` },
    { Action: 'iam:*', Resource: [`${IAM}*`, `${IAM}user/\${aws:username}`, 'arn:aws:iam::*:role/a/b', 'arn:aws:iam::aws:policy/*'] },
    { Action: '*', Resource: ['arn:aws:*:*:*:*', 'arn:aws:kms:*:*:key/a', `arn:aws:iam::\${aws:PrincipalAccount}:user/*`] },
    { Action: 's3:GetObject', Resource: undefined, NotResource: `${S3}data` },
    { Action: 'sts:AssumeRole', Resource: undefined, Principal: { AWS: '*' } },
    ...['team-*/*', '*-logs/*', `\${aws:PrincipalTag/team}/*`, `data/t\${*}/*`, 'BUCKET/*'].map((name) => reading(S3 + name)),
    listing({ StringEquals: { 's3:prefix': ['', 'home/', `\${*}`], 's3:delimiter': '/' } }),
    { Action: 's3:*', Condition: { StringLike: { 's3:prefix': 'team/*' }, Bool: { 'aws:SecureTransport': false } } },
  ]) {
    assert.equal(warn(statement), '');
  }
});
