/** What the log says of S3 over RDMA, and that it says it once. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createLog } from '../../../../node/main/log.ts';
import { rdmaWatch } from '../../../../node/main/watchers/rdma-watch.ts';

test('library and each new reason are told once, however many requests there are', () => {
  const lines: string[] = [];
  const write = (line: string): number => lines.push(line.slice('1970-01-01T00:00:00.000Z '.length, -1));
  const watch = rdmaWatch(createLog({ level: 'info', wallMs: () => 0, write }));
  const counts = { requests: [], writtenBytes: 0, readBytes: 0, pinnedBytes: 0, registrations: 0 };
  const unused = { loaded: false, reason: 'not requested yet', devices: [], reasons: [], ...counts };
  const loaded = { ...unused, loaded: true, reason: 'libfabric 1.17 with mlx5_0' };
  watch(unused);
  watch(loaded);
  watch({ ...loaded, reasons: [{ name: 'no route', value: 1 }] });
  watch({ ...loaded, reasons: [{ name: 'no route', value: 900 }] });
  assert.deepEqual(lines, [
    'info  S3 over RDMA is ready library="libfabric 1.17 with mlx5_0"',
    `warn  an RDMA request was declined or failed reason="no route"`,
  ]);
});
