/** Adoption without the identity Secret: members and sets come from what the nodes find on their drives. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LATER_FILE } from '../../../../node/config/later-keys.ts';
import type { LayoutRecord } from '../../../../node/config/layout-record.ts';
import type { Survey } from '../../../../node/config/layout-recovery.ts';
import { parseNodeConfig } from '../../../../node/config/load.ts';
import { appendLaterKeys } from '../../../../node/config/toml.ts';
import { layoutHash } from '../../../../node/layout/hash.ts';
import { writeOffConfirmation } from '../../../../node/layout/write-off.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../../operator/plan/snapshot.ts';
import { wholeConfigs } from '../../sample-cluster.ts';
import { carryOut, freshSnapshot, runningSnapshot, withOwnSlots } from '../../sample-snapshot.ts';
import { condition, message, withSpec } from '../pass-views.ts';

const OLD = 'a'.repeat(32);
/** Nothing of it follows from the resource: not the epoch, the coding, the weight, or the order of the slots. */
const sets = [{ id: 5, pool: 'p0', data: 3, parity: 1, weight: 7, slots: [3, 1, 0, 2].map((node) => ({ node, drive: 0 })) }];
const hash = layoutHash({ epoch: 4, sets });
const blank: Survey = { drives: [{ path: '/mnt/openlake/d0', problem: '' }] };

/** The drive of a member; `replaced` is a member that it knows to have been replaced once. */
function driveOf(member: number, { replaced = -1, cluster = OLD } = {}): Survey & { record: LayoutRecord } {
  const members = [0, 1, 2, 3].map((id) => ({ id, address: `10.9.0.${id}`, incarnation: Number(id === replaced) }));
  const writer = { id: member, name: `earlier-${member}`, incarnation: Number(member === replaced), drives: ['/mnt/openlake/d0'] };
  const slot = sets[0]?.slots.findIndex(({ node }) => node === member) ?? 0;
  return {
    drives: [{ path: '/mnt/openlake/d0', place: { cluster, set: 5, slot }, problem: '' }],
    record: { format: 1, cluster: { id: cluster, name: 'old', region: 'us-east-1' }, epoch: 4, hash, sets, members, writer },
  };
}

