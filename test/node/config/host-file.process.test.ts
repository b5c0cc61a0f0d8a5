/** The short form of a node's file: every key of it, what every host makes of it alone, and what may not change any more. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { describeProblem } from '../../../node/config/check.ts';
import { type HostRecord, hostRecordPath, writeHostRecord } from '../../../node/config/host/record.ts';
import { deriveSecrets } from '../../../node/config/host/secrets.ts';
import { compareSettings, describeDifference, fixedSettings, hostSettings } from '../../../node/config/host/settings.ts';
import { loadNodeConfig, parseNodeConfig } from '../../../node/config/load.ts';
import { readNodeFiles } from '../../../node/config/node-files.ts';
import { readPeerTls } from '../../../node/config/peer-tls.ts';
import { compareConfigs } from '../../../node/config/reload.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { CertificateAuthority, placeCertificate } from '../../certificates.ts';
import { scratchFolder } from '../scratch-folder.ts';
import { type HostText, hostText } from './host-text.ts';

/** No warning is about an open choice. */
const ON_LOOPBACK: HostText = { address: (id) => `127.0.0.${id + 1}:9100` };

const folder = scratchFolder('openlake-host-file-');

function configOf(text: string, record?: HostRecord): NodeConfig {
  const result = parseNodeConfig(text, record);
  assert.ok(result.kind === 'ok', result.kind === 'invalid' ? result.problems.map(describeProblem).join('\n') : '');
  return result.config;
}

function problemsOf(text: string, record?: HostRecord): readonly string[] {
  const result = parseNodeConfig(text, record);
  return result.kind === 'ok' ? [] : result.problems.map(describeProblem);
}

function recordOf(config: NodeConfig): HostRecord {
  return {
    cluster: config.cluster.id,
    whole: true,
    served: true,
    restrictsRdmaClients: true,
    settings: fixedSettings(hostSettings(config)),
  };
}

test('a short file is a whole configuration', () => {
  const config = configOf(hostText({ self: 1 }));
  assert.deepEqual(config.node, { id: 1, name: 'node-1', address: '10.0.0.2' });
  assert.deepEqual(config.listen, { s3: '10.0.0.2:9000', peer: '10.0.0.2:9100', admin: '10.0.0.2:9101' });
  assert.deepEqual(config.drives[1], { path: '/data/disk1', mount_check: 'directory', adopt_blank: false });
  assert.deepEqual(config.cluster, { id: config.cluster.id, name: 'openlake', region: 'us-east-1', bootstrap: false });
  assert.equal(config.sets.length, 2);
});

test('every host finds the same cluster, whatever the order of [[nodes]]', () => {
  const [first, ...others] = [0, 1, 2, 3].map((self) => configOf(hostText({ self, order: self % 2 === 0 ? [0, 1, 2, 3] : [3, 1, 0, 2] })));
  for (const other of others) {
    for (const key of ['cluster', 'layout', 'sets', 'nodes', 'secrets'] as const) assert.deepEqual(other[key], first?.[key], key);
    assert.deepEqual(compareSettings(hostSettings(other), hostSettings(first as NodeConfig)), []);
  }
});

// Hosts are updated one after the other and have to understand each other meanwhile.
test('what is derived from a file is the same in every version', () => {
  assert.deepEqual(deriveSecrets({ access_key: 'openlake', secret_key: 'openlake-secret' }), {
    peerSecret: '98980b4c42124d7d965e3055fd2d148179e980313864bdd4e116b3f13b14d62c',
    adminToken: '8bc40639b399457e187d9fda75def2e0c756d0dd9146336aae0ef840b4e72822',
  });
  assert.equal(configOf(hostText()).cluster.id, '8244aef9d461ec699020dcab8864625f');
});

test('other spellings of keys mean the same', () => {
  const one: HostText = { disks: [1, 1, 1, 1] };
  const usual = configOf(hostText(one));
  assert.deepEqual(configOf(hostText({ ...one, top: { data_dirs: '"/data/disk0"' } })), usual);
  assert.deepEqual(configOf(hostText({ ...one, top: { data_dirs: '', data_dir: '"/data/disk0"' } })), usual);
  assert.deepEqual(configOf(hostText({ ...one, top: { set_drive_count: '', replication: '4' } })), usual);
  assert.deepEqual(configOf(hostText({ ...one, top: { region: '' } })), usual);
  assert.deepEqual(problemsOf(hostText({ top: { replication: '4' } })), [
    'replication: expected either replication or set_drive_count, which mean the same',
  ]);
});

