/** Pods restart if the user changed a field, and not because another release of the operator changed the template. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClusterSpec } from '../../../operator/api/cluster.ts';
import { hashOf } from '../../../operator/desired/hash.ts';
import { changedFields, chooseRevision, describeFields, withoutDefaults } from '../../../operator/desired/revision.ts';
import { sampleCluster } from '../sample-cluster.ts';

function fieldsOf(change: object = {}, ...devices: readonly string[]): string {
  const { spec }: { readonly spec: ClusterSpec } = sampleCluster((sample) => Object.assign(sample.spec, change));
  const [pool] = spec.pools;
  assert.ok(pool !== undefined);
  return describeFields(spec, { pool, devices });
}

const drives = (adoptBlank: boolean) => ({ directories: { parent: '/mnt/openlake', names: ['d0'] }, adoptBlank });
const pools = (adoptBlank: boolean) => [
  { name: 'p0', nodes: { count: 4 }, drives: drives(adoptBlank), erasure: { setSize: 4, parity: 2 } },
];
const changes = (change: object, ...devices: readonly string[]): string[] => changedFields(fieldsOf(), fieldsOf(change, ...devices));

test('fields that pods run with are named when they change', () => {
  assert.deepEqual(changes({}), []);
  assert.deepEqual(changes({ version: '0.6.1' }), ['image']);
  assert.deepEqual(changes({ io: { cores: 3 }, pod: { runAsUser: 7, env: [{ name: 'A', value: 'b' }] } }).toSorted(), [
    'io.cores',
    'pod.env',
    'pod.runAsUser',
  ]);
  assert.deepEqual(changes({}, 'rdma/hca'), ['transport.rdma']);
  assert.deepEqual(changedFields(fieldsOf({ pod: { runAsUser: 7 } }), fieldsOf()), ['pod.runAsUser'], 'taken away');
});

test('one RDMA resource is described as earlier releases did, and the order of several restarts no pod', () => {
  const earlier = `transport.rdma=${hashOf(['rdma/hca', 1]).slice(0, 8)}`;
  assert.ok(fieldsOf({}, 'rdma/hca').split(' ').includes(earlier));
  assert.deepEqual(changedFields(fieldsOf({}, 'rdma/a'), fieldsOf({}, 'rdma/a', 'rdma/b')), ['transport.rdma']);
  assert.deepEqual(changedFields(fieldsOf({}, 'rdma/b', 'rdma/a'), fieldsOf({}, 'rdma/a', 'rdma/b')), []);
});

test('what concerns no running pod restarts none', () => {
  const others = {
    image: { pullPolicy: 'Always', pullSecrets: ['login'] },
    service: { domains: ['s3.example.com'], websiteDomains: ['web.example.com'] },
    update: { minReadySeconds: 1 },
    disruption: { guard: false },
    region: 'eu-west-1',
  };
  assert.deepEqual(changes(others), []);
});

test('fields that one of two releases does not know count only if they are set', () => {
  const now = fieldsOf();
  const without = now
    .split(' ')
    .filter((entry) => !entry.startsWith('io.engine='))
    .join(' ');
  assert.deepEqual(changedFields(without, now), [], 'at its default');
  assert.deepEqual(changedFields(without, fieldsOf({ io: { engine: 'Poll' } })), ['io.engine']);
  assert.deepEqual(changedFields(`${now} io.colour=12345678`, now), [], 'of a later release');
});

test('a field that a later release adds below the drives of a pool counts only if it is set', () => {
  const later = { properties: { directories: { properties: { names: {}, added: { default: 'Off' } } }, adoptBlank: { default: true } } };
  const directories = { names: ['d0'] };
  assert.deepEqual(withoutDefaults({ directories: { ...directories, added: 'Off' }, adoptBlank: true }, later), { directories });
  assert.deepEqual(withoutDefaults({ directories: { ...directories, added: 'On' } }, later), {
    directories: { ...directories, added: 'On' },
  });
  assert.deepEqual(changedFields(fieldsOf({ pools: pools(true) }), fieldsOf({ pools: pools(false) })), ['pools.drives']);
});

test('the revision stays while the fields stay, regardless of who chose it', () => {
  const fields = fieldsOf();
  const fresh = chooseRevision(fields, undefined);
  assert.match(fresh, /^[0-9a-f]{16}$/);
  assert.equal(chooseRevision(fields, { revision: 'theirs', fields }), 'theirs');
  assert.notEqual(chooseRevision(fieldsOf({ version: '0.6.1' }), { revision: 'theirs', fields }), 'theirs');
});
