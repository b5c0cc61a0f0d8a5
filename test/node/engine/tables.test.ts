/** The settings that the data plane receives. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeTables } from '../../../node/main/node-tables.ts';
import { sampleConfig } from '../config/sample-config.ts';

test('keys of the configuration pass through by name, with the default if they are absent', () => {
  const config = sampleConfig();
  const tables: Record<string, unknown> = nodeTables({ ...config, log: { level: 'info', delivery_seconds: 9, slow_request_ms: 0 } });
  const keys = ['log.delivery_seconds', 'log.slow_request_ms', 'log.access_log', 'limits.max_connections', 'network.receive_window_bytes'];
  assert.deepEqual(
    keys.map((key) => tables[key]),
    [9, 0, 'off', 4096, undefined],
  );
});

test('the tables hold the credentials, the destination of the access log and every error', () => {
  const tables = nodeTables({ ...sampleConfig(), log: { access_log_bucket: 'logs/all/' } });
  assert.deepEqual([tables.region, tables.domains, tables.accessLogBucket, tables.accessLogPrefix], ['us-east-1', [], 'logs', 'all/']);
  assert.deepEqual(tables.identities, [{ access_key: 'AKIASAMPLE', secret_key: 'sample-secret-key' }]);
  assert.ok(tables.errors.some((error) => error.code === 'SlowDown' && error.status === 503));
  for (const place of ['{code}', '{message}', '{elements}', '{resource}', '{request_id}'])
    assert.ok(tables.errorTemplate.includes(place), place);
});

test('a node on a loopback address also serves virtual-hosted-style requests for localhost', () => {
  const { domains } = nodeTables({ ...sampleConfig(), node: { address: '127.0.0.2' }, s3: { domains: ['s3.example.com'] } });
  assert.deepEqual(domains, ['s3.example.com', 'localhost']);
});