test('one file serves all hosts when each is told its id', () => {
  const everywhere = hostText({ top: { rpc_addr: '"0.0.0.0:9100"', s3_addr: '"0.0.0.0:9000"' } });
  process.env['OPENLAKE_SELF_ID'] = '2';
  try {
    const config = configOf(everywhere);
    assert.deepEqual(config.node, { id: 2, name: 'node-2', address: '10.0.0.3' });
    assert.deepEqual(config.listen, { s3: '0.0.0.0:9000', peer: '0.0.0.0:9100', admin: '0.0.0.0:9101' });
    assert.equal(hostRecordPath('/shared/node.toml'), '/shared/node.2.cluster.json');
    process.env['OPENLAKE_SELF_ID'] = 'two';
    assert.deepEqual(problemsOf(everywhere), ['self_id = "two": expected an integer from 0 to 65535']);
  } finally {
    delete process.env['OPENLAKE_SELF_ID'];
  }
});

test('a host can have the RDMA settings of the full form', () => {
  assert.equal(configOf(hostText({ tables: '[network]\nrdma_traffic_class = 106\n' })).network?.rdma_traffic_class, 106);
  assert.match(problemsOf(hostText({ tables: '[network]\nrdma_traffic_class = 256\n' })).join(), /network\.rdma_traffic_class = 256/);
});

test('what has no meaning here is named and ignored; what would break a promise is refused', () => {
  const ignored = parseNodeConfig(
    hostText({
      ...ON_LOOPBACK,
      top: { mode: '"storage"', transport: '"h2"', s3_port: '9000' },
      tables: '[memory_pool]\nenabled = true\nsize_bytes = 1073741824\n[kv_slab]\ncapacity_gb = 4\n[rdma]\nbackend = "dct"\npeers = []\n',
    }),
  );
  assert.ok(ignored.kind === 'ok');
  assert.equal(ignored.config.io.memory_bytes, 1073741824);
  assert.deepEqual(ignored.hostWarnings, [
    's3_port is ignored: the port of s3_addr is used',
    'kv_slab is ignored: there is no mode "kv"',
    'rdma is ignored: nodes find their RDMA devices automatically',
    'memory_pool is ignored except for size_bytes',
  ]);
  const joined = parseNodeConfig(
    hostText({ disks: [1, 1, 1, 1], top: { capacity_bytes: '"2TiB"', data_dirs: '"/data/disk0,/data/disk1"' } }),
  );
  assert.ok(joined.kind === 'ok');
  assert.equal(joined.config.drives[0]?.capacity_bytes, 2 ** 41);
  assert.match(joined.hostWarnings?.join() ?? '', /data_dirs has the single folder/);
  const refused = problemsOf(
    hostText({
      top: { mode: '"kv"', transport: '"rdma"' },
      tables: '[s3_tls]\ncert_path = "/a"\n[rpc_tls]\ncert_path = "/a"\n',
    }),
  );
  assert.deepEqual(refused, [
    'mode = "kv": expected "storage": there is no mode "kv" here, keys and values are objects',
    'transport = "rdma": expected "h2" or no such key: nodes choose between TCP and RDMA automatically',
    'rpc_tls.key_path is missing: expected the path of a file, with a leading "/" or a file extension',
    's3_tls.key_path is missing: expected the path of a file, with a leading "/" or a file extension',
  ]);
});

test('TLS between nodes is kept, or refused', () => {
  const files = 'cert_path = "/tls/node.crt"\nkey_path = "/tls/node.key"\n';
  const config = configOf(hostText({ tables: `[rpc_tls]\n${files}client_ca = "/tls/ca.crt"\n` }));
  assert.deepEqual(config.peer_tls, {
    mode: 'require',
    certificate_file: '/tls/node.crt',
    key_file: '/tls/node.key',
    ca_file: '/tls/ca.crt',
  });
  assert.deepEqual(problemsOf(hostText({ tables: `[rpc_tls]\n${files}` })), [
    'rpc_tls.client_ca is missing: expected the file of the CAs that issue the certificates of all nodes',
  ]);
});

