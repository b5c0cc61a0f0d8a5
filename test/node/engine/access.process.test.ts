/** The control plane evaluates policies with the data plane's evaluator. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluate } from '../../../node/engine/access.ts';
import type { AccessTerms } from '../../../node/engine/addon.ts';

const ALLOW = 'allow\naction s3:*\nresource *\n';
const DENY = 'deny\naction s3:deleteobject\nresource arn:aws:s3:::b/kept/*\nif IpAddress aws:SourceIp\nis 10.0.0.0/8\n';

function reasons(terms: Partial<AccessTerms>, ...keys: readonly string[]): readonly string[] {
  const permissions = keys.map((key) => ({ action: 's3:DeleteObject', resource: `arn:aws:s3:::b/${key}` }));
  return evaluate({ principal: 'user a', contextEntries: ['aws:sourceip', '10.1.2.3'], ...terms }, permissions).map(({ reason }) => reason);
}

test('each permission gets its own decision, which names the policy that denies it', () => {
  const ofBucket = 'with an explicit deny in a resource-based policy';
  assert.deepEqual(reasons({ identity: ALLOW, resource: { policy: DENY } }, 'kept/1', 'other', 'kept/größe'), [ofBucket, '', ofBucket]);
  assert.deepEqual(reasons({ identity: ALLOW + DENY }, 'kept/1'), ['with an explicit deny in an identity-based policy']);
  assert.deepEqual(reasons({ identity: ALLOW, session: DENY }, 'kept/1', 'other'), [
    'with an explicit deny in a session policy',
    'because no session policy allows the s3:DeleteObject action',
  ]);
  assert.deepEqual(reasons({}, 'other'), ['because no identity-based policy allows the s3:DeleteObject action']);
  assert.deepEqual(reasons({ principal: 'root' }, 'other'), ['']);
});

const isAllowed = (resource: AccessTerms['resource']): boolean => reasons({ principal: 'anonymous', resource }, 'k')[0] === '';

test('the public access block applies as in the data plane', () => {
  assert.ok(isAllowed({ policy: `public\n${ALLOW}` }) && isAllowed({ acl: ALLOW }));
  assert.ok(!isAllowed({ policy: `public\n${ALLOW}`, publicAccess: 'restrict\n' }));
  assert.ok(!isAllowed({ acl: ALLOW, publicAccess: 'ignore-acls\n' }));
});

test('a record that was appended to a policy is refused', () => {
  assert.throws(() => reasons({ identity: `${DENY}tag team\nis b\n` }, 'k'), /line 6 of a stored policy/);
});
