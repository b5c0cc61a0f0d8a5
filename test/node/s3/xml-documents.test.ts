/** Every XML document of a request is accepted whole or refused: no part of it is ignored. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { emptyBucket } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const element = (name: string, ...inside: readonly string[]): string => `<${name}>${inside.join('')}</${name}>`;
/** `nested('A/B', 'x')` is `<A><B>x</B></A>`. */
const nested = (path: string, ...inside: readonly string[]): string =>
  path.split('/').reduceRight((content, name) => element(name, content), inside.join(''));

const tag = element('Tag', element('Key', 'k'), element('Value', 'v'));
const enabled = element('Status', 'Enabled');
const lifecycle = (expiration: string): string =>
  nested('LifecycleConfiguration/Rule', enabled, nested('Filter/And', element('Prefix', 'logs/'), tag), element('Expiration', expiration));
const cors = (more = ''): string =>
  nested('CORSConfiguration/CORSRule', element('AllowedOrigin', '*'), element('AllowedMethod', 'GET'), more);
const redirect = (host: string): string => nested('WebsiteConfiguration/RedirectAllRequestsTo/HostName', host);
const grant = element('Grant', nested('Grantee/ID', 'owner-id'), element('Permission', 'FULL_CONTROL'));
const acl = element('AccessControlPolicy', nested('Owner/ID', 'owner-id'), element('AccessControlList', grant));
const retention = nested('Rule/DefaultRetention', element('Mode', 'GOVERNANCE'), element('Days', '1'));

const DOCUMENTS: Readonly<Record<string, string>> = {
  'PUT /bucket?lifecycle': lifecycle(element('Days', '5')),
  'PUT /bucket?object-lock': element('ObjectLockConfiguration', element('ObjectLockEnabled', 'Enabled'), retention),
  'PUT /bucket/key?retention': element('Retention', element('Mode', 'GOVERNANCE'), element('RetainUntilDate', '2099-01-01T00:00:00Z')),
  'PUT /bucket/key?legal-hold': nested('LegalHold/Status', 'ON'),
  'PUT /bucket?versioning': element('VersioningConfiguration', enabled, element('MFADelete', 'Disabled')),
  'PUT /bucket?encryption': nested('ServerSideEncryptionConfiguration/Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm', 'AES256'),
  'PUT /bucket?cors': cors(element('MaxAgeSeconds', '5')),
  'PUT /bucket?website': element('WebsiteConfiguration', nested('IndexDocument/Suffix', 'i.html'), nested('ErrorDocument/Key', 'e.html')),
  'PUT /bucket?tagging': nested('Tagging/TagSet', tag),
  'PUT /bucket/key?tagging': nested('Tagging/TagSet', tag),
  'PUT /bucket?acl': acl,
  'PUT /bucket/key?acl': acl,
  'PUT /bucket?logging': nested('BucketLoggingStatus/LoggingEnabled', element('TargetBucket', 'bucket'), element('TargetPrefix', 'l/')),
  'PUT /bucket?ownershipControls': nested('OwnershipControls/Rule/ObjectOwnership', 'BucketOwnerEnforced'),
  'PUT /bucket?publicAccessBlock': nested('PublicAccessBlockConfiguration/BlockPublicAcls', 'true'),
  'PUT /bucket?quota': nested('QuotaConfiguration/MaxBytes', '5'),
  'PUT /bucket?rate-limit': nested('RateLimitConfiguration/RequestsPerSecond', '5'),
  'PUT /bucket?cache': nested('CacheConfiguration/MaxBytes', '2000000'),
  'PUT /bucket?etagConfiguration': nested('ETagConfiguration/Algorithm', 'CRC64'),
  'PUT /bucket?namespace': nested('BucketNamespace/Name', 'team'),
  'PUT /other': element('CreateBucketConfiguration', element('LocationConstraint', 'eu-west-1'), element('Tags', tag)),
  'POST /bucket?delete': element('Delete', nested('Object/Key', 'key'), element('Quiet', 'true')),
  [`POST /bucket/key?uploadId=${'1'.repeat(32)}`]: nested(
    'CompleteMultipartUpload/Part',
    element('PartNumber', '1'),
    element('ETag', 'a'.repeat(32)),
  ),
};

async function send(request: string, body: string) {
  const [method = '', target = ''] = request.split(' ');
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  const reply = await memoryRouter(new Map([['bucket', emptyBucket()]])).send(controlRequest(method, target, { body, headers }));
  return { ...reply, code: reply.status < 300 ? 'OK' : String(documentOf(reply)['Code']) };
}

