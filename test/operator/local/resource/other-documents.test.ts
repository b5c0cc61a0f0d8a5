/** Buckets, users and other documents in the file of a local cluster: each is used, refused, or named as skipped. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseResource } from '../../../../operator/local/resource/choose-resource.ts';
import { readOtherDocuments } from '../../../../operator/local/resource/other-documents.ts';
import type { ResourceSource } from '../../../../operator/local/resource/read-resource.ts';
import { sampleDocument } from '../../sample-cluster.ts';

const resource = (kind: string, spec: object, name = 'data'): object => ({
  apiVersion: 'openlake.dev/v1alpha2',
  kind,
  metadata: { name },
  spec: { clusterRef: { name: 'lake' }, ...spec },
});
const bucket = (spec: object, name?: string): object => resource('OpenLakeBucket', spec, name);

const read = (...values: readonly object[]) =>
  readOtherDocuments({
    name: 'lake.yaml',
    document: { metadata: { name: 'lake', namespace: 'storage' } },
    others: values.map((value, index) => ({ line: index + 1, value })),
  });

test('each document that is not a bucket of this cluster is named', () => {
  const { buckets, users, notes } = read(
    bucket({ quota: { maxBytes: '500gb' }, lifecycle: [{ expiration: { date: '2030-01-01' } }] }),
    resource('OpenlakeBucket', {}),
    bucket({ clusterRef: { name: 'other' } }),
    bucket({ clusterRef: { name: 'lake', namespace: 'test' } }),
    resource('OpenLakeUser', {}, 'trainer'),
  );
  assert.deepEqual([buckets.length, users.length], [1, 1]);
  assert.deepEqual(notes, [
    'OpenlakeBucket data (line 2) is skipped: its kind is none of OpenLakeCluster, OpenLakeBucket, OpenLakeUser and Secret',
    'OpenLakeBucket data (line 3) is skipped: its clusterRef names other, which is not the cluster of this file',
    'OpenLakeBucket data (line 4) is skipped: its clusterRef names test/lake, which is not the cluster of this file',
    "OpenLakeUser trainer (line 5) is skipped: on a local cluster, 'openlake user' creates users",
  ]);
});

test('a bucket or user that is not valid is refused by its field', () => {
  for (const [documents, message] of [
    [[bucket({ versioning: true })], /spec.versioning = true/],
    [[bucket({}, 'Check_Points')], /metadata.name = "Check_Points"/],
    [[bucket({ lifecycle: [{ expiration: { date: '2027-02-30T00:00:00Z' } }] })], /expiration.date = "2027-02-30/],
    [[bucket({ lifecycle: [{ expiration: { days: 1, date: '2030-01-01' } }] })], /expected one of days, date/],
    [[bucket({ lifecycle: [{ filter: { prefix: 'a' } }] })], /spec.lifecycle\[0\] = /],
    [[bucket({ objectLock: { days: 30 } })], /expected mode with either days or years/],
    [[bucket({ cors: [{ allowedOrigins: ['*'], allowedMethods: ['get'] }] })], /allowedMethods/],
    [[bucket({ policy: '{"Statement": ' })], /spec.policy/],
    [[bucket({}), bucket({ bucketName: 'data' }, 'second')], /second \(line 2\).*\n.*no earlier document/],
    [[resource('OpenLakeUser', { buckets: [{ name: 'data', access: 'readwrite' }] })], /access = "readwrite"/],
  ] as const) {
    assert.throws(() => read(...documents), message);
  }
});

const remotes = [{ name: 'origin', provider: 'AWS', credentials: { secretRef: { name: 'keys' } } }];
const secret = (fields: object, name = 'keys'): object => ({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, ...fields });
const linked = (remote: object, spec: object = {}): object =>
  bucket({ remote: { name: 'origin', bucket: 'corp', mode: 'ReadOnly', ...remote }, ...spec });

const withRemotes = (...values: readonly object[]): ResourceSource => ({
  name: 'lake.yaml',
  document: sampleDocument(({ spec, metadata }) => [Object.assign(spec, { remotes }), Object.assign(metadata, { name: 'lake' })]),
  others: values.map((value, index) => ({ line: index + 1, value })),
});

test('the Secrets of remotes are read as by the API server, and the links of the file are allowed', () => {
  const keys = secret({ data: { a: btoa('one'), b: btoa('two') }, stringData: { b: 'three' } });
  const source = withRemotes(keys, secret({}, 'other'), linked({ prefix: 'sets' }));
  assert.deepEqual(readOtherDocuments(source).notes, ['Secret other (line 2) is skipped: no entry of spec.remotes refers to it']);
  const { cluster, secrets } = chooseResource(undefined, source);
  assert.deepEqual(secrets, [{ name: 'keys', labels: {}, data: { a: 'one', b: 'three' } }]);
  assert.deepEqual(cluster.spec.remotes?.[0]?.allow, [{ namespace: 'default', bucket: 'corp', prefix: 'sets/' }]);
});

test('a Secret or a link that is not valid is refused by its field, without the value of a key', () => {
  for (const [documents, message] of [
    [[secret({ data: { KEY: 'plain-text' } })], /Secret keys \(line 1\).*\n {2}data.KEY = \(hidden\): expected base64/],
    [[secret({ stringData: { KEY: 12_345 } })], /stringData.KEY = \(hidden\): expected a string/],
    [[secret({ stringData: { '../env': 'x' } })], /expected a key of letters/],
    [[secret({}), secret({})], /no earlier document/],
    [[linked({ name: 'orign' })], /spec.remote.name = "orign".*\(origin\)/],
    [[linked({ syncInterval: 'hourly' })], /spec.remote.syncInterval = "hourly"/],
    [[linked({ deletes: 'Mirror' })], /spec.remote.deletes.*does not apply to the mode ReadOnly/],
    [[linked({}, { versioning: 'Enabled' })], /spec.versioning.*mode Backup/],
    [[linked({}, { cache: { maxBytes: '1Gi' } })], /spec.remote = .*cache bucket/],
  ] as const) {
    assert.throws(() => readOtherDocuments(withRemotes(...documents)), message);
  }
});
