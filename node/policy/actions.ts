/**
 * The actions that a bucket policy can name: those of AWS's "Service Authorization Reference", and those of our extensions. Actions of
 * unimplemented features are accepted too, because users import policies and no request can have such an action.
 */
import { fits } from './wildcards.ts';

/** `name` in lower case, as AWS ignores the case of actions. */
export type Action = { readonly name: string; readonly target: 'bucket' | 'object' };

const SPELLED: readonly Action[] = [
  ...actions(
    'bucket',
    `CreateBucketMetadataTableConfiguration DeleteBucket DeleteBucketMetadataTableConfiguration DeleteBucketPolicy DeleteBucketRemote
    DeleteBucketWebsite EvictBucketRemote FlushBucketRemote GetAccelerateConfiguration GetAnalyticsConfiguration GetBucketAbac
    GetBucketAcl GetBucketCacheConfiguration GetBucketCORS GetBucketETagConfiguration GetBucketLocation GetBucketLogging
    GetBucketMetadataTableConfiguration GetBucketNotification GetBucketObjectLockConfiguration GetBucketOwnershipControls GetBucketPolicy
    GetBucketPolicyStatus GetBucketPublicAccessBlock GetBucketQuota GetBucketRateLimit GetBucketRemote GetBucketRequestPayment GetBucketTagging
    GetBucketVersioning GetBucketWebsite GetEncryptionConfiguration GetIntelligentTieringConfiguration GetInventoryConfiguration
    GetLifecycleConfiguration GetMetricsConfiguration GetReplicationConfiguration ListBucket ListBucketMultipartUploads ListBucketVersions
    ListTagsForResource PauseReplication PutAccelerateConfiguration PutAnalyticsConfiguration PutBucketAbac PutBucketAcl
    PutBucketCacheConfiguration PutBucketCORS PutBucketETagConfiguration PutBucketLogging PutBucketNotification
    PutBucketObjectLockConfiguration PutBucketOwnershipControls PutBucketPolicy PutBucketPublicAccessBlock PutBucketQuota PutBucketRateLimit
    PutBucketRemote PutBucketRequestPayment PutBucketTagging PutBucketVersioning PutBucketWebsite PutEncryptionConfiguration
    PutIntelligentTieringConfiguration PutInventoryConfiguration PutLifecycleConfiguration PutMetricsConfiguration
    PutReplicationConfiguration SyncBucketRemote TagResource UntagResource UpdateBucketMetadataInventoryTableConfiguration
    UpdateBucketMetadataJournalTableConfiguration VerifyBucketRemote WarmBucketRemote`,
  ),
  ...actions(
    'object',
    `AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectTagging DeleteObjectVersion DeleteObjectVersionTagging GetObject
    GetObjectAcl GetObjectAttributes GetObjectLegalHold GetObjectRetention GetObjectTagging GetObjectTorrent GetObjectVersion
    GetObjectVersionAcl GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTagging GetObjectVersionTorrent
    InitiateReplication ListMultipartUploadParts ObjectOwnerOverrideToBucketOwner PutObject PutObjectAcl PutObjectLegalHold
    PutObjectRetention PutObjectTagging PutObjectVersionAcl PutObjectVersionTagging ReplicateDelete ReplicateObject ReplicateTags
    RestoreObject UpdateObjectEncryption`,
  ),
];

const ACTIONS: readonly Action[] = SPELLED.map(({ name, target }) => ({ name: name.toLowerCase(), target }));

/** As AWS spells them, with those that only an identity-based policy can name. */
export const S3_ACTION_NAMES: readonly string[] = [...SPELLED.map(({ name }) => name), 's3:CreateBucket', 's3:ListAllMyBuckets'].toSorted();

function actions(target: Action['target'], names: string): readonly Action[] {
  return names.split(/\s+/).map((name) => ({ name: `s3:${name}`, target }));
}

/** All actions that a pattern is about, like `s3:Get*`. `*` alone means every action of every service. */
export function actionsOf(pattern: string): readonly Action[] {
  const lower = pattern.toLowerCase();
  return lower === '*' || lower.startsWith('s3:') ? ACTIONS.filter(({ name }) => fits(lower, name)) : [];
}
