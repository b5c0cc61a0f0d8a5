/** Revokes all permissions on a bucket from the users of other namespaces. They may be left from an earlier bucket of the name. */
import { listMembers } from '../../../node/client/aws-client.ts';
import { BUCKETS_POLICY } from '../../../node/names/namespace-protocol.ts';
import { unlessMissing } from '../access/requests.ts';
import type { StorageClient } from '../storage-client.ts';

/** The plan has revoked those of the users whom it manages. This finds the rest (node/iam/operations/namespace-users.ts). */
export async function revokeBucket(storage: StorageClient, bucket: { readonly name: string; readonly namespace: string }): Promise<void> {
  for (const user of await listMembers(storage.iam, 'ListNamespaceUsers', { BucketName: bucket.name }))
    if (user.text('Namespace') !== bucket.namespace)
      await unlessMissing(storage.iam('DeleteUserPolicy', { UserName: user.text('UserName') ?? '', PolicyName: BUCKETS_POLICY }));
}
