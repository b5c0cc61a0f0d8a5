/** Every optional field is added and removed again by server-side apply, and the status follows each generation. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isObject } from '../../node/text/json.ts';
import { BucketSpecSchema } from '../../operator/api/bucket.ts';
import { SpecSchema } from '../../operator/api/cluster.ts';
import type { ClusterStatus } from '../../operator/api/status.ts';
import { UserSpecSchema } from '../../operator/api/user.ts';
import type { Json } from './api-client.ts';
import { GPU_AND_RDMA } from './fake-node.ts';
import { FOUR_NODE_POOLS } from './four-nodes.ts';
import { objectsOf } from './helm.ts';
import { allMembersServe, condition, type KubeCluster, startKubeCluster } from './kube-cluster.ts';
import { BUCKET_SAMPLES, CLUSTER_SAMPLES, USER_SAMPLES } from './optional-fields.ts';
import { root, sharedControlPlane } from './shared.ts';

type Schema = { readonly properties?: Readonly<Record<string, Schema>>; readonly items?: Schema };
type Path = readonly string[];

/** The innermost first. Without a value, those of the schema, with `0` for an item. */
function pathsOf({ properties, items }: Schema, value?: unknown): Path[] {
  const inner = value as Json | undefined;
  const keys = Object.keys(inner ?? (items === undefined ? (properties ?? {}) : [0]));
  return keys.flatMap((key) => {
    const schema = items ?? properties?.[key];
    if (schema === undefined) return [];
    const below = pathsOf(schema, inner?.[key]).map((path) => [key, ...path]);
    return items === undefined ? [...below, [key]] : below;
  });
}

function without(value: unknown, [key = '', ...rest]: Path): unknown {
  const copy = structuredClone(value) as Json;
  return rest.length > 0 ? Object.assign(copy, { [key]: without(copy[key], rest) }) : (Reflect.deleteProperty(copy, key), copy);
}

type Subject = { readonly kind: string; readonly name: string; readonly schema: Schema; readonly base: object };

/** Applies the sample, and takes its fields away one by one. Returns the last status. */
async function addAndRemove(cluster: KubeCluster, { kind, name, schema, base }: Subject, sample: object): Promise<ClusterStatus> {
  const apiVersion = `openlake.dev/${kind === 'OpenLakeCluster' ? 'v1alpha1' : 'v1alpha2'}`;
  const url = `/apis/${apiVersion}/namespaces/${cluster.namespace}/${kind.toLowerCase()}s/${name}`;
  let status: ClusterStatus = { observedGeneration: -1 };
  /** Returns the refusal of the API server, if any. */
  const apply = async (fields: unknown, isAwaited = true): Promise<string | undefined> => {
    const body = { apiVersion, kind, metadata: { name }, spec: { ...base, ...(fields as object) } };
    const answer = await cluster.plane.admin.request('PATCH', `${url}?fieldManager=test`, {
      body,
      type: 'apply-patch',
    });
    if (answer.status >= 400) return answer.message;
    if (!isAwaited) return undefined;
    await cluster.waitUntil(`the status of ${JSON.stringify(body)}`, async () => {
      const found = await cluster.plane.admin.must<{ metadata: { generation: number }; status: ClusterStatus }>('GET', url);
      ({ status } = found);
      return status.observedGeneration === found.metadata.generation;
    });
    return undefined;
  };
  assert.equal(await apply({}), undefined);
  assert.equal(await apply(sample), undefined);
  assert.notEqual(condition(status, 'Stalled').reason, 'Invalid', condition(status, 'Stalled').message);
  let fields: unknown = sample;
  // A field that is required, or that another one needs, goes with its parent. The operator catches up after each top-level field.
  for (const path of pathsOf(schema, sample)) {
    if ((await apply(without(fields, path), path.length === 1)) === undefined) fields = without(fields, path);
  }
  assert.equal(await apply({}), undefined);
  return status;
}

/** The objects that decide what pods do, without what the API server adds. */
async function childrenOf({ plane, namespace }: KubeCluster): Promise<unknown> {
  const kinds = 'daemonsets,deployments,poddisruptionbudgets,services,ingresses,serviceaccounts,secrets';
  const { items } = JSON.parse(await plane.kubectlMust('get', kinds, '-n', namespace, '-o', 'json')) as { items: readonly Json[] };
  return items.flatMap(({ kind, metadata, spec, data }) => {
    const { name, labels, ownerReferences, annotations = {} } = metadata as Json;
    const given = Object.keys(annotations as Json).filter((key) => key.startsWith('example.com'));
    const { clusterIP: _address, clusterIPs: _addresses, ...rest } = isObject(spec) ? (spec as Json) : {};
    return ownerReferences === undefined ? [] : [{ kind, name, labels, given, spec: rest, data }];
  });
}

