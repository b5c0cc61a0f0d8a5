/**
 * A 503 says that the outcome is unknown exactly where the request may have taken effect: clients repeat any other one without a look.
 *
 * Every operation of the list runs with each of its calls into the data plane failing in turn, both ways. Its retry must then finish it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import type { ControlReply, ControlRequest } from '../../../node/engine/requests.ts';
import { LinkClaims } from '../../../node/s3/access/link-claims.ts';
import type { Operation } from '../../../node/s3/operation.ts';
import { type OperationName, operations } from '../../../node/s3/operations.ts';
import { s3Router } from '../../../node/s3/router.ts';
import type { S3Service } from '../../../node/s3/service.ts';
import { failing, isWrite, type WriteFault } from './faulty-primitives.ts';
import { REMOTES, sampleLink } from './link-fixture.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives, storedObject } from './memory-primitives.ts';
import { controlRequest, type Send } from './s3-fixture.ts';

const UPLOAD = 'a'.repeat(32);
const ETAG = '1'.repeat(32);
const CHECKSUM = { 'x-amz-checksum-crc32': 'AAAAAA==' };

const completing = (headers: Readonly<Record<string, string>>): ControlRequest =>
  controlRequest('POST', `/bucket/key?uploadId=${UPLOAD}`, {
    body: `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${ETAG}</ETag></Part></CompleteMultipartUpload>`,
    headers,
  });
const deleting = (object: string): ControlRequest =>
  controlRequest('POST', '/bucket?delete', { body: `<Delete><Object>${object}</Object></Delete>`, headers: CHECKSUM });

const ACLS_ALLOWED = { 'x-amz-object-ownership': 'ObjectWriter' };
const POLICY = '{"expiration":"2100-01-01T00:00:00Z","conditions":[{"bucket":"bucket"},{"key":"key"}]}';

/** Where a request takes more than its method, target and selector. Several show ways that call different things. */
const requests: Partial<Record<OperationName, readonly ControlRequest[]>> = {
  PostObject: [
    controlRequest('POST', '/bucket/key', {
      isForm: true,
      headers: { 'field-key': 'key', 'field-policy': Buffer.from(POLICY).toString('base64') },
    }),
  ],
  CreateBucket: [{}, { 'x-amz-bucket-object-lock-enabled': 'true' }, { ...ACLS_ALLOWED, 'x-amz-acl': 'public-read' }].map((headers) =>
    controlRequest('PUT', '/fresh', { headers }),
  ),
  DeleteBucket: [controlRequest('DELETE', '/empty')],
  PutBucketAcl: [controlRequest('PUT', '/bucket?acl', { headers: { 'x-amz-acl': 'public-read' } })],
  PutBucketEncryption: [
    controlRequest('PUT', '/bucket?encryption', {
      body: '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>',
    }),
  ],
  PutBucketOwnershipControls: [
    controlRequest('PUT', '/bucket?ownershipControls', {
      body: '<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>',
    }),
  ],
  PutBucketPolicy: [
    controlRequest('PUT', '/bucket?policy', {
      body: '{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"}}',
    }),
  ],
  PutPublicAccessBlock: [
    controlRequest('PUT', '/bucket?publicAccessBlock', {
      body: '<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>',
    }),
  ],
  PutBucketTagging: [
    controlRequest('PUT', '/bucket?tagging', {
      body: '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>',
      headers: CHECKSUM,
    }),
  ],
  PutBucketCors: [
    controlRequest('PUT', '/bucket?cors', {
      body: '<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>',
      headers: CHECKSUM,
    }),
  ],
  GetBucketCacheConfiguration: [controlRequest('GET', '/cache?cache')],
  PutBucketCacheConfiguration: [
    controlRequest('PUT', '/cache?cache', { body: '<CacheConfiguration><MaxBytes>2000000</MaxBytes></CacheConfiguration>' }),
  ],
  PutBucketRemote: [
    controlRequest('PUT', '/empty?remote', {
      body: '<RemoteConfiguration><Remote>origin</Remote><Bucket>corp</Bucket><Mode>ReadOnly</Mode></RemoteConfiguration>',
    }),
  ],
  PutBucketETagConfiguration: [
    controlRequest('PUT', '/bucket?etagConfiguration', { body: '<ETagConfiguration><Algorithm>CRC64</Algorithm></ETagConfiguration>' }),
  ],
  PutBucketNamespace: [
    controlRequest('PUT', '/bucket?namespace', { body: '<BucketNamespace><Name>red</Name></BucketNamespace>' }),
    controlRequest('PUT', '/fresh?namespace', { body: '<BucketNamespace><Name>red</Name><Create>true</Create></BucketNamespace>' }),
  ],
  PutBucketQuota: [controlRequest('PUT', '/bucket?quota', { body: '<QuotaConfiguration><MaxBytes>5</MaxBytes></QuotaConfiguration>' })],
  PutBucketRateLimit: [
    controlRequest('PUT', '/bucket?rate-limit', {
      body: '<RateLimitConfiguration><RequestsPerSecond>5</RequestsPerSecond></RateLimitConfiguration>',
    }),
  ],
  PutBucketWebsite: [
    controlRequest('PUT', '/bucket?website', {
      body: '<WebsiteConfiguration><IndexDocument><Suffix>a</Suffix></IndexDocument></WebsiteConfiguration>',
    }),
  ],
  PutBucketVersioning: [
    controlRequest('PUT', '/bucket?versioning', {
      body: '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
      headers: CHECKSUM,
    }),
  ],
  PutBucketLifecycleConfiguration: [
    controlRequest('PUT', '/bucket?lifecycle', {
      body: '<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>',
      headers: CHECKSUM,
    }),
  ],
  PutObjectLockConfiguration: [
    controlRequest('PUT', '/bucket?object-lock', {
      body: '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>',
      headers: CHECKSUM,
    }),
  ],
  PutObjectRetention: [controlRequest('PUT', '/bucket/key?retention', { body: '<Retention/>' })],
  PutObjectLegalHold: [controlRequest('PUT', '/bucket/key?legal-hold', { body: '<LegalHold><Status>ON</Status></LegalHold>' })],
  DeleteObjects: ['', '<ETag>*</ETag>', '<VersionId>null</VersionId>'].map((more) => deleting(`<Key>key</Key>${more}`)),
  CompleteMultipartUpload: [
    completing({}),
    completing({ 'if-none-match': `"${'2'.repeat(32)}"` }),
    completing({ 'if-match': '*' }),
    completing({ 'x-amz-mp-object-size': '5' }),
  ],
  AbortMultipartUpload: [controlRequest('DELETE', `/bucket/key?uploadId=${UPLOAD}`)],
  ListParts: [controlRequest('GET', `/bucket/key?uploadId=${UPLOAD}`)],
  GetObjectAttributes: ['ETag', 'ObjectParts'].map((name) =>
    controlRequest('GET', '/bucket/key?attributes', { headers: { 'x-amz-object-attributes': name } }),
  ),
  PutObjectTagging: [controlRequest('PUT', '/bucket/key?tagging', { body: '<Tagging><TagSet/></Tagging>' })],
};

