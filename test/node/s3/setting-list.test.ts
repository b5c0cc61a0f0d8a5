/** All bucket settings together: the bytes that they store, and their agreement with the data plane. */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { actionsOf } from '../../../node/policy/actions.ts';
import { operations } from '../../../node/s3/operations.ts';
import { readSource } from '../../architecture/sources.ts';
import { emptyBucket } from './memory-primitives.ts';
import { controlRequest, memoryRouter } from './s3-fixture.ts';

/** Subresource, name in the store, request body, stored text. Other nodes and later versions read these bytes. */
const STORED = [
  [
    'cors',
    'cors',
    '<CORSConfiguration><CORSRule><ID>5% of it</ID><AllowedMethod>GET</AllowedMethod><AllowedOrigin>http://a%20b</AllowedOrigin></CORSRule></CORSConfiguration>',
    'rule\nid 5% of it\nmethod GET\norigin http://a%20b\n',
  ],
  [
    'lifecycle',
    'lifecycle',
    '<LifecycleConfiguration><Rule><ID>a b%\t\u0085</ID><Filter><And><Prefix></Prefix><Tag><Key>k y</Key><Value>v w</Value></Tag></And></Filter>' +
      '<Status>Enabled</Status><Expiration><Days>5</Days></Expiration></Rule></LifecycleConfiguration>',
    'transition-minimum all_storage_classes_128K\nrule\nid a b%25%09%C2%85\nstatus Enabled\nprefix \ntag k%20y v w\nand true\ndays 5\n',
  ],
  [
    'website',
    'website',
    '<WebsiteConfiguration><IndexDocument><Suffix>i %\t\n.html</Suffix></IndexDocument><RoutingRules><RoutingRule><Redirect>' +
      '<ReplaceKeyPrefixWith></ReplaceKeyPrefixWith></Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>',
    'index i %25\t%0A.html\nrule\nreplace-prefix \n',
  ],
  [
    'encryption',
    'encryption',
    '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>' +
      '</ApplyServerSideEncryptionByDefault><BucketKeyEnabled>true</BucketKeyEnabled></Rule></ServerSideEncryptionConfiguration>',
    'AES256\nbucket-key\n',
  ],
  ['etagConfiguration', 'etag', '<ETagConfiguration><Algorithm>CRC64</Algorithm></ETagConfiguration>', 'CRC64\n'],
  ['quota', 'quota', '<QuotaConfiguration><MaxBytes>5</MaxBytes><MaxObjects>0</MaxObjects></QuotaConfiguration>', 'bytes 5\nobjects 0\n'],
  [
    'rate-limit',
    'rate-limit',
    '<RateLimitConfiguration><RequestsPerSecond>5</RequestsPerSecond><BytesPerSecond>65536</BytesPerSecond></RateLimitConfiguration>',
    'requests-per-second 5\nbytes-per-second 65536\n',
  ],
  [
    'publicAccessBlock',
    'public-access',
    '<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>false</IgnorePublicAcls>' +
      '<BlockPublicPolicy>false</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>',
    'block-acls\nrestrict\n',
  ],
  [
    'ownershipControls',
    'acl',
    '<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>',
    'ownership ObjectWriter\ngrant owner FULL_CONTROL\n',
  ],
] as const;

for (const [subresource, name, body, text] of STORED) {
  test(`?${subresource} stores its released format, and returns the document that was put`, async () => {
    const bucket = emptyBucket();
    const { send } = memoryRouter(new Map([['bucket', bucket]]));
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    assert.equal((await send(controlRequest('PUT', `/bucket?${subresource}`, { body, headers }))).status, 200);
    assert.equal(bucket.settings.get(name)?.text, text);
    const reply = await send(controlRequest('GET', `/bucket?${subresource}`));
    assert.equal(reply.body.replace(/^<\?.*\n/, '').replace(/ xmlns="[^"]*"/, ''), body);
  });
}

// Without its row, the data plane would authorize a setting's requests as ListBucket, CreateBucket and DeleteBucket.
test('the data plane requires the IAM action that each setting declares, and policies can name it', () => {
  const table = 'native/http/src/message/sub_resources.rs';
  const rows = readSource(table).split(/^ {4}named/m);
  const declared = operations.filter((operation) => 'action' in operation);
  assert.ok(declared.length > 40, `found only ${declared.length} operations on settings`);
  for (const { name, method, selector, action } of declared) {
    const row = rows.find((each) => each.startsWith(`("${selector?.name}")`)) ?? '';
    const [, get, put] = /\.bucket\("(.*?)", "(.*?)"\)/.exec(row) ?? [];
    const own = (verb: string): string | undefined => new RegExp(`\\.bucket_${verb}\\("(.*?)"\\)`).exec(row)?.[1];
    const required = [get, put, own('delete') ?? put, own('post')][['GET', 'PUT', 'DELETE', 'POST'].indexOf(method)];
    assert.equal(required, action ?? '', `${name}: ${table} needs a row for "${selector?.name}" with this action`);
    if (action !== undefined) assert.equal(actionsOf(action).length, 1, `${name}: node/policy/actions.ts lacks ${action}`);
  }
});
