/**
 * A request for each S3 operation, and the permissions that it requires according to the S3 User Guide ("Required permissions for Amazon S3
 * API operations"). The requests can be repeated in any order: none changes what a policy or another request depends on.
 */
import { createHash } from 'node:crypto';
import { type Context, type Permission, SETTLED } from './evaluator.ts';
import { encodePath, type Request } from './signing.ts';

export type Case = {
  /** The operation, and after a comma the variant. */
  readonly name: string;
  readonly request: Request;
  readonly permissions: readonly Permission[];
  /** Statuses besides 2xx that an authorized request may get. */
  readonly errors?: readonly number[];
  /** Who can never call it, whatever the policies allow. */
  readonly excludes?: 'anonymous' | 'all but root';
};

/** A bucket with Object Lock and the objects OBJECT and SOURCE, both with TAGS. */
export type Bucket = {
  readonly name: string;
  readonly policy: string;
  readonly objectVersion: string;
  readonly sourceVersion: string;
  /** Of UPLOADED. */
  readonly openUpload: string;
  readonly abortedUpload: string;
};

export const OBJECT = 'data/a b+ü';
export const SOURCE = 'secret/c d+é';
export const UPLOADED = 'data/new';
export const TAGS = 'class=gold';
export const TAG_SET = '<Tagging><TagSet><Tag><Key>class</Key><Value>gold</Value></Tag></TagSet></Tagging>';
const EXISTING = { 's3:ExistingObjectTag/class': 'gold' };
const REQUESTED = { 's3:RequestObjectTag/class': 'gold' };
const UNTIL = '2099-01-01T00:00:00Z';

export const xml = (root: string, content = ''): string => `<${root} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${content}</${root}>`;

/** With the digest that some operations require. */
export function withBody(request: Request, body: string): Request {
  return { ...request, body, headers: { ...request.headers, 'content-md5': createHash('md5').update(body).digest('base64') } };
}

/** Subresource, the operations' names without Get, Put and Delete, the actions' likewise, and what Put sends. */
const SETTINGS = [
  ['abac', 'BucketAbac', 'BucketAbac', 'Get'],
  ['accelerate', 'BucketAccelerateConfiguration', 'AccelerateConfiguration', 'Get'],
  ['acl', 'BucketAcl', 'BucketAcl', 'Get'],
  ['cache', 'BucketCacheConfiguration', 'BucketCacheConfiguration', 'Get Put'],
  ['cors', 'BucketCors', 'BucketCORS', 'Get Put Delete'],
  ['encryption', 'BucketEncryption', 'EncryptionConfiguration', 'Get Put Delete'],
  ['etagConfiguration', 'BucketETagConfiguration', 'BucketETagConfiguration', 'Get Put Delete'],
  ['lifecycle', 'BucketLifecycleConfiguration', 'LifecycleConfiguration', 'Get Put'],
  ['lifecycle', 'BucketLifecycle', 'LifecycleConfiguration', 'Delete'],
  ['location', 'BucketLocation', 'BucketLocation', 'Get'],
  ['logging', 'BucketLogging', 'BucketLogging', 'Get Put'],
  ['namespace', 'BucketNamespace', '', 'Get Put Delete'],
  ['notification', 'BucketNotificationConfiguration', 'BucketNotification', 'Get Put'],
  ['object-lock', 'ObjectLockConfiguration', 'BucketObjectLockConfiguration', 'Get Put'],
  ['ownershipControls', 'BucketOwnershipControls', 'BucketOwnershipControls', 'Get Put Delete'],
  ['policy', 'BucketPolicy', 'BucketPolicy', 'Get Put Delete'],
  ['policyStatus', 'BucketPolicyStatus', 'BucketPolicyStatus', 'Get'],
  ['publicAccessBlock', 'PublicAccessBlock', 'BucketPublicAccessBlock', 'Get Put Delete'],
  ['quota', 'BucketQuota', 'BucketQuota', 'Get Put Delete'],
  ['rate-limit', 'BucketRateLimit', 'BucketRateLimit', 'Get Put Delete'],
  ['replication', 'BucketReplication', 'ReplicationConfiguration', 'Get Delete'],
  ['requestPayment', 'BucketRequestPayment', 'BucketRequestPayment', 'Get Put'],
  ['tagging', 'BucketTagging', 'BucketTagging', 'Get Put Delete'],
  ['versioning', 'BucketVersioning', 'BucketVersioning', 'Get Put'],
  ['website', 'BucketWebsite', 'BucketWebsite', 'Get Put Delete'],
] as const;

