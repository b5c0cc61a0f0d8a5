/** The paths and the memory that `plan` predicts for a resource. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import type { OpenLakeCluster } from '../../../../operator/api/cluster.ts';
import { validateCluster } from '../../../../operator/api/validate.ts';
import { possibleCodings } from '../../../../operator/desired/layout.ts';
import { type Forecast, forecast, forecastLines, localPaths } from '../../../../operator/plan/members/forecast.ts';
import { readSource, root } from '../../../architecture/sources.ts';
import { sampleCluster } from '../../sample-cluster.ts';

const RAILS = ['rdma/rail0', 'rdma/rail1'];
const NICS = { transport: { rdma: { resources: RAILS } } };
const TLS = { tls: { s3: { mode: 'Require' }, peer: { mode: 'Require', secretRef: { name: 'peers' } } } };
const TRUSTED = { network: { rdmaClientNetworks: ['10.2.0.0/16'], rdmaClientNetworksTrusted: true } };

/** Nodes of the first pool, each with these resources. */
function advertising(...offers: readonly (readonly string[])[]): object {
  const nodes = offers.map((resources, index) => ({ name: `n${index}`, resources }));
  return { placement: { nodes, members: nodes.map(({ name }) => ({ pool: 'p0', nodeName: name })) } };
}

function forecastFor(cluster: OpenLakeCluster, known: object = {}): Forecast {
  const sets = cluster.spec.pools.flatMap((pool) => possibleCodings(pool).slice(0, 1));
  return forecast(cluster, {
    layout: { sets, pools: cluster.spec.pools },
    tls: {},
    ...advertising([...RAILS, 'rdma/a']),
    ...known,
  });
}

const sample = (fields: object, ofPool: object = {}): OpenLakeCluster =>
  sampleCluster(({ spec, pool }) => [Object.assign(spec, fields), Object.assign(pool, ofPool)]);

const between = (cluster: OpenLakeCluster, known?: object): string => forecastFor(cluster, known).paths.betweenNodes.path;

const cases: readonly (readonly [name: string, fields: object, betweenNodes: RegExp, clients: RegExp])[] = [
  ['no devices', {}, /^TCP, .*spec\.transport\.rdma\.resources/, /^direct transfers or HTTP, .*spec\.transport\.rdma\.resources/],
  ['NICs', NICS, /^RDMA$/, /^RDMA$/],
  ['RDMA off', { network: { rdma: 'Off' } }, /^TCP, .*spec\.network\.rdma to Auto/, /^direct .*spec\.network\.rdma to Auto/],
  ['links without a NIC', { network: { rdmaLinks: 'Always' } }, /^RDMA emulated over TCP, .*spec\.transport/, /^direct /],
  ['links off', { ...NICS, network: { rdmaLinks: 'Off' } }, /^TCP, .*spec\.network\.rdmaLinks to Auto/, /^RDMA$/],
  ['TLS', { ...NICS, ...TLS }, /^encrypted RDMA$/, /^direct transfers or HTTPS, .*rdmaClientNetworks, and .*Trusted to true/],
  ['optional TLS', { ...NICS, tls: { s3: { secretRef: { name: 's3' } } } }, /^RDMA$/, /^RDMA; with an HTTPS endpoint, .*Trusted/],
  ['TLS and trust', { ...NICS, ...TLS, ...TRUSTED }, /^encrypted RDMA$/, /^RDMA from 10\.2\.0\.0\/16; not encrypted$/],
];

for (const [name, fields, betweenNodes, clients] of cases) {
  test(`the paths with ${name}`, () => {
    const { paths } = forecastFor(sample(fields));
    assert.match(Object.values(paths.betweenNodes).join(': '), betweenNodes);
    assert.match(Object.values(paths.rdmaClients).join(': '), clients);
  });
}

const clientsOfNew = (fields: object): string =>
  Object.values(forecastFor(sample({ ...NICS, ...fields }), { tls: undefined }).paths.rdmaClients).join(': ');

test('a new cluster without TLS serves RDMA clients only in declared networks', () => {
  assert.match(clientsOfNew({}), /^direct transfers or HTTP, .*declared networks.*spec\.network\.rdmaClientNetworks/);
  assert.equal(clientsOfNew({ network: { rdmaClientNetworks: ['10.2.0.0/16'] } }), 'RDMA from 10.2.0.0/16');
});

test('a new cluster has TLS unless its resource says otherwise', () => {
  const { paths } = forecastFor(sample({ ...NICS, tls: {} }), { tls: undefined });
  assert.deepEqual([paths.betweenNodes.path, paths.rdmaClients.path.includes('TLS is required')], ['encrypted RDMA', true]);
});

test('what only the machines can tell is a condition, until they are known', () => {
  const auto = sample({ transport: { rdma: { resource: 'Auto' } } }, { nodes: { count: 4 } });
  assert.equal(between(auto), 'RDMA, if all nodes advertise an RDMA resource');
  assert.equal(between(auto, { rdma: [{ pool: 'p0', resource: 'rdma/a' }] }), 'RDMA');
  assert.match(between(auto, { rdma: [] }), /^TCP/);
  assert.equal(between(sample({}, { drives: { devices: { paths: ['/dev/nvme0n1'] } } })), 'RDMA, if the hosts have RDMA NICs');
});

const pathsFor = (known: object, fields: object = {}, pool: object = {}) => forecastFor(sample({ ...NICS, ...fields }, pool), known).paths;

