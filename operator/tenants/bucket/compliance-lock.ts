/**
 * Keeps a namespace from locking objects in COMPLIANCE mode, which no administrator can undo. Pure.
 *
 * Its users get no permission to set a retention from `spec.buckets`, so only two ways are left: the default retention of the resource, and a
 * bucket policy that grants the permission.
 */

import { parseResponse } from '../../../node/client/aws-client.ts';
import { bucketArns } from '../../../node/names/namespace-protocol.ts';
import { isObject, parseJson } from '../../../node/text/json.ts';
import type { BucketSpec } from '../../api/bucket.ts';

const SID = 'OpenLakeComplianceLockDenied';

export const COMPLIANCE_DENIED = "COMPLIANCE is denied by the cluster's spec.allowedNamespaces.complianceLock, expected GOVERNANCE";

/** Whether the resource asks for a COMPLIANCE retention other than the one in `found`, the bucket's Object Lock configuration. */
export function isNewComplianceLock({ mode, days, years }: BucketSpec['objectLock'] = {}, found: string): boolean {
  const elements = Object.entries({ Mode: mode, Days: days, Years: years });
  return mode === 'COMPLIANCE' && elements.some(([name, value]) => parseResponse(found).texts(name)[0] !== value?.toString());
}

/** The policy with or without the statement that denies the permissions. Undefined if it is no JSON object. */
export function withComplianceRule(
  policy: string,
  { bucket, isDenied }: { readonly bucket: string; readonly isDenied: boolean },
): string | undefined {
  if (policy === '' || (!isDenied && !policy.includes(SID))) return policy;
  const document = parseJson(policy.trim());
  if (!isObject(document)) return undefined;
  const statements = 'Statement' in document ? ([document['Statement']].flat() as ({ readonly Sid?: unknown } | null)[]) : [];
  const others = statements.filter((statement) => statement?.Sid !== SID);
  const rule = {
    Sid: SID,
    Effect: 'Deny',
    Principal: '*',
    // An upload with a retention requires s3:PutObjectRetention too.
    Action: ['s3:PutObjectRetention', 's3:PutBucketObjectLockConfiguration', 's3:PutBucketPolicy'],
    Resource: bucketArns(bucket),
    Condition: { StringNotEquals: { 'aws:PrincipalType': 'Account' } },
  };
  if (!isDenied && others.length === 0) return '';
  return JSON.stringify({ ...document, Statement: isDenied ? [...others, rule] : others });
}
