/** Which error responses a later pass retries, and which it takes for the rejection of a policy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import { BUCKETS_POLICY, NAMESPACE_TAG } from '../../../node/names/namespace-protocol.ts';
import { buildXml } from '../../../node/xml/writer.ts';
import { converge, Observations } from '../../../operator/tenants/access/converge.ts';
import { explainFailure } from '../../../operator/tenants/report-outcome.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { accessPolicy } from '../../../operator/tenants/user/access-policy.ts';
import { arnOf, wantedUser } from './access-model.ts';

const BEFORE = [{ name: 'a', access: 'ReadOnly' }] as const;
const AFTER = [...BEFORE, { name: 'b', access: 'ReadOnly' }] as const;
const want = async () => ({ home: 'home', buckets: [], users: [wantedUser('home.job', { buckets: AFTER })] });

/** A user's policy after two passes, if its first write fails. */
async function policyAfter(error: AwsError): Promise<string> {
  let policy = accessPolicy(BEFORE);
  const errors = [error];
  const describeUser = () => ({
    UserName: 'home.job',
    Arn: arnOf('home.job'),
    Tags: { member: { Key: NAMESPACE_TAG, Value: 'home' } },
    UserPolicyList: { member: { PolicyName: BUCKETS_POLICY, PolicyDocument: encodeURIComponent(policy) } },
  });
  const iam: StorageClient['iam'] = async (action, { PolicyDocument = '' } = {}) => {
    if (action.startsWith('Get')) return buildXml('Result', { member: describeUser() });
    const failure = errors.pop();
    if (failure !== undefined) throw failure;
    policy = PolicyDocument;
    return '';
  };
  const storage = { iam } as StorageClient;
  const shared = { storage, accessKey: '', seen: new Observations(), nowMs: () => 0, want, clientOf: () => storage };
  await converge({ ...shared, failures: new Map(), done: [] });
  await converge({ ...shared, failures: new Map(), done: [] });
  return policy;
}

/** A response without an error document has its status as its code. */
const TRANSIENT = [
  [408, '408'],
  [400, 'RequestTimeout'],
  [429, '429'],
  [503, 'SlowDown'],
] as const;

for (const [status, code] of TRANSIENT) {
  const error = new AwsError({ status, code, message: code });

  test(`the next pass repeats a write that got ${status} with the code ${code}`, async () => {
    assert.equal(await policyAfter(error), accessPolicy(AFTER));
  });

  test(`${status} with the code ${code} does not stall a resource`, () => {
    const { ready, isStalled } = explainFailure(error);
    assert.deepEqual([ready.reason, isStalled], ['StorageUnavailable', undefined]);
  });
}

test('a policy that nodes have rejected is not sent again', async () => {
  const error = new AwsError({ status: 409, code: 'LimitExceeded', message: 'too large' });
  assert.equal(await policyAfter(error), accessPolicy(BEFORE));
});