test('a resource that nodes do not advertise is named, and promises no RDMA there', () => {
  const { betweenNodes, rdmaClients } = pathsFor(advertising([], ['rdma/other']), TLS);
  assert.equal(betweenNodes.path, 'TCP with mTLS, because no node advertises the requested RDMA resources');
  assert.match(betweenNodes.warning ?? '', /rdma\/rail0, rdma\/rail1 on all nodes of pool p0: .* start without/);
  assert.match(rdmaClients.path, /^direct .*no node advertises/);
  const some = pathsFor(advertising(RAILS, ['rdma/rail0'], [], ['rdma/rail0'], ['rdma/rail0']), { network: { rdma: 'Required' } });
  assert.deepEqual(some.betweenNodes, {
    path: 'RDMA, except on n2',
    warning: 'no device plugin advertises rdma/rail0 on n2; rdma/rail1 on n1, n2, n3 and 1 other node: new pods there do not start',
  });
  const privileged = pathsFor(advertising([]), {}, { drives: { devices: { paths: ['/dev/nvme0n1'] } } });
  assert.equal(privileged.betweenNodes.path, 'RDMA, if the hosts have RDMA NICs');
  assert.deepEqual(pathsFor({ placement: undefined }).betweenNodes, { path: 'RDMA, if all nodes advertise rdma/rail0 and rdma/rail1' });
});

test('a pool that the resource adds has not chosen its NICs yet, and its coding counts', () => {
  const pool = { nodes: { count: 16 }, erasure: { setSize: 16, parity: 4 } };
  const cluster = sample({ transport: { rdma: { resource: 'Auto' } }, io: { cores: 16, memory: '5Gi' } }, pool);
  const { paths, memory } = forecastFor(cluster, { layout: { sets: [{ data: 2, parity: 2 }], pools: [] }, rdma: [] });
  assert.equal(paths.betweenNodes.path, 'RDMA, if all nodes advertise an RDMA resource');
  assert.match(memory.remedy ?? '', /12 \+ 4 shards/);
});

test('the paths of a local cluster depend on the machine, and not on device plugins', () => {
  const { betweenNodes, rdmaClients } = localPaths(sample({ network: { rdmaLinks: 'Always' } }));
  assert.equal(betweenNodes.path, 'RDMA, if this machine has an RDMA NIC; otherwise emulated over TCP');
  assert.deepEqual(rdmaClients, { path: 'RDMA, if this machine has an RDMA NIC' });
  assert.match(localPaths(sample({ network: { rdma: 'Off' } })).betweenNodes.path, /^TCP, because RDMA is off/);
});

test('TCP uses the storage network once it is named', () => {
  assert.match(forecastFor(sample({})).paths.network.remedy ?? '', /spec\.network\.storageNetworks/);
  const named = forecastFor(sample({ network: { storageNetworks: ['10.2.0.0/16'] } })).paths.network;
  assert.deepEqual(named, { path: "TCP uses each node's address in 10.2.0.0/16, or its InternalIP where that is out of reach" });
});

test('the default budget is too small for 64 nodes with 8 drives and RDMA, and the warning names the value', () => {
  const drives = { directories: { parent: '/mnt', names: ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'] } };
  const pool = { nodes: { count: 64 }, drives, erasure: { setSize: 16, parity: 4 } };
  const last = (fields: object): string | undefined => forecastLines(forecastFor(sample(fields, pool))).at(-1);
  assert.equal(
    last({ io: { memory: '4Gi' } }),
    'warning: spec.io.memory is too small for the request bodies of 16 cores with 12 + 4 shards: set it to 6Gi',
  );
  assert.match(last({}) ?? '', /^memory: 8Gi is enough/);
  assert.match(last(NICS) ?? '', /16 cores with 63 other nodes: set it to 16Gi$/);
  assert.match(last({ ...NICS, io: { memory: '16Gi' } }) ?? '', /^memory: 16Gi is enough/);
});

test('a trusted range whose prefix may be mistyped gets a warning', () => {
  const warnings = ['10.3.0.0/1', '10.3.0.0/16', '10.3.0.7', 'fd00::/64'].map((range) => {
    const network = { rdmaClientNetworks: [range], rdmaClientNetworksTrusted: true };
    return forecastFor(sample({ ...NICS, ...TLS, network })).paths.rdmaClients.warning?.includes(range);
  });
  assert.deepEqual(warnings, [true, undefined, undefined, undefined]);
});

function below(folder: string, extension: string): readonly string[] {
  const names = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.endsWith(extension)).map((name) => join(folder, name));
}

test('no example lacks memory', () => {
  const paths = [...below('crds/examples', '.yaml'), ...below('helm/examples', '.yaml'), ...below('docs', '.md'), 'README.md'];
  const texts = paths.flatMap((path) => {
    const text = readSource(path);
    const blocks = path.endsWith('.md') ? (text.match(/^apiVersion: openlake.*?(?=^```|^EOF)/gms) ?? []) : [text];
    return blocks.map((block) => ({ path, block }));
  });
  const examples = texts.flatMap(({ path, block }) =>
    parseAllDocuments(block).flatMap((document) => {
      const result = validateCluster(document.toJS());
      return result.kind === 'ok' ? [{ path, remedy: forecastFor(result.cluster).memory.remedy }] : [];
    }),
  );
  assert.ok(examples.length > 6, `${examples.length} examples`);
  assert.deepEqual(
    examples.filter(({ remedy }) => remedy !== undefined),
    [],
  );
});
