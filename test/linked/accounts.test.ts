/**
 * A link to an account with all restrictions at once: only virtual-hosted requests, only signatures in headers, Requester Pays, egress only
 * through a proxy, and only a role. MinIO verifies the signatures, and a gateway before it enforces the rest. No provider is involved.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseResponse } from '../../node/client/aws-client.ts';
import { httpRequest } from '../../node/client/http-request.ts';
import { signedHeaders } from '../../node/client/sign-request.ts';
import { startMinio } from '../bench/stores.ts';
import { FOUR_NODES } from '../bench/workloads.ts';
import { CertificateAuthority } from '../certificates.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { forward, granted, PROXY_LOGIN, refused, type StsReply, serve, startHttpProxy, startSts } from '../node/remote/account-servers.ts';
import { waitForValue } from '../support/wait.ts';
import { LARGE_BYTES } from './bucket.ts';
import { Pair, remoteAt, secret, sideBySide, startLinkedCluster } from './linked-cluster.ts';

const ROLE = 'arn:aws:iam::123456789012:role/openlake';
/** What STS claims, so that nodes renew during the test. MinIO honors the credentials for an hour. */
const LIFETIME_MS = 30_000;

await using stack = new AsyncDisposableStack();
const folder = stack.use(temporaryFolder()).path;
const minio = stack.use(await startMinio(folder, { ...FOUR_NODES, nodes: 1, parity: 0, tls: false }, { MINIO_DOMAIN: 's3.test' }));
const minioUrl = new URL(minio.endpoints[0] ?? '');
const env: Readonly<Record<string, string>> = { ...minio.env, AWS_ENDPOINT_URL: minioUrl.origin };
const ca = new CertificateAuthority(folder, 'provider');
const certificate = ca.issue({ names: 'DNS:s3.test,DNS:*.s3.test,DNS:sts.test' });
const tokenFile = join(folder, 'token');
writeFileSync(tokenFile, 'token-1');

/** The token that each access key was issued for, and the keys that S3 requests have used. */
const [tokenOfKey, usedKeys] = [new Map<string, string>(), new Set<string>()];

async function assumeRole(form: URLSearchParams): Promise<StsReply> {
  if (form.get('RoleArn') !== ROLE) return refused(403, 'AccessDenied', 'Not authorized to perform sts:AssumeRoleWithWebIdentity');
  const body = 'Action=AssumeRole&Version=2011-06-15';
  const signer = { accessKey: env['AWS_ACCESS_KEY_ID'] ?? '', secretKey: env['AWS_SECRET_ACCESS_KEY'] ?? '', region: 'us-east-1' };
  const signed = signedHeaders(signer, {
    host: minioUrl.host,
    method: 'POST',
    path: '/',
    query: '',
    body,
    service: 'sts',
    nowMs: Date.now(),
  });
  const headers = { ...signed, 'content-type': 'application/x-www-form-urlencoded' };
  const reply = parseResponse((await httpRequest(minioUrl.href, { method: 'POST', headers, body })).body);
  const credentials = Object.fromEntries(
    ['AccessKeyId', 'SecretAccessKey', 'SessionToken'].map((name) => [name, reply.texts(name)[0] ?? '']),
  );
  tokenOfKey.set(credentials['AccessKeyId'] ?? '', form.get('WebIdentityToken') ?? '');
  return granted(credentials, LIFETIME_MS);
}

const sts = stack.use(await startSts(assumeRole, certificate));
const gateway = stack.use(
  await serve((incoming, outgoing) => {
    const { host = '', authorization = '' } = incoming.headers;
    const rules = {
      'Path style is not allowed': host.endsWith('.s3.test'),
      'Only REST-HEADER is allowed': authorization !== '',
      'The requester must pay': incoming.headers['x-amz-request-payer'] === 'requester' && authorization.includes('x-amz-request-payer'),
    };
    const [broken] = Object.entries(rules).find(([, holds]) => !holds) ?? [];
    usedKeys.add(/Credential=([^/]+)/.exec(authorization)?.[1] ?? '');
    if (broken === undefined) forward(incoming, outgoing, Number(minioUrl.port));
    else outgoing.writeHead(403).end(`<Error><Code>AccessDenied</Code><Message>${broken}</Message></Error>`);
  }, certificate),
);
const proxy = stack.use(
  await startHttpProxy((target) => {
    if (target === 'sts.test:443') return sts.port;
    if (target === 's3.test:80') return Number(minioUrl.port);
    return /(^|\.)s3\.test:443$/.test(target) ? gateway.port : undefined;
  }),
);