test('TLS with clients is kept', () => {
  const parsed = parseNodeConfig(
    hostText({ ...ON_LOOPBACK, tables: '[s3_tls]\ncert_path = "/s3.crt"\nkey_path = "/s3.key"\nclient_ca = "/ca.crt"\n' }),
  );
  assert.ok(parsed.kind === 'ok');
  assert.deepEqual(parsed.config.s3_tls, { mode: 'require', certificate_file: '/s3.crt', key_file: '/s3.key' });
  assert.deepEqual(parsed.hostWarnings, ['s3_tls.client_ca is ignored: clients authenticate with request signatures']);
});

test('files that [rpc_tls] names are read and validated; a key in place of its file is not shown', () => {
  const ca = new CertificateAuthority(folder, 'ca');
  const place = path.join(folder, 'tls');
  const { certificate_file, key_file, ca_file } = placeCertificate(place, {
    ...ca.issue({ names: 'IP:10.0.0.1' }),
    ca: ca.pem,
  });
  const file = path.join(folder, 'tls.toml');
  writeFileSync(
    file,
    hostText({ tables: `[rpc_tls]\ncert_path = "${certificate_file}"\nkey_path = "${key_file}"\nclient_ca = "${ca_file}"\n` }),
  );
  const files = readNodeFiles(file);
  assert.ok(files !== undefined);
  assert.deepEqual(Object.keys(files.named).toSorted(), [certificate_file, key_file, ca_file].toSorted());
  const read = readPeerTls(configOf(files.text), files.named);
  assert.ok(read.kind === 'ok' && read.tls?.required === true);
  for (const key of ['-----BEGIN PRIVATE KEY-----\\nMC4CAQAwBQYDK2VwBCIEIA', 'MC4CAQAwBQYDK2VwBCIEIA']) {
    const problems = problemsOf(hostText({ tables: `[rpc_tls]\ncert_path = "/a"\nkey_path = "${key}"\nclient_ca = "/c"\n` }));
    assert.match(problems.join('\n'), /^rpc_tls\.key_path = \(hidden, \d+ characters\): expected the path of a file/);
  }
});

test('tables of the long form stand beside the short one', () => {
  const tables = '[secrets]\nadmin_token = "a-token-of-my-own"\n[limits]\nmax_connections = 100\n[log]\nlevel = "debug"\n[io]\ncores = 3\n';
  const config = configOf(hostText({ tables }));
  assert.equal(config.secrets.admin_token, 'a-token-of-my-own');
  assert.deepEqual(config.secrets.peer_secrets, configOf(hostText()).secrets.peer_secrets);
  assert.deepEqual([config.limits.max_connections, config.log.level, config.io.cores], [100, 'debug', 3]);
  assert.deepEqual(problemsOf(hostText({ tables: '[limits]\nmax_connections = 1\n' })), [
    'limits.max_connections = 1: expected an integer from 16 to 1000000',
  ]);
});

const mistakes: readonly (readonly [string, HostText, string])[] = [
  ['a region that is none', { top: { region: '""' } }, 'region = "": expected a region name such as us-east-1'],
  [
    'one folder in another',
    { top: { data_dirs: '["/a", "/a/b"]' } },
    'data_dirs[1] = "/a/b": expected a separate path, neither equal to nor inside data_dirs[0] (/a)',
  ],
  [
    'one port for two',
    { top: { s3_addr: '"10.0.0.1:9100"' } },
    'rpc_addr = "10.0.0.1:9100": expected an endpoint that differs from s3_addr',
  ],
  ['a misspelt key', { top: { regoin: '"x"' } }, 'regoin is an unknown key: expected region (the nearest known key)'],
  ['an id that is not listed', { top: { self_id: '7' } }, 'self_id = 7: expected an id listed in [[nodes]] (0, 1, 2, 3)'],
  [
    'a file of another host',
    { top: { self_id: '1' } },
    'rpc_addr = "10.0.0.1:9100": expected the one that [[nodes]] has for node 1, 10.0.0.2:9100; this is the address of node 0',
  ],
  [
    'another number of folders',
    { top: { data_dirs: '["/a"]' } },
    'data_dirs has 1 folders: expected 2, the disk_count of node 0 in [[nodes]]',
  ],
  [
    'sets that do not fill',
    { top: { set_drive_count: '3', default_parity_count: '1' } },
    'set_drive_count = 3: expected a number that divides the 8 disks of all [[nodes]]: 2 or 4 or 8',
  ],
  [
    'nothing but parity',
    { top: { default_parity_count: '4' } },
    'default_parity_count = 4: expected fewer than set_drive_count, 4: the others hold data',
  ],
  ['a node listed twice', { order: [0, 1, 2, 3, 3] }, 'nodes[4].id = 3: expected an id that nodes[3] does not have'],
  [
    'a host name',
    { top: { s3_addr: '"host:9000"' } },
    's3_addr = "host:9000": expected an IP address and a port, as 10.0.0.1:9000 or [fd00::1]:9000; host names are not resolved',
  ],
  [
    'the admin port taken',
    { top: { s3_addr: '"10.0.0.1:9101"' } },
    'nodes[0].admin_port = 9101: expected a port that differs from those of s3_addr and rpc_addr, in all files',
  ],
];

