/** Uploads from HTML forms: what a policy allows, and what the client will be told. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ControlReply } from '../../../node/engine/requests.ts';
import { emptyBucket } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const FUTURE = '2100-01-01T00:00:00Z';
type Fields = Readonly<Record<string, string>>;

const encode = (text: string): string => Buffer.from(text).toString('base64');
const policyOf = (...conditions: readonly unknown[]): string =>
  encode(JSON.stringify({ expiration: FUTURE, conditions: [{ bucket: 'bucket' }, ['starts-with', '$key', 'user/'], ...conditions] }));

/** What the control plane says to a form for `user/a b` in `bucket`. */
function submit(policy: string, fields: Fields = {}, target = '/bucket/user/a b'): Promise<ControlReply> {
  const { send } = memoryRouter(new Map([['bucket', emptyBucket()]]));
  const all = { key: 'user/a b', policy, 'x-amz-signature': 'checked', ...fields };
  const headers = Object.fromEntries(Object.entries(all).map(([name, value]) => [`field-${name}`, value]));
  return send(controlRequest('POST', target, { headers, isForm: true }));
}

async function refusal(policy: string, fields?: Fields): Promise<readonly unknown[]> {
  const reply = await submit(policy, fields);
  const { Code: code, Message: message } = documentOf(reply);
  return [reply.status, code, message];
}

