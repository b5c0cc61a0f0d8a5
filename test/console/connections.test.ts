/** The ways in which a browser reaches a cluster that requires TLS: directly, through a reverse proxy, and through forwarded ports. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import net from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { after, before, test } from 'node:test';
import tls from 'node:tls';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import type { Page } from 'playwright-core';
import { root } from '../architecture/sources.ts';
import { CertificateAuthority, P256, placeCertificate } from '../certificates.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { reservePort } from '../support/ports.ts';
import { type ConsoleRig, needsChromium, startConsole } from './browser.ts';

/** Chromium has no option to trust one more CA. */
const OWN_CA = { ignoreHTTPSErrors: true };
const folder = temporaryFolder();
const ca = new CertificateAuthority(folder.path, 'own');
// Local clusters have addresses in 127.0.0.0/24.
const issued = ca.issue({ names: Array.from({ length: 254 }, (_, index) => `IP:127.0.0.${index + 1}`).join(), key: P256 });
const proxyPort = await reservePort();
const published = { url: `https://console.lake.test:${proxyPort}`, s3Url: `https://s3.lake.test:${proxyPort}` };
let rig: ConsoleRig;

before(async () => {
  if (needsChromium.skip !== false) return;
  const [data, resource] = [join(folder.path, 'data'), join(folder.path, 'cluster.yaml')];
  placeCertificate(join(data, 'secrets/lake-s3'), { ...issued, ca: ca.pem });
  const spec = `  tls: {s3: {mode: Require, secretRef: {name: lake-s3}}}\n  console: ${JSON.stringify(published)}\n`;
  writeFileSync(resource, readFileSync(join(root, 'crds/examples/minimal.yaml'), 'utf8') + spec);
  rig = await startConsole(resource, data);
  await rig.s3.send(new CreateBucketCommand({ Bucket: 'files' }));
});
after(async () => {
  await rig?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

function backend(name: 'console' | 's3') {
  const { hostname, port } = new URL(name === 'console' ? rig.url : (rig.cluster.env['AWS_ENDPOINT_URL'] ?? ''));
  // Node would take the name to verify from the Host header.
  return { host: hostname, port: Number(port), ca: ca.pem, servername: '' };
}

async function listen(server: net.Server, port: number, host: string) {
  await once(server.listen(port, host), 'listening');
  return { port: (server.address() as net.AddressInfo).port, [Symbol.dispose]: () => void server.close() };
}

/** As an Ingress controller does: ends TLS, routes by the Host header, and preserves it. */
function startProxy() {
  const server = https.createServer({ cert: issued.certificate, key: issued.key }, (request, response) => {
    const { method, url: path, headers } = request;
    const target = backend(headers.host?.startsWith('s3.') === true ? 's3' : 'console');
    const forwarded = https.request({ ...target, method, path, headers, agent: false }, (reply) => {
      reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers));
    });
    request.pipe(forwarded).on('error', () => response.destroy());
    // The browser abandons its requests when it leaves a page.
    response.on('close', () => forwarded.destroy());
  });
  return listen(server, proxyPort, backend('console').host);
}

/** As `kubectl openlake console` does: accepts plain HTTP on localhost, and adds TLS. */
function forward(name: 'console' | 's3') {
  const server = net.createServer((client) => pipeline(client, tls.connect(backend(name)), client, () => undefined));
  return listen(server, 0, '127.0.0.1');
}

/** Uploads, previews and downloads an object, and opens the overview. Returns the origins that the object's pages used. */
async function exercise(page: Page, name: string): Promise<string[]> {
  const origins = new Set<string>();
  page.on('request', (request) => origins.add(new URL(request.url()).origin));
  await page.reload();
  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    page.getByRole('button', { name: 'Upload files' }).first().click(),
  ]);
  await chooser.setFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(`contents of ${name}`) });
  await page.getByRole('table').getByText(name).click();
  await page.getByText(`contents of ${name}`).waitFor();
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Download' }).first().click()]);
  assert.equal(readFileSync(await download.path(), 'utf8'), `contents of ${name}`);
  // On a busy machine, the overview may move on to other nodes.
  const used = [...origins].toSorted();
  await page.goto(new URL('/overview', page.url()).href);
  await page.getByText('Your data is safe').waitFor();
  return used;
}

test('HTTP is redirected to HTTPS, and S3 is called over TLS too', needsChromium, async () => {
  assert.match(rig.url, /^https:/);
  await using tab = await rig.signIn(`${rig.url.replace('https:', 'http:')}/buckets/files`, rig.rootKeys, OWN_CA);
  assert.deepEqual(await exercise(tab.page, 'direct.txt'), [rig.cluster.env['AWS_ENDPOINT_URL'], rig.url]);
});

test('behind a reverse proxy, the page uses only the published URLs', needsChromium, async () => {
  using proxy = await startProxy();
  await using tab = await rig.signIn(`https://console.lake.test:${proxy.port}/buckets/files`, rig.rootKeys, OWN_CA);
  assert.deepEqual(await exercise(tab.page, 'through a proxy+é.txt'), [published.url, published.s3Url]);
});

test('through forwarded ports, the page uses only those', needsChromium, async () => {
  using pagePort = await forward('console');
  using s3Port = await forward('s3');
  const [page, s3] = [`http://127.0.0.1:${pagePort.port}`, `http://127.0.0.1:${s3Port.port}`];
  await using tab = await rig.signIn(`${page}/buckets/files?s3Port=${s3Port.port}`);
  assert.deepEqual(await exercise(tab.page, 'forwarded.txt'), [page, s3].toSorted());
});