for (const [name, text, message] of mistakes) {
  test(`a mistake is named in the words of the file: ${name}`, () => assert.equal(problemsOf(hostText(text))[0], message));
}

test('nodes of one address with ports next to each other get admin ports of their own', () => {
  const config = configOf(hostText({ address: (id) => `127.0.0.1:${9100 + id}`, top: { s3_addr: '"127.0.0.1:9000"' } }));
  assert.deepEqual(
    config.nodes.map((node) => node.admin_port),
    [10100, 10101, 10102, 10103],
  );
});

test('files that disagree are told apart, and no secret is', () => {
  const here = hostSettings(configOf(hostText()));
  const there = (text: HostText): readonly string[] =>
    compareSettings(here, hostSettings(configOf(hostText(text)))).map(describeDifference);
  assert.deepEqual(there({ self: 1, top: { default_parity_count: '1', region: '"eu-1"' } }), [
    'region = eu-1 there, us-east-1 here',
    'default_parity_count = 1 there, 2 here',
  ]);
  assert.deepEqual(there({ self: 1, credentials: [['openlake', 'another-secret']] }), [
    'credentials differ between the hosts (compared by hash)',
  ]);
  assert.deepEqual(there({ disks: [2, 2, 2, 2, 4] }), [
    'disk_count of node 4 = 4 there, not set here',
    'rpc_addr of node 4 = 10.0.0.5:9100 there, not set here',
  ]);
});

test('a cluster that was formed stays as it is', () => {
  const record = recordOf(configOf(hostText()));
  assert.deepEqual(problemsOf(hostText({ disks: [2, 2, 2, 2, 4] }), record), [
    'disk_count of node 4 = "4": expected no such node: hosts can only be added as a new pool',
  ]);
  assert.deepEqual(problemsOf(hostText({ top: { default_parity_count: '1' } }), record), [
    'default_parity_count = "1": expected 2, with which the cluster was formed',
  ]);
  assert.deepEqual(problemsOf(hostText({ disks: [2, 2, 2], top: { set_drive_count: '2', default_parity_count: '1' } }), record).length, 3);
});

test('a host may move, and credentials be renewed, while the cluster runs', () => {
  const before = configOf(hostText());
  const record = recordOf(before);
  const moved = configOf(hostText({ address: (id) => (id === 3 ? '10.0.9.9:9100' : `10.0.0.${id + 1}:9100`) }), record);
  assert.deepEqual(compareConfigs(before, moved), { live: ['nodes'], restart: [], refused: [] });
  const both = configOf(
    hostText({
      credentials: [
        ['new', 'secret-of-next-year'],
        ['openlake', 'secret-of-the-hosts'],
      ],
    }),
    record,
  );
  assert.deepEqual(compareConfigs(before, both).restart, []);
  // The new one signs, the old one is accepted: hosts whose file was not changed yet still get in.
  assert.equal(both.secrets.peer_secrets[1], before.secrets.peer_secrets[0]);
});

test('the record of a host is stored next to its file, and a damaged record is reported', () => {
  const file = path.join(folder, 'node0.toml');
  writeFileSync(file, hostText());
  const config = loadNodeConfig(file);
  writeHostRecord(file, recordOf(config));
  assert.deepEqual(loadNodeConfig(file), config);
  writeFileSync(file, hostText({ top: { region: '"eu-1"' } }));
  assert.throws(() => loadNodeConfig(file), /region = "eu-1": expected us-east-1, with which the cluster was formed/);
  writeFileSync(hostRecordPath(file), '{"cluster": "x"');
  assert.throws(() => loadNodeConfig(file), /the record of the cluster = .*node0\.cluster\.json": expected what this host wrote there \(/);
});