test('each field must be named by a condition, and keep to it', async () => {
  for (const [condition, name, good, bad] of [
    [{ acl: 'private' }, 'acl', 'private', 'public-read'],
    [{ ACL: 'private' }, 'acl', 'private', 'PRIVATE'],
    [['eq', '$Content-Type', 'text/plain'], 'content-type', 'text/plain', 'text/html'],
    [['StArTs-WiTh', '$x-amz-meta-a', 'b'], 'x-amz-meta-a', 'bc', 'ab'],
    [['starts-with', '$Content-Type', 'image/'], 'content-type', 'image/png, image/gif', 'image/png,text/plain'],
    [['starts-with', '$x-amz-meta-a', 'b'], 'x-amz-meta-a', 'b,c', ''],
    [['starts-with', '$success_action_redirect', ''], 'success_action_redirect', 'any', undefined],
  ] as const) {
    const context = JSON.stringify(condition);
    assert.equal((await submit(policyOf(condition), { [name]: good })).status, 204, context);
    const [status, code, message] = await refusal(policyOf(condition), bad === undefined ? {} : { [name]: bad });
    assert.deepEqual([status, code], [403, 'AccessDenied'], context);
    assert.match(String(message), /^Invalid according to Policy: Policy Condition failed: \["/);
    const extra = `Invalid according to Policy: Extra input fields: ${name}`;
    assert.deepEqual(await refusal(policyOf(), { [name]: good }), [403, 'AccessDenied', extra]);
  }
  assert.equal((await submit(policyOf(), { 'x-ignore-a': '1', awsaccesskeyid: 'A', signature: 'B' })).status, 204);
});

test('a failed condition is repeated as it was written', async () => {
  const conditions = `{"bucket": "bucket"}, ["starts-with", "$key", ""], ["eq", "$acl", "private"]`;
  const spaced = encode(`{"expiration": "${FUTURE}", "conditions": [${conditions}]}`);
  const failed = 'Invalid according to Policy: Policy Condition failed: ';
  assert.equal((await refusal(spaced, { acl: 'x' }))[2], `${failed}["eq", "$acl", "private"]`);
  assert.equal((await refusal(policyOf(['eq', '$acl', 'private']), { acl: 'x' }))[2], `${failed}["eq","$acl","private"]`);
  assert.equal((await refusal(policyOf({ acl: 'private' }), { acl: 'x' }))[2], `${failed}["eq", "$acl", "private"]`);
  assert.equal(
    (await refusal(policyOf(['eq', 'acl', 'private'], { acl: 'private' }), { acl: 'private' }))[2],
    `${failed}["eq","acl","private"]`,
  );
});

test('the bucket is the one that the form was sent to', async () => {
  const other = policyOf({ bucket: 'other' });
  assert.equal((await refusal(other, { bucket: 'other' }))[1], 'AccessDenied');
  const none = encode(JSON.stringify({ expiration: FUTURE, conditions: [['starts-with', '$key', '']] }));
  assert.match(String((await refusal(none))[2]), /Extra input fields: bucket$/);
  const reply = await submit(policyOf(), {}, '/missing/user/a');
  assert.deepEqual([reply.status, documentOf(reply)['Code']], [404, 'NoSuchBucket']);
});

test('what is no policy is refused with the reason', async () => {
  const document = (text: string): string => encode(text.replace('TIME', `"expiration":"${FUTURE}"`));
  for (const [policy, reason] of [
    ['', "Expecting '{' but found End-of-Input"],
    ['not_base64', 'invalid Base64 encoding.'],
    [encode('not JSON'), 'Invalid JSON.'],
    [encode('[]'), 'Invalid JSON.'],
    [encode('{"conditions":[]}'), 'Policy missing expiration.'],
    [encode('{"expiration":"soon","conditions":[]}'), "Invalid 'expiration' value: 'soon'"],
    [encode('{"expiration":"2100-01-01 00:00:00","conditions":[]}'), "Invalid 'expiration' value: '2100-01-01 00:00:00'"],
    [document('{TIME}'), 'Policy missing conditions.'],
    [document('{TIME,"conditions":{}}'), "Invalid 'conditions' value: must be a List."],
    [document('{TIME,"conditions":[1]}'), 'Invalid condition test: must be a List or Object.'],
    [document('{TIME,"conditions":[{}]}'), 'Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.'],
    [document('{TIME,"conditions":[{"acl":1}]}'), 'Invalid Simple-Condition: value must be a string.'],
    [document('{TIME,"conditions":[["in","$key","a"]]}'), "Invalid Condition: unknown operation 'in'."],
    [document('{TIME,"conditions":[["eq","$key"]]}'), 'Invalid eq: wrong number of arguments.'],
    [document('{TIME,"conditions":[["content-length-range",-1,5]]}'), 'Invalid JSON.'],
    [document('{TIME,"conditions":[],"Version":"2012-10-17"}'), 'Unexpected: "Version"'],
  ] as const) {
    assert.deepEqual(await refusal(policy), [400, 'InvalidPolicyDocument', `Invalid Policy: ${reason}`]);
  }
  const past = encode('{"expiration":"2020-01-01T00:00:00.000Z","conditions":[]}');
  assert.deepEqual(await refusal(past), [403, 'AccessDenied', 'Invalid according to Policy: Policy expired.']);
});

test('policies may be written as in the documentation of AWS', async () => {
  const text = String.raw`{ "expiration": "${FUTURE}",
  "conditions": [
    {"bucket": "bucket" },
    ["starts-with", "$key", "user/"],
    {"x-amz-meta-price": "5\$, \"]\\$" },
  ]
}`;
  const lines = encode(text).replace(/.{60}/g, '$&\r\n');
  assert.equal((await submit(lines, { 'x-amz-meta-price': String.raw`5$, "]\$` })).status, 204);
});

test('the data plane is told the sizes and the tags', async () => {
  const tagging = '<Tagging><TagSet><Tag><Key>a b</Key><Value>ä+=</Value></Tag></TagSet></Tagging>';
  const conditions = [
    ['content-length-range', 5, 100],
    ['content-length-range', '0', '50'],
    ['starts-with', '$tagging', ''],
  ];
  const { headers } = await submit(policyOf(...conditions), { tagging });
  assert.equal(headers['content-length-range'], '5-50');
  assert.equal(headers['x-amz-tagging'], 'a+b=%C3%A4%2B%3D');
  assert.deepEqual((await refusal(policyOf(['starts-with', '$tagging', '']), { tagging: 'a=b' })).slice(0, 2), [400, 'MalformedXML']);
  const plain = await submit(policyOf());
  assert.deepEqual([plain.headers['content-length-range'], plain.headers['x-amz-tagging']], [`0-${Number.MAX_SAFE_INTEGER}`, undefined]);
});

test('the client chooses what it is told', async () => {
  const location = 'http://127.0.0.1:9000/bucket/user/a%20b';
  const status = ['starts-with', '$success_action_status', ''];
  for (const [wanted, expected] of [
    ['200', 200],
    ['201', 201],
    ['204', 204],
    ['404', 204],
  ] as const) {
    const reply = await submit(policyOf(status), { success_action_status: wanted });
    assert.deepEqual([reply.status, reply.headers['location']], [expected, location]);
    if (wanted === '201') {
      assert.deepEqual(documentOf(reply), { Location: location, Bucket: 'bucket', Key: 'user/a b', ETag: '"{etag}"' });
      assert.ok(!reply.body.includes('xmlns'), 'S3 has no namespace here');
    }
  }
  const query = 'bucket=bucket&key=user%2Fa+b&etag=%22{etag}%22';
  for (const [page, target] of [
    ['https://example.org/done', `https://example.org/done?${query}`],
    ['https://example.org/done?a={etag}#top', `https://example.org/done?a=%7Betag}&${query}#top`],
    ['/relative', undefined],
    ['javascript:alert(1)', undefined],
  ] as const) {
    const conditions = [['starts-with', '$success_action_redirect', ''], status];
    const reply = await submit(policyOf(...conditions), { success_action_redirect: page, success_action_status: '200' });
    assert.deepEqual([reply.status, reply.headers['location']], target === undefined ? [200, location] : [303, target]);
  }
});

test('a key cannot pretend to be the ETag', async () => {
  const reply = await submit(policyOf({ success_action_status: '201' }), { success_action_status: '201' }, '/bucket/{etag}');
  assert.equal(reply.body.split('{etag}').length, 2);
  assert.equal(documentOf(reply)['Key'], '{etag}');
});

test('no client reaches it by itself', async () => {
  const { send } = memoryRouter(new Map([['bucket', emptyBucket()]]));
  const reply = await send(controlRequest('POST', '/bucket/key?versionId=null', { headers: { 'field-policy': policyOf() } }));
  assert.equal(reply.status, 501);
});
