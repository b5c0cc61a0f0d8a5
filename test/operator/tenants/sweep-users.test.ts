/** The search for users without a resource in a cluster with many users, and how it continues after failures. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import { LOCKOUT_POLICY, NAMESPACE_TAG } from '../../../node/names/namespace-protocol.ts';
import { buildXml } from '../../../node/xml/writer.ts';
import type { OpenLakeCluster } from '../../../operator/api/cluster.ts';
import type { KubeClient } from '../../../operator/kube/client.ts';
import type { Caches } from '../../../operator/observe/caches.ts';
import { applyMembers } from '../../../operator/tenants/apply-members.ts';
import { readMember } from '../../../operator/tenants/members.ts';
import { Memory } from '../../../operator/tenants/memory.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `job-${index}`);
const resourceOf = (name: string) => ({
  metadata: { namespace: 'team', name, finalizers: ['openlake.dev/user'] },
  spec: { clusterRef: { name: 'lake', namespace: 'home' } },
});

type Setup = {
  readonly users: readonly string[];
  /** The resources in the operator's cache, and in the API server, which fails without a list. */
  readonly cached: readonly string[];
  readonly live: readonly string[] | undefined;
  readonly fails?: (action: string, name: string) => boolean;
};

/** One pass in which no resource is due. */
async function sweep({ users, cached, live, fails }: Setup) {
  const [lockedOut, inactive, requests] = [new Set<string>(), new Set<string>(), [] as string[]];
  const describe = (name: string) => ({
    UserName: `team.${name}`,
    Arn: `arn:aws:iam::1:user/team.${name}`,
    Tags: { member: { Key: NAMESPACE_TAG, Value: 'team' } },
    AccessKeyMetadata: { member: { AccessKeyId: name, Status: inactive.has(name) ? 'Inactive' : 'Active' } },
    UserPolicyList: { member: lockedOut.has(name) ? { PolicyName: LOCKOUT_POLICY, PolicyDocument: '' } : undefined },
  });
  const iam: StorageClient['iam'] = async (action, { UserName = '', Marker = '0', MaxItems } = {}) => {
    const [name, end] = [UserName.slice('team.'.length), Number(Marker) + Number(MaxItems)];
    requests.push(action);
    if (fails?.(action, name) === true) throw new AwsError({ status: 503, code: 'ServiceUnavailable', message: 'unavailable' });
    if (action === 'PutUserPolicy') lockedOut.add(name);
    if (action === 'UpdateAccessKey') inactive.add(name);
    if (action !== 'GetAccountAuthorizationDetails') return '';
    return buildXml('Result', { member: users.slice(Number(Marker), end).map(describe), Marker: end < users.length ? end : undefined });
  };
  const request: KubeClient['request'] = async () => {
    requests.push('Kubernetes');
    return { items: live?.map(resourceOf) ?? assert.fail('the API server is down') };
  };
  await applyMembers([], {
    client: { request } as KubeClient,
    caches: {} as Caches,
    cluster: { metadata: { namespace: 'home', name: 'lake' }, spec: {} } as OpenLakeCluster,
    clusterKey: 'home/lake',
    connection: { storage: { iam } as StorageClient, accessKey: '', caBundle: undefined },
    members: cached.map((name) => readMember('user', resourceOf(name))),
    managers: new Map(),
    memory: new Memory(),
    nowMs: () => 0,
    allUsers: () => [],
    isClosed: async () => false,
    record: () => undefined,
    onError: () => undefined,
  });
  return { lockedOut: [...lockedOut], inactive: [...inactive], requests };
}

test('only the user without a resource is locked out among 5,000, with a request for each thousand', async () => {
  const users = namesOf(5000);
  const live = users.filter((name) => name !== 'job-777');
  const { lockedOut, inactive, requests } = await sweep({ users, live, cached: live.slice(0, -100) });
  assert.deepEqual([lockedOut, inactive], [['job-777'], ['job-777']]);
  const read = ['GetUser', ...Array.from({ length: 5 }, () => 'GetAccountAuthorizationDetails')];
  assert.deepEqual(requests, [...read, 'Kubernetes', 'UpdateAccessKey', 'PutUserPolicy', ...read]);
});

test('nobody is locked out while the API server cannot confirm that their resource is gone', async () => {
  const { lockedOut, inactive } = await sweep({ users: namesOf(3), cached: [], live: undefined });
  assert.deepEqual([lockedOut, inactive], [[], []]);
});

for (const failing of ['PutUserPolicy', 'UpdateAccessKey'])
  test(`250 users for whom ${failing} keeps failing do not block the lockout of others`, async () => {
    const users = namesOf(253);
    const fails = (action: string, name: string): boolean => action === failing && users.indexOf(name) < 250;
    const { lockedOut, inactive } = await sweep({ users, cached: [], live: [], fails });
    // Each of the two ends a user's access, so neither waits for the other.
    assert.deepEqual(failing === 'PutUserPolicy' ? [lockedOut, inactive] : [inactive, lockedOut], [users.slice(250), users]);
  });
