/**
 * Keeps a namespace from locking objects in COMPLIANCE mode, which no administrator can undo. Pure.
 *
 * Its users get no permission to set a retention from `spec.buckets`, so only two ways are left: the default retention of the resource, and a
 * bucket policy that grants the permission.
 */
import { parseResponse } from '../../../node/client/aws-client.ts';
import { bucketArns } from '../../../node/names/namespace-protocol.ts';
import { isObject, parseJson } from '../../../node/text/json.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { WantedBucket } from '../access/state.ts';
import { specOf, unknownFieldsOf } from '../find-cluster.ts';
import type { BucketPass } from './bucket-pass.ts';

const SID = 'OpenLakeComplianceLockDenied';

export function deniesComplianceLock(cluster: OpenLakeCluster | undefined, namespace: string): boolean {
  // An unknown field may be a misspelled `complianceLock`, and a lock cannot be undone.
  const fallback = unknownFieldsOf(cluster, 'allowedNamespaces').length > 0 ? 'Deny' : 'Allow';
  return namespace !== cluster?.metadata.namespace && (specOf(cluster).allowedNamespaces?.complianceLock ?? fallback) === 'Deny';
}

/** Refuses a COMPLIANCE retention other than the one in `found`, the bucket's Object Lock configuration. */
export function complianceProblem({ bucket, cluster }: BucketPass, found: string): string | undefined {
  const { mode, days, years } = bucket.spec.objectLock ?? {};
  if (mode !== 'COMPLIANCE' || !deniesComplianceLock(cluster, bucket.namespace)) return undefined;
  const elements = Object.entries({ Mode: mode, Days: days, Years: years });
  if (elements.every(([name, value]) => parseResponse(found).texts(name)[0] === value?.toString())) return undefined;
  return "COMPLIANCE is denied by the cluster's spec.allowedNamespaces.complianceLock, expected GOVERNANCE";
}

/** The policy with or without the statement that denies the permissions. Unchanged if it is no JSON object. */
export function withComplianceRule(policy: string, { name, deniesComplianceLock: isDenied }: WantedBucket): string {
  if (policy === '' || (!isDenied && !policy.includes(SID))) return policy;
  const document = parseJson(policy.trim());
  if (!isObject(document)) return policy;
  const statements = 'Statement' in document ? ([document['Statement']].flat() as ({ readonly Sid?: unknown } | null)[]) : [];
  const others = statements.filter((statement) => statement?.Sid !== SID);
  const rule = {
    Sid: SID,
    Effect: 'Deny',
    Principal: '*',
    // An upload with a retention requires s3:PutObjectRetention too.
    Action: ['s3:PutObjectRetention', 's3:PutBucketObjectLockConfiguration', 's3:PutBucketPolicy'],
    Resource: bucketArns(name),
    Condition: { StringNotEquals: { 'aws:PrincipalType': 'Account' } },
  };
  if (!isDenied && others.length === 0) return '';
  return JSON.stringify({ ...document, Statement: isDenied ? [...others, rule] : others });
}