const DOCUMENTS: Readonly<Record<string, string>> = {
  cache: xml('CacheConfiguration', '<MaxBytes>1073741824</MaxBytes>'),
  cors: xml('CORSConfiguration', '<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>'),
  encryption: xml(
    'ServerSideEncryptionConfiguration',
    '<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>',
  ),
  etagConfiguration: xml('ETagConfiguration', '<Algorithm>MD5</Algorithm>'),
  lifecycle: xml(
    'LifecycleConfiguration',
    '<Rule><Filter><Prefix>old/</Prefix></Filter><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>',
  ),
  logging: xml('BucketLoggingStatus'),
  namespace: xml('BucketNamespace', '<Name>team</Name>'),
  notification: xml('NotificationConfiguration'),
  'object-lock': xml('ObjectLockConfiguration', '<ObjectLockEnabled>Enabled</ObjectLockEnabled>'),
  ownershipControls: xml('OwnershipControls', '<Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule>'),
  publicAccessBlock: xml('PublicAccessBlockConfiguration', '<BlockPublicAcls>true</BlockPublicAcls>'),
  quota: xml('QuotaConfiguration', '<MaxObjects>1000000</MaxObjects>'),
  'rate-limit': xml('RateLimitConfiguration', '<RequestsPerSecond>1000000</RequestsPerSecond>'),
  requestPayment: xml('RequestPaymentConfiguration', '<Payer>BucketOwner</Payer>'),
  tagging: TAG_SET,
  versioning: xml('VersioningConfiguration', '<Status>Enabled</Status>'),
  website: xml('WebsiteConfiguration', '<IndexDocument><Suffix>index.html</Suffix></IndexDocument>'),
};

export function s3Cases(bucket: Bucket): readonly Case[] {
  return [...settingCases(bucket), ...bucketCases(bucket), ...versionCases(bucket), ...writeCases(bucket), ...multipartCases(bucket)];
}

function permission(action: string, path: string, context: Context = {}): Permission {
  return { action: `s3:${action}`, resource: `arn:aws:s3:::${path}`, context };
}

function settingCases({ name: bucket, policy }: Bucket): readonly Case[] {
  return SETTINGS.flatMap(([subresource, name, action, verbs]) =>
    verbs.split(' ').map((verb): Case => {
      const request = { method: verb.toUpperCase(), bucket, query: { [subresource]: '' } };
      // Only two settings have an action of their own for Delete.
      const actionVerb = verb === 'Delete' && !['policy', 'website'].includes(subresource) ? 'Put' : verb;
      return {
        name: verb + name,
        request: verb === 'Put' ? withBody(request, DOCUMENTS[subresource] ?? policy) : request,
        permissions: action === '' ? [] : [permission(actionVerb + action, bucket)],
        // The bucket is durable, so it cannot be resized.
        errors: verb === 'Get' ? [404] : subresource === 'cache' ? [409] : [],
        ...(['policy', 'ownershipControls'].includes(subresource) ? { excludes: 'anonymous' } : {}),
        ...(action === '' ? { excludes: 'all but root' } : {}),
      };
    }),
  );
}

