/** A new cluster requires TLS and an earlier one keeps what it has, whatever is lost or restored. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'smol-toml';
import { LATER_FILE } from '../../../../node/config/later-keys.ts';
import { TLS_DEFAULT_LABEL } from '../../../../operator/api/annotations.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../../operator/plan/snapshot.ts';
import { PLAINTEXT } from '../../sample-cluster.ts';
import { conditionText, filesOf, kinds, withFields, withSpec } from '../pass-views.ts';
import { modesOf, newCluster, secretOf, settle, without } from './passes.ts';

const fresh = await settle(newCluster());
const plain = await settle(newCluster({ tls: PLAINTEXT }));

/** As an operator without the default left it, after its resource was replaced by the manifest. */
function asEarlier({ cluster, secrets, ...rest }: Snapshot): Snapshot {
  const { tlsDefault: _, ...status } = cluster.status;
  const unlabeled = secrets.map(({ labels: { [TLS_DEFAULT_LABEL]: _label, ...labels }, ...secret }) => ({ ...secret, labels }));
  return withFields({ ...rest, secrets: unlabeled, cluster: { ...cluster, status } }, { tls: {} });
}

const withoutStatus = (snapshot: Snapshot): Snapshot => ({
  ...snapshot,
  cluster: { ...snapshot.cluster, status: { observedGeneration: -1 } },
});

/** A new resource, which finds only the Secrets. */
function restored(snapshot: Snapshot): Snapshot {
  const next = newCluster({ adopt: snapshot.cluster.status.clusterId });
  const { secrets } = without(snapshot, /-config$/);
  return { ...next, secrets, nowMs: snapshot.nowMs, cluster: { ...next.cluster, uid: 'uid-2' } };
}

/** Undefined: any address. */
function rdmaNetworksOf(snapshot: Snapshot): unknown {
  const { network = {} } = parse(filesOf(planPass({ ...snapshot, children: [] }))[LATER_FILE] ?? '');
  return (network as Readonly<Record<string, unknown>>)['rdma_client_networks'];
}

const losses: Readonly<Record<string, (snapshot: Snapshot) => Snapshot>> = {
  'another pass': (snapshot) => snapshot,
  'the loss of the status': withoutStatus,
  'the loss of the identity and the master key': (snapshot) => without(snapshot, /identity|master-key/),
  'the loss of the configuration': (snapshot) => ({ ...snapshot, applied: undefined, appliedClusterId: undefined }),
  'a restore': restored,
  'a restore of only the identity': (snapshot) => restored(without(snapshot, /master-key|-ca$|-tls$/)),
  'a restore of only the master key': (snapshot) => restored(without(snapshot, /identity|-ca$|-tls$/)),
};

for (const [name, lose] of Object.entries(losses)) {
  test(`both kinds of cluster keep their default after ${name}`, async () => {
    const secured = await settle(lose(fresh), ({ applied }) => assert.equal(applied?.s3Tls?.mode, applied && 'require'));
    assert.equal(modesOf(secured), 'require require');
    const earlier = await settle(lose(asEarlier(plain)), (next) => assert.equal(modesOf(next), 'off off'));
    assert.deepEqual([earlier.applied !== undefined, secretOf(earlier, 's3-ca')], [true, undefined]);
    assert.deepEqual([rdmaNetworksOf(secured), rdmaNetworksOf(earlier)], [['127.0.0.0/8', '::1/128'], undefined]);
  });
}

test('the first configuration of a new cluster requires TLS, with a certificate for its nodes, whether or not cert-manager is installed', async () => {
  for (const hasCertManager of [false, true]) {
    const configurations = new Set<string>();
    const platform = { prefersSameNode: true, priorityClass: undefined, hasCertManager };
    const last = await settle({ ...newCluster(), platform }, (next) => {
      if (next.applied !== undefined) configurations.add(`${modesOf(next)} ${next.appliedLaterHash}`);
      assert.doesNotMatch(next.cluster.status.endpoints?.s3 ?? '', /^http:/);
      assert.doesNotMatch(conditionText(next.cluster.status, 'Stalled'), /^True/);
    });
    assert.deepEqual([...configurations], [`require require ${last.appliedLaterHash}`]);
    assert.match(conditionText(last.cluster.status, 'Reconciling'), /^False UpToDate/);
    assert.ok(!kinds(planPass(last)).includes('store-certificate'));
  }
});

