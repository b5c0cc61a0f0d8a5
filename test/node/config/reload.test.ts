/** A reload changes exactly the keys that are reported as live: the configuration in effect never differs from the reported one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { compareConfigs, takeLiveKeys } from '../../../node/config/reload.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { nodeTables } from '../../../node/main/node-tables.ts';
import { random, seed } from '../../support/random.ts';
import { sampleConfig } from './sample-config.ts';

const base = sampleConfig();
const [member] = base.nodes;
const peer_tls = { mode: 'accept' as const, certificate_file: '/a', key_file: '/b', ca_file: '/c' };

/** Each puts one thing into a configuration. */
const changes: readonly ((config: NodeConfig) => NodeConfig)[] = [
  (config) => ({ ...config, s3: { domains: ['s3.example.com'] } }),
  (config) => ({ ...config, s3: { domains: ['other.example.com'], website_domains: ['web.example.com'] } }),
  ({ s3: _none, ...config }) => config,
  (config) => ({ ...config, peer_tls }),
  (config) => ({ ...config, peer_tls: { ...peer_tls, name: 'a.example' } }),
  ({ peer_tls: _none, ...config }) => config,
  (config) => ({ ...config, limits: { ...config.limits, max_connections: 100, peer_timeout_ms: 900 } }),
  (config) => ({ ...config, credentials: [{ access_key: 'ANOTHER', secret_key: 'another-secret' }] }),
  (config) => ({ ...config, nodes: config.nodes.map((node) => (node === member ? { ...node, peer_port: 19_001 } : node)) }),
  (config) => ({ ...config, cluster: { ...config.cluster, bootstrap: !config.cluster.bootstrap, name: 'renamed' } }),
  (config) => ({ ...config, log: { level: 'debug' } }),
  (config) => ({ ...config, encryption: { keys: [makeMasterKey('one')] } }),
  (config) => ({ ...config, io: { ...config.io, cores: 7 } }),
];

test('after a change every live key is in effect and every other one is unchanged', () => {
  const next = random(seed);
  let current = base;
  for (let step = 0; step < 300; step += 1) {
    const wanted = changes.filter(() => next() < 0.3).reduce((config, change) => change(config), base);
    const { live, restart } = compareConfigs(current, wanted);
    current = takeLiveKeys(current, wanted, live);
    const left = compareConfigs(current, wanted);
    assert.deepEqual([left.live, left.restart], [[], restart], `seed ${seed}, step ${step}`);
    assert.deepEqual([current.io, current.limits.peer_timeout_ms, current.cluster.name], [base.io, 5000, base.cluster.name]);
    const applied = (config: NodeConfig): unknown => Object.entries(nodeTables(config)).filter(([key]) => !restart.includes(key));
    assert.deepEqual(applied(current), applied(wanted));
  }
});
