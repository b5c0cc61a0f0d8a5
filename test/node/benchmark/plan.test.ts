/** What a benchmark decides before it sends any load: its options, the nodes that take part, and how much they can take. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LARGE_BYTES, type Profile } from '../../../node/benchmark/contract.ts';
import { type Channel, findMembers, type Reply } from '../../../node/benchmark/members.ts';
import { readBenchmarkOptions } from '../../../node/benchmark/options.ts';
import { GENERATOR, type Plan, planBenchmark } from '../../../node/benchmark/plan.ts';
import { GIB, profiles } from './samples.ts';

type Values = Parameters<typeof readBenchmarkOptions>[0];

const plan = (values: Values, change?: (id: number) => Partial<Profile>): Plan =>
  planBenchmark(readBenchmarkOptions(values), profiles(change));

const withDrive = (drive: Partial<Profile['drives'][number]>): Partial<Profile> => ({
  drives: [{ index: 0, path: '/mnt/d0', isHealthy: true, capacityBytes: 100 * GIB, usedBytes: 0, share: 0.5, ...drive }],
});

test('lists take commas, spaces, repeats and common names, and errors name option, value and expectation', () => {
  const { workloads, transports } = readBenchmarkOptions({ workloads: ['Checkpoints, small', 'small'], transports: ['RDMA http'] });
  assert.deepEqual([...workloads, ...transports], ['small', 'checkpoint', 'http', 'verbs']);
  for (const [values, message] of [
    [{ workloads: ['tiny'] }, /--workloads is 'tiny': expected any of small, batch/],
    [{ transports: [''] }, /--transports is '': expected any of http/],
    [{ duration: '5' }, /--duration is '5': expected a duration/],
    [{ duration: '2h' }, /--duration is '2h': expected 100ms to 1h/],
    [{ size: '1MB' }, /--size is '1MB': expected at least 12MiB/],
    [{ concurrency: '0' }, /--concurrency is '0': expected a whole number from 1/],
    [{ threads: '1000' }, /--threads is '1000': expected at most 256/],
    [{ output: 'json' }, /--output is 'json': expected a directory.*--json/],
  ] as const)
    assert.throws(() => readBenchmarkOptions(values), message);
});

const nearlyFull = (id: number): Partial<Profile> => withDrive({ usedBytes: (id === 2 ? 80 : 0) * GIB });

test('default amounts shrink so that the fullest drive stays below 85%, and asked ones are refused', () => {
  const { parts, objects, transports } = plan({}, nearlyFull);
  const onDriveBytes = 4 * 0.5 * (parts * LARGE_BYTES * (1 + transports.length) + objects * 4096);
  assert.ok(onDriveBytes > GIB && onDriveBytes < 5 * GIB, String(onDriveBytes));
  assert.throws(
    () => plan({ size: '1GiB' }, nearlyFull),
    /needs 16\.0 GiB, but only 8\.0 GiB fit before drive 0 of n2 is 85% full: lower --size/,
  );
  assert.equal(plan({ size: '1GiB', workloads: ['large'] }, nearlyFull).parts, 85);
  assert.throws(() => plan({}, () => withDrive({ usedBytes: 90 * GIB })), /only 0 B fit/);
});

test('drives that share a filesystem share its free space', () => {
  const drives = withDrive({ filesystem: { device: 1, freeBytes: 20 * GIB } });
  const values = { size: '2GiB', workloads: ['large'] };
  assert.doesNotThrow(() => plan(values, () => drives));
  assert.throws(() => plan(values, () => ({ ...drives, machine: 'one' })), /only 4\.0 GiB fit before .* half of the free space/);
});

const sparing = (bytes: number) => (id: number) => (id === 1 ? { generatorMemoryBytes: bytes, memoryLimitBytes: GIB } : {});

test('the load fits the memory that the tightest node can spare', () => {
  const spareBytes = GENERATOR.baseBytes + 3.5 * GENERATOR.streamBytes;
  const { streams, shortOfMemory, maxConnections } = plan({}, sparing(spareBytes));
  assert.deepEqual([streams, shortOfMemory, plan({}).streams, plan({}).maxConnections], [3, 'n1', 32, 1024]);
  assert.ok(GENERATOR.baseBytes + maxConnections * GENERATOR.connectionBytes <= spareBytes);
  assert.throws(
    () => plan({ concurrency: '4' }, sparing(spareBytes)),
    /n1 can spare .* raise its memory limit to 10\d\dMi, or lower --concurrency/,
  );
  assert.throws(() => plan({}, sparing(-GIB)), /n1 can spare 0 B: raise its memory limit to 2\d\d\dMi$/);
});

test('RDMA is measured only if every node has it', () => {
  assert.deepEqual(plan({}).transports, ['http', 'direct', 'verbs']);
  const { transports, skipped } = plan({}, (id) => (id === 3 ? { withoutRdma: 'it has no RDMA NIC' } : {}));
  assert.deepEqual([transports, skipped], [['http', 'direct'], [{ transport: 'verbs', reason: 'n3: it has no RDMA NIC' }]]);
});

test('the shared object fits into a single set', () => {
  const oneOfMany = withDrive({ usedBytes: 84.9 * GIB, share: 1 / 32 / 2, shards: { read: 2, written: 4 } });
  const { sharedParts } = plan({ workloads: ['shared'] }, () => oneOfMany);
  assert.ok(sharedParts > 1 && (sharedParts * LARGE_BYTES) / 2 < 0.1 * GIB, String(sharedParts));
  assert.deepEqual([plan({}).sharedParts, plan({ size: '24MiB' }).sharedParts], [85, 2]);
});

const channel = (label: string, reply: (route: string) => Reply): Channel => ({ label, send: async ({ route }) => reply(route) });

test('a node that is down is left out, a wrong clock is compensated, and an older release is refused', async () => {
  const clock = { nowMs: () => 1000, pause: async () => undefined };
  const ahead = channel('ahead', () => ({ status: 200, text: JSON.stringify({ ...profiles()[0], wallMs: 4000 }) }));
  const down = channel('down', () => ({ status: 0, text: 'connect ECONNREFUSED' }));
  const old = channel('old', () => ({ status: 200, text: JSON.stringify({ ...profiles()[0], version: '0.5.0' }) }));
  const { members, absent } = await findMembers([ahead, down], clock);
  assert.deepEqual(
    [members.map(({ clockOffsetMs }) => clockOffsetMs), absent],
    [[3000], [{ name: 'down', reason: 'connect ECONNREFUSED' }]],
  );
  await assert.rejects(findMembers([down], clock), /no node is ready: down \(connect ECONNREFUSED\)/);
  await assert.rejects(findMembers([ahead, old], clock), /1 node does not support this benchmark: old \(0\.5\.0\)\. Upgrade/);
});
