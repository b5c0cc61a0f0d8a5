/**
 * Every rule of the resource on a real API server: valid resources are accepted, and invalid ones are refused with the message of the rule.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { clusterAdmission, tenantAdmission, userAdmission } from '../../operator/api/admission-rules.ts';
import type { OpenLakeCluster } from '../../operator/api/cluster.ts';
import * as consoleRules from '../../operator/api/console-rules.ts';
import * as rules from '../../operator/api/rules.ts';
import { waitUntil } from '../support/wait.ts';
import { createNamespace, sharedControlPlane } from './shared.ts';

const collection = (namespace: string): string => `/apis/openlake.dev/v1alpha1/namespaces/${namespace}/openlakeclusters`;

/** Values by their path below spec, with dots. */
type Change = Readonly<Record<string, unknown>>;

function resource(change: Change = {}): {
  apiVersion: string;
  kind: string;
  metadata: { name: string; resourceVersion?: string };
  spec: unknown;
} {
  const spec = {
    version: '0.6.0',
    pools: [
      {
        name: 'p0',
        nodes: { count: 4, gpu: 'Ignore', rdma: 'Ignore' },
        drives: { directories: { parent: '/mnt/openlake', names: ['d0'], mountCheck: 'Directory' } },
        erasure: { setSize: 4, parity: 2 },
      },
    ],
  };
  for (const [path, value] of Object.entries(change)) {
    const names = path.split('.');
    const last = names.pop() as string;
    const place = names.reduce((object, name) => object[name] as Record<string, unknown>, spec as Record<string, unknown>);
    place[last] = value;
  }
  return { apiVersion: 'openlake.dev/v1alpha1', kind: 'OpenLakeCluster', metadata: { name: 'minimal' }, spec };
}

const large = (name: string): object => ({
  name,
  nodes: { count: 200 },
  drives: { directories: { parent: '/mnt/openlake', names: ['d0'] } },
});