/** They change nothing: what they are asked for is refused, or holds already, or is only validated here. */
const changesNothing: ReadonlySet<string> = new Set<OperationName>([
  'PutObjectAcl',
  'DeleteBucketReplication',
  'PutBucketLogging',
  'PutBucketNotificationConfiguration',
  'PutBucketRequestPayment',
  'PostObject',
  'FlushBucketRemote',
]);

function plainRequest({ method, target, selector }: Operation): ControlRequest {
  const path = { service: '/', bucket: '/bucket', object: '/bucket/key', form: '/bucket/key' }[target];
  return controlRequest(method, selector === undefined ? path : `${path}?${selector.name}=${selector.value ?? ''}`);
}

type Run = { readonly reply: ControlReply; readonly calls: readonly (keyof Primitives)[] };

/** Among them is one with an object and an upload. */
function sampleBuckets(): Map<string, MemoryBucket> {
  const bucket = { ...emptyBucket(), objects: new Map([['key', storedObject(7)]]), link: sampleLink() };
  bucket.uploads.set(UPLOAD, { key: 'key', headers: new Map(), parts: new Map([[1, { size: 5, etag: ETAG, lastModifiedMs: 0 }]]) });
  bucket.settings.set('tagging', { text: '<Tagging/>', etag: ETAG });
  bucket.settings.set('acl', { text: 'ownership ObjectWriter\ngrant owner FULL_CONTROL\n', etag: ETAG });
  bucket.settings.set('quota', { text: 'bytes 5\n', etag: ETAG });
  bucket.settings.set('rate-limit', { text: 'requests-per-second 5\n', etag: ETAG });
  bucket.settings.set('cors', { text: 'rule\norigin *\nmethod GET\n', etag: ETAG });
  bucket.settings.set('object-lock', { text: 'enabled\n', etag: ETAG });
  return new Map<string, MemoryBucket>([
    ['bucket', bucket],
    ['empty', emptyBucket()],
    ['cache', { ...emptyBucket(), cache: { maxBytes: 2 ** 30, maxAgeSeconds: 0 } }],
  ]);
}

