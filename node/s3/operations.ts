/** All S3 operations of the control plane. Routes, names and handlers come from this list; its order does not matter. */

import type { Operation } from './operation.ts';
import { abortMultipartUpload } from './operations/abort-multipart-upload.ts';
import { accessControlLists } from './operations/access-control-lists.ts';
import { completeMultipartUpload } from './operations/complete-multipart-upload.ts';
import { createBucket } from './operations/create-bucket.ts';
import { createMultipartUpload } from './operations/create-multipart-upload.ts';
import { deleteBucket } from './operations/delete-bucket.ts';
import { deleteObjects } from './operations/delete-objects.ts';
import { describeEndpoints } from './operations/describe-endpoints.ts';
import { getBucketLocation } from './operations/get-bucket-location.ts';
import { getObjectAttributes } from './operations/get-object-attributes.ts';
import { headBucket } from './operations/head-bucket.ts';
import { listBuckets } from './operations/list-buckets.ts';
import { listMultipartUploads } from './operations/list-multipart-uploads.ts';
import { listObjectVersions } from './operations/list-object-versions.ts';
import { listObjects } from './operations/list-objects.ts';
import { listObjectsV2 } from './operations/list-objects-v2.ts';
import { listParts } from './operations/list-parts.ts';
import { objectLocks } from './operations/object-locks.ts';
import { objectTagging } from './operations/object-tagging.ts';
import { postObject } from './operations/post-object.ts';
import { cache } from './settings/cache.ts';
import { cors } from './settings/cors.ts';
import { encryption } from './settings/encryption.ts';
import { etag } from './settings/etag.ts';
import { lifecycle } from './settings/lifecycle.ts';
import { logging } from './settings/logging.ts';
import { namespace } from './settings/namespace.ts';
import { objectLock } from './settings/object-lock.ts';
import { ownershipControls } from './settings/ownership.ts';
import { policy } from './settings/policy.ts';
import { publicAccessBlock } from './settings/public-access-block.ts';
import { quota } from './settings/quota.ts';
import { rateLimit } from './settings/rate-limit.ts';
import { remote } from './settings/remote.ts';
import { tagging } from './settings/tagging.ts';
import { unsupported } from './settings/unsupported.ts';
import { versioning } from './settings/versioning.ts';
import { bucketWebsite } from './settings/website.ts';

export const operations = [
  listBuckets,
  describeEndpoints,
  createBucket,
  headBucket,
  getBucketLocation,
  deleteBucket,
  listObjectsV2,
  listObjects,
  listObjectVersions,
  deleteObjects,
  listMultipartUploads,
  createMultipartUpload,
  completeMultipartUpload,
  abortMultipartUpload,
  listParts,
  postObject,
  getObjectAttributes,
  ...accessControlLists,
  ...objectLocks,
  ...objectTagging,
  // Bucket settings.
  ...cache,
  ...cors,
  ...encryption,
  ...etag,
  ...lifecycle,
  ...logging,
  ...namespace,
  ...objectLock,
  ...ownershipControls,
  ...policy,
  ...publicAccessBlock,
  ...quota,
  ...rateLimit,
  ...remote,
  ...tagging,
  ...versioning,
  ...bucketWebsite,
  ...unsupported,
] as const satisfies readonly Operation[];

export type OperationName = (typeof operations)[number]['name'];
