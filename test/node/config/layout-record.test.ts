/** The bytes that drives store about their cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { adoptingResource } from '../../../node/cli/recovery-report.ts';
import { decodeLayoutRecord, encodeLayoutRecord, layoutRecordOf } from '../../../node/config/layout-record.ts';
import { recoverLayout } from '../../../node/config/layout-recovery.ts';
import { anyConfig, sampleConfig } from './sample-config.ts';

test('a record is read as it was written, and holds no secret', async () => {
  await fc.assert(
    fc.property(anyConfig, (config) => {
      const bytes = encodeLayoutRecord(layoutRecordOf(config));
      assert.equal(JSON.stringify(decodeLayoutRecord(bytes).members), JSON.stringify(layoutRecordOf(config).members));
      assert.equal(decodeLayoutRecord(bytes).hash, config.layout.hash);
      const text = gunzipSync(bytes).toString();
      for (const secret of [config.secrets.admin_token, ...config.secrets.peer_secrets]) assert.ok(!text.includes(secret));
    }),
  );
});

test('the stored form is pinned', () => {
  const config = sampleConfig(2);
  assert.deepEqual(JSON.parse(gunzipSync(encodeLayoutRecord(layoutRecordOf(config))).toString()), {
    format: 1,
    cluster: { id: '0123456789abcdef0123456789abcdef', name: 'sample', region: 'us-east-1' },
    epoch: 1,
    hash: config.layout.hash,
    sets: [{ id: 0, pool: 'p0', data: 2, parity: 2, weight: 100, slots: [0, 1, 2, 3].map((node) => ({ node, drive: 0 })) }],
    members: [0, 1, 2, 3].map((id) => ({ id, address: `10.0.0.${id + 1}`, incarnation: 0 })),
    writer: { id: 2, name: 'p0-2', incarnation: 0, drives: ['/data/p0-2/d0'] },
  });
});

test('spare drives are recovered as spares', () => {
  const config = sampleConfig(2);
  const spares = config.drives.map((drive) => ({ ...drive, path: '/data/p0-2/s0', spare: true }));
  const record = decodeLayoutRecord(encodeLayoutRecord(layoutRecordOf({ ...config, drives: [...config.drives, ...spares] })));
  const drives = [{ path: '/data/p0-2/s0', place: { cluster: config.cluster.id, set: 0, slot: 2 }, problem: '' }];
  const result = recoverLayout(config.cluster.id, [{ name: 'p0-2', drives, record }]);
  assert.ok(result.kind === 'recovered');
  const { spec } = adoptingResource(result.recovery, '1.0.0') as { spec: { pools: { drives: unknown }[] } };
  assert.deepEqual(spec.pools[0]?.drives, { directories: { parent: '/data/p0-2', names: ['d0'] }, spares: ['s0'] });
});

test('unknown fields are ignored; an unknown format, and sets that differ from their hash, are refused', () => {
  const record = layoutRecordOf(sampleConfig());
  const read = (change: object) => decodeLayoutRecord(gzipSync(JSON.stringify({ ...record, ...change })));
  assert.equal(read({ later: [1] }).epoch, 1);
  assert.throws(() => read({ format: 4 }), /format = 4/);
  assert.throws(() => read({ sets: record.sets.map((set) => ({ ...set, weight: 5 })) }), /that of its sets/);
});
