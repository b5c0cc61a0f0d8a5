/** The users that resources made in a cluster, a thousand with each request (node/iam/operations/namespace-users.ts). */
import { elementsOf, type StorageClient, StorageRefusal } from '../storage-client.ts';
import { listPages } from './grants.ts';

export type NamespaceUser = {
  readonly name: string;
  readonly namespace: string;
  readonly isLockedOut: boolean;
  readonly hasActiveKeys: boolean;
};

/** With `BucketName`, only those with permissions on that bucket. Undefined if the nodes are too old to tell. */
export async function listNamespaceUsers(
  storage: StorageClient,
  filter: { readonly BucketName?: string } = {},
): Promise<readonly NamespaceUser[] | undefined> {
  try {
    return (await listPages(storage, 'ListNamespaceUsers', filter)).flatMap((page) =>
      page
        .split('<member>')
        .slice(1)
        .map((member) => ({
          name: elementsOf(member, 'UserName').join(),
          namespace: elementsOf(member, 'Namespace').join(),
          isLockedOut: elementsOf(member, 'IsLockedOut').includes('true'),
          hasActiveKeys: elementsOf(member, 'HasActiveKeys').includes('true'),
        })),
    );
  } catch (error) {
    if (error instanceof StorageRefusal && (error.code === 'InvalidAction' || error.status === 501)) return undefined;
    throw error;
  }
}
