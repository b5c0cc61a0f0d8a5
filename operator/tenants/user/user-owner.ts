/** The namespace that owns a user. It is stored in a tag, because the user name may be truncated. */

import { parseResponse } from '../../../node/client/aws-client.ts';
import { NAMESPACE_TAG } from '../../../node/names/namespace-protocol.ts';
import type { StorageClient } from '../storage-client.ts';
import { unlessMissing } from './grants.ts';

/** `namespace` is undefined for a user who was not created by a resource. */
export type FoundUser = { readonly arn: string; readonly namespace: string | undefined };

/** Undefined if the cluster has no such user. */
export async function findUser(storage: StorageClient, UserName: string): Promise<FoundUser | undefined> {
  const text = await unlessMissing(storage.iam('GetUser', { UserName }));
  if (text === undefined) return undefined;
  const answer = parseResponse(text);
  const [arn = ''] = answer.texts('Arn');
  return { arn, namespace: answer.texts('Value')[answer.texts('Key').indexOf(NAMESPACE_TAG)] };
}

/** Creates a user that the namespace owns. Returns their ARN. */
export async function createUser(storage: StorageClient, user: { readonly name: string; readonly namespace: string }): Promise<string> {
  const tag = { 'Tags.member.1.Key': NAMESPACE_TAG, 'Tags.member.1.Value': user.namespace };
  const [arn = ''] = parseResponse(await storage.iam('CreateUser', { UserName: user.name, ...tag })).texts('Arn');
  return arn;
}
