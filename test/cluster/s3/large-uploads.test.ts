/** Large uploads on a node with two cores: an idle core computes their digests, and the CRC-64 is derived from the stored blocks. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { waitUntil } from '../../support/wait.ts';
import { openlake } from '../cluster.ts';
import { type Parts, type Reply, rawClient, signedChunks } from '../signed-request.ts';
import { awsSettings } from '../users-page.ts';

/** It ends with a short stripe. */
const BODY = randomBytes((9 << 20) + 12_345);
const CHUNK_BYTES = 64 << 10;

const digest = (algorithm: string, bytes: Buffer | string): Buffer => createHash(algorithm).update(bytes).digest();

/** CRC-64/NVME, big-endian. It works on two halves, because BigInt is too slow for megabytes. */
function crc64(bytes: Buffer): Buffer {
  const table = Array.from({ length: 256 }, (_, byte) => {
    let value = BigInt(byte);
    for (let bit = 0; bit < 8; bit++) value = (value >> 1n) ^ ((value & 1n) * 0x9a6c_9329_ac4b_c9b5n);
    return { high: Number(value >> 32n), low: Number(value & 0xffff_ffffn) };
  });
  let [high, low] = [-1, -1];
  for (const byte of bytes) {
    const entry = table[(low ^ byte) & 0xff] ?? assert.fail();
    low = ((low >>> 8) | (high << 24)) ^ entry.low;
    high = (high >>> 8) ^ entry.high;
  }
  const value = Buffer.alloc(8);
  value.writeInt32BE(~high, 0);
  value.writeInt32BE(~low, 4);
  return value;
}

const streaming = (broken?: number): Parts => ({
  payload: 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD',
  headers: { 'content-encoding': 'aws-chunked', 'x-amz-decoded-content-length': String(BODY.length) },
  chunked: signedChunks(BODY, CHUNK_BYTES, broken),
});

test('large uploads on two cores', async (context) => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const [config] = await clusterConfigs(folder, { nodes: 1, drivesPerNode: 4, cores: 2 });
  const [root] = config?.credentials ?? [];
  assert.ok(config !== undefined && root !== undefined);
  const encryption = { keys: [`first:${randomBytes(32).toString('base64')}`] };
  await stack.use(new NodeProcess(folder, { ...config, encryption })).ready();
  const keys = { AWS_ACCESS_KEY_ID: root.access_key, AWS_SECRET_ACCESS_KEY: root.secret_key };
  const env = { ...awsSettings(config), AWS_REGION: config.cluster.region, ...keys };
  const client = stack.use(rawClient(env));
  for (const bucket of ['/md5', '/crc']) assert.equal((await client.send('PUT', bucket)).status, 200);
  const setting = await openlake(['bucket', 'crc', '--etag', 'crc64'], env);
  assert.equal(setting.code, 0, setting.stderr);

  const offloadedBytes = async (): Promise<number> => {
    const metrics = await (await fetch(`http://${config.listen.admin}/metrics`)).text();
    return Number(/^openlake_offloaded_digest_bytes_total (\d+)$/m.exec(metrics)?.[1] ?? assert.fail('the metric is missing'));
  };
  /** Repeats an upload until the other core was idle for one. Every reply must be correct. */
  const putOffloaded = (path: string, parts: Parts, check: (reply: Reply) => void): Promise<boolean> =>
    waitUntil('an idle core to hash the body', async () => {
      const before = await offloadedBytes();
      check(await client.send('PUT', path, { body: BODY, ...parts }));
      return (await offloadedBytes()) > before;
    });
  const crc = crc64(BODY);
  const signed = { payload: digest('sha256', BODY).toString('hex') };

  await context.test('ETags and checksums are correct', async () => {
    const md5Etag = new RegExp(`^"${digest('md5', BODY).toString('hex')}"$`);
    const crcEtag = new RegExp(`^"${crc.toString('hex')}[0-9a-f]{16}-1"$`);
    const cases: readonly (readonly [string, Parts, RegExp])[] = [
      ['/md5/unsigned', {}, md5Etag],
      ['/md5/signed', signed, md5Etag],
      ['/md5/chunks', streaming(), md5Etag],
      ['/md5/checksum', { headers: { 'x-amz-checksum-crc64nvme': crc.toString('base64') } }, md5Etag],
      ['/md5/encrypted', { headers: { 'x-amz-server-side-encryption': 'AES256' } }, md5Etag],
      ['/crc/signed', signed, crcEtag],
      ['/crc/chunks', streaming(), crcEtag],
    ];
    for (const [path, parts, etag] of cases) {
      await putOffloaded(path, parts, (reply) => assert.match(String(reply.headers['etag']), etag, `${path}: ${reply.code}`));
      const stored = await client.send('GET', path, { headers: { 'x-amz-checksum-mode': 'ENABLED' } });
      assert.ok(stored.body.equals(BODY), path);
      assert.equal(stored.headers['x-amz-checksum-crc64nvme'], crc.toString('base64'), path);
    }
  });

  await context.test('wrong digests and signatures are refused', async () => {
    const cases: readonly (readonly [string, Parts])[] = [
      ['BadDigest', { headers: { 'content-md5': digest('md5', 'other').toString('base64') } }],
      ['BadDigest', { ...signed, headers: { 'x-amz-checksum-crc64nvme': crc64(BODY.subarray(1)).toString('base64') } }],
      ['XAmzContentSHA256Mismatch', { payload: digest('sha256', 'other').toString('hex') }],
      // The last chunk with data: after an earlier one, the node could close the connection while the client still sends.
      ['SignatureDoesNotMatch', streaming(Math.floor(BODY.length / CHUNK_BYTES))],
    ];
    for (const path of ['/md5/refused', '/crc/refused']) {
      for (const [code, parts] of cases) await putOffloaded(path, parts, (reply) => assert.equal(reply.code, code, path));
      assert.equal((await client.send('GET', path)).code, 'NoSuchKey');
    }
  });
});