const outcomeOf = (status: ClusterStatus): string =>
  condition(status, condition(status, 'Stalled').status === 'True' ? 'Stalled' : 'Ready').reason;

const names = (paths: readonly Path[]): string[] => paths.map((path) => path.filter((key) => !/^\d+$/.test(key)).join('.'));

test('the samples have every field that can change', () => {
  const unsampled = (schema: Schema, samples: readonly object[], fixed: RegExp): string[] => {
    const sampled = names(samples.flatMap((sample) => pathsOf(schema, sample)));
    return names(pathsOf(schema)).filter((name) => !sampled.includes(name) && !fixed.test(name));
  };
  // These are set at the creation, or have tests of their own in membership/ and begin-and-end.test.ts.
  const ofCluster = /^(version|region|adopt|pools|network\.(host|peerPort)|replacement\.members\.)/;
  assert.deepEqual(unsampled(SpecSchema as Schema, CLUSTER_SAMPLES, ofCluster), []);
  assert.deepEqual(unsampled(BucketSpecSchema as Schema, BUCKET_SAMPLES, /^(clusterRef|bucketName|cache)/), []);
  assert.deepEqual(unsampled(UserSpecSchema as Schema, USER_SAMPLES, /^clusterRef/), []);
});

test('a cluster has its former children after each field has come and gone', async () => {
  // Pod Security keeps pods from starting with these values.
  const nodes = Array.from({ length: 4 }, () => ({ labels: GPU_AND_RDMA }));
  await using cluster = await startKubeCluster(await sharedControlPlane(), { nodes, podSecurity: 'baseline' });
  const [accessKey, secretKey] = ['AKIASAMPLE', 'secret-of-the-sample'];
  const stringData = {
    token: 'a',
    username: 'a',
    password: 'b',
    accessKey,
    secretKey,
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
  };
  await cluster.plane.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'values', namespace: cluster.namespace }, stringData });
  await cluster.startOperator();
  const subject = {
    kind: 'OpenLakeCluster',
    name: 'minimal',
    schema: SpecSchema as Schema,
    base: { version: '0.6.0', pools: FOUR_NODE_POOLS },
  };
  await addAndRemove(cluster, subject, {});
  await cluster.waitFor('the pods to be refused', (status) => condition(status, 'Stalled').reason === 'PodRefused');
  const earlier = await childrenOf(cluster);
  for (const sample of CLUSTER_SAMPLES) {
    await addAndRemove(cluster, subject, sample);
    await cluster.waitFor('the next pass', (status) => condition(status, 'Stalled').reason === 'PodRefused');
    assert.deepEqual(await childrenOf(cluster), earlier, JSON.stringify(sample));
  }
});

test('a bucket and a user are applied after each field has come and gone, or name what has stayed', async () => {
  await using cluster = await startKubeCluster(await sharedControlPlane(), { nodes: [{}] });
  await cluster.startOperator();
  await cluster.apply(objectsOf(readFileSync(join(root, 'helm/examples/one-node.yaml'), 'utf8'))[0]?.['spec'] as object);
  await cluster.waitFor('the cluster to serve', allMembersServe);
  const base = { clusterRef: { name: 'minimal' } };
  const outcomes: string[] = [];
  for (const [index, sample] of BUCKET_SAMPLES.entries()) {
    const subject = { kind: 'OpenLakeBucket', name: `sample-${index}`, schema: BucketSpecSchema as Schema, base };
    outcomes.push(outcomeOf(await addAndRemove(cluster, subject, sample)));
  }
  for (const sample of USER_SAMPLES) {
    const subject = { kind: 'OpenLakeUser', name: 'user', schema: UserSpecSchema as Schema, base };
    outcomes.push(outcomeOf(await addAndRemove(cluster, subject, sample)));
  }
  assert.deepEqual(outcomes, ['InForce', 'InForce', 'SettingRetained', 'SettingRetained', 'InForce']);
});
