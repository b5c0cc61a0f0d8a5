/** A cluster of one node as the remote `origin`, with the bucket `corp`, and resources that declare it. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openlake, startCluster, type TestCluster } from './cluster.ts';

const root = join(import.meta.dirname, '../..');
export const ONE_NODE: string = join(root, 'helm/examples/one-node.yaml');

export type OneNodeRemote = TestCluster & {
  /** Writes a copy of a resource file that declares the remote and has its Secret, and returns its path. */
  readonly declaredIn: (resource?: string) => string;
};

export async function startOneNodeRemote(): Promise<OneNodeRemote> {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await startCluster(ONE_NODE));
  assert.equal((await openlake(['bucket', 'corp'], cluster.env)).code, 0);
  const { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = cluster.env;
  const remote = { name: 'origin', provider: 'Other', endpoint, region: 'us-east-1', credentials: { secretRef: { name: 'origin' } } };
  const stringData = { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY };
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'origin' }, stringData };
  const declaredIn = (resource = join(root, 'crds/examples/minimal.yaml')): string => {
    const file = join(cluster.dataFolder, 'linking.yaml');
    writeFileSync(file, `${readFileSync(resource, 'utf8')}  remotes: [${JSON.stringify(remote)}]\n---\n${JSON.stringify(secret)}\n`);
    return file;
  };
  stack.move();
  return { ...cluster, declaredIn };
}
