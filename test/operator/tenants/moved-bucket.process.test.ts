/** A bucket moves to another namespace between the two steps of a user's reconciliation: checking the owner, and writing the grant. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { converge, Observations } from '../../../operator/tenants/access/converge.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { wantedBucket, wantedUser } from './access-model.ts';
import { HOME, runTenants } from './running-tenants.ts';

test('a grant that is written after the revocation is removed in the same reconciliation', async () => {
  await using tenants = await runTenants([]);
  // The running operator then does nothing, so this test makes the only pass.
  await tenants.restart(() => tenants.allow('All', { notReady: 'starting' }));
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
  const users = [wantedUser('team.job', { buckets: names.map((name) => ({ name, access: 'ReadOnly' })) })];
  const want = async () => ({ home: HOME, buckets: names.map((name) => wantedBucket(name, '', 'team')), users });
  const { stored } = await converge({
    storage,
    accessKey: '',
    seen: new Observations(),
    nowMs: Date.now,
    want,
    clientOf: () => storage,
    failures: new Map(),
    done: [],
  });

  assert.notEqual(move, undefined);
  const granted = stored.users.get('team.job')?.policies.get('openlake.buckets') ?? '';
  assert.deepEqual(
    names.map((name) => granted.includes(name)),
    [true, false],
  );
});