function bucketCases({ name: bucket }: Bucket): readonly Case[] {
  const of = (name: string, action: string, request: Partial<Request>, context: Context = {}): Case => ({
    name,
    request: { method: 'GET', bucket, ...request },
    permissions: [permission(action, request.bucket ?? bucket, context)],
  });
  const page = { prefix: 'secret/', 'max-keys': '1' };
  const listed = { 's3:prefix': 'secret/' };
  const link = withBody({ method: 'PUT', bucket, query: { remote: '' } }, xml('RemoteConfiguration'));
  const acl = { method: 'PUT', query: { acl: '' }, headers: { 'x-amz-acl': 'private' } };
  return [
    { name: 'ListBuckets', request: { method: 'GET', query: { prefix: 'none' } }, permissions: [permission('ListAllMyBuckets', '*')] },
    { name: 'DescribeEndpoints', request: { method: 'GET', query: { openlake: '' } }, permissions: [], excludes: 'anonymous' },
    { ...of('CreateBucket', 'CreateBucket', { method: 'PUT', bucket: 'spare' }), errors: [409], excludes: 'anonymous' },
    { ...of('DeleteBucket', 'DeleteBucket', { method: 'DELETE' }), errors: [409] },
    { ...of('PutBucketAcl', 'PutBucketAcl', acl), errors: [400], excludes: 'anonymous' },
    // The bucket is not linked. The link is not valid, so that the request ends before the rules for its author.
    { ...of('GetBucketRemote', 'GetBucketRemote', { query: { remote: '' } }), errors: [404] },
    { ...of('PutBucketRemote', 'PutBucketRemote', link), errors: [400] },
    { ...of('DeleteBucketRemote', 'DeleteBucketRemote', { method: 'DELETE', query: { remote: '', force: 'true' } }), errors: [409] },
    ...['Flush', 'Sync', 'Warm', 'Evict', 'Verify'].map((verb) => {
      const query = { [`remote-${verb.toLowerCase()}`]: '', prefix: 'secret/' };
      return { ...of(`${verb}BucketRemote`, `${verb}BucketRemote`, { method: 'POST', query }), errors: [409] };
    }),
    of('HeadBucket', 'ListBucket', { method: 'HEAD' }),
    of('ListObjects', 'ListBucket', { query: page }, listed),
    of('ListObjectsV2', 'ListBucket', { query: { 'list-type': '2', ...page } }, listed),
    of('ListObjectsV2, without a prefix', 'ListBucket', { query: { 'list-type': '2', 'max-keys': '1' } }),
    of('ListObjectVersions', 'ListBucketVersions', { query: { versions: '', ...page } }, listed),
    of('ListMultipartUploads', 'ListBucketMultipartUploads', { query: { uploads: '', 'max-uploads': '1' } }),
    ...Object.entries({
      analytics: 'Analytics',
      'intelligent-tiering': 'IntelligentTiering',
      inventory: 'Inventory',
      metrics: 'Metrics',
    }).map(([subresource, word]) => of(`ListBucket${word}Configurations`, `Get${word}Configuration`, { query: { [subresource]: '' } })),
  ];
}

