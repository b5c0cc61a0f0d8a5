/** Whom the manual's pod trusts, in the images of several distributions, and that every other example of a pod is set up like it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readdirSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { V1Deployment, V1Pod, V1PodSpec } from '@kubernetes/client-node';
import { parse, parseAllDocuments } from 'yaml';
import { clientPod } from '../../node/console/app/buckets/client-pod.ts';
import { CertificateAuthority, P256 } from '../certificates.ts';
import { blocksOf } from '../cluster/users-page.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { pythonFolder } from '../provision/python-clients.mjs';
import { MANUAL_POD, type Place, runInPod, secretFor } from './manual-pod.ts';

const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const folder = stack.use(temporaryFolder()).path;

async function hostSignedBy(name: string): Promise<{ readonly ca: string; readonly url: string }> {
  const authority = new CertificateAuthority(folder, name);
  const { certificate: cert, key } = authority.issue({ names: 'IP:127.0.0.1', key: P256 });
  const server = stack.use(createServer({ cert, key }, (_, response) => response.end()).listen(0, '127.0.0.1'));
  await once(server, 'listening');
  // Without the final newline, which neither a Secret nor an image must have.
  return { ca: authority.pem.trimEnd(), url: `https://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

const hosts = { private: await hostSignedBy('private'), public: await hostSignedBy('public'), unknown: await hostSignedBy('unknown') };
const KEYS = { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret', AWS_REGION: 'us-east-1', AWS_ENDPOINT_URL: hosts.private.url };
const DEBIAN = '/etc/ssl/certs/ca-certificates.crt';
const CURL = ['curl', '--silent', '--fail'];

const placeWith = (files: Place['files'], ca: string | undefined): Place => ({
  folder: mkdtempSync(join(folder, 'pod-')),
  files,
  secret: secretFor(KEYS, ca),
});

/** The hosts that a command reaches, which takes a URL as its last word. */
async function trustedBy(command: readonly string[], files: Place['files']): Promise<readonly string[]> {
  const place = placeWith(files, hosts.private.ca);
  const trusted: string[] = [];
  for (const [name, { url }] of Object.entries(hosts)) if ((await runInPod([...command, url], place)).code === 0) trusted.push(name);
  return trusted;
}

const IMAGES = {
  Debian: DEBIAN,
  'Red Hat': '/etc/pki/tls/certs/ca-bundle.crt',
  'Red Hat without the legacy link': '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  SUSE: '/etc/ssl/ca-bundle.pem',
  Alpine: '/etc/ssl/cert.pem',
};

for (const [image, file] of Object.entries(IMAGES)) {
  test(`the pod trusts the private CA and the roots of ${image}`, async () => {
    assert.deepEqual(await trustedBy(CURL, { [DEBIAN]: '', [file]: hosts.public.ca }), ['private', 'public']);
  });
}

test('in an image without roots, the pod trusts the private CA', async () => {
  assert.deepEqual(await trustedBy(CURL, {}), ['private']);
});

const python = (code: string): readonly string[] => [join(pythonFolder, 'bin/python'), '-c', `import sys; ${code}`];
const PROGRAMS = {
  Python: python('import urllib.request; urllib.request.urlopen(sys.argv[1])'),
  boto3: python(
    'import boto3, botocore.config as c; once = c.Config(retries={"max_attempts": 0}); ' +
      'boto3.client("s3", endpoint_url=sys.argv[1], config=once).head_bucket(Bucket="any")',
  ),
  'Node.js': [process.execPath, '-e', 'await fetch(process.argv[1])'],
};

for (const [name, command] of Object.entries(PROGRAMS)) {
  test(`${name} in the pod trusts the private CA and public hosts`, async () => {
    assert.deepEqual(await trustedBy(command, { [DEBIAN]: hosts.public.ca }), ['private', 'public']);
  });
}

test('without a CA, no variable of the pod names a file', async () => {
  const { code, stdout } = await runInPod(['env'], placeWith({}, undefined));
  assert.equal(code, 0);
  assert.doesNotMatch(stdout, /\/etc\//);
});

test('the pod writes only to its empty volume, and passes on its arguments and their exit code', async () => {
  const place = placeWith({ [DEBIAN]: hosts.public.ca }, hosts.private.ca);
  const { code, stdout } = await runInPod(['sh', '-c', 'echo "$1"; exit 7', 'sh', 'two  words'], place);
  assert.deepEqual([code, stdout], [7, 'two  words\n']);
  const volume = MANUAL_POD.volumes?.find(({ emptyDir }) => emptyDir !== undefined);
  const mount = MANUAL_POD.containers[0]?.volumeMounts?.find(({ name }) => name === volume?.name);
  const image = join(place.folder, 'image');
  const written = readdirSync(image, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath.slice(image.length), name))
    .filter((file) => file !== DEBIAN && !file.startsWith('/etc/openlake-secret/'));
  assert.deepEqual(written, [`${mount?.mountPath}/ca.crt`]);
});

const isOurs = ({ name }: { readonly name: string }): boolean => name.startsWith('openlake');

function trustOf({ containers: [container], volumes }: V1PodSpec): object {
  const { command, envFrom, env, volumeMounts } = container ?? assert.fail('no container');
  return { command, envFrom, env, mounts: volumeMounts?.filter(isOurs), volumes: volumes?.filter(isOurs) };
}

test("the pods of the console and of the guide to vLLM are set up like the manual's", () => {
  const ofConsole = parse(clientPod({ metadata: '{}', secret: 'trainer', url: 's3://bucket/' })) as V1Pod;
  const guide = blocksOf('On Kubernetes', 'docs/operating/cache-vllm.md', 'yaml').join('').replaceAll('my-model', 'trainer');
  const ofVllm = parseAllDocuments(guide)
    .map((document) => document.toJS() as V1Deployment)
    .find(({ kind }) => kind === 'Deployment');
  for (const spec of [ofConsole.spec, ofVllm?.spec?.template.spec])
    assert.deepEqual(trustOf(spec ?? assert.fail('no pod')), trustOf(MANUAL_POD));
});
