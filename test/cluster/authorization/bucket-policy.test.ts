/** The policies in docs/operating/access.md behave as documented, for anonymous clients and for the root user. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  CreateBucketCommand,
  DeleteBucketPolicyCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
  PutPublicAccessBlockCommand,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';

const Bucket = 'models';
const page = readFileSync(join(import.meta.dirname, '../../../docs/operating/access.md'), 'utf8');

/** The first policy on the page that contains a key, an action or a resource. */
function exampleWith(name: string): string {
  const examples = [...page.matchAll(/```json\n(.*?)```/gs)].map(([, json = '']) => json);
  const text = examples.find((json) => json.includes(name)) ?? assert.fail(`no example has ${name}`);
  return text.includes('"Statement"') ? text : `{"Version":"2012-10-17","Statement":[${text}]}`;
}

test('each policy on the access page has its documented effect', async () => {
  using folder = temporaryFolder();
  const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  assert.ok(config !== undefined);
  await using node = new NodeProcess(folder.path, config);
  await node.ready();
  const client = node.client();
  const put = (policy: string): Promise<unknown> => client.send(new PutBucketPolicyCommand({ Bucket, Policy: policy }));
  /** The status of a request without a key. */
  const ask = async (method: string, path: string): Promise<number> => {
    const reply = await fetch(`http://${config.listen.s3}/${Bucket}${path}`, { method, ...(method === 'PUT' ? { body: 'new' } : {}) });
    await reply.arrayBuffer();
    return reply.status;
  };
  const statuses = (...requests: readonly (readonly [method: string, path: string])[]): Promise<readonly number[]> =>
    Promise.all(requests.map(([method, path]) => ask(method, path)));

  await client.send(new CreateBucketCommand({ Bucket }));
  for (const Key of ['public/a', 'private/a']) await client.send(new PutObjectCommand({ Bucket, Key, Body: 'text' }));
  const all = [
    ['GET', '/public/a'],
    ['GET', '/private/a'],
    ['GET', '?prefix=public/a'],
    ['GET', ''],
    ['PUT', '/incoming/a'],
  ] as const;
  assert.deepEqual(await statuses(...all), [403, 403, 403, 403, 403], 'a new bucket is private');

  await put(exampleWith('models/public/*'));
  assert.deepEqual(await statuses(...all), [200, 403, 403, 403, 403]);
  const fromNetwork = exampleWith('aws:SourceIp');
  await put(fromNetwork);
  assert.deepEqual(await statuses(...all), [403, 403, 403, 403, 403]);
  await put(fromNetwork.replace('10.0.0.0/8', '127.0.0.0/8'));
  assert.deepEqual(await statuses(...all), [200, 200, 200, 200, 403]);
  await put(exampleWith('s3:prefix'));
  assert.deepEqual(await statuses(...all), [403, 403, 200, 403, 403]);
  await put(exampleWith('models/incoming/*'));
  assert.deepEqual(await statuses(...all, ['GET', '/incoming/a'], ['DELETE', '/incoming/a']), [403, 403, 403, 403, 200, 403, 403]);

  const get = (): Promise<unknown> => client.send(new GetObjectCommand({ Bucket, Key: 'public/a' }));
  const remove = (): Promise<unknown> => client.send(new DeleteObjectCommand({ Bucket, Key: 'public/a' }));
  await put(exampleWith('aws:SecureTransport'));
  await assert.rejects(get, { name: 'AccessDenied' });
  await put(exampleWith('s3:Delete*'));
  await get();
  await assert.rejects(remove, { name: 'AccessDenied' });
  await client.send(new DeleteBucketPolicyCommand({ Bucket }));
  await remove();

  await put(exampleWith('models/public/*'));
  await client.send(new PutObjectCommand({ Bucket, Key: 'public/a', Body: 'text' }));
  const block = (PublicAccessBlockConfiguration: object): Promise<unknown> =>
    client.send(new PutPublicAccessBlockCommand({ Bucket, PublicAccessBlockConfiguration }));
  await block({ BlockPublicPolicy: true });
  assert.equal(await ask('GET', '/public/a'), 200, 'the policy that is there stays');
  await assert.rejects(put(exampleWith('models/incoming/*')), { name: 'AccessDenied', message: /BlockPublicPolicy/ });
  await block({ RestrictPublicBuckets: true });
  assert.equal(await ask('GET', '/public/a'), 403);
  await get();
});
