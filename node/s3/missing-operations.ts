/** The names of the S3 operations that are not implemented, for the message of NotImplemented. */
import type { ControlRequest } from '../engine/requests.ts';
import { findOperation, isIgnored } from './routes.ts';

/** By subresource: the part of the operation's name after Get, Put or Delete. */
const BUCKET_SETTINGS: Readonly<Record<string, string>> = {
  abac: 'BucketAbac',
  accelerate: 'BucketAccelerateConfiguration',
  acl: 'BucketAcl',
  analytics: 'BucketAnalyticsConfiguration',
  cors: 'BucketCors',
  encryption: 'BucketEncryption',
  'intelligent-tiering': 'BucketIntelligentTieringConfiguration',
  inventory: 'BucketInventoryConfiguration',
  lifecycle: 'BucketLifecycleConfiguration',
  logging: 'BucketLogging',
  metadataConfiguration: 'BucketMetadataConfiguration',
  metadataTable: 'BucketMetadataTableConfiguration',
  metrics: 'BucketMetricsConfiguration',
  notification: 'BucketNotificationConfiguration',
  'object-lock': 'ObjectLockConfiguration',
  ownershipControls: 'BucketOwnershipControls',
  policy: 'BucketPolicy',
  publicAccessBlock: 'PublicAccessBlock',
  replication: 'BucketReplication',
  requestPayment: 'BucketRequestPayment',
  tagging: 'BucketTagging',
  versioning: 'BucketVersioning',
  website: 'BucketWebsite',
};
const OBJECT_SETTINGS: Readonly<Record<string, string>> = {
  acl: 'ObjectAcl',
  annotation: 'ObjectAnnotation',
  'legal-hold': 'ObjectLegalHold',
  retention: 'ObjectRetention',
  tagging: 'ObjectTagging',
  torrent: 'ObjectTorrent',
};
const VERBS: Readonly<Record<string, string>> = { GET: 'Get', PUT: 'Put', DELETE: 'Delete' };
/** Those with a name of their own, by method and parameter. */
const OTHERS: Readonly<Record<string, string>> = {
  'GET session': 'CreateSession',
  'PUT renameObject': 'RenameObject',
  'PUT encryption': 'UpdateObjectEncryption',
  'POST restore': 'RestoreObject',
  'POST select': 'SelectObjectContent',
};

/** Parameters of data plane operations. If a request also has an unknown parameter, the message names that one. */
const OF_DATA_PLANE: readonly string[] = ['partNumber', 'uploadId', 'versionId'];

/** The name of an unimplemented operation, or a description of an unknown request. */
export function describeMissing(request: ControlRequest): string {
  const { method, bucket, key, query } = request;
  const parameters = [...query.keys()].filter((name) => !isIgnored(name));
  // Each try copies the query, and an operation has few parameters.
  for (const extra of parameters.slice(0, 10)) {
    const rest = new Map([...query].filter(([name]) => name !== extra));
    const isSetting = Object.hasOwn(BUCKET_SETTINGS, extra) || Object.hasOwn(OBJECT_SETTINGS, extra);
    const operation = parameters.length === 1 || isSetting ? undefined : findOperation({ ...request, query: rest });
    if (operation !== undefined) return `${operation} with the query parameter "${extra}"`;
  }
  const settings = key === undefined ? BUCKET_SETTINGS : OBJECT_SETTINGS;
  for (const parameter of parameters) {
    const [verb, setting] = [VERBS[method], Object.hasOwn(settings, parameter) ? settings[parameter] : undefined];
    if (verb !== undefined && setting !== undefined) return `${verb}${setting}`;
    const other = OTHERS[`${method} ${parameter}`];
    if (other !== undefined) return other;
  }
  const target = key !== undefined ? 'an object' : bucket !== undefined ? 'a bucket' : 'the service';
  const parameter = parameters.find((name) => !OF_DATA_PLANE.includes(name)) ?? parameters[0];
  return `${method} of ${target}${parameter === undefined ? '' : ` with the query parameter "${parameter}"`}`;
}
