/** Rules for pages of other sites: what comes back is what was put, and the data plane finds its words in the stored text. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ControlReply } from '../../../node/engine/requests.ts';
import { controlRequest, documentOf, oneBucket, type Send } from './s3-fixture.ts';

const CHECKSUM = { 'x-amz-checksum-crc32': 'AAAAAA==' };
const GET_FOR_ALL = '<AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>';
const bodyOf = (...rules: readonly string[]): string =>
  `<CORSConfiguration>${rules.map((rule) => `<CORSRule>${rule}</CORSRule>`).join('')}</CORSConfiguration>`;
const put = (send: Send, body: string): Promise<ControlReply> => send(controlRequest('PUT', '/bucket?cors', { body, headers: CHECKSUM }));

test('rules are put, read as they were, stored in the words of the data plane, and deleted', async () => {
  const { send, bucket } = oneBucket();
  const uploads =
    '<ID>uploads &amp; more\u2028rule</ID><AllowedHeader>x-amz-*</AllowedHeader><AllowedMethod>PUT</AllowedMethod><AllowedMethod>POST</AllowedMethod>' +
    '<AllowedOrigin>https://*.example.com</AllowedOrigin><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>3000</MaxAgeSeconds>';
  assert.equal((await put(send, bodyOf(uploads, GET_FOR_ALL))).status, 200);
  assert.equal(
    bucket.settings.get('cors')?.text,
    'rule\nid uploads & more\u2028rule\nheader x-amz-*\nmethod PUT\nmethod POST\norigin https://*.example.com\nexpose ETag\nage 3000\n' +
      'rule\nmethod GET\norigin *\n',
  );
  const reply = await send(controlRequest('GET', '/bucket?cors'));
  assert.equal(reply.status, 200);
  assert.ok(reply.body.includes(`<CORSRule>${uploads}</CORSRule>`), reply.body);
  assert.ok(reply.body.includes('<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule>'), reply.body);
  assert.equal((await send(controlRequest('DELETE', '/bucket?cors'))).status, 204);
  assert.equal(documentOf(await send(controlRequest('GET', '/bucket?cors')))['Code'], 'NoSuchCORSConfiguration');
});

test('a name that no header can have is refused in the words of S3, and the reply tells which one it is', async () => {
  const { send } = oneBucket();
  for (const element of ['AllowedHeader', 'ExposeHeader']) {
    const reply = documentOf(await put(send, bodyOf(`${GET_FOR_ALL}<${element}>X(Custom)</${element}>`)));
    assert.deepEqual([reply['Code'], reply['Message']], ['InvalidRequest', 'AllowedHeader "X(Custom)" contains invalid character.']);
    assert.equal(reply['Detail'], `${element} is "X(Custom)", expected the name of a header.`);
  }
});

for (const [name, body, code] of [
  ['no rule', '<CORSConfiguration/>', 'MalformedXML'],
  ['101 rules', bodyOf(...Array<string>(101).fill(GET_FOR_ALL)), 'MalformedXML'],
  ['no origin', bodyOf('<AllowedMethod>GET</AllowedMethod>'), 'MalformedXML'],
  ['no method', bodyOf('<AllowedOrigin>*</AllowedOrigin>'), 'MalformedXML'],
  ['two ages', bodyOf(`${GET_FOR_ALL}<MaxAgeSeconds>1</MaxAgeSeconds><MaxAgeSeconds>2</MaxAgeSeconds>`), 'MalformedXML'],
  ['a method that S3 has not', bodyOf('<AllowedOrigin>*</AllowedOrigin><AllowedMethod>PATCH</AllowedMethod>'), 'InvalidRequest'],
  ['two wildcards', bodyOf('<AllowedOrigin>*.example.*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>'), 'InvalidRequest'],
  ['a line in an origin', bodyOf('<AllowedOrigin>a&#10;origin *</AllowedOrigin><AllowedMethod>GET</AllowedMethod>'), 'InvalidRequest'],
  ['a wildcard to expose', bodyOf(`${GET_FOR_ALL}<ExposeHeader>*</ExposeHeader>`), 'InvalidRequest'],
  ['an age that is no number', bodyOf(`${GET_FOR_ALL}<MaxAgeSeconds>soon</MaxAgeSeconds>`), 'InvalidRequest'],
] as const) {
  test(`PutBucketCors with ${name} is ${code} and changes nothing`, async () => {
    const { send, bucket } = oneBucket();
    await put(send, bodyOf(GET_FOR_ALL));
    const before = bucket.settings.get('cors');
    const reply = await put(send, body);
    assert.deepEqual([reply.status, documentOf(reply)['Code']], [400, code]);
    assert.equal(bucket.settings.get('cors'), before);
  });
}
