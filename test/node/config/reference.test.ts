/** docs/reference/configuration.md describes how a running node treats a change of each key. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { compareConfigs, takeLiveKeys } from '../../../node/config/reload.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { sampleConfig } from './sample-config.ts';

const page = readFileSync(new URL('../../../docs/reference/configuration.md', import.meta.url), 'utf8');
const rows = [...page.matchAll(/^\| `(\w+\.\w+)` \|.*?\| (live|restart|never) \|/gm)].map(([, key = '', change]) => ({ key, change }));

/** With every table that there is. */
function wholeSample(): NodeConfig {
  const peer_tls = { mode: 'require', certificate_file: '/tls.crt', key_file: '/tls.key', ca_file: '/ca.crt' } as const;
  const s3_tls = { mode: 'require', certificate_file: '/s3.crt', key_file: '/s3.key' } as const;
  const config = sampleConfig();
  return {
    ...config,
    // A change of a set with a drive of this node would wait for a restart.
    sets: config.sets.map((set) => ({ ...set, slots: set.slots.filter(({ node }) => node !== config.node.id) })),
    peer_tls,
    s3_tls,
    encryption: {},
    remotes: [{ name: 'origin' }],
    moves: [{ epoch: 1, weights: [100] }],
    rebalance: {},
    console: {},
    network: {},
    s3: { domains: ['s3.example.com'], website_domains: ['web.example.com'] },
  };
}

/** A sample that differs in one key, whatever sense it makes. */
function changed(key: string): NodeConfig {
  const config = structuredClone(wholeSample()) as unknown as Record<string, unknown>;
  const [table = '', field = ''] = key.split('.');
  const target = config[table] as Record<string, unknown> | Record<string, unknown>[];
  const entry = Array.isArray(target) ? target[0] : target;
  const value = entry?.[field];
  if (entry !== undefined) entry[field] = typeof value === 'boolean' ? !value : Array.isArray(value) ? [] : 'changed';
  return config as unknown as NodeConfig;
}

test('the page says how each key changes as reload decides it, and live ones are taken over', () => {
  assert.ok(rows.length > 50);
  for (const { key, change } of rows) {
    const { live, restart, refused } = compareConfigs(wholeSample(), changed(key));
    assert.equal(live.length + restart.length + refused.length, 1, key);
    assert.equal(live.length === 1 ? 'live' : restart.length === 1 ? 'restart' : 'never', change, key);
    // A key that is reported as live is applied.
    assert.deepEqual(takeLiveKeys(wholeSample(), changed(key), live), live.length === 1 ? changed(key) : wholeSample(), key);
  }
});
