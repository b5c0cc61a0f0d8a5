/** Rate limits of resources while the cluster has nodes of 0.5.0, and entries of `spec.rateLimits` that are invalid. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import type { OpenLakeCluster } from '../../../operator/api/cluster.ts';
import { applySetting } from '../../../operator/tenants/bucket/apply-settings.ts';
import { wantedSettings } from '../../../operator/tenants/bucket/wanted-settings.ts';
import { listedLimits } from '../../../operator/tenants/limits/listed.ts';
import { applyListedPrincipals, applyOwnLimit } from '../../../operator/tenants/limits/principals.ts';
import type { User } from '../../../operator/tenants/members.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { bucketPasses } from './bucket-passes.ts';

/** Answers as a node of 0.5.0 does, which takes a GET with an unknown parameter for a listing. */
function olderNode(): StorageClient & { readonly writes: string[] } {
  const writes: string[] = [];
  const refuse = (what: string, status: number, code: string): never => {
    writes.push(what);
    throw new AwsError({ status, code, message: code });
  };
  return {
    writes,
    s3: async ({ method }) =>
      method === 'GET' ? '<ListBucketResult><Name>data</Name></ListBucketResult>' : refuse(method, 501, 'NotImplemented'),
    iam: async (action) => refuse(action, 400, 'InvalidAction'),
  };
}

const userWith = (spec: object): User => ({ storedName: 'team.job', namespace: 'team', spec }) as User;
const storedUser = (rateLimits = {}) => ({
  users: new Map([['team.job', { arn: '', namespace: 'team', policies: new Map(), keys: [], rateLimits }]]),
});

test("a bucket's limit waits for the upgrade, and an empty one needs none", async () => {
  for (const [rateLimit, state, writes] of [
    [{ requestsPerSecond: 5 }, 'held', ['PUT']],
    [{}, 'applied', []],
  ] as const) {
    const node = olderNode();
    const pass = bucketPasses('data', node).passOf({ rateLimit });
    const results = await Promise.all(wantedSettings(pass.bucket.spec).map((setting) => applySetting(pass, setting)));
    assert.deepEqual([results.map((result) => result.state), node.writes], [[state], writes]);
  }
});

test("a user's limit waits for the upgrade, and a user without one causes no request", async () => {
  const node = olderNode();
  assert.deepEqual([await applyOwnLimit(userWith({}), storedUser(), node), node.writes], [{ changed: false }, []]);
  const { finding } = await applyOwnLimit(userWith({ rateLimit: { requestsPerSecond: 5 } }), storedUser(), node);
  assert.equal(finding?.reason, 'NodesTooOld');
});

test('an invalid entry is reported, and lifts no limit', async () => {
  for (const [rates, problem] of [
    [{}, /spec\.rateLimits\[0\] has no rate/],
    [{ bytesPerSecond: '1Ki' }, /spec\.rateLimits\[0\]\.bytesPerSecond .*1Ki.*64KiB/],
  ] as const) {
    const [storage, messages] = [olderNode(), [] as string[]];
    const listed = listedLimits({ spec: { rateLimits: [{ kind: 'User', name: 'team.job', ...rates }] } } as OpenLakeCluster);
    const stored = storedUser({ OpenLakeCluster: { requestsPerSecond: 5 } });
    await applyListedPrincipals({ listed, storage, isDue: () => true, record: ({ message }) => messages.push(message) }, stored);
    assert.match(messages.join(), problem);
    assert.deepEqual(storage.writes, []);
  }
});
