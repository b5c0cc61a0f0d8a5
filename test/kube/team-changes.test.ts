/**
 * Ordinary changes to a cluster with a team: manifests with misplaced fields, and the move to TLS. The tests build on each other, in this
 * order.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { CertificateAuthority } from '../certificates.ts';
import { scratchFolder } from '../node/scratch-folder.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import type { Json } from './api-client.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { allMembersServe, type Credentials, condition, type KubeCluster, storagePodUids } from './kube-cluster.ts';
import { createLoad, type VerifiedLoad } from './verified-load.ts';

const allowedNamespaces = { from: 'Selector', selector: { matchLabels: { team: 'red' } } };
const SPEC = { version: '0.6.0', tls: PLAINTEXT, pools: FOUR_NODE_POOLS, io: { memory: '128Mi', cores: 1 }, allowedNamespaces };
const READ_WRITE = { name: 'data', access: 'ReadWrite' };

const allowIf = (Condition: unknown) => ({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::data', Condition }],
});

const folder = scratchFolder('openlake-team-changes-');
const ca = new CertificateAuthority(folder, 'ours');
let cluster: KubeCluster;
let red: string;
let stranger: string;

type Tenant = { readonly kind: 'OpenLakeBucket' | 'OpenLakeUser'; readonly name: string; readonly namespace?: string };
const data: Tenant = { kind: 'OpenLakeBucket', name: 'data' };
const trainer: Tenant = { kind: 'OpenLakeUser', name: 'trainer' };

/** Creates or patches as Helm 3 does. No admission policy refuses an unknown field here. Returns the message of Ready once it has the reason. */
async function apply({ kind, name, namespace = red }: Tenant, fields: object, reason: string): Promise<string> {
  const { admin } = cluster.plane;
  const collection = `/apis/openlake.dev/v1alpha2/namespaces/${namespace}/${kind.toLowerCase()}s`;
  const spec = { clusterRef: { name: 'minimal', namespace: cluster.namespace }, ...fields };
  const body = { apiVersion: 'openlake.dev/v1alpha2', kind, metadata: { name }, spec };
  const { status } = await admin.request('POST', collection, { body });
  if (status !== 201) await admin.must('PATCH', `${collection}/${name}`, { body, type: 'merge-patch' });
  let message = '';
  await cluster.waitUntil(`${name} to be ${reason}`, async () => {
    const found = await admin.must('GET', `${collection}/${name}`);
    const ready = condition(found['status'], 'Ready');
    message = ready.message;
    return found['status'].observedGeneration === found['metadata'].generation && ready.reason === reason;
  });
  return message;
}

const clusterPath = (): string => `/apis/openlake.dev/v1alpha1/namespaces/${cluster.namespace}/openlakeclusters/minimal`;
const bucketPath = (): string => `/apis/openlake.dev/v1alpha2/namespaces/${red}/openlakebuckets/data`;

async function patchCluster(spec: object): Promise<void> {
  await cluster.plane.admin.must('PATCH', clusterPath(), { body: { spec }, type: 'merge-patch' });
}

/** Keeps nulls, as a creation and a server-side apply do. A merge patch removes them. */
async function replaceField(resource: string, path: string, value: unknown): Promise<void> {
  await cluster.plane.admin.must('PATCH', resource, { body: [{ op: 'replace', path, value }], type: 'json-patch' });
}

