/** The nulls that the operator refuses: those that are stored, and those that only kubectl's annotation still has. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { specAsWritten } from '../../../operator/api/applied-nulls.ts';
import { BucketSchema } from '../../../operator/api/bucket.ts';
import { SpecSchema } from '../../../operator/api/cluster.ts';
import { splitUnknown } from '../../../operator/api/unknown-fields.ts';
import { appliedWithKubectl } from '../sample-cluster.ts';

const BUCKET = BucketSchema.properties.spec;

function refusedPaths(schema: object, resource: Parameters<typeof specAsWritten>[1]): readonly string[] {
  const { unknown } = splitUnknown(schema, specAsWritten(schema, resource), 'spec');
  return unknown.map(({ path }) => path);
}

const policyWith = (Effect: string, Condition: unknown): object => ({ policy: { Statement: [{ Effect, Action: 's3:*', Condition }] } });

for (const effect of ['Allow', 'allow', 'ALLOW'])
  test(`a statement with the effect ${effect} gets back the nulls of its condition`, () => {
    for (const condition of [null, { IpAddress: null }, { IpAddress: { 'aws:SourceIp': null } }]) {
      const written = specAsWritten(BUCKET, appliedWithKubectl(policyWith(effect, condition)));
      assert.deepEqual(written, policyWith(effect, condition));
    }
  });

test('a Deny stays without the null of its condition', () => {
  const applied = appliedWithKubectl(policyWith('Deny', null));
  assert.deepEqual(specAsWritten(BUCKET, applied), applied.spec);
});

const link = { name: 'origin', bucket: 'corp', mode: 'ReadOnly' };
const allowing = (rule: object): object => ({ remotes: [{ name: 'origin', allow: [{ namespace: 'vision', bucket: 'corp', ...rule }] }] });
const selecting = (selector: object): object => ({ allowedNamespaces: { from: 'Selector', selector } });

const RESTRICTIONS: readonly (readonly [path: string, schema: object, spec: object])[] = [
  ['spec.allowedNamespaces.complianceLock', SpecSchema, { allowedNamespaces: { from: 'All', complianceLock: null } }],
  ['spec.allowedNamespaces.selector.matchExpressions', SpecSchema, selecting({ matchExpressions: null })],
  ['spec.remotes[0].allow[0].prefix', SpecSchema, allowing({ prefix: null })],
  ['spec.remotes[0].allow[0].modes', SpecSchema, allowing({ modes: null })],
  ['spec.remote.prefix', BUCKET, { remote: { ...link, prefix: null } }],
  ['spec.remote.remoteExpirations[0].prefix', BUCKET, { remote: { ...link, remoteExpirations: [{ days: 7, prefix: null }] } }],
];

for (const [path, schema, spec] of RESTRICTIONS)
  test(`a null in ${path} is refused, also if kubectl has removed it`, () => {
    const applied = appliedWithKubectl(spec);
    assert.deepEqual(refusedPaths(schema, { spec }), [path]);
    assert.deepEqual(refusedPaths(schema, applied), [path]);
    assert.deepEqual(refusedPaths(schema, { spec: applied.spec }), [], 'without the annotation, the field is merely omitted');
  });

test('a null in place of a whole link or of all rules of a remote counts as omitted, as that grants nothing', () => {
  assert.deepEqual(specAsWritten(BUCKET, appliedWithKubectl({ remote: null })), {});
  const remotes = [{ name: 'origin', allow: null }];
  assert.deepEqual(specAsWritten(SpecSchema, appliedWithKubectl({ remotes })), { remotes: [{ name: 'origin' }] });
});

test('a value that another tool has set since outdates the null in the annotation', () => {
  const { metadata } = appliedWithKubectl({ allowedNamespaces: { from: 'All', complianceLock: null } });
  const spec = { allowedNamespaces: { from: 'All', complianceLock: 'Allow' } };
  assert.deepEqual(specAsWritten(SpecSchema, { spec, metadata }), spec);
});
