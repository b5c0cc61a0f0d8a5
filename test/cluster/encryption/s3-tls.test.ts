/** S3 TLS on real processes: requests from real clients, rejected connections, and certificate renewal. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import path from 'node:path';
import { after, before, test } from 'node:test';
import tls, { type SecureVersion } from 'node:tls';
import { CreateBucketCommand, GetObjectCommand, PutBucketPolicyCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { CA_VARIABLES } from '../../../node/text/ca-bundle.ts';
import { CertificateAuthority, type CertificateWish, P256, placeCertificate } from '../../certificates.ts';
import { clientOf, clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';
import { pythonFolder } from '../../provision/python-clients.mjs';
import { openlake, runProgram, startClusterIn } from '../cluster.ts';

const Bucket = 'private';
const MIB = 1024 * 1024;
const HERE: CertificateWish = { names: 'IP:127.0.0.1', key: P256 };
const folder = temporaryFolder();
const ours = new CertificateAuthority(folder.path, 'ours');
const place = path.join(folder.path, 'certificate');
let node: NodeProcess;
let config: NodeConfig;
const clients: S3Client[] = [];

/** Writes a new certificate into the files that the node has. */
function certify(wish: CertificateWish = HERE): NonNullable<NodeConfig['s3_tls']> {
  const { certificate_file, key_file } = placeCertificate(place, { ...ours.issue(wish), ca: '' });
  return { mode: 'require', certificate_file, key_file };
}

/** Trusts only our CA, and never retries. */
function client(options: { readonly keepAlive: boolean; readonly maxVersion?: SecureVersion }): S3Client {
  const httpsAgent = new https.Agent({ ca: ours.pem, ...options });
  const made = clientOf(config, { endpoint: `https://${config.listen.s3}`, maxAttempts: 1, requestHandler: { httpsAgent } });
  clients.push(made);
  return made;
}

async function aws(...args: readonly string[]): Promise<void> {
  const [credential] = config.credentials;
  const env = {
    AWS_ENDPOINT_URL: `https://${config.listen.s3}`,
    AWS_CA_BUNDLE: ours.file,
    AWS_ACCESS_KEY_ID: credential?.access_key ?? '',
    AWS_SECRET_ACCESS_KEY: credential?.secret_key ?? '',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    AWS_MAX_ATTEMPTS: '1',
  };
  const { code, stderr } = await runProgram(path.join(pythonFolder, 'bin/aws'), { args, env });
  assert.equal(code, 0, stderr);
}

async function hashOf(file: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(file)) hash.update(chunk as Buffer);
  return hash.digest('hex');
}

before(async () => {
  const [first] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  config = { ...(first as NodeConfig), s3_tls: certify() };
  node = new NodeProcess(folder.path, config);
  await node.ready();
});
after(async () => {
  for (const each of clients) each.destroy();
  await node?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

test('the AWS CLI uploads and downloads 64 MiB, multipart and single-part', async () => {
  const [file, back] = [path.join(folder.path, 'up'), path.join(folder.path, 'down')];
  writeFileSync(file, randomBytes(64 * MIB));
  await aws('s3', 'mb', `s3://${Bucket}`);
  await aws('s3', 'cp', '--only-show-errors', file, `s3://${Bucket}/parts`);
  await aws('s3api', 'put-object', '--bucket', Bucket, '--key', 'whole', '--body', file);
  for (const key of ['parts', 'whole']) {
    await aws('s3', 'cp', '--only-show-errors', `s3://${Bucket}/${key}`, back);
    assert.equal(await hashOf(back), await hashOf(file), key);
  }
});

test('the certificate is renewed under load without a failed request', async () => {
  const stopping = new AbortController();
  let requests = 0;
  const load = [true, true, false, false].map(async (keepAlive, worker) => {
    const s3 = client({ keepAlive });
    while (!stopping.signal.aborted) {
      const Body = randomBytes(100_000);
      await s3.send(new PutObjectCommand({ Bucket, Key: `load-${worker}`, Body }));
      const reply = await s3.send(new GetObjectCommand({ Bucket, Key: `load-${worker}` }));
      assert.ok(Body.equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)));
      requests += 2;
    }
  });
  const seen = new Set<string>();
  for (let round = 0; round < 5; round += 1) {
    const taken = (): number => node.log.split('live=s3_tls').length;
    const earlier = taken();
    certify();
    await until(async () => taken() > earlier, 'the node to take its new certificate');
    seen.add((await shakeHands()).fingerprint);
    const served = requests;
    await until(async () => requests > served + 20 || stopping.signal.aborted, 'requests to continue');
  }
  stopping.abort();
  await Promise.all(load);
  assert.equal(seen.size, 5, 'every certificate was shown');
});

