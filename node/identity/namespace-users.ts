/** The users that the operator makes for OpenLakeUser resources, and their permissions on buckets. */
import { BUCKETS_POLICY, bucketArns, NAMESPACE_TAG, namesBucket } from '../names/namespace-protocol.ts';
import { findById, type Identities, listEntities, type User, withPolicies } from './identities.ts';
import type { IdentityStore } from './identity-store.ts';
import { policyText } from './managed-policies.ts';

const USERS_PER_CHANGE = 100;

export function namespaceOf({ tags }: User): string | undefined {
  return tags.find(({ key }) => key === NAMESPACE_TAG)?.value;
}

/** Whether the operator has granted the user any permission on a bucket of this name. */
export function isGranted({ inline }: User, bucket: string): boolean {
  return inline.some(({ name, document }) => name === BUCKETS_POLICY && namesBucket(document, bucket));
}

/** Revokes what the operator has granted on the bucket, except from the users of `namespace`. They keep their other buckets. */
export async function revokeBucket(
  store: Pick<IdentityStore, 'read' | 'change'>,
  { bucket, namespace }: { readonly bucket: string; readonly namespace: string | undefined },
): Promise<void> {
  const users = [...listEntities(await store.read(), 'users')];
  const ids = users.filter((user) => isGranted(user, bucket) && namespaceOf(user) !== namespace).map(({ id }) => id);
  for (let start = 0; start < ids.length; start += USERS_PER_CHANGE) {
    const batch = ids.slice(start, start + USERS_PER_CHANGE);
    await store.change((identities) => ({ identities: batch.reduce((next, id) => withoutBucket(next, id, bucket), identities) }));
  }
  // An earlier attempt may have stored a revocation that is not enforced yet. An empty change waits for it.
  await store.change((identities) => ({ identities }));
}

function withoutBucket(identities: Identities, id: string, bucket: string): Identities {
  const inline = (findById(identities.users, id)?.inline ?? []).flatMap((policy) => {
    if (policy.name !== BUCKETS_POLICY) return [policy];
    const rest = documentWithout(policy.document, bucket);
    return rest === undefined ? [] : [{ name: policy.name, ...policyText(rest) }];
  });
  return withPolicies(identities, 'users', { id, inline });
}

type Statement = { readonly Resource?: string | readonly string[] };

/** Undefined if no statement is left. */
function documentWithout(document: string, bucket: string): string | undefined {
  const policy = JSON.parse(document) as { readonly Statement: Statement | readonly Statement[] };
  const arns = bucketArns(bucket);
  const statements = [policy.Statement].flat().flatMap((statement) => {
    const Resource = [statement.Resource ?? []].flat().filter((arn) => !arns.includes(arn));
    return Resource.length === 0 ? [] : [{ ...statement, Resource }];
  });
  return statements.length === 0 ? undefined : JSON.stringify({ ...policy, Statement: statements });
}
