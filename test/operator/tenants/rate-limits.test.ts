/** Entries of `spec.rateLimits` that are invalid. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import type { OpenLakeCluster } from '../../../operator/api/cluster.ts';
import { listedLimits } from '../../../operator/tenants/limits/listed.ts';
import { applyListedPrincipals } from '../../../operator/tenants/limits/principals.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';

function refusingNode(): StorageClient & { readonly writes: string[] } {
  const writes: string[] = [];
  const refuse = (what: string, status: number, code: string): never => {
    writes.push(what);
    throw new AwsError({ status, code, message: code });
  };
  return {
    writes,
    s3: async ({ method }) => refuse(method, 403, 'AccessDenied'),
    iam: async (action) => refuse(action, 403, 'AccessDenied'),
  };
}

const storedUser = (rateLimits = {}) => ({
  users: new Map([['team.job', { arn: '', namespace: 'team', policies: new Map(), keys: [], rateLimits }]]),
});

test('an invalid entry is reported, and lifts no limit', async () => {
  for (const [rates, problem] of [
    [{}, /spec\.rateLimits\[0\] has no rate/],
    [{ bytesPerSecond: '1Ki' }, /spec\.rateLimits\[0\]\.bytesPerSecond .*1Ki.*64KiB/],
  ] as const) {
    const [storage, messages] = [refusingNode(), [] as string[]];
    const listed = listedLimits({ spec: { rateLimits: [{ kind: 'User', name: 'team.job', ...rates }] } } as OpenLakeCluster);
    const stored = storedUser({ OpenLakeCluster: { requestsPerSecond: 5 } });
    await applyListedPrincipals({ listed, storage, isDue: () => true, record: ({ message }) => messages.push(message) }, stored);
    assert.match(messages.join(), problem);
    assert.deepEqual(storage.writes, []);
  }
});
