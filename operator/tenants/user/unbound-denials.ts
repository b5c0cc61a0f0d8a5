/** A bucket policy is rejected as a whole, for example while another user that it names has yet to be created. Its new Deny is then missing. */
import { isDeepStrictEqual } from 'node:util';
import type { BucketSpec } from '../../api/bucket.ts';
import { readSetting } from '../bucket/apply-settings.ts';
import { bucketNameOf } from '../bucket/bucket.ts';
import { findOwner } from '../bucket/bucket-owner.ts';
import { denyStatements, namesUser, policyText, wordsOf } from '../policy-text.ts';
import type { StorageClient } from '../storage-client.ts';
import { hasBucket } from './grants.ts';

export type NamingBucket = { readonly namespace: string; readonly name: string; readonly spec: BucketSpec };

type User = {
  readonly arn: string;
  /** Whether the user's own spec may grant access to the bucket. Otherwise only a Deny that names them counts. */
  readonly mayHaveGrant: boolean;
  /** Whether it is in `spec.buckets`. */
  readonly isListed: boolean;
};

/**
 * Whether the bucket denies this user something in its spec, but not in the cluster. The mistake in a rejected Deny may be its principal, so
 * any such Deny counts for a user who does not have the bucket yet.
 */
export async function hasUnboundDenial(storage: StorageClient, bucket: NamingBucket, user: User): Promise<boolean> {
  const policy = policyText(bucket.spec.policy);
  const [wanted, forAnyone] = [denialsFor(policy, user), user.isListed && isDenial(policy) ? allDenials(policy) : []];
  if (wanted.length + forAnyone.length === 0) return false;
  const name = bucketNameOf(bucket);
  const owner = await findOwner(storage, name);
  if (owner.kind !== 'present' || owner.namespace !== bucket.namespace) return false;
  const stored = await readSetting(storage, name, 'policy');
  if (lacksAny(denialsFor(stored, { ...user, mayHaveGrant: true }), wanted)) return true;
  return lacksAny(allDenials(stored), forAnyone) && !(await hasBucket(storage, nameOf(user.arn), name));
}

/** The stored policy shows the ID of a deleted user instead of their ARN, so principals are only counted. */
function allDenials(document: string): readonly unknown[] {
  const counted = denyStatements(document)?.map(({ Sid: _sid, Principal, ...denial }) => ({
    ...denial,
    principals: Object.values(Object(Principal) as object).flat().length,
  }));
  return counted ?? [document];
}

function lacksAny(stored: readonly unknown[], wanted: readonly unknown[]): boolean {
  const count = (list: readonly unknown[], denial: unknown): number => list.filter((other) => isDeepStrictEqual(denial, other)).length;
  return wanted.some((denial) => count(stored, denial) < count(wanted, denial));
}

const nameOf = (arn: string): string => arn.slice(arn.lastIndexOf('/') + 1);

/** The Deny statements for the user, without their principals. The policy may be malformed, so these are searched for in its text. */
function denialsFor(document: string, { arn, mayHaveGrant }: User): readonly unknown[] {
  const account = arn.split(':')[4];
  const everyone = ['*', account, `arn:aws:iam::${account}:root`];
  const namesEveryone = (text: string): boolean => wordsOf(text).some((word) => everyone.includes(word));
  const userName = nameOf(arn);
  const statements = denyStatements(document);
  if (statements === undefined) {
    const isCovered = namesUser(document, userName) || (mayHaveGrant && (namesEveryone(document) || document.includes('NotPrincipal')));
    return isCovered && isDenial(document) ? [document] : [];
  }
  return statements.flatMap((statement) => {
    const { Sid: _sid, Principal, NotPrincipal, ...denial } = statement;
    const named = JSON.stringify(Principal ?? NotPrincipal ?? '*');
    const isNamed = NotPrincipal === undefined && namesUser(named, userName);
    const isAmongAll = NotPrincipal === undefined ? namesEveryone(named) : !namesUser(named, userName);
    // A misspelled Allow for everyone must not cost all users the bucket.
    return isNamed || (mayHaveGrant && isAmongAll && isDenial(JSON.stringify(statement))) ? [denial] : [];
  });
}

const isDenial = (text: string): boolean => /"den|\bdeny\b/i.test(text);
