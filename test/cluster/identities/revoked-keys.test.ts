/** Deleting a key or reducing its user's permissions under load: no node serves a request that began after the call returned. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { type RawClient, rawClient } from '../signed-request.ts';

const POLICY = { Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: 's3:GetObject', Resource: '*' }] };

type Served = { readonly begun: number; readonly status: number };

/** Reads an object again and again, until it is told to stop. */
function readAllTheTime(client: RawClient): { readonly served: Served[]; readonly stop: () => Promise<void> } {
  const served: Served[] = [];
  const end = new AbortController();
  const loop = async (): Promise<void> => {
    while (!end.signal.aborted) {
      const begun = performance.now();
      served.push({ begun, status: (await client.send('GET', '/models/k')).status });
    }
  };
  const loops = Promise.all([loop(), loop()]);
  return {
    served,
    stop: async () => {
      end.abort();
      await loops;
    },
  };
}

test('no node honors a revoked permission once the call has returned', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const endpoints = configs.map((config) => `http://${config.listen.s3}`);
  const clientAt = (AWS_ENDPOINT_URL = '', keys = configs[0]?.credentials[0]): RawClient =>
    stack.use(rawClient({ AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID: keys?.access_key ?? '', AWS_SECRET_ACCESS_KEY: keys?.secret_key ?? '' }));
  const root = clientAt(endpoints[0]);
  const iam = async (Action: string, parameters: Readonly<Record<string, string>> = {}): Promise<string> => {
    const body = new URLSearchParams({ Action, Version: '2010-05-08', UserName: 'alice', ...parameters }).toString();
    const payload = createHash('sha256').update(body).digest('hex');
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const reply = await root.send('POST', '/', { body, headers, payload, service: 'iam' });
    assert.equal(reply.status, 200, reply.body.toString());
    return reply.body.toString();
  };
  assert.equal((await root.send('PUT', '/models')).status, 200);
  assert.equal((await root.send('PUT', '/models/k', { body: 'x' })).status, 200);
  await iam('CreateUser');

  const policy = { PolicyName: 'read', PolicyDocument: JSON.stringify(POLICY) };
  for (const revoke of ['DeleteAccessKey', 'DeleteUserPolicy'] as const) {
    await iam('PutUserPolicy', policy);
    const made = await iam('CreateAccessKey');
    const [, AccessKeyId = ''] = /<AccessKeyId>(.*)<\/AccessKeyId>/.exec(made) ?? [];
    const [, secret = ''] = /<SecretAccessKey>(.*)<\/SecretAccessKey>/.exec(made) ?? [];
    const readers = endpoints.map((endpoint) => readAllTheTime(clientAt(endpoint, { access_key: AccessKeyId, secret_key: secret })));
    while (readers.some(({ served }) => served.length < 20)) await new Promise((resolve) => setTimeout(resolve, 5));
    await iam(revoke, revoke === 'DeleteAccessKey' ? { AccessKeyId } : { PolicyName: 'read' });
    const returned = performance.now();
    const isDone = ({ served }: (typeof readers)[number]): boolean => served.filter(({ begun }) => begun > returned).length > 20;
    while (!readers.every(isDone)) await new Promise((resolve) => setTimeout(resolve, 5));
    await Promise.all(readers.map(({ stop }) => stop()));
    for (const { served } of readers) {
      assert.ok(served.some(({ status }) => status === 200));
      const late = served.filter(({ begun }) => begun > returned).map(({ status }) => status);
      assert.deepEqual([...new Set(late)], [403], revoke);
    }
  }
});
