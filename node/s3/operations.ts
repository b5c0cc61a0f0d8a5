/** All S3 operations of the control plane. Routes, names and handlers come from this list; its order does not matter. */
import type { Operation } from './operation.ts';
import { abortMultipartUpload } from './operations/abort-multipart-upload.ts';
import { accessControlLists } from './operations/access-control-lists.ts';
import { bucketConfigurations } from './operations/bucket-configurations.ts';
import { bucketEncryption } from './operations/bucket-encryption.ts';
import { bucketLifecycle } from './operations/bucket-lifecycle.ts';
import { bucketLogging } from './operations/bucket-logging.ts';
import { bucketNamespace } from './operations/bucket-namespace.ts';
import { bucketOwnershipControls } from './operations/bucket-ownership-controls.ts';
import { bucketWebsite } from './operations/bucket-website.ts';
import { completeMultipartUpload } from './operations/complete-multipart-upload.ts';
import { createBucket } from './operations/create-bucket.ts';
import { createMultipartUpload } from './operations/create-multipart-upload.ts';
import { deleteBucket } from './operations/delete-bucket.ts';
import { deleteBucketCors } from './operations/delete-bucket-cors.ts';
import { deleteBucketTagging } from './operations/delete-bucket-tagging.ts';
import { deleteObjects } from './operations/delete-objects.ts';
import { getBucketCors } from './operations/get-bucket-cors.ts';
import { getBucketLocation } from './operations/get-bucket-location.ts';
import { getBucketTagging } from './operations/get-bucket-tagging.ts';
import { getBucketVersioning } from './operations/get-bucket-versioning.ts';
import { getObjectAttributes } from './operations/get-object-attributes.ts';
import { headBucket } from './operations/head-bucket.ts';
import { listBuckets } from './operations/list-buckets.ts';
import { listMultipartUploads } from './operations/list-multipart-uploads.ts';
import { listObjectVersions } from './operations/list-object-versions.ts';
import { listObjects } from './operations/list-objects.ts';
import { listObjectsV2 } from './operations/list-objects-v2.ts';
import { listParts } from './operations/list-parts.ts';
import { objectLockConfiguration } from './operations/object-lock-configuration.ts';
import { objectLocks } from './operations/object-locks.ts';
import { objectTagging } from './operations/object-tagging.ts';
import { postObject } from './operations/post-object.ts';
import { publicAccessBlock } from './operations/public-access-block.ts';
import { putBucketCors } from './operations/put-bucket-cors.ts';
import { bucketPolicy } from './settings/policy.ts';
import { bucketQuota } from './settings/quota.ts';
import { putBucketTagging } from './settings/tagging.ts';
import { bucketSettings } from './settings/unsupported.ts';
import { putBucketVersioning } from './settings/versioning.ts';

export const operations = [
  listBuckets,
  createBucket,
  headBucket,
  getBucketLocation,
  deleteBucket,
  listObjectsV2,
  listObjects,
  listObjectVersions,
  getBucketVersioning,
  putBucketVersioning,
  getBucketTagging,
  putBucketTagging,
  deleteBucketTagging,
  getBucketCors,
  putBucketCors,
  deleteBucketCors,
  deleteObjects,
  listMultipartUploads,
  createMultipartUpload,
  completeMultipartUpload,
  abortMultipartUpload,
  listParts,
  postObject,
  getObjectAttributes,
  ...accessControlLists,
  ...bucketLogging,
  ...bucketNamespace,
  ...bucketOwnershipControls,
  ...bucketPolicy,
  ...bucketQuota,
  ...bucketEncryption,
  ...bucketLifecycle,
  ...bucketWebsite,
  ...bucketSettings,
  ...publicAccessBlock,
  ...bucketConfigurations,
  ...objectLockConfiguration,
  ...objectLocks,
  ...objectTagging,
] as const satisfies readonly Operation[];

export type OperationName = (typeof operations)[number]['name'];
