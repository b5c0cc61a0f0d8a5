/** Lifecycle rules over the S3 API: what is put comes back, and what S3 refuses is refused. That they are carried out, native/object tests. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import type { ControlReply } from '../../../node/engine/requests.ts';
import { controlRequest, documentOf, oneBucket, type Send } from './s3-fixture.ts';

const MINIMUM = 'x-amz-transition-default-minimum-object-size';

const documentWith = (rules: string): string =>
  `<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${rules}</LifecycleConfiguration>`;

function put(send: Send, rules: string, headers: Readonly<Record<string, string>> = {}): Promise<ControlReply> {
  const body = documentWith(rules);
  const md5 = createHash('md5').update(body).digest('base64');
  return send(controlRequest('PUT', '/bucket?lifecycle', { body, headers: { 'content-md5': md5, ...headers } }));
}

const get = (send: Send): Promise<ControlReply> => send(controlRequest('GET', '/bucket?lifecycle'));

/** A rule in the order in which S3 writes it. */
const rule = (inside: string, filter = '<Filter><Prefix></Prefix></Filter>'): string =>
  `<Rule><ID>r</ID>${filter}<Status>Enabled</Status>${inside}</Rule>`;
const DAYS = '<Expiration><Days>3</Days></Expiration>';

for (const [name, rules] of [
  ['days and a prefix', rule(DAYS, '<Filter><Prefix>runs/7 &amp; 100%/</Prefix></Filter>')],
  ['the old prefix', rule(DAYS, '<Prefix>logs/</Prefix>')],
  ['what other formats take for a line', rule(DAYS, '<Filter><Prefix>a\u2028rule</Prefix></Filter>')],
  ['an empty filter', rule(DAYS, '<Filter></Filter>')],
  ['a tag', rule(DAYS, '<Filter><Tag><Key>my key</Key><Value>a = b 日本</Value></Tag></Filter>')],
  ['a size', rule(DAYS, '<Filter><ObjectSizeLessThan>5</ObjectSizeLessThan></Filter>')],
  [
    'everything together',
    rule(
      '<Expiration><Date>2026-12-31T00:00:00.000Z</Date></Expiration>' +
        '<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration>',
      '<Filter><And><Prefix>a</Prefix><Tag><Key>k</Key><Value></Value></Tag><Tag><Key>l</Key><Value>v</Value></Tag>' +
        '<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><ObjectSizeLessThan>1000</ObjectSizeLessThan></And></Filter>',
    ),
  ],
  [
    'markers and uploads',
    rule(
      '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>' +
        '<AbortIncompleteMultipartUpload><DaysAfterInitiation>2</DaysAfterInitiation></AbortIncompleteMultipartUpload>',
    ),
  ],
] as const) {
  test(`a rule with ${name} comes back as it was put`, async () => {
    const { send } = oneBucket();
    const stored = await put(send, rules);
    assert.equal(stored.status, 200, stored.body);
    const reply = await get(send);
    assert.equal(reply.body, `<?xml version="1.0" encoding="UTF-8"?>\n${documentWith(rules)}`);
    assert.equal(reply.headers[MINIMUM], 'all_storage_classes_128K');
  });
}

test('rules are replaced as a whole and deleted', async () => {
  const { send } = oneBucket();
  assert.equal(documentOf(await get(send))['Code'], 'NoSuchLifecycleConfiguration');
  await put(send, rule(DAYS) + rule(DAYS).replace('<ID>r', '<ID>other'));
  const second = await put(send, rule(DAYS, '<Prefix>b</Prefix>'), { [MINIMUM]: 'varies_by_storage_class' });
  assert.equal(second.headers[MINIMUM], 'varies_by_storage_class');
  const reply = await get(send);
  assert.equal(reply.headers[MINIMUM], 'varies_by_storage_class');
  assert.deepEqual(documentOf(reply), { Rule: { ID: 'r', Prefix: 'b', Status: 'Enabled', Expiration: { Days: '3' } } });
  for (let time = 0; time < 2; time += 1) {
    assert.equal((await send(controlRequest('DELETE', '/bucket?lifecycle'))).status, 204);
    assert.equal((await get(send)).status, 404);
  }
});

test('a rule without an id gets one that stays', async () => {
  const { send } = oneBucket();
  const rules = rule(DAYS).replace('<ID>r</ID>', '');
  await put(send, rules + rules);
  const first = (await get(send)).body;
  const ids = [...first.matchAll(/<ID>([^<]+)<\/ID>/g)].map(([, id]) => id);
  assert.equal(new Set(ids).size, 2, first);
  await put(send, rules + rules);
  assert.equal((await get(send)).body, first);
});

