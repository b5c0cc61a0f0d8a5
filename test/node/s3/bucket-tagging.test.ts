/** Tags of buckets: what comes back is what was put, or the request is refused and changes nothing. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { ControlReply } from '../../../node/engine/requests.ts';
import { parseXml } from '../../../node/xml/reader.ts';
import { controlRequest, documentOf, memoryRouter, oneBucket, type Send } from './s3-fixture.ts';

type Pair = readonly [key: string, value: string];

const escaped = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
const tagOf = ([key, value]: Pair): string => `<Tag><Key>${escaped(key)}</Key><Value>${escaped(value)}</Value></Tag>`;
const bodyOf = (tags: readonly Pair[]): string =>
  `<Tagging xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><TagSet>${tags.map(tagOf).join('\n  ')}</TagSet></Tagging>`;

function put(send: Send, body: string, headers?: Readonly<Record<string, string>>): Promise<ControlReply> {
  const md5 = createHash('md5').update(body).digest('base64');
  return send(controlRequest('PUT', '/bucket?tagging', { body, headers: headers ?? { 'content-md5': md5 } }));
}

async function tagsOf(send: Send): Promise<readonly Pair[]> {
  const reply = await send(controlRequest('GET', '/bucket?tagging'));
  assert.equal(reply.status, 200, reply.body);
  const tags = parseXml(Buffer.from(reply.body), 'Tagging').only('TagSet').all('Tag');
  return tags.map((tag) => [tag.only('Key').ownText(), tag.only('Value').ownText()]);
}

test('tags are put, replaced as a whole and deleted', async () => {
  const { send } = oneBucket();
  const none = await send(controlRequest('GET', '/bucket?tagging'));
  assert.deepEqual([none.status, documentOf(none)['Code']], [404, 'NoSuchTagSet']);
  const first = await put(
    send,
    bodyOf([
      ['team', 'storage'],
      ['cost centre', ''],
    ]),
  );
  assert.deepEqual([first.status, first.body], [204, '']);
  assert.deepEqual(await tagsOf(send), [
    ['team', 'storage'],
    ['cost centre', ''],
  ]);
  await put(send, bodyOf([['owner', 'ann']]));
  assert.deepEqual(await tagsOf(send), [['owner', 'ann']]);
  for (let time = 0; time < 2; time += 1) {
    const deleted = await send(controlRequest('DELETE', '/bucket?tagging'));
    assert.deepEqual([deleted.status, deleted.body], [204, '']);
    assert.equal((await send(controlRequest('GET', '/bucket?tagging'))).status, 404);
  }
});

test('an empty tag set is none', async () => {
  const { send } = oneBucket();
  await put(send, bodyOf([['a', 'b']]));
  assert.equal((await put(send, '<Tagging><TagSet/></Tagging>')).status, 204);
  assert.equal(documentOf(await send(controlRequest('GET', '/bucket?tagging')))['Code'], 'NoSuchTagSet');
});

const ALLOWED = 'azAZ09 +-=._:/@';
const allowed = fc.oneof(
  fc.constantFrom(...ALLOWED),
  fc.string({ unit: 'grapheme', minLength: 1, maxLength: 1 }).filter((one) => !/[\p{ASCII}\p{Cc}]/u.test(one)),
);

test('text that tags may have comes back as it was', async () => {
  const text = fc.string({ unit: allowed, maxLength: 60 });
  const tags = fc.uniqueArray(
    fc.tuple(
      text.filter((key) => key !== '' && !key.startsWith('aws:')),
      text,
    ),
    {
      selector: ([key]) => key,
      minLength: 1,
      maxLength: 50,
    },
  );
  await fc.assert(
    fc.property(tags, async (pairs) => {
      const { send } = oneBucket();
      assert.equal((await put(send, bodyOf(pairs))).status, 204);
      assert.deepEqual(await tagsOf(send), pairs);
    }),
  );
});

test('references and CDATA sections are text', async () => {
  const { send } = oneBucket();
  const tag = `<Tag><Key>हिन्दी &#x65E5;本</Key><Value><![CDATA[a=b]]> &#64;c</Value></Tag>`;
  assert.equal((await put(send, `<Tagging><TagSet>${tag}</TagSet></Tagging>`)).status, 204);
  assert.deepEqual(await tagsOf(send), [['हिन्दी 日本', 'a=b @c']]);
});

test('S3 takes some signs of ASCII in tags and refuses the others, in keys and in values', async () => {
  const { send } = oneBucket();
  const ascii = Array.from({ length: 95 }, (_, index) => String.fromCharCode(32 + index));
  const taken = async (tag: (sign: string) => Pair): Promise<string> => {
    const replies = await Promise.all(ascii.map((sign) => put(send, bodyOf([tag(sign)]))));
    return ascii.filter((sign, index) => !/[a-z\d]/i.test(sign) && replies[index]?.status === 204).join('');
  };
  assert.deepEqual([await taken((sign) => [`k${sign}`, '']), await taken((sign) => ['k', sign])], [' +-./:=@_', ' +-./:=@_']);
  const refused = documentOf(await put(send, bodyOf([['name', 'a (b)']])));
  assert.deepEqual(
    [refused['Code'], refused['Message'], refused['TagValue']],
    ['InvalidTag', 'The TagValue you have provided is invalid', 'a (b)'],
  );
  assert.match(String(refused['Detail']), /"\("/);
});

const many = (count: number): readonly Pair[] => Array.from({ length: count }, (_, index) => [`key ${index}`, '']);

test('the largest tag set is taken', async () => {
  const { send } = oneBucket();
  const pairs = many(50).map(([key]): Pair => [key + '😀'.repeat(128 - key.length), '😀'.repeat(256)]);
  assert.equal((await put(send, bodyOf(pairs))).status, 204);
  assert.deepEqual(await tagsOf(send), pairs);
});

for (const [name, body, code] of [
  ['51 tags', bodyOf(many(51)), 'BadRequest'],
  [
    'a key that stands twice',
    bodyOf([
      ['a', '1'],
      ['a', '2'],
    ]),
    'InvalidTag',
  ],
  ['an empty key', bodyOf([['', '1']]), 'InvalidTag'],
  ['a key of 129 characters', bodyOf([['k'.repeat(129), '']]), 'InvalidTag'],
  ['a value of 257 characters', bodyOf([['k', 'v'.repeat(257)]]), 'InvalidTag'],
  ['a key of AWS', bodyOf([['aws:createdBy', 'me']]), 'InvalidTag'],
  ['a sign that tags have not', bodyOf([['a!', '']]), 'InvalidTag'],
  ['a control character', '<Tagging><TagSet><Tag><Key>a&#x1;</Key><Value/></Tag></TagSet></Tagging>', 'InvalidTag'],
  ['no body', '', 'MalformedXML'],
  ['no tag set', '<Tagging/>', 'MalformedXML'],
  ['two tag sets', '<Tagging><TagSet/><TagSet/></Tagging>', 'MalformedXML'],
  ['a tag without a value', '<Tagging><TagSet><Tag><Key>a</Key></Tag></TagSet></Tagging>', 'MalformedXML'],
  ['a tag with two keys', '<Tagging><TagSet><Tag><Key>a</Key><Key>b</Key><Value/></Tag></TagSet></Tagging>', 'MalformedXML'],
  ['elements in a key', '<Tagging><TagSet><Tag><Key><b>a</b></Key><Value/></Tag></TagSet></Tagging>', 'MalformedXML'],
  ['another document', '<Delete/>', 'MalformedXML'],
  ['an open element', '<Tagging><TagSet>', 'MalformedXML'],
] as const) {
  test(`PutBucketTagging with ${name} is ${code} and changes nothing`, async () => {
    const { send } = oneBucket();
    await put(send, bodyOf([['kept', 'yes']]));
    const reply = await put(send, body);
    assert.deepEqual([reply.status, documentOf(reply)['Code']], [400, code]);
    assert.deepEqual(await tagsOf(send), [['kept', 'yes']]);
  });
}

test('the body must have a digest that fits', async () => {
  const { send, bucket } = oneBucket();
  const body = bodyOf([['a', 'b']]);
  for (const [headers, code] of [
    [{}, 'InvalidRequest'],
    [{ 'content-md5': createHash('md5').update('other').digest('base64') }, 'BadDigest'],
    [{ 'content-md5': 'x' }, 'InvalidDigest'],
  ] as const) {
    assert.equal(documentOf(await put(send, body, headers))['Code'], code);
  }
  assert.equal(bucket.settings.size, 0);
  for (const headers of [{ 'x-amz-checksum-crc32': 'AAAAAA==' }, { 'x-amz-trailer': 'x-amz-checksum-crc64nvme' }]) {
    assert.equal((await put(send, body, headers)).status, 204, 'the data plane verified it');
  }
});

test('settings are not taken in chunks without signatures, which S3 has for objects only', async () => {
  const { send } = oneBucket();
  const headers = { 'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER', 'x-amz-trailer': 'x-amz-checksum-crc32' };
  const reply = documentOf(await put(send, bodyOf([['a', 'b']]), headers));
  assert.deepEqual([reply['Code'], reply['Message']], ['InvalidRequest', 'The value of x-amz-content-sha256 header is invalid.']);
  const body = '<Delete><Object><Key>k</Key></Object></Delete>';
  assert.equal((await send(controlRequest('POST', '/bucket?delete', { body, headers }))).status, 200);
});

test('a bucket that is not there has no tags to get, put or delete, and one made again has none', async () => {
  const { send } = memoryRouter();
  const refused = async (): Promise<readonly unknown[]> => [
    documentOf(await send(controlRequest('GET', '/bucket?tagging')))['Code'],
    documentOf(await put(send, bodyOf([['a', 'b']])))['Code'],
    documentOf(await send(controlRequest('DELETE', '/bucket?tagging')))['Code'],
  ];
  assert.deepEqual(await refused(), ['NoSuchBucket', 'NoSuchBucket', 'NoSuchBucket']);
  await send(controlRequest('PUT', '/bucket'));
  await put(send, bodyOf([['a', 'b']]));
  assert.equal((await send(controlRequest('DELETE', '/bucket'))).status, 204, 'tags do not fill a bucket');
  assert.deepEqual(await refused(), ['NoSuchBucket', 'NoSuchBucket', 'NoSuchBucket']);
  await send(controlRequest('PUT', '/bucket'));
  assert.equal(documentOf(await send(controlRequest('GET', '/bucket?tagging')))['Code'], 'NoSuchTagSet');
});

const create = (...tags: readonly Pair[]): ReturnType<typeof controlRequest> =>
  controlRequest('PUT', '/bucket', {
    body: `<CreateBucketConfiguration><Tags>${tags.map(tagOf).join('')}</Tags></CreateBucketConfiguration>`,
  });

test('a bucket can be created with its first tags, and a repetition of that succeeds', async () => {
  const { send } = memoryRouter(new Map(), 'us-east-1');
  for (const attempt of ['first', 'second']) {
    assert.equal((await send(create(['team', 'vision'], ['stage', '']))).status, 200, attempt);
    assert.deepEqual(await tagsOf(send), [
      ['team', 'vision'],
      ['stage', ''],
    ]);
  }
  const other = await send(create(['team', 'speech']));
  assert.deepEqual([other.status, documentOf(other)['Code']], [409, 'BucketAlreadyOwnedByYou']);
  const wrong = await memoryRouter().send(create(['aws:team', 'x']));
  assert.deepEqual([wrong.status, documentOf(wrong)['Code']], [400, 'InvalidTag']);
});
