/** Which policies make a bucket public, by the examples of S3's guide and at its limits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isPublic } from '../../../node/policy/public.ts';
import { ACCOUNT, policyWith, statementsOf } from './policies.ts';

for (const [expected, fields] of [
  [true, {}],
  [true, { Principal: { AWS: [ACCOUNT, '*'] } }],
  [false, { Principal: { AWS: ACCOUNT } }],
  [false, { Effect: 'Deny' }],
  [true, { Condition: { Bool: { 'aws:SecureTransport': 'true' } } }],
  [true, { Condition: { StringLike: { 'aws:referer': 'http://example.com/' } } }],
  [false, { Condition: { IpAddress: { 'aws:SourceIp': ['192.0.2.0/24', '10.0.0.0/8', '2001:db8::/32'] } } }],
  [true, { Condition: { IpAddress: { 'aws:SourceIp': ['192.0.2.0/24', '0.0.0.0/1'] } } }],
  [true, { Condition: { IpAddress: { 'aws:SourceIp': '2000::/31' } } }],
  [true, { Condition: { IpAddressIfExists: { 'aws:SourceIp': '192.0.2.1' } } }],
  [true, { Condition: { NotIpAddress: { 'aws:SourceIp': '192.0.2.1' } } }],
] as const) {
  test(`${expected ? 'public' : 'not public'}: ${JSON.stringify(fields)}`, () => {
    assert.equal(isPublic(statementsOf(policyWith(fields))), expected);
  });
}

const PERSON = `arn:aws:iam::${ACCOUNT}:user/Ann`;

for (const [expected, operator, key, ...values] of [
  [false, 'ArnEquals', 'aws:PrincipalArn', PERSON],
  [true, 'ArnLike', 'aws:PrincipalArn', PERSON, `${PERSON}*`],
  [true, 'ArnEqualsIfExists', 'aws:PrincipalArn', PERSON],
  [true, 'ForAllValues:StringEquals', 'aws:PrincipalArn', PERSON],
  [false, 'StringEquals', 'aws:PrincipalAccount', ACCOUNT],
  [true, 'StringNotEquals', 'aws:PrincipalAccount', ACCOUNT],
  [true, 'StringEquals', 'aws:PrincipalAccount', ACCOUNT, 'anonymous'],
  [true, 'StringEqualsIgnoreCase', 'aws:userid', 'Anonymous'],
  [false, 'ArnEquals', 'aws:SourceArn', 'arn:aws:s3:::other'],
  [true, 'StringEquals', 'aws:userid', '${aws:userid}'],
] as const) {
  test(`${expected ? 'public' : 'not public'}: everyone if ${operator} ${key} ${values.join(' ')}`, () => {
    const conditions = [
      { operator: 'Bool', key: 'aws:SecureTransport', values: ['true'] },
      { operator, key, values },
    ];
    assert.equal(isPublic(statementsOf(policyWith({})).map((statement) => ({ ...statement, conditions }))), expected);
  });
}

const numbered = (count: number, range: (index: number) => string): readonly string[] =>
  Array.from({ length: count }, (_, at) => range(at));

const from = (values: readonly string[]) => statementsOf(policyWith({ Condition: { IpAddress: { 'aws:SourceIp': values } } }));

for (const [expected, what, ranges] of [
  [true, 'all 256 ranges of /8', numbered(256, (index) => `${index}.0.0.0/8`)],
  [true, 'four ranges of /9', ['20.0.0.0/9', '20.128.0.0/9', '30.0.0.0/9', '40.0.0.0/9']],
  [true, 'two ranges of /32 in IPv6', ['2001:db8::/32', '2001:db9::/32']],
  [true, 'ranges that only begin at private addresses', ['192.168.0.0/8', '172.16.0.0/8']],
  [false, 'one range many times', numbered(9, (index) => `20.${index}.0.0/${8 + (index % 2)}`)],
  [false, 'all private networks', ['10.0.0.0/8', '127.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', 'fd00:1::/32', 'fd00:2::/32']],
  [false, '256 offices', numbered(256, (index) => `198.51.${index}.0/24`)],
] as const) {
  test(`${expected ? 'public' : 'not public'}, in one statement or in many: ${what}`, () => {
    assert.deepEqual([isPublic(from(ranges)), isPublic(ranges.flatMap((range) => from([range])))], [expected, expected]);
  });
}
