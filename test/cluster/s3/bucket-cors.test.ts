/** CORS rules allow cross-origin requests on every node as soon as they are put, and no longer once they are deleted. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CreateBucketCommand, DeleteBucketCorsCommand, GetBucketCorsCommand, PutBucketCorsCommand } from '@aws-sdk/client-s3';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { rawClient } from '../signed-request.ts';

const Bucket = 'shown';
const ORIGIN = 'https://app.example.com';
const CORSRules = [{ AllowedOrigins: ['https://*.example.com'], AllowedMethods: ['PUT', 'GET'], AllowedHeaders: ['*'], MaxAgeSeconds: 60 }];

/** What a browser asks before it uploads for the page: status, and the origin that is allowed. */
async function preflight({ listen }: NodeConfig): Promise<readonly unknown[]> {
  const headers = { origin: ORIGIN, 'access-control-request-method': 'PUT', 'access-control-request-headers': 'content-type' };
  const reply = await fetch(`http://${listen.s3}/${Bucket}/key`, { method: 'OPTIONS', headers });
  return [reply.status, reply.headers.get('access-control-allow-origin')];
}

/** An upload of the page, with a signature: the same. */
async function upload({ listen, credentials: [credential] }: NodeConfig): Promise<readonly unknown[]> {
  using client = rawClient({
    AWS_ENDPOINT_URL: `http://${listen.s3}`,
    AWS_ACCESS_KEY_ID: credential?.access_key ?? '',
    AWS_SECRET_ACCESS_KEY: credential?.secret_key ?? '',
  });
  const reply = await client.send('PUT', `/${Bucket}/key`, { headers: { origin: ORIGIN }, body: 'content' });
  return [reply.status, reply.headers['access-control-allow-origin'] ?? null];
}

test('CORS rules put through one node count on all others, and so does their deletion', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const [first, last] = [nodes[0], nodes[3]].map((node) => stack.adopt((node as NodeProcess).client(), (client) => client.destroy()));
  assert.ok(first !== undefined && last !== undefined);
  const allSay = async (ask: typeof preflight, expected: readonly unknown[]): Promise<void> => {
    assert.deepEqual(await Promise.all(configs.map(ask)), Array(configs.length).fill(expected));
  };

  await first.send(new CreateBucketCommand({ Bucket }));
  await allSay(preflight, [403, null]);
  await allSay(upload, [200, null]);
  await first.send(new PutBucketCorsCommand({ Bucket, CORSConfiguration: { CORSRules } }));
  await allSay(preflight, [200, ORIGIN]);
  await allSay(upload, [200, ORIGIN]);
  assert.deepEqual((await last.send(new GetBucketCorsCommand({ Bucket }))).CORSRules, CORSRules);
  await last.send(new DeleteBucketCorsCommand({ Bucket }));
  await allSay(preflight, [403, null]);
  await allSay(upload, [200, null]);
});