test('the data plane reads one word and value a line', async () => {
  const { send, bucket } = oneBucket();
  await put(send, rule(DAYS, '<Filter><Prefix>100%&#10;a b</Prefix></Filter>'));
  assert.equal(
    bucket.settings.get('lifecycle')?.text,
    'transition-minimum all_storage_classes_128K\nrule\nid r\nstatus Enabled\nprefix 100%25%0Aa b\ndays 3\n',
  );
});

const tag = '<Tag><Key>k</Key><Value>v</Value></Tag>';
const abort = '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>';
for (const [name, rules, code, words] of [
  ['no rule', '', 'MalformedXML', '0 elements Rule'],
  ['1,001 rules', rule(DAYS).repeat(1001), 'MalformedXML', '1001 elements Rule'],
  ['one id twice', rule(DAYS) + rule(DAYS), 'InvalidArgument', 'Rule ID must be unique'],
  ['a long id', rule(DAYS).replace('<ID>r', `<ID>${'r'.repeat(256)}`), 'InvalidArgument', '255'],
  ['an unknown status', rule(DAYS).replace('Enabled', 'enabled'), 'MalformedXML', 'enabled'],
  ['no action', rule(''), 'InvalidRequest', 'At least one action'],
  ['neither filter nor prefix', rule(DAYS, ''), 'MalformedXML', 'either a Filter or a Prefix'],
  ['filter and prefix', rule(DAYS, '<Prefix/><Filter/>'), 'MalformedXML', 'either a Filter or a Prefix'],
  ['an unknown element in a filter', rule(DAYS, '<Filter><Suffix>a</Suffix></Filter>'), 'MalformedXML', 'Suffix'],
  ['two predicates without And', rule(DAYS, `<Filter><Prefix>a</Prefix>${tag}</Filter>`), 'MalformedXML', 'And'],
  ['a tag twice', rule(DAYS, `<Filter><And>${tag}${tag}</And></Filter>`), 'InvalidRequest', 'Duplicate Tag Keys'],
  ['no days', rule(DAYS.replace('3', '0')), 'InvalidArgument', 'positive integer'],
  ['half a day', rule(DAYS.replace('3', '0.5')), 'InvalidArgument', 'positive integer'],
  ['days and a date', rule('<Expiration><Days>1</Days><Date>2030-01-01</Date></Expiration>'), 'MalformedXML', 'one of Days'],
  ['a date in the morning', rule('<Expiration><Date>2030-01-01T08:00:00Z</Date></Expiration>'), 'InvalidArgument', 'midnight'],
  ['a date that is none', rule('<Expiration><Date>soon</Date></Expiration>'), 'MalformedXML', 'soon'],
  ['an old upload with a tag', rule(abort, `<Filter>${tag}</Filter>`), 'InvalidRequest', 'cannot be specified with Tags'],
  ['a prefix of 1,025 bytes', rule(DAYS, `<Prefix>${'p'.repeat(1025)}</Prefix>`), 'InvalidRequest', '1024'],
  [
    'sizes that exclude each other',
    rule(DAYS, '<Filter><And><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan><ObjectSizeLessThan>10</ObjectSizeLessThan></And></Filter>'),
    'InvalidRequest',
    'ObjectSizeLessThan',
  ],
  [
    'a transition',
    rule('<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>'),
    'NotImplemented',
    'Transition to GLACIER',
  ],
] as const) {
  test(`rules with ${name} are ${code} and change nothing`, async () => {
    const { send, bucket } = oneBucket();
    await put(send, rule(DAYS));
    const before = bucket.settings.get('lifecycle')?.text;
    const reply = await put(send, rules);
    assert.equal(documentOf(reply)['Code'], code);
    assert.ok(reply.body.includes(words), reply.body);
    assert.equal(bucket.settings.get('lifecycle')?.text, before);
  });
}

test('a thousand rules are taken', async () => {
  const { send } = oneBucket();
  const rules = Array.from({ length: 1000 }, (_, place) => rule(DAYS).replace('<ID>r', `<ID>rule ${place}`));
  assert.equal((await put(send, rules.join(''))).status, 200);
  assert.equal((await get(send)).body.split('<Rule>').length, 1001);
});
