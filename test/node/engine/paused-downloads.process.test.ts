/** A real node with little memory and many clients that stopped reading: others are served as always, and the paused ones resume. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { clientOf, clusterConfigs, NodeProcess, temporaryFolder, UNLESS_HUNG, withoutTimeouts } from './node-process.ts';

const OBJECT_BYTES = 64 * 1024 ** 2;
const SMALL_BYTES = 300 * 1024;
/** Several times as many as the node has memory for. */
const PAUSED = 200;
/** So many are read to their end; the others are closed. */
const READ_ON = 20;

const hashOf = (bytes: Uint8Array): string => createHash('sha1').update(bytes).digest('hex');

test('paused downloads do not block other clients, and resume where they stopped', UNLESS_HUNG, async () => {
  using folder = temporaryFolder();
  using clients = new DisposableStack();
  const [base] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  assert.ok(base !== undefined);
  // The paused clients never time out. If they kept their memory, the node would have to close them, and they could not resume.
  const config = withoutTimeouts({ ...base, io: { ...base.io, memory_bytes: 112 * 1024 ** 2 } });
  await using node = new NodeProcess(folder.path, config);
  await node.ready();
  const client = clientOf(config, { maxAttempts: 1 });
  clients.defer(() => client.destroy());
  await client.send(new CreateBucketCommand({ Bucket: 'bucket' }));
  // No two of its 4-byte words are equal.
  const bytes = new Uint8Array(Uint32Array.from({ length: OBJECT_BYTES / 4 }, (_, index) => index).buffer);
  await client.send(new PutObjectCommand({ Bucket: 'bucket', Key: 'large', Body: bytes }));

  const url = await getSignedUrl(client, new GetObjectCommand({ Bucket: 'bucket', Key: 'large' }));
  const pause = async (): Promise<IncomingMessage> => {
    const download = request(url, { agent: false });
    clients.defer(() => download.destroy());
    download.end();
    const [reply] = (await once(download, 'response')) as [IncomingMessage];
    // Downloads that are closed at the end fail.
    reply.on('error', () => undefined);
    assert.equal(reply.statusCode, 200);
    return reply;
  };
  const paused = await Promise.all(Array.from({ length: PAUSED }, pause));

  const small = bytes.subarray(0, SMALL_BYTES);
  for (let index = 0; index < 10; index += 1) {
    await client.send(new PutObjectCommand({ Bucket: 'bucket', Key: 'small', Body: small }));
    const { Body } = await client.send(new GetObjectCommand({ Bucket: 'bucket', Key: 'small' }));
    assert.equal((await Body?.transformToByteArray())?.length, SMALL_BYTES);
  }

  const expected = hashOf(bytes);
  for (const reply of paused.slice(0, READ_ON)) {
    const hash = createHash('sha1');
    for await (const chunk of reply) hash.update(chunk as Buffer);
    assert.equal(hash.digest('hex'), expected);
  }
});