/** Makes a TLS connection; rejects with the reason when there is none. */
async function shakeHands(version?: SecureVersion): Promise<{ readonly protocol: string; readonly fingerprint: string }> {
  const [host, port] = config.listen.s3.split(':');
  const limits = version === undefined ? {} : { minVersion: version, maxVersion: version, ciphers: 'DEFAULT@SECLEVEL=0' };
  const socket = tls.connect({ host, port: Number(port), ca: ours.pem, ALPNProtocols: ['h2', 'http/1.1'], ...limits });
  try {
    await once(socket, 'secureConnect');
    assert.equal(socket.alpnProtocol, 'http/1.1');
    return { protocol: socket.getProtocol() ?? '', fingerprint: socket.getPeerX509Certificate()?.fingerprint256 ?? '' };
  } finally {
    socket.destroy();
  }
}

test('TLS 1.2 and 1.3 are spoken, and nothing older', async () => {
  for (const version of ['TLSv1.2', 'TLSv1.3'] as const) assert.equal((await shakeHands(version)).protocol, version);
  for (const version of ['TLSv1', 'TLSv1.1'] as const)
    await assert.rejects(shakeHands(version), /alert (protocol version|handshake failure)/);
});

test('clients get AES-128, unless they lack it or prefer ChaCha20', async () => {
  const [host, port] = config.listen.s3.split(':');
  const cases: readonly (readonly [tls.ConnectionOptions, RegExp])[] = [
    [{}, /^TLS_AES_128_GCM_SHA256$/],
    [{ ciphers: 'TLS_AES_256_GCM_SHA384' }, /^TLS_AES_256_GCM_SHA384$/],
    [{ ciphers: 'TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256' }, /^TLS_CHACHA20_POLY1305_SHA256$/],
    [{ maxVersion: 'TLSv1.2', ciphers: 'AES256:AES128' }, /_AES_128_GCM_/],
    [{ maxVersion: 'TLSv1.2', ciphers: 'CHACHA20:AES128' }, /_CHACHA20_/],
  ];
  for (const [options, expected] of cases) {
    const socket = tls.connect({ host, port: Number(port), ca: ours.pem, ...options });
    try {
      await once(socket, 'secureConnect');
      assert.match(socket.getCipher().standardName, expected);
    } finally {
      socket.destroy();
    }
  }
});

test('a policy can require a TLS version', async () => {
  const s3 = client({ keepAlive: false });
  const object = { Bucket: 'modern', Key: 'k' };
  await s3.send(new CreateBucketCommand(object));
  const Condition = { NumericLessThan: { 's3:TlsVersion': 1.3 } };
  const Statement = { Effect: 'Deny', Principal: '*', Action: 's3:*', Resource: 'arn:aws:s3:::modern/*', Condition };
  await s3.send(new PutBucketPolicyCommand({ Bucket: object.Bucket, Policy: JSON.stringify({ Statement }) }));
  await s3.send(new PutObjectCommand({ ...object, Body: 'content' }));
  await assert.rejects(client({ keepAlive: false, maxVersion: 'TLSv1.2' }).send(new GetObjectCommand(object)), { name: 'AccessDenied' });
});

