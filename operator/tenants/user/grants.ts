/** Manages the inline policies that a resource grants its user. The user's other policies are not modified. */

import { AwsError, listMembers, parseResponse } from '../../../node/client/aws-client.ts';
import { BUCKETS_POLICY, bucketArns, LOCKOUT_POLICY, namesBucket, RESOURCE_POLICY_PREFIX } from '../../../node/names/namespace-protocol.ts';
import { unless } from '../../kube/errors.ts';
import type { StorageClient } from '../storage-client.ts';
import { type Access, accessPolicy, type BucketAccess, grantsAccess } from './access-policy.ts';

export type Grant = {
  readonly name: string;
  readonly document: string;
  /** The field of the resource that it is from. */
  readonly field?: string;
  /** The part of the user's previous policy to retain if this one is rejected. By default, nothing is retained. */
  readonly remainder?: (before: string) => string;
};

const WITHHELD_POLICY = `${RESOURCE_POLICY_PREFIX}withheld-buckets`;

export const DENY_ALL: string = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Deny', Action: '*', Resource: '*' }] });

/**
 * Denies the user everything. Policies of buckets and roles can name them, and an administrator can attach others, so it is not enough to
 * remove ours. Throws if the cluster refuses.
 */
export async function lockOut(storage: StorageClient, name: string): Promise<void> {
  const [refusal] = await writeGrants(storage, { name, grants: [{ name: LOCKOUT_POLICY, document: DENY_ALL }] });
  if (refusal !== undefined) throw new Error(`user ${name} is not locked out: ${refusal}`);
}

/** The policy for `spec.buckets`, and those of `spec.policies`. */
export function grantsOf(buckets: readonly BucketAccess[], policies: readonly string[]): readonly Grant[] {
  const forBuckets: Grant = {
    name: BUCKETS_POLICY,
    document: accessPolicy(buckets),
    field: 'spec.buckets',
    remainder: (before) => accessPolicy(buckets.filter(({ name }) => namesBucket(before, name))),
  };
  const own = policies.map((document, index) => ({
    name: `${RESOURCE_POLICY_PREFIX}policy-${index}`,
    document,
    field: `spec.policies[${index}]`,
  }));
  return [forBuckets, ...own].filter(({ document }) => document !== '');
}

/** Denies all access to these buckets, whichever policy allows it. */
export function withholdingGrants(buckets: readonly string[]): readonly Grant[] {
  const Statement = [{ Effect: 'Deny', Action: 's3:*', Resource: buckets.flatMap((name) => bucketArns(name)) }];
  const document = JSON.stringify({ Version: '2012-10-17', Statement });
  return buckets.length === 0 ? [] : [{ name: WITHHELD_POLICY, document }];
}

/** Whether the user was granted these levels of the bucket, and it is not withheld. */
export async function hasBucket(storage: StorageClient, UserName: string, name: string, levels: readonly Access[]): Promise<boolean> {
  const read = async (PolicyName: string): Promise<string> => (await readPolicy(storage, { UserName, PolicyName })) ?? '';
  const granted = await read(BUCKETS_POLICY);
  return levels.every((access) => grantsAccess(granted, { name, access })) && !namesBucket(await read(WITHHELD_POLICY), name);
}

/** Sets exactly these policies on the user. Returns why some were rejected; the user then has only their retained part. */
export async function writeGrants(
  storage: StorageClient,
  user: { readonly name: string; readonly grants: readonly Grant[] },
): Promise<readonly string[]> {
  const UserName = user.name;
  const refused: string[] = [];
  // Revocations are applied first.
  for (const PolicyName of await listPolicies(storage, UserName)) {
    const isWanted = user.grants.some(({ name }) => name === PolicyName);
    if (PolicyName.startsWith(RESOURCE_POLICY_PREFIX) && !isWanted) await removePolicy(storage, { UserName, PolicyName });
  }
  for (const { name: PolicyName, document, field, remainder } of user.grants) {
    const place = { UserName, PolicyName };
    const before = (await readPolicy(storage, place)) ?? '';
    const refusal = before === document ? undefined : await putPolicy(storage, place, document);
    if (refusal === undefined) continue;
    refused.push(field === undefined ? refusal : `${field}: ${refusal}`);
    // The previous policy cannot simply stay: it may cover buckets that another namespace owns by now.
    const rest = remainder?.(before) ?? '';
    if (rest !== before && (rest === '' || (await putPolicy(storage, place, rest)) !== undefined)) await removePolicy(storage, place);
  }
  return refused;
}

type PolicyPlace = { readonly UserName: string; readonly PolicyName: string };

export async function readPolicy(storage: StorageClient, place: PolicyPlace): Promise<string | undefined> {
  const answer = await unlessMissing(storage.iam('GetUserPolicy', place));
  const [document] = parseResponse(answer ?? '').texts('PolicyDocument');
  return document === undefined ? undefined : decodeURIComponent(document);
}

/** Returns why the cluster rejects it, if it does. */
export async function putPolicy(storage: StorageClient, place: PolicyPlace, PolicyDocument: string): Promise<string | undefined> {
  try {
    await storage.iam('PutUserPolicy', { ...place, PolicyDocument });
    return undefined;
  } catch (error) {
    if (!(error instanceof AwsError) || error.status >= 500) throw error;
    return error.message;
  }
}

export async function removePolicy(storage: StorageClient, place: PolicyPlace): Promise<void> {
  await unlessMissing(storage.iam('DeleteUserPolicy', place));
}

export function listPolicies(storage: StorageClient, UserName: string): Promise<readonly string[]> {
  return listAll(storage, 'ListUserPolicies', 'member', { UserName });
}

/** These elements of a list, from all its pages. */
export async function listAll(
  storage: StorageClient,
  action: string,
  element: string,
  parameters: Readonly<Record<string, string>> = {},
): Promise<readonly string[]> {
  return (await listMembers(storage.iam, action, parameters)).flatMap((member) =>
    element === 'member' ? member.ownText() : member.texts(element),
  );
}

function isMissing(error: unknown): boolean {
  return error instanceof AwsError && error.code === 'NoSuchEntity';
}

export function unlessMissing<Result>(request: Promise<Result>): Promise<Result | undefined> {
  return unless([isMissing], request);
}
