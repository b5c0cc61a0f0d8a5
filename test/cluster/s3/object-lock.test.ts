/** Object Lock through the SDK for JavaScript: no request to any node removes a protected version, also while a node is down. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectLockConfigurationCommand,
  GetObjectRetentionCommand,
  HeadObjectCommand,
  type HeadObjectCommandOutput,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectLegalHoldCommand,
  PutObjectLockConfigurationCommand,
  PutObjectRetentionCommand,
  PutObjectTaggingCommand,
  type S3Client,
  S3ServiceException,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';

const Bucket = 'checkpoints';
const DAY_MS = 24 * 3600 * 1000;
const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 30 } } as const;

async function errorOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
  } catch (error) {
    return error instanceof S3ServiceException ? `${error.name} ${error.$metadata.httpStatusCode}` : String(error);
  }
  return 'no error';
}

const inDays = (days: number): Date => new Date(Date.now() + days * DAY_MS);

/** Whether it ends so many days from now. */
function assertDays(date: Date | undefined, days: number): void {
  const off = Math.abs((date?.getTime() ?? 0) - inDays(days).getTime());
  assert.ok(off < DAY_MS / 24, `${date?.toISOString()} instead of in ${days} days`);
}

test('a protected version outlives everything that clients may do', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const clients = nodes.map((node) => stack.adopt(node.client(), (client) => client.destroy()));
  let turn = 0;
  /** Another node each time. */
  const s3 = (): S3Client => {
    turn += 1;
    return clients[turn % clients.length] as S3Client;
  };
  const head = async (Key: string, VersionId?: string): Promise<HeadObjectCommandOutput> =>
    await s3().send(new HeadObjectCommand({ Bucket, Key, VersionId }));

  await s3().send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
  const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule } as const;
  await s3().send(new PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration }));
  for (const client of clients) {
    const read = await client.send(new GetObjectLockConfigurationCommand({ Bucket }));
    assert.deepEqual(read.ObjectLockConfiguration, ObjectLockConfiguration);
  }

  // By the bucket's default, by headers, and by the default again for a multipart upload.
  const first = await s3().send(new PutObjectCommand({ Bucket, Key: 'step', Body: 'good' }));
  const VersionId = first.VersionId as string;
  assertDays((await head('step')).ObjectLockRetainUntilDate, 30);
  const strict = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: inDays(2), ObjectLockLegalHoldStatus: 'ON' } as const;
  const held = await s3().send(new PutObjectCommand({ Bucket, Key: 'held', Body: 'held', ...strict }));
  const { ObjectLockMode, ObjectLockLegalHoldStatus, ObjectLockRetainUntilDate } = await head('held');
  assert.deepEqual([ObjectLockMode, ObjectLockLegalHoldStatus], ['COMPLIANCE', 'ON']);
  assertDays(ObjectLockRetainUntilDate, 2);
  const upload = { Bucket, Key: 'parts', UploadId: (await s3().send(new CreateMultipartUploadCommand({ Bucket, Key: 'parts' }))).UploadId };
  const { ETag } = await s3().send(new UploadPartCommand({ ...upload, PartNumber: 1, Body: 'part' }));
  await s3().send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] } }));
  assertDays((await head('parts')).ObjectLockRetainUntilDate, 30);

  // Requests that would remove a version or its lock.
  const remove = (Key: string, id: string | undefined, BypassGovernanceRetention = false): Promise<string> =>
    errorOf(s3().send(new DeleteObjectCommand({ Bucket, Key, VersionId: id, BypassGovernanceRetention })));
  assert.equal(await remove('step', VersionId), 'AccessDenied 403');
  assert.equal(await remove('held', held.VersionId, true), 'AccessDenied 403');
  const Objects = [{ Key: 'step', VersionId }];
  assert.equal((await s3().send(new DeleteObjectsCommand({ Bucket, Delete: { Objects } }))).Errors?.[0]?.Code, 'AccessDenied');
  const suspended = new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Suspended' } });
  assert.equal(await errorOf(s3().send(suspended)), 'InvalidBucketState 409');
  const retain = (Key: string, Mode: 'GOVERNANCE' | 'COMPLIANCE', days: number, BypassGovernanceRetention = false): Promise<string> => {
    const Retention = { Mode, RetainUntilDate: inDays(days) };
    return errorOf(s3().send(new PutObjectRetentionCommand({ Bucket, Key, Retention, BypassGovernanceRetention })));
  };
  assert.equal(await retain('held', 'COMPLIANCE', 1, true), 'AccessDenied 403');
  assert.equal(await retain('held', 'COMPLIANCE', 3), 'no error');
  assert.equal(await retain('step', 'GOVERNANCE', 20), 'AccessDenied 403');
  assert.equal(await retain('step', 'GOVERNANCE', 20, true), 'no error');
  assert.equal(await retain('step', 'GOVERNANCE', -1, true), 'InvalidArgument 400');

  // Written over, tagged, copied onto itself and deleted, while a node is dead.
  await nodes[0]?.end('SIGKILL');
  clients.shift();
  await s3().send(new PutObjectCommand({ Bucket, Key: 'step', Body: 'bad' }));
  await s3().send(new PutObjectTaggingCommand({ Bucket, Key: 'step', VersionId, Tagging: { TagSet: [{ Key: 'a', Value: 'b' }] } }));
  const CopySource = `${Bucket}/held`;
  await s3().send(new CopyObjectCommand({ Bucket, Key: 'held', CopySource, MetadataDirective: 'REPLACE' }));
  assertDays((await head('held')).ObjectLockRetainUntilDate, 30);
  for (const Key of ['step', 'held', 'parts']) assert.equal(await remove(Key, undefined), 'no error');
  assert.equal(await errorOf(s3().send(new DeleteBucketCommand({ Bucket }))), 'BucketNotEmpty 409');
  const { Retention } = await s3().send(new GetObjectRetentionCommand({ Bucket, Key: 'step', VersionId }));
  assertDays(Retention?.RetainUntilDate, 20);
  assert.equal((await head('held', held.VersionId)).ObjectLockLegalHoldStatus, 'ON');
  assert.equal(await remove('step', VersionId), 'AccessDenied 403');

  // Governance mode can be bypassed; compliance mode cannot.
  assert.equal(await remove('step', VersionId, true), 'no error');
  const LegalHold = { Status: 'OFF' } as const;
  await s3().send(new PutObjectLegalHoldCommand({ Bucket, Key: 'held', VersionId: held.VersionId, LegalHold }));
  assert.equal(await remove('held', held.VersionId, true), 'AccessDenied 403');
});
