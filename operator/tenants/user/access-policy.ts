/** Builds the IAM policy that grants a user access to buckets. Pure. */
import { bucketArns } from '../../../node/names/namespace-protocol.ts';
import type { UserSpec } from '../../api/user.ts';

export type BucketAccess = UserSpec['buckets'][number];

const READ = ['s3:Get*', 's3:List*', 's3:WarmBucketRemote', 's3:SyncBucketRemote', 's3:VerifyBucketRemote'];
const WRITE = ['s3:PutObject', 's3:PutObjectTagging', 's3:PutObjectAcl', 's3:AbortMultipartUpload', 's3:FlushBucketRemote'];

/** Bucket settings are managed by the bucket's resource. No level may delete noncurrent versions, so that a job cannot destroy them. */
const ACTIONS: Readonly<Record<BucketAccess['access'], readonly string[]>> = {
  ReadOnly: READ,
  WriteOnly: [...WRITE, 's3:ListMultipartUploadParts', 's3:GetBucketLocation', 's3:GetBucketRemote'],
  ReadWrite: [...READ, ...WRITE, 's3:DeleteObject', 's3:DeleteObjectTagging', 's3:EvictBucketRemote'],
};

/** Empty if there are no buckets. */
export function accessPolicy(buckets: readonly BucketAccess[]): string {
  const byAccess = Map.groupBy(buckets, ({ access }) => access);
  const statements = [...byAccess].map(([access, group]) => ({
    Effect: 'Allow',
    Action: ACTIONS[access],
    Resource: group.flatMap(({ name }) => bucketArns(name)),
  }));
  return statements.length === 0 ? '' : JSON.stringify({ Version: '2012-10-17', Statement: statements });
}
