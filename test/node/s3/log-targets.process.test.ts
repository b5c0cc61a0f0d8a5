/** Which buckets a caller may choose as the target of access logs. The data plane evaluates the policies. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeStatements } from '../../../node/policy/statement.ts';
import { policyWith, statementsOf } from '../policy/policies.ts';
import { emptyBucket } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const BODY =
  '<BucketLoggingStatus><LoggingEnabled><TargetBucket>b</TargetBucket><TargetPrefix>of/bucket/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>';

const linesOf = (statement: Readonly<Record<string, unknown>>): string => encodeStatements(statementsOf(policyWith(statement)));

/** The reply's code to a user with these rights, where the target's policy says this. */
async function codeFor(own: string, ofTarget: string): Promise<unknown> {
  const logs = emptyBucket();
  const { send } = memoryRouter(
    new Map([
      ['bucket', emptyBucket()],
      ['b', logs],
    ]),
  );
  logs.settings.set('policy', { text: ofTarget, etag: '1' });
  const terms = { identity: own, principal: 'user alice', contextEntries: ['aws:principalarn', 'arn:aws:iam::123:user/alice'] };
  const reply = await send({ ...controlRequest('PUT', '/bucket?logging', { body: BODY }), principal: 'user alice', terms });
  return reply.body === '' ? 'OK' : documentOf(reply)['Code'];
}

test('a log goes where its maker may write, or where a policy lets logs be delivered', async () => {
  const write = { Action: 's3:PutObject', Resource: 'arn:aws:s3:::b/of/*' };
  const service = { ...write, Principal: { Service: 'logging.s3.amazonaws.com' } };
  const own = linesOf({ ...write, Principal: '*' }).replace(/^who.*\n/m, '');
  const from = (name: string): string => linesOf({ ...service, Condition: { ArnLike: { 'aws:SourceArn': `arn:aws:s3:::${name}` } } });
  assert.equal(await codeFor('', ''), 'AccessDenied');
  assert.equal(await codeFor(own, ''), 'OK');
  assert.equal(await codeFor(own.replace('b/of/', 'b/off/'), ''), 'AccessDenied');
  assert.equal(await codeFor(own.replace('b/of/*', 'b/of/bucket/'), ''), 'AccessDenied');
  assert.equal(await codeFor('', linesOf({ ...write, Principal: '*' })), 'OK');
  assert.equal(await codeFor('', linesOf(service)), 'OK');
  assert.equal(await codeFor('', from('buck*')), 'OK');
  assert.equal(await codeFor('', from('other')), 'AccessDenied');
  assert.equal(await codeFor(own, linesOf({ ...service, Effect: 'Deny', Principal: '*' })), 'AccessDenied');
});
