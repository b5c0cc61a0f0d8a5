/** Revokes all permissions on a bucket from the users of other namespaces. They may be left from an earlier bucket of the name. */
import { BUCKETS_POLICY, namesBucket } from '../../../node/names/namespace-protocol.ts';
import type { StorageClient } from '../storage-client.ts';
import { listAll, readPolicy, removePolicy } from './grants.ts';
import { listNamespaceUsers, type NamespaceUser } from './namespace-users.ts';
import { mayBeOfResource } from './user-name.ts';
import { findUser } from './user-owner.ts';

export async function revokeBucket(storage: StorageClient, bucket: { readonly name: string; readonly namespace: string }): Promise<void> {
  const users = (await listNamespaceUsers(storage, { BucketName: bucket.name })) ?? (await askEachUser(storage, bucket.name));
  for (const { name, namespace } of users)
    if (namespace !== bucket.namespace) await removePolicy(storage, { UserName: name, PolicyName: BUCKETS_POLICY });
}

/** For nodes without ListNamespaceUsers, which hold a few thousand users at most. */
async function askEachUser(storage: StorageClient, bucket: string): Promise<readonly Pick<NamespaceUser, 'name' | 'namespace'>[]> {
  const users = [];
  for (const name of (await listAll(storage, 'ListUsers', 'UserName')).filter(mayBeOfResource)) {
    const policy = await readPolicy(storage, { UserName: name, PolicyName: BUCKETS_POLICY });
    if (namesBucket(policy ?? '', bucket)) users.push({ name, namespace: (await findUser(storage, name))?.namespace ?? '' });
  }
  return users;
}