/** Operations on the current version of an object, or on one that the request names. */
function versionCases({ name: bucket, objectVersion }: Bucket): readonly Case[] {
  return [undefined, objectVersion].flatMap((versionId) => {
    const of = (name: string, subresource: string, actions: string, more: Partial<Request> = {}, context: Context = {}): Case => {
      const query = { ...(subresource === '' ? {} : { [subresource]: '' }), ...(versionId === undefined ? {} : { versionId }) };
      const request = { method: /^[A-Z][a-z]+/.exec(name)?.[0].toUpperCase() ?? '', bucket, key: OBJECT, query, ...more };
      // `~` stands for Version where the request names one.
      const permissions = actions.split(' ').map((action) => {
        const keys = action.includes('~') ? { ...EXISTING, 's3:VersionId': versionId } : {};
        return permission(action.replace('~', versionId === undefined ? '' : 'Version'), `${bucket}/${OBJECT}`, { ...keys, ...context });
      });
      const variant = versionId === undefined ? name : `${name}, of a version`;
      return { name: variant, request: more.body === undefined ? request : withBody(request, more.body), permissions };
    };
    const retention = xml('Retention', `<Mode>GOVERNANCE</Mode><RetainUntilDate>${UNTIL}</RetainUntilDate>`);
    const batch = (name: string, operation: string): Case => {
      const body = encodePath(OBJECT) + (versionId === undefined ? '' : `?versionId=${versionId}`);
      return { ...of(name, '', 'GetObject~'), request: { method: 'POST', bucket, query: { [operation]: '' }, body } };
    };
    return [
      batch('GetObjects', 'batch'),
      ...(versionId === undefined ? [batch('HeadObjects', 'exists')] : []),
      of('GetObject', '', 'GetObject~'),
      of('HeadObject', '', 'GetObject~'),
      of('GetObjectAttributes', 'attributes', 'GetObject~ GetObject~Attributes', { headers: { 'x-amz-object-attributes': 'ETag' } }),
      of('GetObjectAcl', 'acl', 'GetObject~Acl'),
      { ...of('PutObjectAcl', 'acl', 'PutObject~Acl', { headers: { 'x-amz-acl': 'private' } }), errors: [400], excludes: 'anonymous' },
      of('GetObjectTagging', 'tagging', 'GetObject~Tagging'),
      of('PutObjectTagging', 'tagging', 'PutObject~Tagging', { body: TAG_SET }, REQUESTED),
      of('DeleteObjectTagging', 'tagging', 'DeleteObject~Tagging'),
      { ...of('GetObjectRetention', 'retention', 'GetObjectRetention'), errors: [404] },
      of('PutObjectRetention', 'retention', 'PutObjectRetention', { body: retention }),
      { ...of('GetObjectLegalHold', 'legal-hold', 'GetObjectLegalHold'), errors: [404] },
      of('PutObjectLegalHold', 'legal-hold', 'PutObjectLegalHold', { body: xml('LegalHold', '<Status>OFF</Status>') }),
    ] satisfies Case[];
  });
}

export function deleteObjects(
  bucket: string,
  objects: readonly Pick<Request, 'key' | 'query'>[],
  headers: Request['headers'] = {},
): Request {
  const elements = objects.map(({ key, query }) => {
    const version = query?.['versionId'];
    return `<Object><Key>${key}</Key>${version === undefined ? '' : `<VersionId>${version}</VersionId>`}</Object>`;
  });
  return withBody({ method: 'POST', bucket, query: { delete: '' }, headers }, xml('Delete', elements.join('')));
}

