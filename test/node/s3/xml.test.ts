/** XML out and in: what survives, and what is refused. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { nodeTables } from '../../../node/main/node-tables.ts';
import { parseXml } from '../../../node/xml/reader.ts';
import { buildErrorXml, buildXml } from '../../../node/xml/writer.ts';
import { sampleConfig } from '../config/sample-config.ts';

test('a document has the declaration, the namespace and its elements in order', () => {
  const document = buildXml('Result', { Name: 'a<b>&"c\'', Empty: '', Missing: undefined, List: [{ Key: 1 }, { Key: 2 }], Flag: false });
  assert.equal(
    document,
    '<?xml version="1.0" encoding="UTF-8"?>\n<Result xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Name>a&lt;b&gt;&amp;&quot;c&apos;</Name>' +
      '<Empty></Empty><List><Key>1</Key></List><List><Key>2</Key></List><Flag>false</Flag></Result>',
  );
});

test('an error document has no namespace', () => {
  assert.equal(
    buildErrorXml({ code: 'NoSuchKey', message: 'No.', resource: '/b/<k>', requestId: 'R1' }),
    '<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>NoSuchKey</Code><Message>No.</Message><Resource>/b/&lt;k&gt;</Resource>' +
      '<RequestId>R1</RequestId><HostId>R1</HostId></Error>',
  );
});

test('any key comes back from a document as it went in', async () => {
  await fc.assert(
    fc.property(fc.array(fc.string({ unit: 'grapheme' }), { minLength: 1 }), (keys) => {
      const document = buildXml('Delete', { Object: keys.map((Key) => ({ Key })) });
      const read = parseXml(Buffer.from(document), 'Delete')
        .all('Object')
        .map((object) => object.text('Key') ?? '');
      assert.deepEqual(read, keys);
    }),
  );
});

test('control characters go out as references and come in again', () => {
  const key = 'a\u0001\u001f\r\n\tb\u007f';
  const document = buildXml('Delete', { Key: key });
  assert.match(document, /a&#x1;&#x1f;&#xd;/);
  assert.equal(parseXml(Buffer.from(document), 'Delete').text('Key'), key);
});

test('namespace prefixes, declarations and comments do not matter', () => {
  const body =
    '<?xml version="1.0"?><!-- x --><s3:Delete xmlns:s3="http://s3.amazonaws.com/doc/2006-03-01/"><s3:Quiet>true</s3:Quiet></s3:Delete>';
  assert.equal(parseXml(Buffer.from(body), 'Delete').text('Quiet'), 'true');
});

test('what a CDATA section holds is text, markup and references included', () => {
  for (const [inside, text] of [
    ['a<![CDATA[<b>&amp;"\'<!-- x --><!DOCTYPE]]>&amp;c', 'a<b>&amp;"\'<!-- x --><!DOCTYPE&c'],
    ['<![CDATA[]]><![CDATA[]>]]><!-- <![CDATA[ -->z', ']>z'],
  ]) {
    assert.equal(parseXml(Buffer.from(`<Delete><Key>${inside}</Key></Delete>`), 'Delete').text('Key'), text);
  }
});

const KEY_BYTES = 1024;

test('a batch delete of 1,000 longest keys fits, however they are escaped', () => {
  for (const [character, escaped] of [
    ['&', '&amp;'],
    ['"', '&quot;'],
    ['\u001f', '&#x1f;'],
  ] as const) {
    const body = Buffer.from(`<Delete>${`<Object><Key>${escaped.repeat(KEY_BYTES)}</Key></Object>`.repeat(1000)}</Delete>`);
    assert.ok(body.length <= nodeTables(sampleConfig()).controlBodyBytes, escaped);
    const keys = parseXml(body, 'Delete')
      .all('Object')
      .map((object) => object.text('Key'));
    assert.deepEqual([keys.length, keys.at(-1)], [1000, character.repeat(KEY_BYTES)]);
  }
});

test('a body with far more elements than any request needs is refused before they are built', () => {
  for (const inside of ['<a/>', '<a>', '<!---->x', '<![CDATA[]]>', '<??>'].map((piece) => piece.repeat(1_000_000))) {
    assert.throws(() => parseXml(Buffer.from(`<Delete>${inside}</Delete>`), 'Delete'), {
      code: 'MalformedXML',
      message: /too many elements/,
    });
  }
});

const declared = (encoding: string): string => `<?xml version="1.0" encoding="${encoding}"?><a>\u00e9</a>`;

test('references name characters of any plane, by decimal and hexadecimal numbers', () => {
  const text = '&#65;&#0000066;&#x1F600;&#X10ffff;&#9;&amp;amp;&lt;&#38;lt;&gt;&quot;&apos;';
  assert.equal(parseXml(Buffer.from(`<a>${text}</a>`), 'a').ownText(), 'AB\u{1f600}\u{10ffff}\t&amp;<&lt;>"\'');
  for (const wrong of ['&#;', '&#x;', '&#xg;', '&#1a;', '&;', '&amp', '&AMP;', '&#00000065;', '&#x1 ;', '&lt ;', '&#-1;']) {
    assert.throws(() => parseXml(Buffer.from(`<a>${wrong}</a>`), 'a'), { code: 'MalformedXML' }, wrong);
  }
});

test('an encoding other than UTF-8 is refused by its name', () => {
  for (const [body, name] of [
    [Buffer.from(declared('ISO-8859-1'), 'latin1'), 'ISO-8859-1'],
    [Buffer.from(declared('utf-16')), 'utf-16'],
    [Buffer.from(`\ufeff${declared('UTF-16')}`, 'utf16le'), 'UTF-16'],
    [Buffer.from('<a></a>', 'utf16le').swap16(), 'UTF-16'],
  ] as const) {
    assert.throws(() => parseXml(body, 'a'), { code: 'MalformedXML', message: `The encoding of the body is ${name}, expected UTF-8.` });
  }
  for (const text of [declared('UTF-8'), `\ufeff${declared('utf8')}`, '<a>\u00e9</a>']) {
    assert.equal(parseXml(Buffer.from(text), 'a').ownText(), '\u00e9');
  }
});

test('a section that never ends is refused', () => {
  assert.throws(() => parseXml(Buffer.from(`<a>${'<!--'.repeat(500_000)}`), 'a'), { code: 'MalformedXML' });
});

for (const [name, body] of [
  ['nothing', ''],
  ['text', 'hello'],
  ['an open element', '<Delete>'],
  ['another root', '<Other/>'],
  ['crossing elements', '<Delete><A><B></A></B></Delete>'],
  ['a document type', '<!DOCTYPE Delete [<!ENTITY a "aaaa">]><Delete><Quiet>&a;</Quiet></Delete>'],
  ['an external entity', '<!DOCTYPE Delete SYSTEM "file:///etc/passwd"><Delete/>'],
  ['an unknown entity', '<Delete><Quiet>&nbsp;</Quiet></Delete>'],
  ['a reference that is a word of JavaScript', '<Delete><Quiet>&toString;</Quiet></Delete>'],
  ['a bare ampersand', '<Delete><Quiet>a & b</Quiet></Delete>'],
  ['text beside the root', '<Delete/>text'],
  ['two roots', '<Other/><Delete/>'],
  ['an attribute without quotes', '<Delete a=b/>'],
  ['a character beyond Unicode', '<Delete><Quiet>&#x110000;</Quiet></Delete>'],
  ['half a surrogate pair', '<Delete><Quiet>&#xd800;</Quiet></Delete>'],
  ['bytes that are no UTF-8', Buffer.from('<Delete><Quiet>\u00e9</Quiet></Delete>', 'latin1')],
  ['a CDATA section that does not end', '<Delete><Quiet><![CDATA[a</Quiet></Delete>'],
  ['an element where text belongs', '<Delete><Quiet><B>true</B></Quiet></Delete>'],
  ['two elements where one belongs', '<Delete><Quiet>true</Quiet><Quiet>false</Quiet></Delete>'],
] as const) {
  test(`a body with ${name} is MalformedXML`, () => {
    assert.throws(() => parseXml(typeof body === 'string' ? Buffer.from(body) : body, 'Delete').text('Quiet'), { code: 'MalformedXML' });
  });
}

test('any bytes are read or refused, never anything else', async () => {
  await fc.assert(
    fc.property(
      fc.oneof(
        fc.uint8Array({ maxLength: 200 }),
        fc
          .string({ unit: fc.constantFrom('<', '>', '/', '&', ';', '#', 'x', '"', '=', 'a', 'd', ' ', '!', '?', '-', '[', ']') })
          .map((text) => Buffer.from(`<a>${text}</a>`)),
      ),
      (bytes) => {
        try {
          parseXml(Buffer.from(bytes), 'a').ownText();
        } catch (error) {
          assert.equal((error as { readonly code?: string }).code, 'MalformedXML');
        }
      },
    ),
  );
});

test('attributes, text beside them and elements made before go where they belong', () => {
  const document = buildXml('Result', { '@a': '"', '#text': '<', '#elements': '<B>&amp;</B>', C: 1 });
  assert.match(document, /^<\?xml[^\n]*\n<Result xmlns="[^"]+" a="&quot;">&lt;<B>&amp;<\/B><C>1<\/C><\/Result>$/);
});
