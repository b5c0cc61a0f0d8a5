/** A bucket moves to another namespace between the two steps of a user's reconciliation: checking the owner, and writing the grant. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BucketSpec } from '../../../operator/api/bucket.ts';
import type { UserSpec } from '../../../operator/api/user.ts';
import { createClient } from '../../../operator/kube/client.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { userKind } from '../../../operator/tenants/user/user.ts';
import { HOME, mayList, runTenants, user } from './running-tenants.ts';

test('a grant that is written after the revocation is removed in the same reconciliation', async () => {
  // The running operator does not watch the namespace `team`, so this test makes its only reconciliation.
  await using tenants = await runTenants(['other']);
  const root = tenants.storage;
  const assign = (name: string, fields: string): Promise<string> =>
    root.s3({ method: 'PUT', path: `/${name}`, query: 'namespace', body: `<BucketNamespace>${fields}</BucketNamespace>` });
  const names = ['stays', 'moves'];
  for (const name of names) await assign(name, '<Name>team</Name><Create>true</Create>');

  let move: Promise<string> | undefined;
  const storage: StorageClient = {
    s3: root.s3,
    iam: async (action, parameters) => {
      if (action === 'PutUserPolicy') await (move ??= assign('moves', '<Name>other</Name>'));
      return await root.iam(action, parameters);
    },
  };
  const clusterRef = { name: 'lake', namespace: HOME };
  const spec: UserSpec = { clusterRef, buckets: names.map((name) => ({ name, access: 'ReadOnly' })), keys: { gracePeriodSeconds: 0 } };
  // Without a resource, the operator's sweep would lock the user out.
  tenants.kube.store.put(user('team', 'job'), { metadata: { namespace: 'team', name: 'job' }, spec });
  const { ready } = await userKind({
    client: createClient(tenants.kube.config),
    nowMs: Date.now,
    findBucket: (_namespace, name) => ({ name, spec: { clusterRef } as BucketSpec }),
    applyBuckets: async () => [],
  }).apply(
    { namespace: 'team', name: 'job', uid: 'uid', resourceVersion: '1', finalizers: [], spec, status: {} },
    { storage, isHome: false, endpoint: `http://127.0.0.1:${tenants.port}`, region: tenants.region, caBundle: undefined },
  );

  const client = tenants.clientOf(user('team', 'job'));
  assert.deepEqual([await mayList(client, 'stays'), await mayList(client, 'moves')], [true, false]);
  assert.equal(ready.reason, 'BucketsMissing');
  assert.match(ready.message, /named moves$/);
});