test('requests without TLS are refused until they are accepted; probes need none', async () => {
  const plain = (route: string): Promise<Response> => fetch(`http://${config.listen.s3}${route}`);
  const refused = await plain(`/${Bucket}/parts`);
  assert.equal(refused.status, 400);
  assert.match(await refused.text(), /<Code>InvalidRequest<\/Code><Message>This server requires TLS/);
  for (const route of ['/-/live', '/-/ready']) assert.equal((await plain(route)).status, 200);
  node.writeConfig({ ...config, s3_tls: { ...(config.s3_tls as NonNullable<NodeConfig['s3_tls']>), mode: 'accept' } });
  await until(async () => (await plain(`/${Bucket}/parts`)).status === 403, 'plain requests to reach authentication');
  await client({ keepAlive: false }).send(new GetObjectCommand({ Bucket, Key: 'whole', Range: 'bytes=0-9' }));
  const s3 = clientOf(config, { maxAttempts: 1 });
  clients.push(s3);
  await s3.send(new CreateBucketCommand({ Bucket: 'open' }));
});

test('`openlake up` loads the certificate from a folder, and its own tools keep working over TLS', async () => {
  const data = path.join(folder.path, 'local');
  const secret = path.join(data, 'secrets/lake-s3');
  // Local clusters live at 127.x.y.z.
  const names = Array.from({ length: 254 }, (_, index) => `IP:127.0.0.${index + 1}`).join();
  const { certificate, key } = ours.issue({ ...HERE, names });
  mkdirSync(secret, { recursive: true });
  for (const [name, text] of Object.entries({ 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ours.pem }))
    writeFileSync(path.join(secret, name), text);
  const resource = readFileSync(new URL('../../../crds/examples/minimal.yaml', import.meta.url), 'utf8');
  const file = path.join(folder.path, 'resource.yaml');
  writeFileSync(file, `${resource.trimEnd()}\n  tls:\n    s3: {mode: Require, secretRef: {name: lake-s3}}\n`);
  await using cluster = await startClusterIn(data, file);
  const { endpoint, nodes } = await cluster.waitHealthy();
  assert.match(endpoint, /^https:/);
  assert.match(nodes[0]?.endpoints.admin ?? '', /^https:/);
  for (const name of CA_VARIABLES) assert.equal(cluster.env[name], path.join(data, 'ca-bundle.crt'), name);
  await cluster.awsMust('s3', 'mb', 's3://local');
  await cluster.awsMust('s3', 'cp', file, 's3://local/');
  assert.match(await cluster.awsMust('s3', 'ls', 's3://local/'), /resource\.yaml/);
  const buckets = await openlake(['bucket'], cluster.env);
  assert.match(buckets.stdout, /\nlocal /, buckets.stderr);
  const distrustful = await openlake(['user'], { ...cluster.env, AWS_CA_BUNDLE: '', NODE_EXTRA_CA_CERTS: '', SSL_CERT_FILE: '' });
  assert.match(distrustful.stderr, /a certificate from an unknown CA: set AWS_CA_BUNDLE/);
});

test('a node does not start with a certificate that it cannot use, and names it', async () => {
  const other = { ...config, node: { ...config.node, name: 'unusable' } };
  const cases = [
    [{ certificate: 'nothing' }, /s3_tls\.certificate_file = .*tls\.crt": expected a certificate in PEM/],
    [{ key: ours.issue(HERE).key }, /s3_tls\.key_file = .*: expected the key of the first certificate in certificate_file/],
    [
      ours.issue({ ...HERE, extension: 'extendedKeyUsage=clientAuth' }),
      /s3_tls\.certificate_file = .*extended key usage includes serverAuth/,
    ],
  ] as const;
  for (const [parts, text] of cases) {
    const files = placeCertificate(path.join(folder.path, 'unusable'), { ...ours.issue(HERE), ca: '', ...parts });
    const s3_tls = { mode: 'require', certificate_file: files.certificate_file, key_file: files.key_file } as const;
    await using broken = new NodeProcess(folder.path, { ...other, s3_tls });
    assert.equal(await broken.exit(), 2);
    await until(async () => text.test(broken.log), `${text} in the log:\n${broken.log}`);
    const key = readFileSync(files.key_file, 'utf8').split('\n')[1] ?? '';
    assert.ok(!broken.log.includes(key), 'the log shows a key');
  }
});

test('metrics report when the certificate expires, without TLS too', async () => {
  const metrics = await (await fetch(`http://${config.listen.admin}/metrics`)).text();
  assert.match(metrics, /^openlake_s3_certificate_not_after_seconds \d/m);
});
