/** The status of a resource whose cluster is missing, unresponsive or older, from passes with real requests. */
import assert from 'node:assert/strict';
import http from 'node:http';
import { after, before, describe, test } from 'node:test';
import type { BucketStatus } from '../../../operator/api/bucket.ts';
import type { KubeClient } from '../../../operator/kube/client.ts';
import type { Caches } from '../../../operator/observe/caches.ts';
import { readMember } from '../../../operator/tenants/members.ts';
import { Memory } from '../../../operator/tenants/memory.ts';
import { runPass } from '../../../operator/tenants/run-pass.ts';
import { listen } from '../../node/listen.ts';

const CONFIG = `
[secrets]
peer_secrets = ["peer-secret-peer-secret-peer-secret-1"]
admin_token = "token"

[[credentials]]
access_key = "AKIAEXAMPLE"
secret_key = "secret-secret-secret"
`;

/** Runs a pass, and returns what it wrote to the API server. */
async function run(from: {
  readonly s3Port: number;
  readonly clusterName?: string;
  readonly release?: string;
  readonly metadata?: object;
  readonly status?: BucketStatus;
  readonly nowMs?: number;
}): Promise<readonly unknown[]> {
  const written: unknown[] = [];
  const object = {
    metadata: { name: 'data', namespace: 'ml', uid: 'u', generation: 3, resourceVersion: '7', ...from.metadata },
    spec: { clusterRef: { name: 'trial' }, deletionPolicy: 'Delete' },
    status: from.status,
  };
  const request: KubeClient['request'] = async ({ method, body }) => {
    if (method !== 'GET') written.push(body);
    return object;
  };
  const cluster = {
    metadata: { name: 'trial', namespace: 'ml', uid: 'c' },
    spec: { region: 'us-east-1', network: { s3Port: from.s3Port } },
    status: {
      version: { current: from.release },
      members: [{ address: '127.0.0.1', state: 'Serving' }],
      conditions: [{ type: 'Ready', status: 'True', message: '' }],
    },
  };
  const secret = { metadata: { ownerReferences: [{ uid: 'c' }] }, data: { '_cluster.toml': Buffer.from(CONFIG).toString('base64') } };
  const inside = {
    clusters: { get: (name: string) => (name === from.clusterName ? cluster : undefined) },
    secrets: { get: () => secret },
  };
  const caches = { namespaces: new Map([['ml', inside]]) } as unknown as Caches;
  const client = { request } as KubeClient;
  await runPass('ml/trial', [readMember('bucket', object)], new Memory(), {
    allUsers: () => [],
    client,
    caches,
    nowMs: () => from.nowMs ?? Date.now(),
    record: () => undefined,
    onError: () => undefined,
  });
  return written;
}
const readyOf = (written: readonly unknown[]): readonly string[] =>
  written.flatMap((body) => {
    const { status } = body as { readonly status?: BucketStatus };
    return (status?.conditions ?? []).filter(({ type }) => type === 'Ready').map(({ reason, message }) => `${reason}: ${message}`);
  });

describe('a pass over a bucket', () => {
  let server: http.Server;
  let port = 0;
  /** As a node answers what it does not know. */
  const answer = '<Error><Code>NotImplemented</Code><Message>A header or query you provided is not implemented.</Message></Error>';

  before(async () => {
    server = http.createServer((_request, reply) => reply.writeHead(501).end(answer));
    port = await listen(server);
  });
  after(() => server.close());

  test('reports that older nodes lack a required feature', async () => {
    const [reason = ''] = readyOf(await run({ s3Port: port, clusterName: 'trial' }));
    assert.match(reason, /^NodesTooOld: .*NotImplemented/);
  });

  test('sends no change to nodes that are too old', async () => {
    const reasons = readyOf(await run({ s3Port: port, clusterName: 'trial', release: '0.5.0' }));
    assert.deepEqual(reasons, ['NodesTooOld: OpenLakeCluster ml/trial has release 0.5.0: expected 0.6.0 or newer']);
  });

  test('reports that no node responds', async () => {
    const [reason = ''] = readyOf(await run({ s3Port: 1, clusterName: 'trial' }));
    assert.match(reason, /^StorageUnavailable: no node responds: .*ECONNREFUSED/);
  });

  test('waits for a cluster that is not there; a deleted resource does not', async () => {
    assert.deepEqual(readyOf(await run({ s3Port: 1 })), ['ClusterNotFound: there is no OpenLakeCluster ml/trial']);
    const deleted = { deletionTimestamp: '2030-01-01T00:00:00Z', finalizers: ['other', 'openlake.dev/bucket'] };
    assert.deepEqual(await run({ s3Port: 1, metadata: deleted }), [{ metadata: { finalizers: ['other'], resourceVersion: '7' } }]);
  });
});

for (const [reason, observedGeneration] of [
  ['ClusterNotReady', 3],
  ['ClusterNotFound', 2],
] as const)
  test(`a wait has its own 15 minutes after a long ${reason} of generation ${observedGeneration}`, async () => {
    const lastTransitionTime = '1970-01-01T00:00:00Z';
    let status: BucketStatus = {
      conditions: [{ type: 'Ready', status: 'False', reason, message: '', observedGeneration, lastTransitionTime }],
    };
    const stalled: (string | undefined)[] = [];
    for (const minutes of [60, 61, 74, 76, 77]) {
      const [written] = (await run({ s3Port: 1, status, nowMs: minutes * 60_000 })) as readonly { readonly status: BucketStatus }[];
      status = written?.status ?? status;
      stalled.push(status.conditions?.find(({ type }) => type === 'Stalled')?.status);
    }
    assert.deepEqual(stalled, ['False', 'False', 'False', 'True', 'True']);
  });
