/** The AWS CLI publishes a folder as a static website, and every node serves it over plain HTTP, selected by the host name. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { startClusterIn } from '../cluster.ts';

const PAGES: Readonly<Record<string, string>> = {
  'index.html': '<h1>Start</h1>',
  '404.html': '<h1>Nothing here</h1>',
  'guide/index.html': '<h1>Guide</h1>',
};
const POLICY = {
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::site/*' }],
};
const RULES = {
  IndexDocument: { Suffix: 'index.html' },
  RoutingRules: [{ Condition: { KeyPrefixEquals: 'manual/' }, Redirect: { ReplaceKeyPrefixWith: 'guide/', HttpRedirectCode: '302' } }],
};

/** Status, and the page or the address that the visitor is sent to. */
async function visit(endpoint: string, path: string): Promise<readonly [number | undefined, string]> {
  const reply = await new Promise<IncomingMessage>((resolve, reject) => {
    request(`${endpoint}${path}`, { headers: { host: 'site.web.localhost' } }, resolve)
      .on('error', reject)
      .end();
  });
  const page = await text(reply);
  return [reply.statusCode, reply.headers.location ?? page.match(/Code: \w+/)?.[0] ?? page];
}

test('a synced folder is a website on every node, until its policy or its configuration goes', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-websites-'));
  try {
    const resource = join(folder, 'cluster.yaml');
    const minimal = readFileSync(join(import.meta.dirname, '../../../crds/examples/minimal.yaml'), 'utf8');
    writeFileSync(resource, `${minimal.trimEnd()}\n  service:\n    websiteDomains: [web.localhost]\n`);
    const [data, site] = [join(folder, 'data'), join(folder, 'site')];
    mkdirSync(data);
    mkdirSync(join(site, 'guide'), { recursive: true });
    for (const [name, page] of Object.entries(PAGES)) writeFileSync(join(site, name), page);
    await using cluster = await startClusterIn(data, resource);
    const { nodes } = await cluster.waitHealthy();
    const allSay = async (path: string, expected: readonly [number, string]): Promise<void> => {
      const answers = await Promise.all(nodes.map(({ endpoints }) => visit(endpoints.s3, path)));
      assert.deepEqual(answers, Array(nodes.length).fill(expected), path);
    };

    await cluster.awsMust('s3', 'mb', 's3://site');
    await cluster.awsMust('s3', 'sync', site, 's3://site');
    await allSay('/', [404, 'Code: NoSuchWebsiteConfiguration']);
    await cluster.awsMust('s3', 'website', 's3://site', '--index-document', 'index.html', '--error-document', '404.html');
    await allSay('/', [403, 'Code: AccessDenied']);
    await cluster.awsMust('s3api', 'put-bucket-policy', '--bucket', 'site', '--policy', JSON.stringify(POLICY));
    await allSay('/', [200, '<h1>Start</h1>']);
    await allSay('/guide', [302, '/guide/']);
    await allSay('/guide/', [200, '<h1>Guide</h1>']);
    await allSay('/none', [404, '<h1>Nothing here</h1>']);
    await cluster.awsMust('s3api', 'put-bucket-website', '--bucket', 'site', '--website-configuration', JSON.stringify(RULES));
    await allSay('/manual/a?b', [302, 'http://site.web.localhost/guide/a?b']);
    await cluster.awsMust('s3api', 'delete-bucket-policy', '--bucket', 'site');
    await allSay('/guide/', [403, 'Code: AccessDenied']);
    await cluster.awsMust('s3api', 'delete-bucket-website', '--bucket', 'site');
    await allSay('/manual/a?b', [404, 'Code: NoSuchWebsiteConfiguration']);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
