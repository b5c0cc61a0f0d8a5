/** Every cluster gets a master key automatically, a new one is used when all nodes have it, and none is ever lost or replaced. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashOfLaterKeys, LATER_FILE } from '../../../node/config/later-keys.ts';
import { makeMasterKey, masterKeysOf } from '../../../node/config/master-keys.ts';
import { MASTER_KEY_LABEL } from '../../../operator/api/annotations.ts';
import { readAppliedSecrets } from '../../../operator/observe/applied-config.ts';
import type { Pass } from '../../../operator/plan/actions.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import type { ObservedSecret, Snapshot } from '../../../operator/plan/snapshot.ts';
import { carryOut, freshSnapshot, runningSnapshot } from '../sample-snapshot.ts';
import { condition, kinds, message, withSpec } from './pass-views.ts';

const CLUSTER = 'c'.repeat(32);
const generated = makeMasterKey('generated');

/** What the pass applies to the nodes. */
function filesOf(pass: Pass): Readonly<Record<string, string>> {
  const config = pass.actions.find((action) => action.kind === 'apply' && action.object.metadata?.name === 'sample-config');
  assert.ok(config?.kind === 'apply', 'the pass applies a configuration');
  return (config.object as { stringData?: Record<string, string> }).stringData ?? {};
}

const idsIn = (files: Readonly<Record<string, string>>): string[] =>
  masterKeysOf(readAppliedSecrets(files)?.masterKeys).map(({ id }) => id);

/** What is there after a pass: its Secrets, the nodes' configuration, and answers of nodes that use `ids`. */
function after(snapshot: Snapshot, pass: Pass, ids: readonly (readonly string[] | undefined)[]): Snapshot {
  const files = filesOf(pass);
  const answers = [...snapshot.answers].map(([id, answer], index) => {
    const { masterKeys: _keys, later: _later, ...config } = answer.config ?? { hash: '', epoch: 1, restartKeys: [], refusal: '' };
    const known = ids[index];
    const read = known === undefined ? {} : { masterKeys: [...known], later: { hash: hashOfLaterKeys(files[LATER_FILE]), ignored: [] } };
    return [id, { ...answer, config: { ...config, ...read } }] as const;
  });
  return { ...carryOut(snapshot, pass), applied: readAppliedSecrets(files), answers: new Map(answers) };
}

const same = (ids: readonly string[] | undefined): (readonly string[] | undefined)[] => [ids, ids, ids, ids];

function withKeys(snapshot: Snapshot): Snapshot {
  return { ...snapshot, generated: { ...snapshot.generated, masterKey: generated } };
}

/** A cluster in service, made by an operator that knew nothing of master keys. */
function runningWithout(): Snapshot {
  const { secrets, cluster, ...rest } = runningSnapshot();
  const { masterKeys: _none, ...status } = cluster.status;
  return withKeys({
    ...rest,
    secrets: secrets.filter(({ labels }) => labels[MASTER_KEY_LABEL] === undefined),
    cluster: { ...cluster, status },
  });
}

/** A cluster in service whose nodes use its first key. */
function runningWithKey(): Snapshot {
  let snapshot = runningWithout();
  snapshot = after(snapshot, planPass(snapshot), same([]));
  snapshot = after(snapshot, planPass(snapshot), same(['generated']));
  return after(snapshot, planPass(snapshot), same(['generated']));
}

const masterSecrets = ({ secrets }: Snapshot): readonly ObservedSecret[] =>
  secrets.filter(({ labels }) => labels[MASTER_KEY_LABEL] === CLUSTER);

test('a new cluster starts with a master key', () => {
  let snapshot = withKeys(freshSnapshot());
  snapshot = carryOut(snapshot, planPass(snapshot));
  const second = planPass(snapshot);
  assert.deepEqual(kinds(second), ['create Secret sample-master-key-cccccccc']);
  snapshot = carryOut(snapshot, second);
  const third = planPass(snapshot);
  assert.deepEqual(idsIn(filesOf(third)), ['generated']);
  assert.deepEqual(third.status.masterKeys, ['generated']);
});

test('a cluster that exists gets one, and no pod restarts', () => {
  const old = runningWithout();
  const first = planPass(old);
  assert.ok(kinds(first).includes('create Secret sample-master-key-cccccccc'));
  const told = planPass(after(old, first, same([])));
  assert.deepEqual(idsIn(filesOf(told)), ['generated']);
  assert.deepEqual(
    kinds(told).filter((kind) => kind === 'delete-pod'),
    [],
  );
});