/** For each message, a change that breaks the rule, when a resource is created or (for fields that may not change) updated. */
const breaking: Readonly<Record<string, Change>> = {
  'at most 256 nodes in all pools together': { pools: [large('a'), large('b')] },
  'ingress.s3Host or s3Url, because browsers call the S3 API directly': { console: { ingress: { host: 'a.example.com' } } },
  'an s3Host other than host: an object could run scripts in the origin of the console': {
    console: { ingress: { host: 'a.example.com', s3Host: 'a.example.com' } },
  },
  'different URLs for the console and for S3: an object could run scripts in the origin of the console': {
    console: { ingress: { host: 'a.example.com' }, s3Url: 'https://a.example.com' },
  },
  'a console.port other than the ports in network': { console: { port: 9002 } },
  'a console host that is not in or below service.domains, where buckets have their hosts': {
    console: { ingress: { host: 'a.example.com', s3Host: 'example.com' } },
    service: { domains: ['example.com'] },
  },
  'a console host that is not in or below service.websiteDomains, where buckets have their hosts': {
    console: { url: 'https://a.example.com' },
    service: { websiteDomains: ['example.com'] },
  },
  'a parity below setSize': { 'pools.0.erasure': { setSize: 4, parity: 4 } },
  'a setSize that divides the drives of the pool (nodes.count x drives per node)': { 'pools.0.erasure': { setSize: 3, parity: 1 } },
  'names or a selector, not both': {
    'pools.0.nodes.names': ['a', 'b', 'c', 'd'],
    'pools.0.nodes.selector': { matchLabels: { a: 'b' } },
  },
  'as many names as count': { 'pools.0.nodes.names': ['a', 'b'] },
  'exactly one of directories and devices': { 'pools.0.drives.devices': { paths: ['/dev/nvme0n1'] } },
  'unique names': { 'pools.0.drives.directories.names': ['d0', 'd0'] },
  'unique paths': { 'pools.0.drives': { devices: { paths: ['/dev/nvme0n1', '/dev/nvme0n1'] } } },
  'spares of the same kind as the other drives, each listed once': { 'pools.0.drives.spares': ['d0'] },
  'three different ports': { network: { s3Port: 9000, peerPort: 9000 } },
  'true: nodes listen on their host addresses, which the pod network does not have': { network: { host: false } },
  'resource or resources, not both': { transport: { rdma: { resource: 'Auto', resources: ['rdma/rail0'] } } },
  'at least 64Mi of memory': { io: { memory: '65535 kib' } },
  'a cacheBytesPerDay below 8Pi': { io: { cacheBytesPerDay: '8PiB' } },
  'a discardBytesPerSecond below 8Pi': { io: { discardBytesPerSecond: '8PiB' } },
  'storageNetworks that are all IPv4 or all IPv6': { network: { storageNetworks: ['10.2.0.0/16', 'fd00::/64'] } },
  'rdmaClientNetworks with the CIDR ranges to trust if rdmaClientNetworksTrusted is true': { network: { rdmaClientNetworksTrusted: true } },
  'a receiveWindow from 1M to 1024Gi': { network: { receiveWindow: '1.1TB' } },
  'websiteDomains that are not in domains: a name is either an S3 endpoint or a website endpoint': {
    service: { domains: ['a.example.com'], websiteDomains: ['a.example.com'] },
  },
  'a variable other than NODE_NAME, which is reserved': { pod: { env: [{ name: 'NODE_NAME', value: 'x' }] } },
  "secretRef with the name of the certificate's Secret if caSecretRef or name is set": {
    tls: { peer: { mode: 'Accept', name: 'a' } },
  },
  'kms with tokenSecretRef or kubernetesAuth, which nodes use to authenticate to Vault': {
    encryption: { kms: { address: 'https://vault.example.com' } },
  },
  'an endpoint, which only the providers AWS and GCS can omit': { remotes: [{ name: 'a', credentials: { anonymous: true } }] },
  'credentials with either secretRef, webIdentity or anonymous: true': {
    remotes: [{ name: 'a', provider: 'AWS', credentials: { anonymous: false } }],
  },
  'secretRef or issuerRef, not both': { tls: { s3: { secretRef: { name: 'a' }, issuerRef: { name: 'b' } } } },
  'no change: peerPort is immutable, because a rolling restart would partition the nodes': { network: { peerPort: 9101 } },
  'no change: region is immutable': { region: 'eu-west-1' },
  'every pool that is in use: set decommission, and remove the pool once its state is Decommissioned': { 'pools.0.name': 'other' },
  'at least one pool without decommission': { 'pools.0.decommission': true },
  'a ratePerSecond from 1Mi to 1024Gi': { rebalance: { ratePerSecond: '1Ki' } },
  'no change: count is immutable': { 'pools.0.nodes.count': 8 },
  'no change: drives are immutable': { 'pools.0.drives.directories.parent': '/mnt/other' },
  'localhostProfile only if seccompProfile is Localhost': { pod: { localhostProfile: 'mine.json' } },
  'no change: weight is immutable': { 'pools.0.weight': 50 },
  'no change: erasure is immutable': { 'pools.0.erasure': { setSize: 4, parity: 1 } },
};

type RuleText = { readonly cel: string; readonly expected: string };

/** It takes a status to break this rule, so pools.test.ts does. */
const NEEDS_STATUS = 'no change: a decommission that has begun cannot be canceled';

const all = Object.entries({ ...rules, ...consoleRules })
  .flatMap(([name, value]) =>
    Array.isArray(value) ? (value as readonly RuleText[]).map((rule) => ({ rule, transition: name.endsWith('Transitions') })) : [],
  )
  .filter(({ rule }) => rule.expected !== NEEDS_STATUS);

