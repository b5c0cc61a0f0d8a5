/** Which RDMA clients hosts serve if their files declare no networks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HostRecord } from '../../../node/config/host/record.ts';
import { fixedSettings, hostSettings } from '../../../node/config/host/settings.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { nodeTables } from '../../../node/main/node-tables.ts';
import { hostText } from './host-text.ts';

function configOf(network: string, record?: HostRecord): NodeConfig {
  const result = parseNodeConfig(hostText({ tables: network && `[network]\n${network}\n` }), record);
  assert.ok(result.kind === 'ok');
  return result.config;
}

function served(network: string, record?: HostRecord): unknown {
  return new Map(Object.entries(nodeTables(configOf(network, record)))).get('network.rdma_client_networks');
}

const EXISTING = { cluster: configOf('').cluster.id, whole: true, served: true, settings: fixedSettings(hostSettings(configOf(''))) };
const NEW = { ...EXISTING, restrictsRdmaClients: true };

test('a new cluster serves only local RDMA clients, and an existing one any', () => {
  for (const network of ['', 'rdma = "auto"']) {
    for (const record of [undefined, NEW]) assert.deepEqual(served(network, record), ['127.0.0.0/8', '::1/128']);
    assert.equal(served(network, EXISTING), undefined);
  }
});

test('declared networks replace the default, which is never trusted in their place', () => {
  for (const record of [NEW, EXISTING]) assert.deepEqual(served('rdma_client_networks = ["10.3.0.0/16"]', record), ['10.3.0.0/16']);
  assert.equal(parseNodeConfig(hostText({ tables: '[network]\nrdma_client_networks_trusted = true\n' }), NEW).kind, 'invalid');
});
