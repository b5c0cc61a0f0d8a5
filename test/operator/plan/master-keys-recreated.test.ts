/** Master keys of a recreated resource: with the drives of an earlier one, or with the Secrets that it left. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { MASTER_KEY_LABEL } from '../../../operator/api/annotations.ts';
import { readAppliedClusterId, readAppliedSecrets } from '../../../operator/observe/applied-config.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import type { ObservedSecret, Snapshot } from '../../../operator/plan/snapshot.ts';
import { carryOut, freshSnapshot } from '../sample-snapshot.ts';
import { condition, kinds, message, withSpec } from './pass-views.ts';

const OLD = 'a'.repeat(32);
const NAMED = { encryption: { masterKey: '2027-01' } };

/** Runs passes until the nodes have their configuration. Like the API server, it refuses to create what is there. */
function settle(start: Snapshot): Snapshot {
  let snapshot = start;
  for (let turn = 0; turn < 6; turn += 1) {
    const pass = planPass(snapshot);
    for (const { name } of snapshot.secrets) assert.ok(!kinds(pass).includes(`create Secret ${name}`), `Secret ${name} exists already`);
    snapshot = carryOut(snapshot, pass);
    const files = snapshot.secrets.find(({ name }) => name === 'sample-config')?.data;
    if (files !== undefined) snapshot = { ...snapshot, applied: readAppliedSecrets(files), appliedClusterId: readAppliedClusterId(files) };
  }
  return snapshot;
}

/** A new resource, which draws this id for a cluster, and a key of its own. */
function resource(from: { readonly id: string; readonly spec?: object; readonly secrets?: readonly ObservedSecret[] }): Snapshot {
  const fresh = freshSnapshot(({ spec }) => Object.assign(spec, from.spec));
  const generated = { ...fresh.generated, clusterId: from.id, masterKey: makeMasterKey(from.id.slice(0, 4)) };
  return { ...fresh, generated, secrets: from.secrets ?? [], cluster: { ...fresh.cluster, uid: `${from.id.slice(0, 8)}-uid` } };
}

const keySecrets = ({ secrets }: Snapshot): readonly ObservedSecret[] => secrets.filter(({ labels }) => MASTER_KEY_LABEL in labels);
const keysIn = (secrets: readonly ObservedSecret[]): readonly (string | undefined)[] => secrets.map(({ data }) => data['masterKey']);
const backupOf = (spec: object): readonly ObservedSecret[] => keySecrets(settle(resource({ id: OLD, spec })));

function restore(snapshot: Snapshot, backup: readonly ObservedSecret[]): Snapshot {
  for (const { name } of backup) assert.ok(!snapshot.secrets.some((other) => other.name === name), `Secret ${name} is immutable`);
  return { ...snapshot, secrets: [...snapshot.secrets, ...backup] };
}

test('a resource that adopts drives waits for the key that it names, and makes no other of that id', () => {
  const backup = backupOf(NAMED);
  const waiting = settle(resource({ id: 'b'.repeat(32), spec: { ...NAMED, adopt: OLD } }));
  assert.deepEqual(keySecrets(waiting), []);
  assert.equal(waiting.applied, undefined);
  assert.equal(condition(waiting.cluster.status, 'CredentialsValid'), 'False MasterKeyLost');
  assert.match(message(waiting.cluster.status, 'CredentialsValid'), /^spec.encryption.masterKey = "2027-01": .*=a{32}.*from a backup/);
  assert.deepEqual(settle(restore(waiting, backup)).applied?.masterKeys, keysIn(backup));
});

test('a backup from before that key is not enough', () => {
  const backup = backupOf({});
  const waiting = settle(resource({ id: 'b'.repeat(32), spec: { ...NAMED, adopt: OLD }, secrets: backup }));
  assert.deepEqual(keySecrets(waiting), backup);
  assert.equal(condition(waiting.cluster.status, 'CredentialsValid'), 'False MasterKeyLost');
});

test('a resource that is set to adopt after its start does not keep the key of its first, empty cluster', () => {
  const backup = backupOf(NAMED);
  const first = settle(resource({ id: 'b'.repeat(32), spec: NAMED }));
  const waiting = settle(withSpec(first, (spec) => Object.assign(spec, { adopt: OLD })));
  assert.deepEqual(keySecrets(waiting), keySecrets(first));
  assert.equal(condition(waiting.cluster.status, 'CredentialsValid'), 'False MasterKeyLost');
  const restored = settle(restore(waiting, backup));
  assert.equal(condition(restored.cluster.status, 'CredentialsValid'), 'True CredentialsFound');
  assert.deepEqual(restored.applied?.masterKeys, keysIn(backup));
});

test('drives that are adopted without a named key get a new one, and the backup can still be restored', () => {
  const backup = backupOf({});
  const adopted = settle(resource({ id: 'b'.repeat(32), spec: { adopt: OLD } }));
  assert.deepEqual(settle(restore(adopted, backup)).applied?.masterKeys, keysIn([...keySecrets(adopted), ...backup]));
});

test('once it serves them, a resource that adopted drives changes its key like any other', () => {
  const adopted = settle(resource({ id: 'b'.repeat(32), spec: { adopt: OLD } }));
  const changed = settle(withSpec(adopted, (spec) => Object.assign(spec, NAMED)));
  assert.deepEqual(changed.cluster.status.masterKeys, ['2027-01', 'bbbb']);
});

test('a recreated cluster gets its own key with the same name, and the earlier key is retained', () => {
  const left = backupOf(NAMED);
  const recreated = settle(resource({ id: 'b'.repeat(32), spec: NAMED, secrets: left }));
  assert.deepEqual(
    keySecrets(recreated).map(({ name }) => name),
    ['sample-master-key-aaaaaaaa-2027-01', 'sample-master-key-bbbbbbbb-2027-01'],
  );
  assert.deepEqual(recreated.applied?.masterKeys, keysIn(keySecrets(recreated).slice(1)));
});

test("a Secret without the cluster's id in its name serves as well", () => {
  const secrets = backupOf(NAMED).map((secret) => ({ ...secret, name: 'sample-master-key-2027-01' }));
  const adopted = settle(resource({ id: 'b'.repeat(32), spec: { ...NAMED, adopt: OLD }, secrets }));
  assert.deepEqual(keySecrets(adopted), secrets);
  assert.deepEqual(adopted.applied?.masterKeys, keysIn(secrets));
});

test('a key gets its Secret also if its id is no name in Kubernetes', () => {
  const [secret] = backupOf({ encryption: { masterKey: 'a..b' } });
  assert.equal(secret?.name, 'sample-master-key-aaaaaaaa-612e2e62');
  assert.match(secret?.data['masterKey'] ?? '', /^a\.\.b:/);
});
