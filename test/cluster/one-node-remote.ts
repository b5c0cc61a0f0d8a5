/** A cluster of one node as the remote `origin`, with the bucket `corp`, and resources that declare it. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCluster, type TestCluster } from './cluster.ts';
import { rawClient } from './signed-request.ts';

const root = join(import.meta.dirname, '../..');
const ONE_NODE = join(root, 'helm/examples/one-node.yaml');
const MINIMAL = join(root, 'crds/examples/minimal.yaml');

export type OneNodeRemote = TestCluster & {
  /** Writes a copy of minimal.yaml that declares the remote and has its Secret, and returns its path. */
  readonly declaredIn: (options?: { readonly secretKey?: string }) => string;
};

export async function startOneNodeRemote(): Promise<OneNodeRemote> {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await startCluster(ONE_NODE));
  using client = rawClient(cluster.env);
  assert.equal((await client.send('PUT', '/corp')).status, 200);
  const { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = cluster.env;
  const remote = { name: 'origin', provider: 'Other', endpoint, region: 'us-east-1', credentials: { secretRef: { name: 'origin' } } };
  const declaredIn: OneNodeRemote['declaredIn'] = ({ secretKey = AWS_SECRET_ACCESS_KEY } = {}) => {
    const stringData = { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY: secretKey };
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'origin' }, stringData };
    const file = join(cluster.dataFolder, 'linking.yaml');
    writeFileSync(file, `${readFileSync(MINIMAL, 'utf8')}  remotes: [${JSON.stringify(remote)}]\n---\n${JSON.stringify(secret)}\n`);
    return file;
  };
  stack.move();
  return { ...cluster, declaredIn };
}
