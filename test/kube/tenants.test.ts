/**
 * Buckets and users as resources: from `kubectl apply` to a program that reads and writes with the Secret's variables, and two teams that
 * cannot access each other's buckets. The tests build on each other, in this order.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { CertificateAuthority } from '../certificates.ts';
import { CheckedBucket, describeCache, MIB, keysOf as numberedKeys, sendersTo } from '../cluster/cache/cache-bucket.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { type Credentials, condition, type KubeCluster } from './kube-cluster.ts';

const SPEC = { version: '0.6.0', tls: PLAINTEXT, pools: FOUR_NODE_POOLS, io: { memory: '128Mi', cores: 1 } };

/** Open to the namespaces of teams. */
const OPEN_SPEC = {
  ...SPEC,
  allowedNamespaces: { from: 'Selector', selector: { matchExpressions: [{ key: 'team', operator: 'Exists' }] } },
};

type Status = {
  readonly conditions?: readonly { readonly type: string; readonly status: string; readonly reason: string; readonly message: string }[];
  readonly [field: string]: unknown;
};
type Place = { readonly kind: 'OpenLakeBucket' | 'OpenLakeUser'; readonly namespace: string; readonly name: string };

const pathOf = ({ kind, namespace, name }: Place): string =>
  `/apis/openlake.dev/v1alpha2/namespaces/${namespace}/${kind.toLowerCase()}s/${name}`;

/** Lets everybody do this with the objects of red-data. */
const publicPolicy = (Action: string): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Principal: '*', Action, Resource: 'arn:aws:s3:::red-data/*' }] });

