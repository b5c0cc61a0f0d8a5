/** The assessment: states, tolerances, problems and capacity for given reports. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { tolerance } from '../../../node/layout/quorum.ts';
import { assess, type Observed } from '../../../node/overview/assess.ts';
import { DRIVE_BYTES, healthyCluster, NOW_MS, withDrive, withMember, withNodeDown, withReport } from './observations.ts';

const FOUR = healthyCluster(4, 1, { data: 2, parity: 2 });
const titles = (cluster: Observed): string[] => assess(cluster).problems.map(({ title }) => title);

test('a healthy cluster has no problems, and the tolerance of its layout', () => {
  const status = assess(healthyCluster(6, 4, { data: 8, parity: 4 }));
  const { writesLose, readsLose } = tolerance({ data: 8, parity: 4 }, 2);
  assert.deepEqual([status.state, status.problems, status.activities], ['Healthy', [], []]);
  assert.deepEqual(status.tolerance, { writes: writesLose, reads: readsLose });
});

test('a 2 + 2 set loses writes with two nodes and reads with three, and keeps their names and sizes', () => {
  const states = [[3], [2, 3], [1, 2, 3]].map((down) => assess(down.reduce(withNodeDown, FOUR)));
  assert.deepEqual(
    states.map(({ state, tolerance: { writes, reads } }) => [state, writes?.nodes, reads?.nodes]),
    [
      ['Degraded', 0, 1],
      ['ReadOnly', undefined, 0],
      ['Offline', undefined, undefined],
    ],
  );
  assert.deepEqual(
    states[1]?.problems.map(({ title }) => title),
    ['Erasure set 0 has lost write quorum', '2 nodes are unreachable'],
  );
  assert.equal(states[0]?.problems[0]?.title, 'gpu-004 is unreachable');
  assert.equal(states[2]?.capacity.rawBytes, 4 * DRIVE_BYTES);
});

test('whatever has failed, the cluster survives the further failures that it claims to tolerate', async () => {
  const base = healthyCluster(8, 4, { data: 8, parity: 8 });
  const node = fc.integer({ min: 0, max: 7 });
  const change = fc.constantFrom({ state: 'Failed' }, { redundancy: 'Backfilling' }, { redundancy: 'Healing' }, { isFull: true });
  const faults = fc.array(fc.tuple(node, fc.integer({ min: 0, max: 3 }), change), { maxLength: 8 });
  const order = fc.shuffledSubarray([0, 1, 2, 3, 4, 5, 6, 7], { minLength: 8 });
  const property = fc.property(faults, order, fc.integer({ min: 0, max: 2 }), (drives, nodes, down) => {
    const faulty = drives.reduce((cluster, [id, index, fault]) => withDrive(cluster, [id, index], fault), base);
    const without = (count: number) => assess(nodes.slice(0, count).reduce(withNodeDown, faulty)).tolerance;
    const { writes, reads } = without(down);
    if (writes !== null) assert.notEqual(without(down + writes.nodes).writes, null);
    if (reads !== null) assert.notEqual(without(down + reads.nodes).reads, null);
  });
  await fc.assert(property);
});

test('a drive that is being backfilled does not count as redundancy, and shows its progress', () => {
  const healing = { doneBytes: 300, leftBytes: 100, secondsLeft: 7, waitsFor: '' };
  const replaced = withDrive(FOUR, [1, 0], { redundancy: 'Backfilling', healing });
  const { state, tolerance: left, activities } = assess(replaced);
  assert.deepEqual([state, left.writes?.nodes, left.reads?.nodes], ['Healing', 0, 1]);
  assert.deepEqual(
    activities.map(({ kind, progress, secondsLeft }) => [kind, progress, secondsLeft]),
    [['replacement', 0.75, 7]],
  );
  assert.equal(assess(withNodeDown(replaced, 2)).headline, 'Your data is at risk');
});

test('a node of an older release is up, but is not claimed to be redundant', () => {
  const status = assess(withMember(FOUR, 1, { report: undefined, isCurrent: false, failure: 'unsupported' }));
  assert.deepEqual([status.state, status.nodes[1]?.details, status.tolerance.reads?.nodes], ['Healthy', null, 1]);
  assert.match(status.summary, /1 drive, and so the failure tolerance, is not known until the upgrade/);
  assert.deepEqual(
    status.problems.map(({ title }) => title),
    ['Nodes run different versions'],
  );
});

test('each fault is one problem', () => {
  const cases: [Observed, string][] = [
    [withDrive(FOUR, [1, 0], { state: 'Failed' }), 'Drive 0 of gpu-002 has failed'],
    [withDrive(FOUR, [1, 0], { state: 'Suspect' }), 'Drive 0 of gpu-002 reports errors'],
    [withDrive(FOUR, [1, 0], { isFull: true, usedBytes: DRIVE_BYTES }), 'Drive 0 of gpu-002 is full'],
    [withDrive(FOUR, [1, 0], { usedBytes: 0.9 * DRIVE_BYTES }), 'Drive 0 of gpu-002 is nearly full'],
    [withDrive(FOUR, [1, 0], { warnings: ['a thin volume'] }), 'Drive 0 of gpu-002 weakens fault tolerance'],
    [withDrive(FOUR, [1, 0], { unrecoverableObjects: 2 }), 'Drive 0 of gpu-002 has unrecoverable objects'],
    [withReport(FOUR, 1, { configRefusal: 'no such key' }), 'gpu-002 rejected its configuration'],
    [withReport(FOUR, 1, { restartKeys: ['io.cores'] }), 'gpu-002 needs a restart'],
    [withReport(FOUR, 1, { certificates: [{ fromMs: 0, untilMs: NOW_MS - 1 }] }), 'gpu-002 has an expired certificate'],
    [withReport(FOUR, 1, { waitsFor: 'joining: waiting for set 0' }), 'gpu-002 is starting'],
    [withMember(FOUR, 1, { isCurrent: false, failure: 'silent' }), 'gpu-002 reports no details'],
    [[1, 2, 3].reduce((cluster, id) => withMember(cluster, id, { clockOffsetMs: -9000 }), FOUR), 'gpu-001 has a wrong clock'],
  ];
  for (const [cluster, title] of cases) assert.deepEqual(titles(cluster), [title]);
});

test('a partition needs two running nodes that have lost each other', () => {
  const oneSided = withReport(FOUR, 1, { lostPeers: [2] });
  assert.deepEqual(titles(oneSided), []);
  assert.deepEqual(titles(withReport(oneSided, 2, { lostPeers: [1] })), ['2 nodes cannot reach all of their peers']);
});

const command = (cluster: Observed, platform: Observed['site']['platform']) =>
  assess({ ...cluster, site: { ...cluster.site, platform } }).problems[0]?.command ?? '';

test('commands fit the platform, and never contain a name that a shell would interpret', () => {
  const failed = withDrive(FOUR, [1, 0], { state: 'Failed' });
  assert.match(command(failed, 'kubernetes'), /^kubectl -n openlake logs .*spec.nodeName=gpu-002/);
  assert.equal(command(failed, 'hosts'), 'ssh 10.40.0.12 journalctl -u openlake -n 100');
  assert.equal(command(withReport(failed, 1, { name: 'two words' }), 'local'), 'openlake status');
});

test('capacity is without parity, and the fullest drive decides the forecast', () => {
  const growth = { bytesPerSecond: 1e6, windowSeconds: 600 };
  const { capacity } = assess(withDrive(FOUR, [0, 0], { usedBytes: DRIVE_BYTES - 1e9, growth }));
  assert.deepEqual([capacity.usableBytes, capacity.growthBytesPerSecond, capacity.fullInSeconds], [2 * DRIVE_BYTES, 2e6, 1000]);
  assert.equal(assess(FOUR).capacity.growthBytesPerSecond, null);
});

test('drives in doubt add no tolerance, and the verdict does not call them safe', () => {
  const unreported = withMember(FOUR, 1, { report: undefined, isCurrent: false, failure: 'unsupported' });
  const cases: [Observed, string, writes: number, reads: number][] = [
    [withDrive(FOUR, [1, 0], { state: 'Suspect' }), 'Your data is safe', 0, 1],
    [unreported, 'Your data is available', 0, 1],
    [withNodeDown(unreported, 2), 'Your data is available, with less redundancy', 0, 0],
    [withReport(withReport(FOUR, 1, { lostPeers: [2] }), 2, { lostPeers: [1] }), 'The network is partitioned', 0, 0],
    [healthyCluster(1, 1, { data: 1, parity: 0 }), 'Your data is available', 0, 0],
  ];
  for (const [cluster, ...expected] of cases) {
    const { headline, tolerance: left } = assess(cluster);
    assert.deepEqual([headline, left.writes?.nodes, left.reads?.nodes], expected);
  }
});

test('a local cluster says that its drives share one disk', () => {
  assert.match(assess({ ...FOUR, site: { ...FOUR.site, platform: 'local' } }).summary, /share one disk/);
});