/** A resource that adopts, whose nodes node-0, node-1, ... report these surveys. */
function reporting(surveys: readonly Survey[], count = 4): Snapshot {
  let snapshot = freshSnapshot(({ spec, pool }) => {
    Object.assign(spec, { adopt: OLD });
    Object.assign(pool, { nodes: { count, gpu: 'Ignore' } });
  }, count);
  for (let turn = 0; turn < 3; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  const starting = { info: undefined, config: undefined, view: undefined, error: 'status 503' };
  return { ...snapshot, answers: new Map(surveys.map((survey, id) => [id, { ...starting, surveys: [survey] }])) };
}

const machines = (snapshot: Snapshot): unknown => planPass(snapshot).status.members?.map(({ id, nodeName }) => `${id} ${nodeName}`);
const configText = (snapshot: Snapshot): string => JSON.stringify(planPass(snapshot).actions);

/** The configuration of node-0 with the later keys, and without them. */
function wholeTexts(snapshot: Snapshot): string[] {
  const objects = planPass(snapshot).actions.flatMap((action) => (action.kind === 'apply' ? [action.object] : []));
  const secret = objects.find(({ metadata }) => metadata?.name === 'sample-config') as { stringData: Record<string, string> };
  const base = new Map(wholeConfigs(secret.stringData)).get('node-0') ?? '';
  return [appendLaterKeys(base, secret.stringData[LATER_FILE] ?? ''), base];
}

test('nodes open no drive until all have reported; then each is the member that its drives say', () => {
  const waiting = reporting([driveOf(2), driveOf(0), driveOf(3)]);
  assert.match(configText(waiting), /provisional = true/);
  assert.match(message(planPass(waiting).status, 'Reconciling'), /waiting for node-3 to report/);

  const snapshot = reporting([driveOf(2), driveOf(0), driveOf(3), driveOf(1)]);
  assert.deepEqual(machines(snapshot), ['0 node-1', '1 node-3', '2 node-0', '3 node-2']);
  assert.doesNotMatch(configText(snapshot), /DaemonSet/, 'the decision is recorded before it is applied');
  const next = carryOut(snapshot, planPass(snapshot));
  assert.deepEqual([next.cluster.status.layout?.epoch, next.cluster.status.layout?.hash], [4, hash]);
  assert.ok(configText(next).includes(hash));
  assert.doesNotMatch(configText(next), /provisional/);
});

test('a machine with blank drives replaces a member that is gone, and one that was replaced does not come back', () => {
  const gone = reporting([blank, driveOf(0), driveOf(1), driveOf(3)]);
  assert.deepEqual(machines(gone), ['0 node-1', '1 node-2', '2 node-0', '3 node-3']);
  const outdated = planPass(reporting([driveOf(0), driveOf(1, { replaced: 2 }), driveOf(2), driveOf(3)])).status;
  assert.match(message(outdated, 'SpecValid'), /no node has the current drives of member 2/);
  assert.equal(outdated.layout?.provisional, true);
});

test('incarnations are recovered, and that of a member whose machine is gone rises', () => {
  const { members } = planPass(reporting([blank, driveOf(0), driveOf(1, { replaced: 1 }), driveOf(3)])).status;
  assert.deepEqual(
    members?.map(({ incarnation = 0 }) => incarnation),
    [0, 1, 1, 0],
  );
});

test('no member is replaced while the layout is provisional', () => {
  const replacement = { members: [{ id: 3, incarnation: 1, nodeName: 'node-9' }] };
  const waiting = withSpec(reporting([driveOf(2), driveOf(0), driveOf(3)]), (spec) => Object.assign(spec, { replacement }));
  // Drives that were in service, so that only the provisional layout keeps the entry from being examined.
  const { status } = planPass({ ...waiting, cluster: { ...waiting.cluster, status: { ...waiting.cluster.status, bootstrapped: true } } });
  assert.equal(status.layout?.provisional, true);
  assert.doesNotMatch(JSON.stringify(status), /Replacement(Invalid|Unsafe|InProgress)|claimedNode/);
});

test('drives of another cluster, blank ones, and other pools are named, and nothing is recorded', () => {
  const all = [0, 1, 2, 3];
  const cases: readonly (readonly [Snapshot, RegExp])[] = [
    [reporting(all.map((id) => driveOf(id, { cluster: 'b'.repeat(32) }))), /they hold the data of cluster b{32}/],
    [reporting(all.map(() => blank)), /all drives are blank/],
    [reporting([...all.map((id) => driveOf(id)), ...all.map(() => blank)], 8), /pool p0 with 4 nodes x 1 drives, but spec.pools has 8/],
  ];
  for (const [snapshot, reason] of cases) {
    const { status } = planPass(snapshot);
    assert.equal(condition(status, 'SpecValid'), 'False LayoutNotRecovered');
    assert.match(message(status, 'SpecValid'), reason);
    assert.equal(status.layout?.provisional, true);
  }
});

test('the layout is recovered once the pools are corrected', () => {
  const all = [0, 1, 2, 3];
  const wrong = reporting([...all.map((id) => driveOf(id)), ...all.map(() => blank)], 8);
  let snapshot = carryOut(wrong, planPass(wrong));
  assert.equal(condition(snapshot.cluster.status, 'SpecValid'), 'False LayoutNotRecovered');
  snapshot = withSpec(snapshot, (spec) => Object.assign(spec, reporting([]).cluster.spec));
  for (let turn = 0; turn < 4; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  const { status } = snapshot.cluster;
  assert.deepEqual([condition(status, 'SpecValid'), status.layout?.provisional, status.members?.length], ['True Valid', undefined, 4]);
});

test('drives of a release that stored no layout get the one that follows from the resource', () => {
  const snapshot = reporting([0, 1, 2, 3].map((id) => ({ drives: driveOf(id).drives })));
  const { provisional, ...computed } = snapshot.cluster.status.layout ?? {};
  assert.equal(provisional, true);
  assert.deepEqual(planPass(snapshot).status.layout, computed);
});

test('a set is written off once, and only with the confirmation for it and for this layout', () => {
  const drives = { directories: { parent: '/mnt/openlake', names: ['d0', 'd1', 'd2'], mountCheck: 'Directory' } };
  const running = runningSnapshot(({ pool }) => Object.assign(pool, { drives }));
  const { layout } = running.cluster.status;
  const confirmation = writeOffConfirmation(layout?.hash ?? '', [1]);
  const asking = (ids: number[]): Snapshot => withSpec(running, (spec) => Object.assign(spec, { writeOff: { sets: ids, confirmation } }));

  const mistyped = planPass(asking([2])).status;
  assert.equal(condition(mistyped, 'SpecValid'), 'False WriteOffNotConfirmed');
  assert.deepEqual(mistyped.layout, layout);

  // The set has returned since the confirmation was printed.
  const returned = planPass(asking([1])).status;
  assert.match(message(returned, 'SpecValid'), /set 1 is not lost: 4 of its 4 drives serve/);
  assert.deepEqual(returned.layout, layout);

  const confirmed = withOwnSlots(asking([1]), (set, { slot }) => (set === 1 && slot > 0 ? { state: 'Failed' } : {}));
  const [text = ''] = wholeTexts(confirmed);
  const parsed = parseNodeConfig(text);
  assert.deepEqual(parsed.kind === 'ok' ? parsed.config.layout.write_offs : parsed, [{ epoch: 3, sets: [1] }]);
  // Releases that know no write-offs must reject the layout, because they would not restore the records of the set.
  assert.match(JSON.stringify(parseNodeConfig(wholeTexts(confirmed)[1] ?? '')), /"kind":"invalid".*layout.hash/);
  const { status } = planPass(carryOut(confirmed, planPass(confirmed)));
  assert.deepEqual([status.layout?.epoch, status.layout?.sets.map(({ weight }) => weight)], [3, [100, 0, 100]]);
  assert.deepEqual([condition(status, 'SpecValid'), status.setsHealthy], ['True Valid', '2/2']);
});