function writeCases({ name: bucket, sourceVersion }: Bucket): readonly Case[] {
  const target = (action: string, context?: Context): Permission => permission(action, `${bucket}/${UPLOADED}`, context);
  const upload = (name: string, headers: Request['headers'], actions: readonly string[], context?: Context): Case => ({
    name,
    request: withBody({ method: 'PUT', bucket, key: UPLOADED, headers: headers ?? {} }, 'x'),
    permissions: actions.map((action) => target(action, context)),
  });
  const form = { method: 'POST', bucket, key: UPLOADED, body: 'x' };
  const lock = {
    'x-amz-object-lock-mode': 'GOVERNANCE',
    'x-amz-object-lock-retain-until-date': UNTIL,
    'x-amz-object-lock-legal-hold': 'ON',
  };
  const deletes = [
    ['', {}, {}, ['DeleteObject']],
    [', of a version', { versionId: 'null' }, {}, ['DeleteObjectVersion']],
    [
      ', with a bypass',
      { versionId: 'null' },
      { 'x-amz-bypass-governance-retention': 'true' },
      ['DeleteObjectVersion', 'BypassGovernanceRetention'],
    ],
  ] as const;
  const tagged = [target('PutObject', REQUESTED), target('PutObjectTagging', REQUESTED)];
  return [
    upload('PutObject', {}, ['PutObject']),
    upload('PutObject, with tags', { 'x-amz-tagging': TAGS }, ['PutObject', 'PutObjectTagging'], REQUESTED),
    upload('PutObject, with a lock', lock, ['PutObject', 'PutObjectRetention', 'PutObjectLegalHold']),
    upload('PutObject, with an ACL', { 'x-amz-acl': 'bucket-owner-full-control' }, ['PutObject', 'PutObjectAcl']),
    { name: 'PostObject', request: form, permissions: [target('PutObject')] },
    { name: 'PostObject, with tags', request: { ...form, headers: { tagging: TAG_SET } }, permissions: tagged },
    ...[undefined, sourceVersion].map((version): Case => {
      const { headers, read, context } = copySource(bucket, version);
      return {
        name: version === undefined ? 'CopyObject' : 'CopyObject, of a version',
        request: { method: 'PUT', bucket, key: UPLOADED, headers: { ...headers, 'x-amz-tagging-directive': 'REPLACE' } },
        permissions: [target('PutObject', context), read],
        excludes: 'anonymous',
      };
    }),
    ...deletes.flatMap(([variant, query, headers, actions]): readonly Case[] => {
      const request = { method: 'DELETE', bucket, key: 'data/gone', query, headers };
      const context = 'versionId' in query ? { 's3:VersionId': query.versionId } : {};
      const permissions = actions.map((action) => permission(action, `${bucket}/${request.key}`, context));
      return [
        { name: `DeleteObject${variant}`, request, permissions },
        { name: `DeleteObjects${variant}`, request: deleteObjects(bucket, [request], headers), permissions },
      ];
    }),
  ];
}

function copySource(bucket: string, version: string | undefined) {
  const path = `${bucket}/${SOURCE}`;
  const query = version === undefined ? '' : `?versionId=${version}`;
  return {
    headers: { 'x-amz-copy-source': path.split('/').map(encodeURIComponent).join('/') + query },
    read: permission(version === undefined ? 'GetObject' : 'GetObjectVersion', path, { ...EXISTING, 's3:VersionId': version }),
    context: { 's3:x-amz-copy-source': path + query },
  };
}

function multipartCases({ name: bucket, openUpload: uploadId, abortedUpload, sourceVersion }: Bucket): readonly Case[] {
  const of = (name: string, action: string, request: Pick<Request, 'method' | 'query' | 'headers' | 'body'>, context?: Context): Case => ({
    name,
    request: { bucket, key: UPLOADED, ...request },
    permissions: [
      permission(action, `${bucket}/${UPLOADED}`, name.startsWith('Create') ? {} : { ...context, 's3:RequestObjectTag/class': SETTLED }),
    ],
  });
  const part = { method: 'PUT', query: { partNumber: '1', uploadId } };
  const missingPart = xml('CompleteMultipartUpload', `<Part><PartNumber>2</PartNumber><ETag>"${'0'.repeat(32)}"</ETag></Part>`);
  return [
    { ...of('CreateMultipartUpload', 'PutObject', { method: 'POST', query: { uploads: '' } }), excludes: 'anonymous' },
    of('UploadPart', 'PutObject', { ...part, body: 'x' }),
    ...[undefined, sourceVersion].map((version): Case => {
      const { headers, read, context } = copySource(bucket, version);
      const copy = of(
        version === undefined ? 'UploadPartCopy' : 'UploadPartCopy, of a version',
        'PutObject',
        { ...part, headers },
        context,
      );
      return { ...copy, permissions: [...copy.permissions, read] };
    }),
    of('ListParts', 'ListMultipartUploadParts', { method: 'GET', query: { uploadId } }),
    { ...of('CompleteMultipartUpload', 'PutObject', { method: 'POST', query: { uploadId }, body: missingPart }), errors: [400] },
    { ...of('AbortMultipartUpload', 'AbortMultipartUpload', { method: 'DELETE', query: { uploadId: abortedUpload } }), errors: [404] },
  ];
}