test('a new key is made by its name, and is for new objects when all nodes have it', () => {
  let snapshot = withSpec(runningWithKey(), (spec) => Object.assign(spec, { encryption: { masterKey: '2027' } }));
  const made = planPass(snapshot);
  assert.ok(kinds(made).includes('create Secret sample-master-key-cccccccc-2027'));
  assert.deepEqual(idsIn(filesOf(made)), ['generated']);
  snapshot = after(snapshot, made, same(['generated']));

  const told = planPass(snapshot);
  assert.deepEqual(idsIn(filesOf(told)), ['generated', '2027']);
  assert.equal(condition(told.status, 'Reconciling'), 'True ChangingMasterKey');
  const both = ['generated', '2027'];
  snapshot = after(snapshot, told, [both, both, ['generated'], both]);
  assert.match(message(planPass(snapshot).status, 'Reconciling'), /not confirmed on member 2 \(node-2\)$/);
  assert.deepEqual(idsIn(filesOf(planPass(snapshot))), both);

  snapshot = after(snapshot, planPass(snapshot), same(both));
  const used = planPass(snapshot);
  assert.deepEqual(idsIn(filesOf(used)), ['2027', 'generated']);
  assert.equal(message(used.status, 'ConfigApplied').startsWith('members that have not applied the latest'), true);
  snapshot = after(snapshot, used, same(['2027', 'generated']));
  assert.equal(condition(planPass(snapshot).status, 'Reconciling'), 'False UpToDate');
  // Without the field, the key in use stays.
  const unset = withSpec(snapshot, (spec) => delete spec['encryption']);
  assert.deepEqual(idsIn(filesOf(planPass(unset))), ['2027', 'generated']);
});

test('a Secret that was removed comes back with its key', () => {
  const snapshot = runningWithKey();
  const [secret] = masterSecrets(snapshot);
  const without = { ...snapshot, secrets: snapshot.secrets.filter((other) => other !== secret) };
  const pass = planPass(without);
  assert.ok(kinds(pass).includes('create Secret sample-master-key-cccccccc-generated'));
  assert.deepEqual(idsIn(filesOf(pass)), ['generated']);
  assert.equal(masterSecrets(carryOut(without, pass))[0]?.data['masterKey'], secret?.data['masterKey']);
});

test('nothing is written while a key is lost, or another one has its id', () => {
  const snapshot = runningWithKey();
  const [secret] = masterSecrets(snapshot);
  assert.ok(secret !== undefined && snapshot.applied !== undefined);
  const others = snapshot.secrets.filter((other) => other !== secret);
  const { masterKeys: _lost, ...applied } = snapshot.applied;
  const gone = planPass({ ...snapshot, secrets: others, applied });
  assert.deepEqual(kinds(gone), []);
  assert.equal(condition(gone.status, 'CredentialsValid'), 'False MasterKeyLost');
  assert.match(
    message(gone.status, 'CredentialsValid'),
    /^master key generated is in no Secret with the label openlake.dev\/master-key-of=c{32}/,
  );

  const replaced = { ...secret, data: { masterKey: makeMasterKey('generated') } };
  const other = planPass({ ...snapshot, secrets: [...others, replaced] });
  assert.deepEqual(kinds(other), []);
  assert.match(
    message(other.status, 'CredentialsValid'),
    /^Secret ns\/sample-master-key-cccccccc: key masterKey differs from the key generated/,
  );

  const cut = { ...secret, data: { masterKey: 'generated:c2hvcnQ=' } };
  assert.equal(condition(planPass({ ...snapshot, secrets: [...others, cut] }).status, 'CredentialsValid'), 'False SecretInvalid');
});

test('a user-provided key is used by its name', () => {
  const snapshot = runningWithKey();
  const own: ObservedSecret = { name: 'ours', labels: { [MASTER_KEY_LABEL]: CLUSTER }, data: { masterKey: makeMasterKey('ours') } };
  const named = withSpec({ ...snapshot, secrets: [...snapshot.secrets, own] }, (spec) =>
    Object.assign(spec, { encryption: { masterKey: 'ours' } }),
  );
  const pass = planPass(named);
  assert.ok(!kinds(pass).some((kind) => kind.startsWith('create')));
  assert.deepEqual(idsIn(filesOf(pass)), ['generated', 'ours']);
});

test('nodes get the address and token of a Vault, or the status reports what its Secret lacks', () => {
  const named = withSpec(runningWithKey(), (spec) => {
    const kms = { address: 'https://vault.example', key: 'models', tokenSecretRef: { name: 'vault' } };
    Object.assign(spec, { encryption: { kms } });
  });
  assert.equal(message(planPass(named).status, 'CredentialsValid'), 'Secret ns/vault does not exist');
  const given = (data: Record<string, string>): Pass =>
    planPass({ ...named, secrets: [...named.secrets, { name: 'vault', labels: {}, data }] });
  assert.equal(message(given({}).status, 'CredentialsValid'), 'Secret ns/vault: key token is not a Vault token');
  const later = filesOf(given({ token: 'hvs.secret\n' }))[LATER_FILE] ?? '';
  assert.match(later, /\[encryption\.kms\]\naddress = "https:\/\/vault\.example"\nkey = "models"\ntoken = "hvs\.secret"/);
});

const withKms = (kms: object): Pass =>
  planPass(
    withSpec(runningWithKey(), (spec) => Object.assign(spec, { encryption: { kms: { address: 'https://vault.example', ...kms } } })),
  );

test("nodes log in to Vault with the role that the resource names, and their pods restart for a token with Vault's audience", () => {
  const pass = withKms({ kubernetesAuth: { role: 'storage', mount: 'k8s' } });
  assert.match(filesOf(pass)[LATER_FILE] ?? '', /kubernetes_mount = "k8s"\nkubernetes_role = "storage"/);
  assert.match(JSON.stringify(pass.actions), /"serviceAccountToken":\{"path":"vault-token","audience":"vault"/);
  assert.match(JSON.stringify(pass.actions), /encryption\.kms\.kubernetesAuth=/);
  assert.match(JSON.stringify(withKms({}).status.conditions), /expected kms with tokenSecretRef or kubernetesAuth/);
});
