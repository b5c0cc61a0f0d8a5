/** When nodes use RDMA between them, and over which NICs. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { type Nic, rdmaLinks, readNics } from '../../../node/main/rdma-links.ts';
import { sampleConfig } from '../config/sample-config.ts';

const CARDS: readonly Nic[] = [
  { device: 'mlx5_0', port: '1', interface: 'eth1', address: '10.1.0.7' },
  { device: 'mlx5_1', port: '1', interface: 'eth2', address: '10.2.0.7' },
  { device: 'mlx5_1', port: '1', interface: 'eth2.100', address: '10.3.0.7' },
];

const peer_tls = { certificate_file: '/c', key_file: '/k', ca_file: '/a', mode: 'require' } as const;

function links(network: NonNullable<NodeConfig['network']>, cards = CARDS, others: Partial<NodeConfig> = {}): ReturnType<typeof rdmaLinks> {
  return rdmaLinks({ ...sampleConfig(), network, ...others }, cards);
}

test('nodes use all NICs, or those that are named', () => {
  assert.deepEqual(links({}).links, { addresses: ['10.1.0.7', '10.2.0.7'], always: false });
  assert.deepEqual(links({ rdma_devices: ['mlx5_1'] }).links?.addresses, ['10.2.0.7']);
  assert.deepEqual(links({ rdma_devices: ['eth1'] }).links?.addresses, ['10.1.0.7']);
  assert.deepEqual(links({ rdma_devices: ['eth2.100'] }).links?.addresses, ['10.3.0.7'], 'a VLAN');
  assert.match(links({ rdma_devices: ['eth0'] }).reason, /no RDMA device/);
});

test('nothing that TLS would protect goes by RDMA unasked', () => {
  const refused = links({}, CARDS, { peer_tls });
  assert.equal(refused.links, undefined);
  assert.match(refused.reason, /rdma_links = "always"/);
  assert.equal(links({ rdma_links: 'always' }, CARDS, { peer_tls }).links?.always, true);
});

test('it can be switched off, and tried without a NIC', () => {
  assert.equal(links({ rdma: 'off' }).links, undefined);
  assert.equal(links({ rdma_links: 'off' }).links, undefined);
  assert.equal(links({}, []).links, undefined);
  const listen = { ...sampleConfig().listen, peer: '10.0.0.5:9001' };
  assert.deepEqual(links({ rdma_links: 'always' }, [], { listen }).links?.addresses, ['10.0.0.5']);
});

test('NICs are found by the IPv4 addresses in their tables', (context) => {
  const root = mkdtempSync(path.join(tmpdir(), 'openlake-cards-'));
  context.after(() => rmSync(root, { recursive: true }));
  const write = (file: string, text: string, folder = 'sys/class/infiniband'): void => {
    const place = path.join(root, folder, file);
    mkdirSync(path.dirname(place), { recursive: true });
    writeFileSync(place, `${text}\n`);
  };
  const port = (device: string, state: string, address: string): void => {
    write(`${device}/ports/1/state`, state);
    const gids = ['fe80:0000:0000:0000:0000:00ff:fe00:0001', address, address, '0000:0000:0000:0000:0000:0000:0000:0000'];
    for (const [index, gid] of gids.entries()) write(`${device}/ports/1/gids/${index}`, gid);
    for (const [index, type] of ['RoCE v2', 'IB/RoCE v1', 'RoCE v2'].entries()) write(`${device}/ports/1/gid_attrs/types/${index}`, type);
    write(`${device}/ports/1/gid_attrs/ndevs/2`, `net-of-${device}`);
  };
  for (const [index, state] of ['4: ACTIVE', '1: DOWN', '4: ACTIVE'].entries()) {
    port(`mlx5_${index}`, state, `0000:0000:0000:0000:0000:ffff:0a01:00f${index}`);
    write(`uverbs${index}/ibdev`, `mlx5_${index}`, 'sys/class/infiniband_verbs');
  }
  for (const index of [0, 1]) write(`uverbs${index}`, '', 'dev/infiniband');
  assert.deepEqual(readNics(root), [{ device: 'mlx5_0', port: '1', interface: 'net-of-mlx5_0', address: '10.1.0.240' }]);
  assert.deepEqual(readNics(path.join(root, 'nothing')), []);
});
