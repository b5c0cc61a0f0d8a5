/** A bucket policy is rejected as a whole, for example while another user that it names has yet to be created. Its new Deny is then missing. */
import { parseJson } from '../../../node/text/json.ts';
import type { BucketSpec } from '../../api/bucket.ts';
import { readSetting } from '../bucket/apply-settings.ts';
import { bucketNameOf } from '../bucket/bucket.ts';
import { findOwner } from '../bucket/bucket-owner.ts';
import { denyStatements, policyText } from '../policy-text.ts';
import type { StorageClient } from '../storage-client.ts';

export type NamingBucket = { readonly namespace: string; readonly name: string; readonly spec: BucketSpec };

/** The buckets that deny this user something in their spec, but not in the cluster. Those of other tenants are not trusted. */
export async function findUnboundDenials(
  storage: StorageClient,
  user: { readonly arn: string; readonly namespaces: readonly string[] },
  buckets: readonly NamingBucket[],
): Promise<readonly NamingBucket[]> {
  const unbound: NamingBucket[] = [];
  for (const bucket of buckets) {
    if (!user.namespaces.includes(bucket.namespace) || !denies(policyText(bucket.spec.policy), user.arn)) continue;
    const name = bucketNameOf(bucket);
    const owner = await findOwner(storage, name);
    if (owner.kind !== 'present' || owner.namespace !== bucket.namespace) continue;
    // The stored policy shows the ID of a deleted user instead of their ARN.
    if (!denies(await readSetting(storage, name, 'policy'), user.arn)) unbound.push(bucket);
  }
  return unbound;
}

function denies(document: string, arn: string): boolean {
  const names = (text: string): boolean => text.includes(`"${arn}"`);
  if (parseJson(document) === undefined) return names(document) && /deny/i.test(document);
  return (denyStatements(document) ?? []).some((statement) => names(JSON.stringify(statement['Principal'] ?? '')));
}