/** For each element: with an unknown child, with an attribute, and, if it holds elements, with text beside them or instead of them. */
function* mistakesIn(document: string): Generator<string> {
  for (const { 0: opening, 1: name, index } of document.matchAll(/<(\w+)>/g)) {
    const [before, after] = [document.slice(0, index + opening.length), document.slice(index + opening.length)];
    yield `${before}<Unknown>1</Unknown>${after}`;
    yield `${before.slice(0, -1)} Prefix="logs/">${after}`;
    if (!after.startsWith('<')) continue;
    yield `${before}logs/${after}`;
    yield `${before}logs/${after.slice(after.indexOf(`</${name}>`))}`;
  }
}

for (const [request, document] of Object.entries(DOCUMENTS)) {
  test(`${request} ignores nothing in its document`, async () => {
    const indented = document.replaceAll('><', '>\r\n  <').replace('>', ' xmlns="http://s3.amazonaws.com/doc/2006-03-01/">');
    assert.doesNotMatch((await send(request, indented)).code, /^Malformed/);
    for (const body of mistakesIn(document)) assert.match((await send(request, body)).code, /^Malformed(XML|ACLError)$/, body);
  });
}

const logging = (format: string): string => nested('BucketLoggingStatus/LoggingEnabled', element('TargetBucket', 'bucket'), format);
const REFUSED: readonly (readonly [request: string, body: string, code: string])[] = [
  [
    'PUT /bucket?object-lock',
    nested('ObjectLockConfiguration', element('ObjectLockEnabled', 'Enabled'), retention.slice(6, -7)),
    'MalformedXML',
  ],
  ['PUT /bucket?logging', logging(nested('TargetObjectKeyFormat/SimplePrefix').repeat(2)), 'MalformedXML'],
  ['PUT /bucket?logging', logging(element('TargetObjectKeyFormat', '<SimplePrefix/><PartitionedPrefix/>')), 'MalformedXML'],
  ['PUT /bucket?lifecycle', lifecycle(element('Date', '2027-02-30T00:00:00Z')), 'MalformedXML'],
  ['PUT /bucket?versioning', element('VersioningConfiguration', enabled, element('MfaDelete', 'enabled')), 'MalformedXML'],
  ['PUT /bucket?versioning', element('VersioningConfiguration', enabled, element('MFADelete', 'Enabled')), 'NotImplemented'],
  ['PUT /bucket?versioning', element('VersioningConfiguration', enabled, element('ExcludeFolders', 'true')), 'NotImplemented'],
  ['POST /bucket?delete', element('Delete', nested('Object/Key', 'key'), element('Quiet', 'yes')), 'MalformedXML'],
  ['PUT /bucket?acl', acl.replace(grant, grant.repeat(101)), 'MalformedACLError'],
  ['PUT /bucket?cors', cors(element('ExposeHeader', 'x'.repeat(66_000))), 'MaxMessageLengthExceeded'],
  ['PUT /bucket?website', redirect('https://a.example/'), 'InvalidArgument'],
  ['PUT /bucket?website', redirect('a'.repeat(100_000)), 'InvalidArgument'],
  ['PUT /bucket?quota', nested('QuotaConfiguration/MaxBytes', '9'.repeat(900_000)), 'InvalidArgument'],
  ['PUT /bucket?cache', nested('CacheConfiguration/MaxBytes', '9'.repeat(900_000)), 'InvalidArgument'],
  [
    'PUT /bucket?cache',
    nested('CacheConfiguration', element('MaxBytes', '2000000'), element('MaxAgeSeconds', '9'.repeat(900_000))),
    'InvalidArgument',
  ],
];

test('misplaced and repeated elements, and values that are wrong or too long, get a short error', async () => {
  for (const [request, body, code] of REFUSED) {
    const reply = await send(request, body);
    assert.equal(reply.code, code, body.slice(0, 300));
    assert.ok(reply.body.length < 2000, `${request}: ${reply.body.length} characters`);
  }
});

test("what MinIO's clients add to a document does not change the answer", async () => {
  const typed = '<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser">';
  const grantee = `${typed}<Type>CanonicalUser</Type><Email></Email><URI></URI>`;
  const additions = [
    ['PUT /bucket?acl', '<Grantee>', grantee],
    ['PUT /bucket/key?acl', '<Grantee>', grantee],
    ['PUT /bucket?versioning', '<Status>', '<ExcludeFolders>false</ExcludeFolders><Status>'],
    [`POST /bucket/key?uploadId=${'1'.repeat(32)}`, '<Part>', '<Part><LastModified>0001-01-01T00:00:00Z</LastModified>'],
  ] as const;
  for (const [request, plain, extended] of additions) {
    const document = DOCUMENTS[request] ?? '';
    assert.equal((await send(request, document.replace(plain, extended))).code, (await send(request, document)).code, request);
  }
});
