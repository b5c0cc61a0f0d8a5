/** Configurations of websites: what comes back is what was put, and the data plane finds its words in the stored text. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { ControlReply } from '../../../node/engine/requests.ts';
import { websiteDocument, websiteText } from '../../../node/s3/settings/website.ts';
import { parseXml } from '../../../node/xml/reader.ts';
import { buildXml } from '../../../node/xml/writer.ts';
import { controlRequest, documentOf, oneBucket, type Send } from './s3-fixture.ts';

const INDEX = '<IndexDocument><Suffix>index.html</Suffix></IndexDocument>';
const rules = (...inside: readonly string[]): string =>
  `${INDEX}<RoutingRules>${inside.map((rule) => `<RoutingRule>${rule}</RoutingRule>`).join('')}</RoutingRules>`;
const redirect = (inside: string): string => rules(`<Redirect>${inside}</Redirect>`);
const condition = (inside: string): string => rules(`<Condition>${inside}</Condition><Redirect><HostName>a</HostName></Redirect>`);
const all = (inside: string): string => `<RedirectAllRequestsTo>${inside}</RedirectAllRequestsTo>`;

const put = (send: Send, inside: string): Promise<ControlReply> =>
  send(controlRequest('PUT', '/bucket?website', { body: `<WebsiteConfiguration>${inside}</WebsiteConfiguration>` }));
const get = (send: Send): Promise<ControlReply> => send(controlRequest('GET', '/bucket?website'));

const DOCS = `${INDEX}<ErrorDocument><Key>errors/404.html</Key></ErrorDocument>${rules(
  '<Condition><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals><KeyPrefixEquals>100%/</KeyPrefixEquals></Condition>' +
    '<Redirect><HostName>example.com</HostName><HttpRedirectCode>307</HttpRedirectCode><Protocol>https</Protocol>' +
    '<ReplaceKeyPrefixWith></ReplaceKeyPrefixWith></Redirect>',
  '<Redirect><ReplaceKeyWith>moved &amp; gone.html</ReplaceKeyWith></Redirect>',
).slice(INDEX.length)}`;

for (const [name, inside, text] of [
  [
    'documents and rules',
    DOCS,
    'index index.html\nerror errors/404.html\n' +
      'rule\nstatus 404\nprefix 100%25/\nhost example.com\ncode 307\nprotocol https\nreplace-prefix \n' +
      'rule\nreplace-key moved & gone.html\n',
  ],
  ['a redirect for all', all('<HostName>example.com</HostName><Protocol>https</Protocol>'), 'host example.com\nprotocol https\n'],
] as const) {
  test(`a website with ${name} is put, stored in the words of the data plane, read as it was, and deleted`, async () => {
    const { send, bucket } = oneBucket();
    assert.equal((await put(send, inside)).status, 200);
    assert.equal(bucket.settings.get('website')?.text, text);
    const reply = await get(send);
    assert.ok(reply.body.includes(`>${inside}</WebsiteConfiguration>`), reply.body);
    assert.equal((await send(controlRequest('DELETE', '/bucket?website'))).status, 204);
    assert.equal(documentOf(await get(send))['Code'], 'NoSuchWebsiteConfiguration');
  });
}

test('any text survives, and none reads as a word of the stored text', async () => {
  const text = fc.oneof(
    fc.string({ unit: 'grapheme' }),
    fc.constantFrom('a\nrule\nhost evil', 'a\u2028rule', '\r\n%0A', ' rule ', 'index b'),
  );
  const routing = fc.record({ KeyPrefixEquals: text, ReplaceKeyPrefixWith: text });
  await fc.assert(
    fc.property(fc.array(routing, { minLength: 1, maxLength: 3 }), (pairs) => {
      const RoutingRule = pairs.map(({ KeyPrefixEquals, ReplaceKeyPrefixWith }) => ({
        Condition: { KeyPrefixEquals },
        Redirect: { ReplaceKeyPrefixWith },
      }));
      const document = buildXml('WebsiteConfiguration', { IndexDocument: { Suffix: 'i' }, RoutingRules: { RoutingRule } });
      assert.equal(websiteDocument(websiteText(parseXml(Buffer.from(document), 'WebsiteConfiguration'))), document);
    }),
  );
});

for (const [name, inside, code, message] of [
  ['nothing', '', 'InvalidArgument', /^A value for IndexDocument Suffix must be provided/],
  ['an empty suffix', '<IndexDocument><Suffix/></IndexDocument>', 'InvalidArgument', /^The IndexDocument Suffix/],
  ['a folder as suffix', '<IndexDocument><Suffix>a/b</Suffix></IndexDocument>', 'InvalidArgument', /^The IndexDocument Suffix/],
  ['an error document without key', `${INDEX}<ErrorDocument/>`, 'InvalidArgument', /^The ErrorDocument Key/],
  ['an element that S3 has not', `${INDEX}<Listing>on</Listing>`, 'MalformedXML', /Listing/],
  ['a redirect for all beside others', `${all('<HostName>a</HostName>')}${INDEX}`, 'MalformedXML', /IndexDocument cannot be combined with/],
  ['a redirect for all to nowhere', all('<Protocol>http</Protocol>'), 'MalformedXML', /HostName/],
  ['a host that is none', all('<HostName>a b</HostName>'), 'InvalidArgument', /HostName is "a b"/],
  ['another protocol', redirect('<Protocol>ftp</Protocol>'), 'InvalidRequest', /^Invalid protocol/],
  ['no rule among rules', `${INDEX}<RoutingRules/>`, 'MalformedXML', /RoutingRules is empty/],
  ['51 rules', rules(...Array<string>(51).fill('<Redirect><HostName>a</HostName></Redirect>')), 'InvalidRequest', /^51 routing rules/],
  ['a rule without redirect', rules('<Condition><KeyPrefixEquals>a</KeyPrefixEquals></Condition>'), 'MalformedXML', /Redirect/],
  ['an empty redirect', redirect(''), 'MalformedXML', /Redirect is empty/],
  ['an empty condition', condition(''), 'MalformedXML', /Condition is empty/],
  ['two replacements', redirect('<ReplaceKeyWith/><ReplaceKeyPrefixWith/>'), 'InvalidRequest', /^You can only define ReplaceKeyPrefix or/],
  ['300 for a redirect', redirect('<HttpRedirectCode>300</HttpRedirectCode>'), 'InvalidRequest', /redirect code \(300\)/],
  ['a redirect code in letters', redirect('<HttpRedirectCode>3xx</HttpRedirectCode>'), 'MalformedXML', /"3xx"/],
  ['200 as an error', condition('<HttpErrorCodeReturnedEquals>200</HttpErrorCodeReturnedEquals>'), 'InvalidRequest', /error code \(200\)/],
] as const) {
  test(`PutBucketWebsite with ${name} is ${code} and changes nothing`, async () => {
    const { send, bucket } = oneBucket();
    await put(send, DOCS);
    const before = bucket.settings.get('website');
    const reply = await put(send, inside);
    const document = documentOf(reply);
    assert.deepEqual([reply.status, document['Code']], [400, code]);
    assert.match(String(document['Detail'] ?? document['Message']), message);
    assert.equal(bucket.settings.get('website'), before);
  });
}
