/** A bucket policy is rejected as a whole, for example while another user that it names has yet to be created. Its new Deny is then missing. */
import { isDeepStrictEqual } from 'node:util';
import type { BucketSpec, BucketStatus } from '../../api/bucket.ts';
import { readSetting, unboundMarkOf } from '../bucket/apply-settings.ts';
import { bucketNameOf } from '../bucket/bucket.ts';
import { findOwner } from '../bucket/bucket-owner.ts';
import { denyStatements, namesUser, policyText, wordsOf } from '../policy-text.ts';
import type { StorageClient } from '../storage-client.ts';
import type { Access } from './access-policy.ts';
import { hasBucket } from './grants.ts';

export type NamingBucket = {
  readonly namespace: string;
  readonly name: string;
  readonly spec: BucketSpec;
  readonly status?: BucketStatus | undefined;
};

export type DeniedUser = {
  readonly arn: string;
  /** Whether the user's own spec may grant access to the bucket. Otherwise only a Deny that names them counts. */
  readonly mayHaveGrant: boolean;
  /** What `spec.buckets` lists for it. */
  readonly levels: readonly Access[];
};

/**
 * Whether the bucket denies this user something in its spec, but not in the cluster. The mistake in a rejected Deny may be its principal, so
 * any such Deny counts for a user who does not have the listed access yet.
 */
export async function hasUnboundDenial(storage: StorageClient, bucket: NamingBucket, user: DeniedUser): Promise<boolean> {
  const policy = policyText(bucket.spec.policy);
  const [wanted, forAnyone] = [denialsFor(policy, user), user.levels.length > 0 && isDenial(policy) ? allDenials(policy) : []];
  if (wanted.length + forAnyone.length === 0) return false;
  const name = bucketNameOf(bucket);
  const owner = await findOwner(storage, name);
  if (owner.kind !== 'present' || owner.namespace !== bucket.namespace) return false;
  const stored = await readSetting(storage, name, 'policy');
  if (lacksAny(denialsFor(stored, { ...user, mayHaveGrant: true }), wanted)) return true;
  // The stored policy shows the ID of a deleted user instead of their ARN, so only the status tells them from a misspelled one.
  if (bucket.status?.settings?.['policy'] === unboundMarkOf(policy)) return false;
  return lacksAny(allDenials(stored), forAnyone) && !(await hasBucket(storage, nameOf(user.arn), name, user.levels));
}

function allDenials(document: string): readonly unknown[] {
  return denyStatements(document)?.map(({ Sid: _sid, ...denial }) => denial) ?? [document];
}

const count = (list: readonly unknown[], denial: unknown): number => list.filter((other) => isDeepStrictEqual(denial, other)).length;

function lacksAny(stored: readonly unknown[], wanted: readonly unknown[]): boolean {
  return wanted.some((denial) => count(stored, denial) < count(wanted, denial));
}

const nameOf = (arn: string): string => arn.slice(arn.lastIndexOf('/') + 1);

/** The Deny statements for the user, without their principals. The policy may be malformed, so these are searched for in its text. */
function denialsFor(document: string, { arn, mayHaveGrant }: DeniedUser): readonly unknown[] {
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