describe('buckets and users as resources', () => {
  let cluster: KubeCluster;
  let red: string;
  let blue: string;
  const endpoint = (): string => `http://${cluster.nodes[0]?.address}:9000`;

  const apply = async (place: Place, spec: object): Promise<void> => {
    const { kind, namespace, name } = place;
    const clusterRef = { name: 'minimal', ...(namespace === cluster.namespace ? {} : { namespace: cluster.namespace }) };
    await cluster.plane.apply({ apiVersion: 'openlake.dev/v1alpha2', kind, metadata: { name, namespace }, spec: { clusterRef, ...spec } });
  };
  const statusOf = async (place: Place): Promise<Status> =>
    (await cluster.plane.admin.must<{ readonly status?: Status }>('GET', pathOf(place))).status ?? {};
  const waitFor = async (place: Place, reason: string): Promise<Status> => {
    let status: Status = {};
    await cluster
      .waitUntil(`${place.name} to be ${reason}`, async () => {
        status = await statusOf(place);
        return status.conditions?.find(({ type }) => type === 'Ready')?.reason === reason;
      })
      .catch((error: unknown) => {
        throw new Error(`${JSON.stringify(status)}: ${String(error)}`);
      });
    return status;
  };
  const secretOf = async (namespace: string, name: string): Promise<Readonly<Record<string, string>>> => {
    const { data = {} } = await cluster.plane.admin.must<{ readonly data?: Record<string, string> }>(
      'GET',
      `/api/v1/namespaces/${namespace}/secrets/${name}`,
    );
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]));
  };
  const keysOf = async (namespace: string, name: string): Promise<Credentials> => {
    const { AWS_ACCESS_KEY_ID: accessKey = '', AWS_SECRET_ACCESS_KEY: secretKey = '' } = await secretOf(namespace, name);
    return { accessKey, secretKey };
  };
  /** Runs the AWS CLI. Returns what it printed, and the error. */
  const aws = async (
    credentials: Credentials,
    ...args: readonly string[]
  ): Promise<{ readonly code: number | null; readonly text: string }> => {
    const { code, stdout, stderr } = await cluster.aws({ endpoint: endpoint(), credentials }, ...args);
    return { code, text: `${stdout}${stderr}` };
  };
  const listsBlueData = async (keys: Credentials): Promise<boolean> => (await aws(keys, 's3', 'ls', 's3://blue-data/')).code === 0;

  const ownerKeys = async (): Promise<Credentials> => {
    const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
    return { accessKey, secretKey };
  };

  before(async () => {
    cluster = await startFourNodes();
    red = await cluster.addNamespace({ team: 'red' });
    blue = await cluster.addNamespace({ team: 'blue' });
    await cluster.startOperator();
    await cluster.apply(SPEC);
    await cluster.waitFor('the cluster to be Ready', (status) => condition(status, 'Ready').status === 'True');
  });
  after(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test('a bucket is made with its settings', async () => {
    const place: Place = { kind: 'OpenLakeBucket', namespace: cluster.namespace, name: 'models' };
    await apply(place, {
      versioning: 'Enabled',
      quota: { maxBytes: '1Gi' },
      lifecycle: [{ filter: { prefix: 'tmp/' }, expiration: { days: 7 } }],
      tags: { team: 'ml' },
    });
    await waitFor(place, 'InForce');
    const owner = await ownerKeys();
    const rules = await aws(owner, 's3api', 'get-bucket-lifecycle-configuration', '--bucket', 'models');
    assert.match(rules.text, /"Prefix": "tmp\/"/);
    assert.match((await aws(owner, 's3api', 'get-bucket-versioning', '--bucket', 'models')).text, /Enabled/);
    assert.match((await aws(owner, 's3api', 'get-bucket-tagging', '--bucket', 'models')).text, /"ml"/);
    await assert.rejects(apply(place, { bucketName: 'others' }), /bucketName is immutable/);
    await assert.rejects(apply(place, { cache: { maxBytes: '1Gi' } }), /cache cannot be added or removed/);
  });

  test('a cache bucket is created and resized, and a bucket never changes its kind', async () => {
    const place: Place = { kind: 'OpenLakeBucket', namespace: cluster.namespace, name: 'kv-blocks' };
    await apply(place, { cache: { maxBytes: '64Mi', maxAge: '1h' } });
    await waitFor(place, 'InForce');
    await using stack = new AsyncDisposableStack();
    const { accessKey, secretKey } = await ownerKeys();
    const senders = sendersTo([endpoint()], { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey }, stack);
    const [send = assert.fail('no client')] = senders;
    const limits = async (): Promise<readonly number[]> => ['MaxBytes', 'MaxAgeSeconds'].map(await describeCache(send, 'kv-blocks'));
    assert.deepEqual(await limits(), [64 * MIB, 3600]);
    const [bucket, keys] = [new CheckedBucket('kv-blocks'), numberedKeys('block-', 8)];
    await bucket.writeUntilStored(senders, keys, MIB);

    await apply(place, { cache: { maxBytes: 128 * MIB } });
    await cluster.waitUntil('the new size', async () => (await limits())[0] === 128 * MIB);
    assert.deepEqual(await limits(), [128 * MIB, Number.NaN]);
    assert.deepEqual(await bucket.read(senders, keys), keys);

    await assert.rejects(apply(place, {}), /cache/);
    await assert.rejects(apply(place, { cache: { maxBytes: '128Mi' }, versioning: 'Enabled' }), /versioning/);
    await assert.rejects(apply(place, { cache: { maxBytes: '128Mi' }, quota: {} }), /expected no quota/);
    await assert.rejects(apply({ ...place, name: 'models' }, { cache: { maxBytes: '64Mi' } }), /cache/);
  });

  test('a user reads and writes with the variables of their Secret, and nothing else', async () => {
    const place: Place = { kind: 'OpenLakeUser', namespace: cluster.namespace, name: 'trainer' };
    await apply(place, { buckets: [{ name: 'models', access: 'ReadWrite' }] });
    await waitFor(place, 'InForce');
    const variables = await secretOf(cluster.namespace, 'trainer');
    assert.equal(variables['AWS_ENDPOINT_URL'], `http://minimal.${cluster.namespace}.svc:9000`);
    assert.equal(variables['AWS_REGION'], 'us-east-1');
    const keys = await keysOf(cluster.namespace, 'trainer');
    assert.deepEqual(await aws(keys, 's3', 'cp', 'package.json', 's3://models/a', '--quiet'), { code: 0, text: '' });
    assert.match((await aws(keys, 's3', 'ls', 's3://models/')).text, / a\n$/);
    assert.deepEqual(await aws(keys, 's3', 'rm', 's3://models/a', '--quiet'), { code: 0, text: '' });
    for (const refused of [
      ['s3', 'ls'],
      ['s3', 'mb', 's3://other'],
      ['iam', 'list-users'],
      ['s3api', 'delete-bucket', '--bucket', 'models'],
    ])
      assert.match((await aws(keys, ...refused)).text, /AccessDenied/, refused.join(' '));
  });

  test('a cluster is closed to other namespaces until it names them', async () => {
    const place: Place = { kind: 'OpenLakeBucket', namespace: red, name: 'red-data' };
    await apply(place, {});
    const { conditions } = await waitFor(place, 'NamespaceNotAllowed');
    assert.match(conditions?.[0]?.message ?? '', /does not allow the namespace/);
    await cluster.apply(OPEN_SPEC);
    await waitFor(place, 'InForce');
  });

  test('two teams get at their own buckets, and not at those of the other', async () => {
    await apply({ kind: 'OpenLakeBucket', namespace: blue, name: 'blue-data' }, { deletionPolicy: 'Delete' });
    for (const [team, namespace] of [
      ['red', red],
      ['blue', blue],
    ] as const) {
      const user: Place = { kind: 'OpenLakeUser', namespace, name: 'job' };
      await apply(user, { buckets: [{ name: `${team}-data`, access: 'ReadWrite' }] });
      await waitFor(user, 'InForce');
      assert.equal((await aws(await keysOf(namespace, 'job'), 's3', 'cp', 'package.json', `s3://${team}-data/file`, '--quiet')).code, 0);
    }
    const keys = await keysOf(red, 'job');
    for (const refused of [
      ['s3', 'ls', 's3://blue-data/'],
      ['s3', 'cp', 's3://blue-data/file', '-'],
      ['s3', 'rm', 's3://blue-data/file'],
      ['s3api', 'get-bucket-policy', '--bucket', 'blue-data'],
    ])
      assert.match((await aws(keys, ...refused)).text, /AccessDenied|Forbidden/, refused.join(' '));
  });

  test('no resource can access what belongs to another namespace, whatever its spec', async () => {
    // The name of a bucket that is the other team's, or the cluster's own.
    for (const [name, bucketName] of [
      ['thief', 'blue-data'],
      ['greedy', 'models'],
    ] as const) {
      const place: Place = { kind: 'OpenLakeBucket', namespace: red, name };
      await apply(place, { bucketName, policy: { Version: '2012-10-17', Statement: [] }, deletionPolicy: 'Delete' });
      await waitFor(place, 'NameTaken');
    }
    const user: Place = { kind: 'OpenLakeUser', namespace: red, name: 'curious' };
    await apply(user, { buckets: [{ name: 'thief', access: 'ReadOnly' }] });
    await waitFor(user, 'BucketsMissing');
    assert.match((await aws(await keysOf(red, 'curious'), 's3', 'ls', 's3://blue-data/')).text, /AccessDenied/);
    // Policies in free words.
    const everything = { Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }] };
    await apply(user, { policies: [everything] });
    await waitFor(user, 'PolicyRefused');
    assert.match((await aws(await keysOf(red, 'curious'), 's3', 'ls')).text, /AccessDenied/);
    // Their deletion leaves the buckets alone.
    await cluster.plane.kubectlMust('delete', 'openlakebucket', 'thief', 'greedy', '-n', red, '--timeout=60s');
    assert.equal((await aws(await keysOf(blue, 'job'), 's3', 'ls', 's3://blue-data/')).code, 0);
  });

  test('new keys are made on request, and the old ones work until their time is over', async () => {
    const user: Place = { kind: 'OpenLakeUser', namespace: blue, name: 'job' };
    const buckets = [{ name: 'blue-data', access: 'ReadWrite' }];
    const rotate = async (rotation: string, gracePeriodSeconds: number, old: Credentials): Promise<Credentials> => {
      await apply(user, { buckets, keys: { rotation, gracePeriodSeconds } });
      await cluster.waitUntil('new keys', async () => (await keysOf(blue, 'job')).accessKey !== old.accessKey);
      return await keysOf(blue, 'job');
    };
    // A short grace period shows that old keys expire, and one of an hour that they work until then.
    const first = await keysOf(blue, 'job');
    const second = await rotate('2', 2, first);
    await cluster.waitUntil('the end of the old keys', async () => !(await listsBlueData(first)));
    assert.ok(await listsBlueData(second));
    const third = await rotate('3', 3600, second);
    await cluster.waitUntil('the new keys in the status', async () => (await statusOf(user))['accessKeyId'] === third.accessKey);
    assert.deepEqual([await listsBlueData(second), await listsBlueData(third)], [true, true]);
  });

  test('a Secret that was deleted is made again', async () => {
    const lost = await keysOf(blue, 'job');
    await cluster.plane.kubectlMust('delete', 'secret', 'job', '-n', blue);
    await cluster.waitUntil('the Secret', async () => (await keysOf(blue, 'job').catch(() => lost)).accessKey !== lost.accessKey);
    assert.equal((await aws(await keysOf(blue, 'job'), 's3', 'ls', 's3://blue-data/')).code, 0);
  });

  test('with TLS, the Secret of a user contains the CA bundle, as long as there is one', async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'openlake-kube-tenants-'));
    const file = path.join(folder, 'ca.crt');
    const names = cluster.nodes.map(({ address }) => `IP:${address}`).join();
    const credentials = await keysOf(blue, 'job');
    const caOf = async (): Promise<string | undefined> => (await secretOf(blue, 'job'))['ca.crt'];
    try {
      // The second one takes the first one's place.
      for (const name of ['first', 'second']) {
        const ca = new CertificateAuthority(folder, name);
        const { certificate, key } = ca.issue({ names });
        await cluster.plane.apply({
          apiVersion: 'v1',
          kind: 'Secret',
          type: 'kubernetes.io/tls',
          metadata: { name: 'lake-s3', namespace: cluster.namespace },
          stringData: { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ca.pem },
        });
        await cluster.apply({ ...OPEN_SPEC, tls: { ...PLAINTEXT, s3: { mode: 'Accept', secretRef: { name: 'lake-s3' } } } });
        await cluster.waitUntil(`the ${name} CA`, async () => (await caOf()) === ca.pem);
        writeFileSync(file, (await caOf()) ?? '');
        const secured = { endpoint: endpoint().replace('http:', 'https:'), credentials, ca: file };
        await cluster.waitUntil('a request over TLS', async () => (await cluster.aws(secured, 's3', 'ls', 's3://blue-data/')).code === 0);
      }
      await cluster.apply({ ...OPEN_SPEC, tls: { ...PLAINTEXT, s3: { mode: 'Disabled' } } });
      await cluster.waitUntil('the CA to be removed', async () => (await caOf()) === undefined);
      assert.deepEqual(await keysOf(blue, 'job'), credentials);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });

  test('an error in a policy is named in a condition; once it is fixed, the policy is applied', async () => {
    const place: Place = { kind: 'OpenLakeBucket', namespace: red, name: 'red-data' };
    await apply(place, { policy: publicPolicy('s3:GetObjekt'), tags: { team: 'red' } });
    const { conditions } = await waitFor(place, 'SettingRefused');
    assert.match(conditions?.[0]?.message ?? '', /spec\.policy: .*s3:GetObjekt/);
    await apply(place, { policy: publicPolicy('s3:GetObject'), tags: { team: 'red' } });
    await waitFor(place, 'InForce');
    assert.equal((await fetch(`${endpoint()}/red-data/file`)).status, 200);
  });

  test("the administrator's public access block holds against a user to whom the bucket's policy allows everything", async () => {
    const { arn } = await statusOf({ kind: 'OpenLakeUser', namespace: red, name: 'job' });
    const Statement = [{ Effect: 'Allow', Principal: { AWS: arn }, Action: 's3:*', Resource: 'arn:aws:s3:::red-blocked' }];
    const place: Place = { kind: 'OpenLakeBucket', namespace: red, name: 'red-blocked' };
    await apply(place, { policy: { Version: '2012-10-17', Statement }, deletionPolicy: 'Delete' });
    await waitFor(place, 'InForce');
    const [owner, of] = [await ownerKeys(), ['--bucket', 'red-blocked']];
    await aws(owner, 's3api', 'put-public-access-block', ...of, '--public-access-block-configuration', 'BlockPublicPolicy=true');
    assert.match((await aws(await keysOf(red, 'job'), 's3api', 'delete-public-access-block', ...of)).text, /only an administrator/);
    await cluster.plane.kubectlMust('delete', 'openlakebucket', 'red-blocked', '-n', red, '--timeout=60s');
    assert.match((await aws(owner, 's3api', 'get-public-access-block', ...of)).text, /"BlockPublicPolicy": true/);
  });

  test("the cluster's rate limits hold against a team's resources, and end with their entries", async () => {
    const job: Place = { kind: 'OpenLakeUser', namespace: red, name: 'lister' };
    const data: Place = { kind: 'OpenLakeBucket', namespace: red, name: 'red-limited' };
    const says = (place: Place, text: RegExp): Promise<unknown> =>
      cluster.waitUntil(`${place.name} to report ${text}`, async () => text.test(JSON.stringify(await statusOf(place))));
    await apply(job, { rateLimit: { requestsPerSecond: 500, bytesPerSecond: '1Gi' } });
    await apply(data, { rateLimit: { bytesPerSecond: 1_000_000 } });
    await waitFor(data, 'InForce');
    const rateLimits = [
      { kind: 'User', name: `${red}.lister`, requestsPerSecond: 10 },
      { kind: 'Bucket', name: 'red-limited', bytesPerSecond: '64Ki' },
    ];
    const spec = (await cluster.get()).spec;
    await cluster.apply({ ...spec, rateLimits });
    await says(job, /10 requests\/s \(OpenLakeCluster\); 500 requests\/s, 1.0 GiB\/s \(OpenLakeUser\)/);
    await says(data, /an administrator limits this bucket to 64.0 KiB\/s/);
    await apply(job, {});
    await says(job, /applies: 10 requests\/s \(OpenLakeCluster\)"/);
    await cluster.apply(spec);
    await says(job, /has the access key"/);
    await waitFor(data, 'InForce');
  });

  test('a user whose finalizer was removed is locked out when their resource is gone', async () => {
    const user: Place = { kind: 'OpenLakeUser', namespace: red, name: 'left' };
    await apply(user, { buckets: [{ name: 'red-data', access: 'ReadOnly' }] });
    await waitFor(user, 'InForce');
    const keys = await keysOf(red, 'left');
    // While the namespace is closed, the operator does not add the finalizer again.
    await cluster.apply(SPEC);
    await waitFor(user, 'NamespaceNotAllowed');
    await cluster.plane.kubectlMust('patch', 'openlakeuser', 'left', '-n', red, '--type=merge', '-p', '{"metadata":{"finalizers":null}}');
    await cluster.plane.kubectlMust('delete', 'openlakeuser', 'left', '-n', red, '--timeout=60s');
    await cluster.apply(OPEN_SPEC);
    await cluster.waitUntil('the keys to end', async () => /InvalidAccessKeyId/.test((await aws(keys, 's3', 'ls', 's3://red-data/')).text));
    await waitFor({ kind: 'OpenLakeUser', namespace: blue, name: 'job' }, 'InForce');
  });

  test('a deleted user is rejected at once; a bucket is retained, or deleted when empty, as its resource specifies', async () => {
    const keys = await keysOf(blue, 'job');
    await cluster.plane.kubectlMust('delete', 'openlakebucket', 'blue-data', '-n', blue, '--wait=false');
    await waitFor({ kind: 'OpenLakeBucket', namespace: blue, name: 'blue-data' }, 'BucketNotEmpty');
    await cluster.plane.kubectlMust('delete', 'openlakeuser', 'job', '-n', blue, '--timeout=60s');
    assert.match((await aws(keys, 's3', 'ls', 's3://blue-data/')).text, /InvalidAccessKeyId/);
    await cluster.plane.kubectlMust('delete', 'openlakebucket', 'red-data', '-n', red, '--timeout=60s');
    const owner = await ownerKeys();
    assert.equal((await aws(owner, 's3', 'rm', 's3://blue-data/file', '--quiet')).code, 0);
    await cluster.plane.kubectlMust('wait', '--for=delete', 'openlakebucket/blue-data', '-n', blue, '--timeout=60s');
    const { text } = await aws(owner, 's3', 'ls');
    assert.match(text, /red-data/);
    assert.doesNotMatch(text, /blue-data/);
  });
});
