/** Lists the users that resources created in a cluster, in pages of 1,000 (node/iam/operations/namespace-users.ts). */
import { AwsError, listMembers } from '../../../node/client/aws-client.ts';
import type { StorageClient } from '../storage-client.ts';

export type NamespaceUser = {
  readonly name: string;
  readonly namespace: string;
  readonly isLockedOut: boolean;
  readonly hasActiveKeys: boolean;
};

/** With `BucketName`, only those with permissions on that bucket. Undefined if the nodes do not support this call. */
export async function listNamespaceUsers(
  storage: StorageClient,
  filter: { readonly BucketName?: string } = {},
): Promise<readonly NamespaceUser[] | undefined> {
  try {
    return (await listMembers(storage.iam, 'ListNamespaceUsers', filter)).map((member) => ({
      name: member.text('UserName') ?? '',
      namespace: member.text('Namespace') ?? '',
      isLockedOut: member.text('IsLockedOut') === 'true',
      hasActiveKeys: member.text('HasActiveKeys') === 'true',
    }));
  } catch (error) {
    if (error instanceof AwsError && (error.code === 'InvalidAction' || error.status === 501)) return undefined;
    throw error;
  }
}