function routerOver(primitives: Primitives, more: Partial<S3Service> = {}): Send {
  const owner = { id: 'owner', displayName: 'owner' };
  const ofLinks = { remotes: () => REMOTES, linkClaims: new LinkClaims(primitives) };
  return s3Router({ primitives, owner, region: 'eu-west-1', ...ofLinks, ...more }, () => undefined);
}

/** Runs a request, whose call number `fault.call` ends with `fault.text`. */
async function run(request: ControlRequest, fault?: { readonly call: number; readonly text: string }): Promise<Run> {
  const buckets = sampleBuckets();
  const calls: (keyof Primitives)[] = [];
  const primitives = new Proxy(memoryPrimitives(buckets), {
    get: (memory, name: keyof Primitives) => {
      // `await` asks for `then`.
      if (!(name in memory)) return undefined;
      const call = memory[name] as (...values: readonly unknown[]) => Promise<unknown>;
      return async (...values: readonly unknown[]) => {
        // A flush only waits.
        calls.push(request.query.has('remote-flush') ? 'readLinks' : name);
        if (calls.length - 1 === fault?.call) throw new EngineError('ServiceUnavailable', fault.text);
        return await call(...values);
      };
    },
  });
  return { reply: await routerOver(primitives)(request), calls };
}

/** Fails each call of a request, with and without effect. */
async function failEachCall(request: ControlRequest, calls: Run['calls']): Promise<void> {
  for (const [call, name] of calls.entries()) {
    const hasWritten = calls.slice(0, call).some((earlier) => isWrite[earlier]);
    for (const [text, isUnknown] of [
      ['The outcome is unknown', true],
      ['Nothing was changed', hasWritten],
    ] as const) {
      const { reply } = await run(request, { call, text });
      if (request.method === 'HEAD') {
        assert.equal(reply.status, 503);
        continue;
      }
      assert.match(reply.body, /<Code>ServiceUnavailable<\/Code>/, name);
      assert.equal(reply.body.includes('outcome is unknown'), isUnknown, `${name}: ${reply.body}`);
    }
  }
}

for (const operation of operations) {
  test(`${operation.name} says that its outcome is unknown exactly where it is`, async () => {
    const { name, method } = operation;
    for (const request of requests[name] ?? [plainRequest(operation)]) {
      const { reply, calls } = await run(request);
      assert.equal(reply.operation, name);
      const writes = method !== 'GET' && method !== 'HEAD' && !changesNothing.has(name);
      assert.equal(
        calls.some((call) => isWrite[call]),
        writes,
        `${name} needs a request in this file that does what it is for; this one got ${reply.status} ${reply.body}`,
      );
      if (reply.status < 400) await failEachCall(request, calls);
    }
  });
}

/** The clients' buckets after a request and its retries, and the number of its writes. */
async function retry(request: ControlRequest, fault?: WriteFault): Promise<{ readonly state: unknown; readonly writes: number }> {
  const buckets = sampleBuckets();
  // With a namespace, a change of a setting also records its author.
  for (const { settings } of buckets.values()) settings.set('namespace', { text: 'blue', etag: ETAG });
  const memory = memoryPrimitives(buckets);
  const send = (primitives: Primitives): Promise<ControlReply> => routerOver(primitives)(request);
  const { primitives, writes } = failing(memory, fault);
  // DeleteObjects reports the failure in a response with status 200.
  if ((await send(primitives)).body.includes('<Code>ServiceUnavailable<')) await send(memory);
  const visible = [...buckets].filter(([name]) => !name.startsWith('.'));
  const state = visible.map(([name, { settings, objects, versioning, cache, link }]) => {
    return { name, settings: new Map([...settings].map(([key, { text }]) => [key, text])), objects, versioning, cache, link };
  });
  return { state, writes: writes() };
}

test('the retry of any operation finishes it, whichever write has failed', async () => {
  for (const operation of operations)
    for (const request of requests[operation.name] ?? [plainRequest(operation)]) {
      const { state, writes } = await retry(request);
      for (let write = 0; write < writes; write += 1)
        for (const takesEffect of [false, true]) {
          const fault = { write, takesEffect, isCrash: true };
          assert.deepEqual((await retry(request, fault)).state, state, `${operation.name} ${JSON.stringify(fault)}`);
        }
    }
});