test('Disabled is honored, and removing it from a new cluster requires TLS', async () => {
  assert.deepEqual([modesOf(plain), secretOf(plain, 's3-ca'), secretOf(plain, 'nodes-ca')], ['off off', undefined, undefined]);
  assert.equal(modesOf(await settle(withFields(plain, { tls: {} }))), 'require require');
});

test('an earlier cluster gets TLS by its modes alone, in steps', async () => {
  const seen = new Set<string>();
  const tls = { peer: { mode: 'Require' }, s3: { mode: 'Require' } };
  const last = await settle(withFields(asEarlier(plain), { tls }), (next) => seen.add(modesOf(next)));
  assert.deepEqual([seen.has('accept accept'), modesOf(last)], [true, 'require require']);
});

test('a Require that was never in effect for lack of cert-manager waits for a change of the spec', async () => {
  const asked = withFields(asEarlier(plain), { tls: { s3: { mode: 'Require' } } });
  const message = 'spec.tls.s3.secretRef is not set, and cert-manager, which could issue a certificate, is not installed';
  const conditions = (asked.cluster.status.conditions ?? []).map((found) =>
    found.type === 'CertificatesValid' ? { ...found, status: 'False' as const, reason: 'CertificateMissing', message } : found,
  );
  const upgraded = await settle({ ...asked, cluster: { ...asked.cluster, status: { ...asked.cluster.status, conditions } } });
  assert.equal(modesOf(upgraded), 'off off');
  assert.match(conditionText(upgraded.cluster.status, 'Stalled'), /^True CertificateMissing: .* set Accept/);
  assert.equal(modesOf(await settle(withSpec(upgraded, (spec) => (spec['tls'] = { s3: { mode: 'Accept' } })))), 'off accept');
});

const rdmaClients = (snapshot: Snapshot, network: object): string =>
  planPass(withFields(snapshot, { transport: { rdma: { resources: ['rdma/a'] } }, network })).status.rdmaClients ?? '';

test('the status says when TLS keeps jobs off RDMA, and which field allows it', () => {
  assert.match(rdmaClients(fresh, {}), /TLS.* spec\.network\.rdmaClientNetworks, and spec\.network\.rdmaClientNetworksTrusted to true$/);
  assert.equal(rdmaClients(fresh, { rdmaClientNetworks: ['10.3.0.0/16'], rdmaClientNetworksTrusted: true }), '');
  assert.equal(rdmaClients(asEarlier(plain), {}), '');
  assert.equal(fresh.cluster.status.rdmaClients, undefined, 'without RDMA devices');
});

test('a new cluster serves RDMA clients only in declared networks even without TLS, and its status says so', () => {
  assert.match(rdmaClients(plain, {}), /declared networks; set spec\.network\.rdmaClientNetworks /);
  const network = { rdmaClientNetworks: ['10.3.0.0/16'] };
  assert.deepEqual([rdmaClients(plain, network), rdmaNetworksOf(withFields(plain, { network }))], ['', network.rdmaClientNetworks]);
});

test('a cluster that requires TLS gets no plaintext Ingress, unless it is older than that default', () => {
  const ingress = { host: 'console.example.com', s3Host: 's3.example.com' };
  const urls = { url: 'https://console.example.com', s3Url: 'https://s3.example.com' };
  const earlier = withFields(asEarlier(fresh), { tls: { s3: { mode: 'Require' } } });
  const cases = [
    [fresh, { ingress }, false, ['ConsoleNotExposed']],
    [fresh, { ingress, url: urls.url }, false, ['ConsoleNotExposed']],
    [fresh, { ingress, ...urls }, true, []],
    [fresh, { ingress: { ...ingress, tlsSecretName: 'lake' } }, true, []],
    [plain, { ingress }, true, []],
    [earlier, { ingress }, true, ['ConsoleNotEncrypted']],
  ] as const;
  for (const [snapshot, console, isServed, warnings] of cases) {
    const pass = planPass(withFields(snapshot, { console }));
    const objects = pass.actions.flatMap((action) => (action.kind === 'try-apply' ? action.objects : []));
    const reasons = pass.events.map(({ reason }) => reason).filter((reason) => reason.startsWith('Console'));
    assert.deepEqual(
      [objects.some(({ kind }) => kind === 'Ingress'), [...new Set(reasons)]],
      [isServed, warnings],
      JSON.stringify(console),
    );
    if (!isServed) assert.match(pass.events.map(({ message }) => message).join(), /spec\.console\.ingress\.tlsSecretName is unset/);
  }
});
