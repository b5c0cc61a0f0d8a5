/** A team's arrival and departure by the commands of docs/operating/resources.md, with the chart's RBAC. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { ListObjectsV2Command, S3Client } from '@aws-sdk/client-s3';
import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import { TENANT_BINDINGS } from '../../operator/api/annotations.ts';
import { decodeData } from '../../operator/kube/secret-data.ts';
import { blocksOf } from '../cluster/users-page.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { helmMust, objectsOf, operatorChart } from './helm.ts';
import { allMembersServe, type KubeCluster } from './kube-cluster.ts';
import { runScript } from './page-commands.ts';

const PAGE = 'docs/operating/resources.md';
const [ENABLE = ''] = blocksOf('Enable a namespace', PAGE);
const [REMOVE = '', SUSPEND = ''] = blocksOf('Remove a team', PAGE);

describe('a team', () => {
  let cluster: KubeCluster;
  let client: S3Client | undefined;

  /** The page's namespace is `openlake`, and its cluster `lake`. */
  const here = (text: string): string =>
    text
      .replaceAll('-n openlake', `-n ${cluster.namespace}`)
      .replaceAll('name: lake, namespace: openlake', `name: minimal, namespace: ${cluster.namespace}`)
      .replaceAll('openlake-openlake-operator', `${cluster.namespace}-lake-openlake-operator`);
  const run = async (script: string): Promise<string> => {
    const { code, stdout, stderr } = await runScript(cluster, here(script), {});
    assert.equal(code, 0, `${script}\n${stdout}\n${stderr}`);
    return stdout;
  };
  const declare = (): Promise<string> => cluster.plane.apply(...objectsOf(here(blocksOf('Give a team a bucket', PAGE, 'yaml')[0] ?? '')));
  const ready = (field: string): Promise<string> =>
    cluster.plane.kubectlMust('-n', 'vision', 'get', 'olu/trainer', '-o', `jsonpath={.status.conditions[?(@.type=="Ready")].${field}}`);
  const mayList = async (): Promise<boolean> => {
    try {
      await (client ?? assert.fail('no keys')).send(new ListObjectsV2Command({ Bucket: 'checkpoints' }));
      return true;
    } catch (error) {
      assert.match((error as Error).name, /AccessDenied|InvalidAccessKeyId/);
      return false;
    }
  };
  const connect = async (): Promise<void> => {
    await cluster.waitUntil('the user to be Ready', async () => (await ready('status')) === 'True');
    const keys = decodeData((await cluster.plane.admin.must<V1Secret>('GET', '/api/v1/namespaces/vision/secrets/trainer')).data);
    const credentials = { accessKeyId: keys['AWS_ACCESS_KEY_ID'] ?? '', secretAccessKey: keys['AWS_SECRET_ACCESS_KEY'] ?? '' };
    client?.destroy();
    client = new S3Client({ endpoint: `http://${cluster.nodes[0]?.address}:9000`, region: 'us-east-1', forcePathStyle: true, credentials });
    assert.ok(await mayList());
  };

  before(async () => {
    cluster = await startFourNodes();
    await cluster.apply({ version: '0.6.0', tls: PLAINTEXT, pools: FOUR_NODE_POOLS, io: { memory: '128Mi', cores: 1 } });
  });
  after(async () => {
    client?.destroy();
    await cluster?.[Symbol.asyncDispose]();
  });

  test('cannot be enabled without the chart, and a dry run changes nothing', async () => {
    const refused = await runScript(cluster, here(ENABLE), {});
    assert.deepEqual([refused.code, /has no ClusterRole for teams/.test(refused.stderr)], [1, true], refused.stderr);
    const release = ['--namespace', cluster.namespace, '--kubeconfig', cluster.plane.adminKubeconfig];
    await helmMust('install', 'lake', operatorChart, ...release, '--set', 'crds.enabled=false,replicas=1');
    const printed = objectsOf(await run(`${ENABLE.trim()} --dry-run`));
    assert.deepEqual(
      printed.map(({ kind }) => kind as string),
      ['Namespace', 'RoleBinding'],
    );
    assert.equal((await cluster.plane.admin.request('GET', '/api/v1/namespaces/vision')).status, 404);
    assert.deepEqual((await cluster.get()).spec.allowedNamespaces, { from: 'Same' });
  });

  test('is enabled together with others, and the operator gets the Secrets of no further namespace', async () => {
    await Promise.all(['red', 'blue', 'red'].map((team) => run(ENABLE.replace('vision', team))));
    const { selector } = (await cluster.get()).spec.allowedNamespaces;
    assert.deepEqual(selector?.matchExpressions?.[0]?.values?.toSorted(), ['blue', 'red']);
    const account = `--as=system:serviceaccount:${cluster.namespace}:lake-openlake-operator`;
    const mayRead = async (name: string): Promise<string> =>
      (await cluster.plane.kubectl('auth', 'can-i', 'get', 'secrets', '-n', name, account)).stdout.trim();
    assert.deepEqual(await Promise.all(['red', 'blue', 'default'].map(mayRead)), ['yes', 'yes', 'no']);
  });

  test('learns what its namespace lacks, and gets keys after one command', async () => {
    await cluster.waitFor('all members to serve', allMembersServe);
    await cluster.plane.kubectlMust('create', 'namespace', 'vision');
    await declare();
    await cluster.waitUntil('the remedy', async () => (await ready('message')).includes('kubectl openlake enable vision'));
    await run(/kubectl openlake enable [^']+/.exec(await ready('message'))?.[0] ?? 'false');
    await connect();
  });

  test("keeps its keys when the operator's ServiceAccount is renamed, until its RoleBinding is edited or deleted", async () => {
    const { plane, namespace } = cluster;
    const rename = async (account: string): Promise<void> => {
      const release = ['--namespace', namespace, '--kubeconfig', plane.adminKubeconfig, '--reuse-values'];
      await helmMust('upgrade', 'lake', operatorChart, ...release, '--set', `serviceAccount.name=${account}`);
    };
    const reach = (reason: string): Promise<void> => cluster.waitUntil(reason, async () => (await ready('reason')) === reason);
    const followRemedy = async (): Promise<void> => {
      await run(/kubectl openlake enable [^']+/.exec(await ready('message'))?.[0] ?? 'false');
      await reach('InForce');
      await cluster.waitUntil('access', mayList);
    };
    const setPolicy = (policy: object): Promise<string> =>
      plane.kubectlMust(
        '-n',
        'vision',
        'patch',
        'openlakebucket',
        'checkpoints',
        '--type=merge',
        '-p',
        JSON.stringify({ spec: { policy } }),
      );
    const name = here('openlake-openlake-operator-tenant');
    const setSubjects = (...subjects: readonly object[]): Promise<string> =>
      plane.kubectlMust('-n', 'vision', 'patch', 'rolebinding', name, '--type=merge', '-p', JSON.stringify({ subjects }));
    const auditors = { kind: 'Group', name: 'auditors' };
    const record = async (): Promise<unknown> => ((await cluster.get()) as KubernetesObject).metadata?.annotations?.[TENANT_BINDINGS];
    const first = await record();
    // From here on, another field manager owns the subjects.
    await setSubjects({ kind: 'ServiceAccount', name: 'lake-openlake-operator', namespace }, auditors);
    await plane.kubectlMust('-n', 'vision', 'annotate', 'olu/trainer', 'check=now');
    await cluster.waitUntil('the record of the binding', async () => (await record()) !== first);

    await rename('second');
    await reach('RoleBindingOutdated');
    assert.match(await ready('message'), /does not name the ServiceAccount second /);
    assert.ok(await mayList());
    const AWS = await plane.kubectlMust('-n', 'vision', 'get', 'olu/trainer', '-o', 'jsonpath={.status.arn}');
    const denial = { Effect: 'Deny', Principal: { AWS }, Action: 's3:ListBucket', Resource: 'arn:aws:s3:::checkpoints' };
    await setPolicy({ Version: '2012-10-17', Statement: [denial] });
    await cluster.waitUntil('the Deny to apply', async () => !(await mayList()));
    await setPolicy({ Version: '2012-10-17', Statement: [{ ...denial, Action: 's3:ListBucketVersions' }] });
    await followRemedy();
    assert.equal(
      await plane.kubectlMust('-n', 'vision', 'get', 'rolebinding', name, '-o', 'jsonpath={.subjects[*].name}'),
      'second auditors',
    );

    await rename('third');
    await reach('RoleBindingOutdated');
    await setSubjects(auditors);
    await reach('NamespaceNotEnabled');
    await run(SUSPEND);
    // The remedy also works if a binding of that name has another role, which cannot be changed.
    await plane.kubectlMust('-n', 'vision', 'create', 'rolebinding', name, '--clusterrole=view', '--group=auditors');
    await cluster.waitUntil('the lockout', async () => !(await mayList()));
    await followRemedy();
  });

  test('loses its keys with its namespace, even if that was disabled first, and finds its bucket when it returns', async () => {
    await run(`${SUSPEND}${REMOVE.trim()} --timeout=5m`);
    assert.equal(await mayList(), false);
    await run(ENABLE);
    await declare();
    await connect();
  });
});
