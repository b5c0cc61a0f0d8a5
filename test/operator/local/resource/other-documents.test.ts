/** Buckets, users and other documents in the file of a local cluster: each is used, refused, or named as skipped. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readOtherDocuments } from '../../../../operator/local/resource/other-documents.ts';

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
