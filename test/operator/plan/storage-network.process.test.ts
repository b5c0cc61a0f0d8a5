/** `spec.network.storageNetworks`: the members' status, the certificate, and the endpoints of the Service. No pod restarts for it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1EndpointSlice, V1Service } from '@kubernetes/client-node';
import type { InfoView } from '../../../node/admin/schemas.ts';
import type { Pass } from '../../../operator/plan/actions.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../operator/plan/snapshot.ts';
import { CertificateAuthority } from '../../certificates.ts';
import { scratchFolder } from '../../node/scratch-folder.ts';
import { PLAINTEXT, sampleSecrets } from '../sample-cluster.ts';
import { carryOut, configHashes, revisionsOf, runningSnapshot } from '../sample-snapshot.ts';
import { filesOf, withFields } from './pass-views.ts';

const running = runningSnapshot();
const network = { storageNetworks: ['10.2.0.0/16'] };
const named: Snapshot = { ...withFields(running, { network }), applied: sampleSecrets };
const onStorage = (id: number): InfoView['network'] => ({ storageAddress: `10.2.0.${id + 1}` });

function reporting(snapshot: Snapshot, view: (id: number) => InfoView['network']): Snapshot {
  const answers = [...snapshot.answers].map(
    ([id, answer]) => [id, { ...answer, info: answer.info && { ...answer.info, network: view(id) ?? {} } }] as const,
  );
  return { ...snapshot, answers: new Map(answers) };
}

const tried = (pass: Pass, kind: string): unknown =>
  pass.actions.flatMap((action) => (action.kind === 'try-apply' ? action.objects : [])).findLast((object) => object.kind === kind);
const endpoints = (snapshot: Snapshot): unknown =>
  (tried(planPass(snapshot), 'EndpointSlice') as V1EndpointSlice | undefined)?.endpoints?.flatMap(({ addresses }) => addresses);

test('naming it changes the configuration of the nodes, and no template', () => {
  assert.match(filesOf(planPass(named))['_cluster.later.toml'] ?? '', /storage_networks = \[ ?"10.2.0.0\/16" ?\]/);
  assert.deepEqual(revisionsOf(planPass(named)), revisionsOf(planPass(running)));
});

test('a member keeps its address while its node starts, and loses it if the ready node has none', () => {
  const reported = reporting(named, onStorage);
  const without = reporting(carryOut(reported, planPass(reported)), () => ({}));
  const answers = [...without.answers].map(
    ([id, answer]) => [id, { ...answer, info: answer.info && { ...answer.info, ready: id !== 0 } }] as const,
  );
  const [starting, ready] = planPass({ ...without, answers: new Map(answers) }).status.members ?? [];
  assert.deepEqual([starting?.storageAddress, ready?.storageAddress], ['10.2.0.1', undefined]);
});

test('the Service has the storage addresses of the ready members, or their own while none has one', () => {
  assert.deepEqual(endpoints(named), ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4']);
  const problem = { reason: 'StorageAddressMissing', cause: 'no interface', remedy: 'bring it up' };
  const reported = reporting(named, (id) => (id === 1 ? { problem } : onStorage(id)));
  const { status } = planPass(reported);
  assert.deepEqual(
    [status.phase, status.members?.[1]?.reason, status.members?.[1]?.message],
    ['Ready', problem.reason, 'no interface: bring it up'],
  );
  const silent = { ...carryOut(reported, planPass(reported)), answers: new Map() };
  assert.deepEqual(endpoints(silent), ['10.2.0.1', '10.2.0.3', '10.2.0.4']);
  const pods = silent.pods.map((pod, id) => ({ ...pod, ready: id !== 0, deletedAtMs: id === 2 ? silent.nowMs : undefined }));
  assert.deepEqual(endpoints({ ...silent, pods }), ['10.2.0.4']);
});

function clusterIP(snapshot: Snapshot): unknown {
  const { actions, ...pass } = planPass(snapshot);
  const own = actions.filter((action) => action.kind === 'try-apply' && action.reason === 'StorageNetworkNotExposed');
  return (tried({ ...pass, actions: own }, 'Service') as V1Service).spec?.clusterIP;
}

test('the Service is headless in an IP family that the Nodes lack, whether or not their pods are ready', () => {
  const overIPv6 = withFields(named, { network: { storageNetworks: ['fd00::/64'] } });
  assert.deepEqual([named, { ...named, pods: [] }, overIPv6].map(clusterIP), [undefined, undefined, 'None']);
  assert.deepEqual(endpoints(reporting(overIPv6, (id) => (id === 0 ? { storageAddress: 'fd00::1' } : {}))), ['fd00::1']);
});

test('its objects stay while it is named, and are deleted afterwards', () => {
  const children = ['Service', 'EndpointSlice'].map((kind) => ({ kind, name: 'sample-storage', uid: kind }));
  const deleted = (snapshot: Snapshot): unknown =>
    planPass({ ...snapshot, children }).actions.flatMap((action) => (action.kind === 'delete-child' ? [action.uid] : []));
  assert.deepEqual([deleted(named), deleted(running)], [[], ['EndpointSlice', 'Service']]);
});

test('the certificate gets the name and the addresses, and the Service appears once all nodes have loaded it', () => {
  const ca = new CertificateAuthority(scratchFolder('openlake-storage-network-'), 'ca');
  const reported = reporting(
    withFields(named, { tls: { ...PLAINTEXT, s3: { mode: 'Require', issuerRef: { name: 'company' } } } }),
    onStorage,
  );
  const platform = { prefersSameNode: true, priorityClass: undefined, hasCertManager: true };
  const secured = (names: string): Snapshot => ({
    ...carryOut(reported, planPass(reporting(named, onStorage))),
    platform,
    applied: { ...sampleSecrets, s3Tls: { ...ca.issue({ names }), mode: 'require', previous: undefined, caBundle: undefined } },
    appliedHashes: configHashes(planPass(running).actions),
  });
  const [old, renewed] = [secured('DNS:sample.ns.svc'), secured('DNS:sample-storage.ns.svc')];
  const { spec } = tried(planPass(old), 'Certificate') as { spec: { dnsNames: string[]; ipAddresses: string[] } };
  assert.ok(spec.dnsNames.includes('sample-storage.ns.svc') && spec.ipAddresses.includes('10.2.0.4'));
  assert.equal(endpoints(old), undefined);
  assert.equal(endpoints({ ...renewed, appliedHashes: new Map([['node-0', 'newer']]) }), undefined);
  assert.deepEqual(endpoints(renewed), ['10.2.0.1', '10.2.0.2', '10.2.0.3', '10.2.0.4']);
});
