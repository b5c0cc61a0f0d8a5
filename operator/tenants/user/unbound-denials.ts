/** A bucket policy is rejected as a whole, for example while another user that it names has yet to be created. Its new Deny is then missing. */
import { isDeepStrictEqual } from 'node:util';
import type { BucketSpec } from '../../api/bucket.ts';
import { readSetting } from '../bucket/apply-settings.ts';
import { bucketNameOf } from '../bucket/bucket.ts';
import { findOwner } from '../bucket/bucket-owner.ts';
import { denyStatements, namesUser, policyText, wordsOf } from '../policy-text.ts';
import type { StorageClient } from '../storage-client.ts';

export type NamingBucket = { readonly namespace: string; readonly name: string; readonly spec: BucketSpec };

type User = {
  readonly arn: string;
  /** Whether the user's own spec may grant access to the bucket. Otherwise only a Deny that names them counts. */
  readonly mayHaveGrant: boolean;
};

/** Whether the bucket denies this user something in its spec, but not in the cluster. */
export async function hasUnboundDenial(storage: StorageClient, bucket: NamingBucket, user: User): Promise<boolean> {
  const wanted = denialsFor(policyText(bucket.spec.policy), user);
  if (wanted.length === 0) return false;
  const name = bucketNameOf(bucket);
  const owner = await findOwner(storage, name);
  if (owner.kind !== 'present' || owner.namespace !== bucket.namespace) return false;
  // The stored policy shows the ID of a deleted user instead of their ARN.
  const stored = denialsFor(await readSetting(storage, name, 'policy'), { ...user, mayHaveGrant: true });
  return wanted.some((denial) => !stored.some((other) => isDeepStrictEqual(denial, other)));
}

/** The Deny statements for the user, without their principals. The policy may be malformed, so these are searched for in its text. */
function denialsFor(document: string, { arn, mayHaveGrant }: User): readonly unknown[] {
  const account = arn.split(':')[4];
  const everyone = ['*', account, `arn:aws:iam::${account}:root`];
  const namesEveryone = (text: string): boolean => wordsOf(text).some((word) => everyone.includes(word));
  const userName = arn.slice(arn.lastIndexOf('/') + 1);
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