const webIdentity = { roleArn: ROLE, stsEndpoint: 'https://sts.test', tokenFile };
const viaProxy = { proxy: { url: proxy.url, secretRef: { name: 'proxy' } } };
const account = (name: string, changes: object = {}): object =>
  remoteAt(name, 'https://s3.test', {
    addressing: 'VirtualHosted',
    signature: 'Header',
    requesterPays: true,
    credentials: { webIdentity },
    caSecretRef: { name: 'ca' },
    ...viaProxy,
    ...changes,
  });
const linked = stack.use(
  await startLinkedCluster(
    { env, [Symbol.asyncDispose]: () => Promise.resolve() },
    {
      remotes: [
        account('account'),
        account('by-path', { addressing: 'Path' }),
        account('presigned', { signature: 'Query' }),
        account('unpaid', { requesterPays: false }),
        account('no-login', { proxy: { url: proxy.url } }),
        account('other-role', { credentials: { webIdentity: { ...webIdentity, roleArn: `${ROLE}-2` } } }),
        remoteAt('forwarded', 'http://s3.test', viaProxy),
      ],
      secrets: [secret('ca', { 'ca.crt': ca.pem }), secret('proxy', PROXY_LOGIN)],
    },
  ),
);

await sideBySide('a link to a restricted account', () => {
  for (const remote of ['account', 'forwarded']) {
    test(`objects and deletes travel both ways with the remote ${remote}`, async () => {
      const [theirs, ours] = [{ theirs: randomBytes(LARGE_BYTES) }, { ours: randomBytes(LARGE_BYTES), 'a b+\u00e4': 'x' }];
      const pair = await Pair.create(linked, remote, { ...theirs, deleted: 'x' });
      await pair.run('link', ...pair.target('WriteBack', remote));
      await pair.local.put(ours, { 'x-amz-meta-note': 'two  spaces' });
      await pair.local.must('DELETE', 'deleted');
      await pair.run('flush');
      for (const bucket of [pair.local, pair.remote]) await bucket.assertHolds({ ...theirs, ...ours });
    });
  }

  test('nodes change to the credentials of a rotated token', async () => {
    const pair = await Pair.create(linked, 'rotated');
    await pair.run('link', ...pair.target('Backup', 'account'));
    writeFileSync(tokenFile, 'token-2');
    const upload = async (): Promise<readonly (string | undefined)[]> => {
      await pair.local.put({ latest: randomBytes(8) });
      await pair.run('flush');
      return [...usedKeys].map((key) => tokenOfKey.get(key));
    };
    await waitForValue('a request with renewed credentials', upload, (tokens) => tokens.includes('token-2'));
  });

  test('a link that lacks one of the settings is refused with its cause', async () => {
    const pair = await Pair.create(linked, 'lacking');
    const causes = {
      'by-path': /Path style is not allowed/,
      presigned: /Only REST-HEADER is allowed/,
      unpaid: /The requester must pay/,
      'no-login': /CONNECT with status 407/,
      'other-role': /cannot assume the role .*AccessDenied/,
    };
    for (const [remote, cause] of Object.entries(causes)) {
      const message = await pair.refused('link', ...pair.target('Backup', remote));
      assert.match(message, cause);
      assert.doesNotMatch(message, /hidden|token-\d/);
    }
  });

  test('a name that MinIO refuses is missing, and its delete does not block the link', async () => {
    const pair = await Pair.create(linked, 'names');
    await pair.run('link', ...pair.target('WriteBack', 'account'));
    for (const key of ['never//there', 'n'.repeat(300)]) {
      assert.equal(await pair.local.statusOf('GET', key), 404);
      await pair.local.put({ [key]: 'x' });
      await pair.local.must('DELETE', key);
    }
    await pair.run('flush');
  });
});