/** A client-side apply of the bucket. */
async function applyWithKubectl(fields: object): Promise<void> {
  const spec = { clusterRef: { name: 'minimal', namespace: cluster.namespace }, ...fields };
  const file = join(folder, 'bucket.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'openlake.dev/v1alpha2', kind: data.kind, metadata: { name: data.name }, spec }));
  await cluster.plane.kubectlMust('apply', '--namespace', red, '--filename', file);
}

/** What a pod that starts now gets from the user's Secret. */
async function podSettings(): Promise<{ readonly credentials: Credentials; readonly scheme: string; readonly caBundle: string }> {
  const secret = await cluster.plane.admin.must('GET', `/api/v1/namespaces/${red}/secrets/trainer`);
  const read = (key: string): string => Buffer.from(secret['data'][key] ?? '', 'base64').toString();
  const credentials = { accessKey: read('AWS_ACCESS_KEY_ID'), secretKey: read('AWS_SECRET_ACCESS_KEY') };
  return { credentials, scheme: new URL(read('AWS_ENDPOINT_URL')).protocol, caBundle: read('ca.crt') };
}

const endpoint = (scheme = 'http:'): string => `${scheme}//${cluster.nodes[0]?.address}:9000`;

const listAnonymously = async (): Promise<number> => (await fetch(`${endpoint()}/site`)).status;

async function lifecycleRules(): Promise<readonly string[]> {
  const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
  const access = { endpoint: endpoint(), credentials: { accessKey, secretKey } };
  const { stdout } = await cluster.aws(access, 's3api', 'get-bucket-lifecycle-configuration', '--bucket', 'data');
  return (JSON.parse(stdout) as Json)['Rules'].map((rule: Json) => `${rule['ID']} ${rule['Filter'].Prefix ?? ''}`);
}

async function mayList(): Promise<boolean> {
  const { credentials } = await podSettings();
  return (await cluster.aws({ endpoint: endpoint(), credentials }, 's3', 'ls', 's3://data/')).code === 0;
}

describe('changes to a cluster with a team', () => {
  before(async () => {
    cluster = await startFourNodes();
    red = await cluster.addNamespace({ team: 'red' });
    stranger = await cluster.addNamespace();
    await cluster.startOperator();
    await cluster.apply(SPEC);
    await cluster.waitFor('all members to serve', allMembersServe);
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  test('a lifecycle rule with a misplaced prefix stops deleting, and the rest of the apply takes effect', async () => {
    const [expiration, logs] = [{ days: 7 }, { filter: { prefix: 'logs/' }, expiration: { days: 1 } }];
    await apply(data, { lifecycle: [{ filter: { allKeys: true }, expiration }, logs] }, 'InForce');
    await apply(trainer, { buckets: [READ_WRITE] }, 'InForce');
    assert.deepEqual([await lifecycleRules(), await mayList()], [['rule-1 ', 'rule-2 logs/'], true]);

    const denial = { Effect: 'Deny', Principal: '*', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::data' };
    const policy = { Version: '2012-10-17', Statement: [denial] };
    const message = await apply(data, { lifecycle: [{ prefix: 'tmp/', expiration }, logs], policy }, 'SettingRefused');
    assert.match(message, /spec\.lifecycle\[0\]\.prefix is an unknown key: expected filter\.prefix; only the other rules are in effect/);
    assert.deepEqual([await lifecycleRules(), await mayList()], [['rule-2 logs/'], false]);

    for (const filter of [{ prefix: null }, { tags: { stage: null } }]) {
      await replaceField(bucketPath(), '/spec/lifecycle', [{ filter, expiration }, logs]);
      const refusal = await apply(data, {}, 'SettingRefused');
      assert.match(refusal, /spec\.lifecycle\[0\]\.filter\.(prefix|tags\.stage) = null: expected a value, or no such field/);
      assert.deepEqual(await lifecycleRules(), ['rule-2 logs/']);
    }

    await apply(data, { lifecycle: [{ filter: { prefix: 'tmp/' }, expiration }], policy: '{}' }, 'InForce');
    assert.deepEqual(await lifecycleRules(), ['rule-1 tmp/']);
  });

  test('a null that kubectl apply removes is refused too, until the manifest says what it means', async () => {
    const expiration = { days: 7 };
    for (const rule of [{ filter: { prefix: null } }, { filter: null }, { status: null }]) {
      await applyWithKubectl({
        lifecycle: [
          { ...rule, expiration },
          { filter: { prefix: 'tmp/' }, expiration },
        ],
      });
      const field = 'status' in rule ? 'status' : rule.filter === null ? 'filter' : 'filter.prefix';
      await cluster.waitUntil(field, async () => (await apply(data, {}, 'SettingRefused')).includes(`lifecycle[0].${field} = null`));
      assert.deepEqual(await lifecycleRules(), ['rule-2 tmp/']);
    }
    await applyWithKubectl({
      lifecycle: [
        { filter: { allKeys: true }, expiration },
        { filter: { prefix: 'tmp/' }, expiration },
      ],
    });
    await apply(data, {}, 'InForce');
    assert.deepEqual(await lifecycleRules(), ['rule-1 ', 'rule-2 tmp/']);
  });

  test('a prefix whose null a merge patch has removed does not mean the whole bucket', async () => {
    const expiration = { days: 7 };
    await cluster.plane.kubectlMust(
      'annotate',
      '--namespace',
      red,
      'openlakebucket/data',
      'kubectl.kubernetes.io/last-applied-configuration-',
    );
    const lifecycle = [
      { filter: { prefix: null }, expiration },
      { filter: { prefix: 'tmp/' }, expiration },
    ];
    assert.match(await apply(data, { lifecycle }, 'SettingRefused'), /spec\.lifecycle\[0\]\.filter\.prefix is missing: .*allKeys: true/);
    assert.deepEqual(await lifecycleRules(), ['rule-2 tmp/']);
    await apply(data, { lifecycle: lifecycle.slice(1) }, 'InForce');
  });

  test('a server-side apply of the previous manifest ends a public policy, and so does a prune', async () => {
    const site: Tenant = { kind: 'OpenLakeBucket', name: 'site' };
    const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::site' }];
    const published = { policy: { Version: '2012-10-17', Statement } };
    const sync = async (fields: object): Promise<number> => {
      const spec = { clusterRef: { name: 'minimal', namespace: cluster.namespace }, ...fields };
      await cluster.plane.apply({
        apiVersion: 'openlake.dev/v1alpha2',
        kind: site.kind,
        metadata: { name: site.name, namespace: red },
        spec,
      });
      await apply(site, {}, 'InForce');
      return await listAnonymously();
    };
    assert.deepEqual([await sync({}), await sync(published), await sync({}), await sync(published)], [403, 200, 403, 200]);
    await cluster.plane.kubectlMust('delete', '--namespace', red, 'openlakebucket/site');
    assert.equal(await listAnonymously(), 403);
  });

  test('an Allow whose condition has lost its value lets nobody in', async () => {
    const withoutAddress = { IpAddress: { 'aws:SourceIp': null } };
    // The merge patch of Helm 3 leaves no annotation.
    const updates = [
      () => applyWithKubectl({ policy: allowIf(null) }),
      () => apply(data, { policy: allowIf(withoutAddress) }, 'SettingRefused'),
    ];
    for (const update of updates) {
      await update();
      assert.match(await apply(data, {}, 'SettingRefused'), /spec\.policy.*null/);
      assert.equal((await fetch(`${endpoint()}/data`)).status, 403);
    }
    await apply(data, { policy: '{}' }, 'InForce');
  });

  test('a grant with an unknown field grants nothing', async () => {
    const message = await apply(trainer, { buckets: [{ ...READ_WRITE, prefix: 'mine/' }] }, 'FieldRefused');
    assert.match(message, /spec\.buckets\[0\]\.prefix is an unknown key/);
    assert.equal(await mayList(), false);
    await apply(trainer, { buckets: [READ_WRITE] }, 'InForce');
  });

  test('a bucket with an unknown field is not applied', async () => {
    const cors = [{ allowedOrigins: ['*'], allowedMethods: ['GET'] }];
    const message = await apply(data, { cors: [{ ...cors[0], maxAgeSecond: 60 }] }, 'ResourceInvalid');
    assert.match(message, /spec\.cors\[0\]\.maxAgeSecond is an unknown key: expected maxAgeSeconds/);
    await apply(data, { cors }, 'InForce');
  });

  test('a misspelled allowedNamespaces locks no team out', async () => {
    await patchCluster({ allowedNamespaces: null, allowedNamespace: allowedNamespaces });
    const status = await cluster.waitFor('the refusal', (seen) => condition(seen, 'Stalled').reason === 'UnknownField');
    assert.match(condition(status, 'Stalled').message, /spec\.allowedNamespace is an unknown key: expected allowedNamespaces/);
    await apply(trainer, { keys: { gracePeriodSeconds: 2 } }, 'InForce');
    assert.equal(await mayList(), true);

    await patchCluster({ allowedNamespaces, allowedNamespace: null });
    await cluster.waitFor('a valid spec', (seen) => condition(seen, 'SpecValid').status === 'True');
  });

  test('a misspelled selector admits no further namespace, and the cluster goes on serving its team', async () => {
    await patchCluster({ allowedNamespaces: { selector: { matchLabels: null, matchLabel: { team: 'red' } } } });
    const status = await cluster.waitFor('the refusal', (seen) => condition(seen, 'Stalled').reason === 'UnknownField');
    assert.match(condition(status, 'Stalled').message, /selector\.matchLabel is an unknown key: expected matchLabels/);
    assert.match(await apply({ ...trainer, namespace: stranger }, {}, 'NamespaceNotEnabled'), /has an unknown field/);
    await apply(trainer, { buckets: [] }, 'InForce');
    assert.equal(await mayList(), false);

    await patchCluster({ allowedNamespaces: { selector: { ...allowedNamespaces.selector, matchLabel: null } } });
    await cluster.waitFor('a valid spec', (seen) => condition(seen, 'SpecValid').status === 'True');
    await apply(trainer, { buckets: [READ_WRITE] }, 'InForce');
  });

  test('a label without a value admits no further namespace, and locks no team out', async () => {
    await replaceField(clusterPath(), '/spec/allowedNamespaces/selector/matchLabels', { team: null });
    const status = await cluster.waitFor('the refusal', (seen) => condition(seen, 'Stalled').reason === 'UnknownField');
    assert.match(condition(status, 'Stalled').message, /matchLabels\.team = null: expected a value/);
    const newcomer = await cluster.addNamespace();
    assert.match(await apply({ ...trainer, namespace: newcomer }, {}, 'NamespaceNotEnabled'), /an administrator must correct/);
    await apply(trainer, { keys: { gracePeriodSeconds: 1 } }, 'InForce');
    assert.equal(await mayList(), true);

    await patchCluster({ allowedNamespaces });
    await cluster.waitFor('a valid spec', (seen) => condition(seen, 'SpecValid').status === 'True');
  });

  test("the manual's steps lead to TLS without a failed request", async () => {
    const uids = storagePodUids(cluster);
    const { certificate, key } = ca.issue({ names: cluster.nodes.map(({ address }) => `IP:${address}`).join(',') });
    const stringData = { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ca.pem };
    await cluster.plane.apply({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'lake-s3', namespace: cluster.namespace },
      stringData,
    });
    const pods: VerifiedLoad[] = [];
    const keepsWorking = async (): Promise<void> => {
      const pod = pods.at(-1) ?? assert.fail('no pod');
      const served = pod.requests();
      await cluster.waitUntil('requests to continue', () => pod.requests() > served + 20 || pod.failures.length > 0);
    };
    const restartPod = async (): Promise<void> => {
      await pods.at(-1)?.pause();
      const { credentials, scheme, caBundle } = await podSettings();
      await cluster.aws({ endpoint: endpoint(scheme), credentials, ca: ca.file }, 's3', 'rm', '--recursive', 's3://data/');
      pods.push(createLoad('data', credentials, { attempts: 1, ...(caBundle !== '' && { ca: caBundle }) }));
      pods.at(-1)?.start(endpoint(scheme));
      await keepsWorking();
    };
    try {
      await restartPod();
      await patchCluster({ tls: { s3: { mode: 'Accept', endpointScheme: 'HTTPS', secretRef: { name: 'lake-s3' } } } });
      await cluster.waitUntil('https:// in the Secret', async () => (await podSettings()).scheme === 'https:');
      await restartPod();
      await patchCluster({ tls: { s3: { mode: 'Require' } } });
      await cluster.waitUntil('requests without TLS to be refused', async () => (await fetch(`${endpoint()}/data`)).status === 400);
      await keepsWorking();
    } finally {
      await pods.at(-1)?.pause();
    }
    assert.deepEqual(
      pods.flatMap(({ failures }) => failures),
      [],
    );
    assert.deepEqual(storagePodUids(cluster), uids);
  });
});