describe('rules of the resource', () => {
  test('every rule has a resource that breaks it', () => {
    assert.deepEqual(Object.keys(breaking).toSorted(), all.map(({ rule }) => rule.expected).toSorted());
  });

  test('a valid resource is accepted, and its initial status shows that nothing was observed', async () => {
    const plane = await sharedControlPlane();
    const namespace = await createNamespace(plane);
    const created = await plane.admin.must<OpenLakeCluster>('POST', collection(namespace), { body: resource() });
    assert.deepEqual(created.status, { observedGeneration: -1 });
    assert.equal(created.spec.network.s3Port, 9000, 'defaults are filled in by the API server');
  });

  for (const { rule, transition } of all) {
    test(`the API server refuses what breaks: ${rule.expected}`, async () => {
      const plane = await sharedControlPlane();
      const path = collection(await createNamespace(plane));
      const broken = resource(breaking[rule.expected]);
      let [method, place] = ['POST', path];
      if (transition) {
        const earlier = await plane.admin.must<OpenLakeCluster & { metadata: { resourceVersion: string } }>('POST', path, {
          body: resource(),
        });
        broken.metadata.resourceVersion = earlier.metadata.resourceVersion;
        [method, place] = ['PUT', `${path}/minimal`];
      }
      const { status, message } = await plane.admin.request(method, `${place}?dryRun=All`, { body: broken });
      assert.equal(status, 422, message);
      assert.ok(message.includes(`expected ${rule.expected}`), message);
    });
  }
});

const user = (spec: object): object => ({
  apiVersion: 'openlake.dev/v1alpha2',
  kind: 'OpenLakeUser',
  metadata: { name: 'minimal' },
  spec: { clusterRef: { name: 'lake' }, ...spec },
});

describe('rules for what earlier releases admitted', () => {
  const mistakes: Readonly<Record<string, object>> = {
    'service.loadBalancerClass': resource({ service: { loadBalancerClass: 'example.com/a' } }),
    'allowedNamespaces.selector': resource({ allowedNamespaces: { from: 'Selector' } }),
    'replacement.automatic': resource({ 'pools.0.nodes.names': ['a', 'b', 'c', 'd'], replacement: { automatic: {} } }),
    'clusterRef.name': user({ clusterRef: { name: 'openlake/lake' } }),
    'clusterRef.namespace': user({ clusterRef: { name: 'lake', namespace: 'OpenLake' } }),
    secretName: user({ secretName: 'a..b' }),
  };

  test('each refuses a new resource, and names the field', async () => {
    const plane = await sharedControlPlane();
    const namespace = await createNamespace(plane);
    const users = `/apis/openlake.dev/v1alpha2/namespaces/${namespace}/openlakeusers`;
    await plane.admin.must('POST', `${users}?dryRun=All`, { body: user({ secretName: 'a.b' }) });
    for (const rule of [...clusterAdmission, ...tenantAdmission, ...userAdmission]) {
      const path = clusterAdmission.includes(rule) ? collection(namespace) : users;
      const { status, message } = await plane.admin.request('POST', `${path}?dryRun=All`, { body: mistakes[rule.field] });
      assert.equal(status, 422, rule.field);
      assert.ok(message.includes(`spec.${rule.field}: `) && message.includes(`expected ${rule.expected}`), message);
    }
  });

  test('a resource that has the mistake can be updated, and cannot get it again once it is corrected', async () => {
    const plane = await sharedControlPlane();
    const namespace = await createNamespace(plane);
    const crd = 'crd/openlakeclusters.openlake.dev';
    const current = JSON.parse(await plane.kubectlMust('get', crd, '-o', 'json')).spec.versions[0].schema.openAPIV3Schema;
    const setRules = (value: unknown): Promise<string> => {
      const path = '/spec/versions/0/schema/openAPIV3Schema/x-kubernetes-validations';
      return plane.kubectlMust('patch', crd, '--type=json', '--patch', JSON.stringify([{ op: 'replace', path, value }]));
    };
    const body = mistakes['allowedNamespaces.selector'];
    const create = async (path: string): Promise<number> => (await plane.admin.request('POST', path, { body })).status;
    const patch = (spec: object): Promise<string> =>
      plane.kubectlMust('-n', namespace, 'patch', 'openlakecluster/minimal', '--type=merge', '--patch', JSON.stringify({ spec }));
    await setRules([]);
    await waitUntil('the CRD without the rules', async () => (await create(collection(namespace))) === 201);
    await setRules(current['x-kubernetes-validations']);
    await waitUntil('the CRD with the rules', async () => (await create(`${collection(namespace)}?dryRun=All`)) === 422);
    await patch({ version: '0.6.1' });
    await patch({ allowedNamespaces: { from: 'Same' } });
    await assert.rejects(patch({ allowedNamespaces: { from: 'Selector' } }), /expected a selector/);
  });
});
