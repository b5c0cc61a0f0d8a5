/** `GET /?openlake` returns addresses that serve S3, and only the features that every node has. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RDMA_QUARANTINE_MS } from '../../../node/rdma/quarantine.ts';
import { s3Router } from '../../../node/s3/router.ts';
import type { ClusterNetwork } from '../../../node/s3/service.ts';
import { memoryPrimitives } from './memory-primitives.ts';
import { controlRequest } from './s3-fixture.ts';

type Description = { readonly features: string[]; readonly nodes: { readonly endpoint: string }[]; readonly rdma?: object };

const NETWORK: ClusterNetwork = {
  node: { id: 0, name: 'first', address: '10.0.0.1' },
  listen: { s3: '10.0.0.1:9000', peer: '10.0.0.1:9001', admin: '10.0.0.1:9002' },
  nodes: [
    { id: 0, address: '10.0.0.1', s3_port: 9000, peer_port: 9001, admin_port: 9002 },
    { id: 7, address: 'fd00::2', s3_port: 9100, peer_port: 9101, admin_port: 9102 },
  ],
};

async function respond(changes: Partial<ClusterNetwork>, { scheme = 'http', extra = {} } = {}): Promise<string> {
  const primitives = memoryPrimitives(new Map());
  const network = (): ClusterNetwork => ({ ...NETWORK, ...changes });
  const send = s3Router({ primitives, owner: { id: 'o', displayName: 'o' }, region: 'r', network }, () => undefined);
  const headers = { host: 's3.example.org', 'x-forwarded-proto': scheme, ...extra };
  return (await send(controlRequest('GET', '/?openlake', { headers }))).body;
}

async function describe(...options: Parameters<typeof respond>): Promise<Description> {
  return JSON.parse(await respond(...options)) as Description;
}

test('a padded request gets the same description in more bytes than a jumbo frame has', async () => {
  const padded = await respond({}, { extra: { 'x-openlake-padding': '0' } });
  assert.deepEqual([padded.length, padded.trimEnd()], [16_384, await respond({})]);
});

test('it lists every node, and the quarantine unless RDMA is off', async () => {
  assert.deepEqual(await describe({}), {
    product: 'openlake',
    clusterId: 'o',
    clusterVersion: 7,
    features: ['batch', 'exists', 'cache', 'etag', 'direct'],
    nodes: [
      { name: 'node-0', endpoint: 'http://10.0.0.1:9000' },
      { name: 'node-7', endpoint: 'http://[fd00::2]:9100' },
    ],
    rdma: { quarantineMs: RDMA_QUARANTINE_MS, trustedNetworks: [] },
  });
  assert.equal((await describe({ network: { rdma: 'off' } })).rdma, undefined);
});

const announced = (trustedNetworks: string[]): object => ({ quarantineMs: RDMA_QUARANTINE_MS, trustedNetworks });

test('client networks are announced only if they are declared trusted', async () => {
  const network = { rdma_client_networks: ['10.2.0.0/16'] };
  assert.deepEqual((await describe({ network })).rdma, announced([]));
  assert.deepEqual((await describe({ network: { ...network, rdma_client_networks_trusted: true } })).rdma, announced(['10.2.0.0/16']));
});

test('the scheme is one that the nodes serve', async () => {
  for (const [mode, scheme, expected] of [
    [undefined, 'https', 'http'],
    ['require', 'https', 'https'],
    ['accept', 'https', 'https'],
    ['accept', 'http', 'http'],
  ] as const) {
    const tls = mode === undefined ? {} : { s3_tls: { mode, certificate_file: '/tls.crt', key_file: '/tls.key' } };
    assert.equal((await describe(tls, { scheme })).nodes[0]?.endpoint, `${expected}://10.0.0.1:9000`, `${mode} ${scheme}`);
  }
});

const listening = (s3: string): Promise<Description> => describe({ listen: { ...NETWORK.listen, s3 } });

test('a node that serves S3 on a separate network returns only the endpoint of the request', async () => {
  assert.deepEqual((await listening('192.0.2.1:9000')).nodes, [{ name: 'node-0', endpoint: 'http://s3.example.org' }]);
  for (const wildcard of ['0.0.0.0:9000', '[::]:9000']) assert.equal((await listening(wildcard)).nodes.length, 2);
});

test('direct transfers are announced only at addresses that clients know', async () => {
  assert.deepEqual((await describe({})).features.slice(3), ['etag', 'direct']);
  const separate = { listen: { ...NETWORK.listen, s3: '192.0.2.1:9000' } };
  assert.deepEqual((await describe(separate)).features.slice(3), ['etag']);
});
