/** A team's bucket and user become Ready, whichever write of their creation fails: in the storage, or at the API server. */
import assert from 'node:assert/strict';
import http from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import type { RequestHandler } from '../../../node/engine/requests.ts';
import { controlRouter } from '../../../node/main/control-router.ts';
import { createClient, type KubeClient } from '../../../operator/kube/client.ts';
import type { Caches } from '../../../operator/observe/caches.ts';
import { conditionOf, type Member, readMember } from '../../../operator/tenants/members.ts';
import { Memory } from '../../../operator/tenants/memory.ts';
import { runPass } from '../../../operator/tenants/run-pass.ts';
import { sampleConfig } from '../../node/config/sample-config.ts';
import { listen } from '../../node/listen.ts';
import { failing, type WriteFault } from '../../node/s3/faulty-primitives.ts';
import { type MemoryBucket, memoryPrimitives } from '../../node/s3/memory-primitives.ts';
import { controlRequest } from '../../node/s3/s3-fixture.ts';
import { startFakeKube } from '../fake-kube/fake-kube.ts';

const CONFIG = `
[secrets]
peer_secrets = ["peer-secret-peer-secret-peer-secret-1"]
admin_token = "token"

[[credentials]]
access_key = "AKIAEXAMPLE"
secret_key = "secret-secret-secret"
`;
const MAX_PASSES = 6;
const ignore = (): undefined => undefined;

/** The control plane of a node over memory. */
function nodeOver(buckets: Map<string, MemoryBucket>, fault: WriteFault | undefined) {
  const { primitives, writes } = failing(memoryPrimitives(buckets), fault);
  const config = sampleConfig();
  const settings = { credentials: () => config.credentials, kms: ignore, logNamespace: ignore, network: () => config, remotes: () => [] };
  const cluster = { primitives, cluster: config.cluster, ...settings, clusterStatus: () => assert.fail(), log: { warn: ignore } };
  return { answer: controlRouter(cluster, ignore).handlers.request, writes };
}

async function serve(answer: RequestHandler): Promise<AsyncDisposable & { readonly port: number }> {
  const forward = async (request: http.IncomingMessage, response: http.ServerResponse): Promise<void> => {
    const headers = { 'content-type': request.headers['content-type'] ?? '', 'content-md5': String(request.headers['content-md5'] ?? '') };
    const given = Object.fromEntries(Object.entries(headers).filter(([, value]) => value !== ''));
    const reply = await answer(controlRequest(request.method ?? '', request.url ?? '', { headers: given, body: await text(request) }));
    response.writeHead(reply.status).end(reply.body);
  };
  const server = http.createServer((request, response) => void forward(request, response));
  return { port: await listen(server), [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

function cachesFor(s3Port: number): Caches {
  const cluster = {
    metadata: { name: 'lake', namespace: 'home', uid: 'c' },
    spec: { region: 'us-east-1', network: { s3Port }, allowedNamespaces: { from: 'All' } },
    status: { members: [{ address: '127.0.0.1', state: 'Serving' }], conditions: [{ type: 'Ready', status: 'True', message: '' }] },
  };
  const secret = { metadata: { ownerReferences: [{ uid: 'c' }] }, data: { '_cluster.toml': Buffer.from(CONFIG).toString('base64') } };
  return { namespaces: new Map([['home', { clusters: { get: () => cluster }, secrets: { get: () => secret } }]]) } as unknown as Caches;
}

function failingClient(real: KubeClient, fault: WriteFault | undefined): { readonly client: KubeClient; readonly writes: () => number } {
  let writes = 0;
  const request: KubeClient['request'] = async (one) => {
    const isWrite = one.method !== 'GET' && one.path.includes('/namespaces/team/');
    writes += Number(isWrite);
    if (!isWrite || writes - 1 !== fault?.write) return await real.request(one);
    if (fault.takesEffect) await real.request(one);
    throw new Error('the connection was reset');
  };
  return { client: { ...real, request }, writes: () => writes };
}

/** Runs passes until both resources are Ready. */
async function create(faults: { readonly storage?: WriteFault; readonly kube?: WriteFault }, bucketName = 'data') {
  const buckets = new Map<string, MemoryBucket>();
  let node = nodeOver(buckets, faults.storage);
  await using server = await serve((request) => node.answer(request));
  await using kube = await startFakeKube();
  const clusterRef = { name: 'lake', namespace: 'home' };
  const specs = {
    bucket: { clusterRef, deletionPolicy: 'Delete', versioning: 'Enabled', quota: { maxObjects: 5 } },
    user: { clusterRef, buckets: [{ name: bucketName, access: 'ReadWrite' }] },
  };
  const readers = (['bucket', 'user'] as const).map((kind) => {
    const place = { collection: `/apis/openlake.dev/v1alpha2/namespaces/team/openlake${kind}s`, name: bucketName };
    kube.store.put(place, { metadata: { namespace: 'team', name: bucketName }, spec: specs[kind] });
    return (): Member => readMember(kind, structuredClone(kube.store.get(place)) as KubernetesObject);
  });
  const members = (): readonly Member[] => readers.map((read) => read());
  const conditions = () => members().map(({ status }) => conditionOf(status, 'Ready'));
  const { client, writes } = failingClient(createClient(kube.config), faults.kube);
  const context = { client, caches: cachesFor(server.port), allUsers: () => [], nowMs: Date.now, record: ignore, onError: ignore };
  const first = node;
  for (let pass = 0; pass < MAX_PASSES && conditions().some((ready) => ready?.status !== 'True'); pass += 1) {
    await runPass('home/lake', members(), new Memory(), context);
    if (faults.storage?.isCrash === true && first.writes() > faults.storage.write) node = nodeOver(buckets, undefined);
  }
  const secret = kube.store.get({ collection: '/api/v1/namespaces/team/secrets', name: bucketName });
  const key = Buffer.from((secret?.data as Record<string, string> | undefined)?.['AWS_ACCESS_KEY_ID'] ?? '', 'base64').toString();
  const signers = [...buckets].filter(([, { settings }]) => settings.has('signer')).map(([name]) => name);
  const hasKey = key !== '' && signers.some((name) => name.toUpperCase().includes(key));
  return { conditions: conditions(), hasKey, writes: { storage: first.writes(), kube: writes() } };
}

for (const [where, isCrash] of [
  ['storage', false],
  ['storage', true],
  ['kube', false],
] as const)
  test(`a bucket and its user become Ready after any write to ${where} has failed${isCrash ? ' with its node' : ''}`, async () => {
    const writes = (await create({})).writes[where];
    assert.ok(writes > 0);
    for (let write = 0; write < writes; write += 1)
      for (const takesEffect of [false, true]) {
        const { conditions, hasKey } = await create({ [where]: { write, takesEffect, isCrash } });
        const trace = JSON.stringify({ write, takesEffect, conditions });
        assert.deepEqual([...conditions.map((ready) => ready?.reason), hasKey], ['InForce', 'InForce', true], trace);
      }
  });

test('the status of a bucket names the rule that its name breaks', async () => {
  const [ready] = (await create({}, 'ml')).conditions;
  assert.equal(ready?.reason, 'ResourceInvalid');
  assert.match(ready.message, /metadata\.name.*ml.*expected 3 to 63.*spec\.bucketName/);
});
