/** The progress of healing in the status, with rounded numbers, so that it changes seldom. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RELEASED_NAMES } from '../../../../node/admin/heal.ts';
import type { HealView, Redundancy } from '../../../../node/admin/schemas.ts';
import type { MemberStatus } from '../../../../operator/api/status.ts';
import { describeProgress, progressOf, summarizeProgress } from '../../../../operator/plan/health/healing.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import { answersOf, NOW_MS, runningSnapshot } from '../../sample-snapshot.ts';

function drive(index: number, redundancy: Redundancy, seen: Partial<HealView['drives'][number]> = {}): HealView['drives'][number] {
  return {
    index,
    setId: 0,
    slot: index,
    redundancy,
    state: RELEASED_NAMES[redundancy],
    unrecoverable: [],
    reason: '',
    irreparable: [],
    objectsTotal: 0,
    bytesTotal: 0,
    failedTotal: 0,
    objectsLeft: 0,
    bytesLeft: 0,
    secondsLeft: null,
    hintsWaiting: 0,
    damagedWaiting: 0,
    leastShards: null,
    allShards: 4,
    scrub: { objects: 0, bytes: 0, damaged: 0, differences: 0, passes: 0 },
    ...seen,
  };
}

const heal = (...drives: HealView['drives']): HealView => ({ fullyRedundant: false, whole: false, drives, hintsHeld: 0 });
const words = (...drives: HealView['drives']): string | undefined => {
  const progress = progressOf(heal(...drives));
  return progress === undefined ? undefined : describeProgress(progress);
};

test('drives that lack something count, with all that waits for them', () => {
  assert.equal(words(drive(0, 'Redundant', { objectsTotal: 5 })), undefined);
  assert.equal(
    words(drive(0, 'Healing', { objectsTotal: 37_456, hintsWaiting: 59_513 }), drive(1, 'Redundant', { objectsTotal: 1_000_000 })),
    '1 drive healing: 37000 objects done, about 60000 left',
  );
  assert.equal(words(drive(0, 'Blank'), drive(1, 'Backfilling')), '2 drives healing: 0 objects done, remainder unknown');
});

test('a time estimate is reported only if every healing drive has a rate', () => {
  const filled = drive(0, 'Backfilling', { objectsTotal: 900, objectsLeft: 5_000, secondsLeft: 605 });
  assert.equal(words(filled), '1 drive healing: 900 objects done, about 5000 left, about 11 min');
  assert.equal(words(filled, drive(1, 'Healing', { hintsWaiting: 10 })), '2 drives healing: 900 objects done, about 5000 left');
});

const member = (healing?: MemberStatus['healing']): MemberStatus => ({
  id: 0,
  pool: 'p0',
  nodeName: 'n',
  address: '',
  zone: '',
  ...(healing === undefined ? {} : { healing }),
});

test('the column of kubectl sums up all members, and is empty where nothing heals', () => {
  assert.equal(summarizeProgress([member()]), undefined);
  const some = { drives: 1, objectsDone: 0, objectsLeft: 61_000 };
  assert.equal(summarizeProgress([member(some), member(), member({ ...some, objectsLeft: 900 })]), '2 drives, 62000 objects left');
  assert.equal(summarizeProgress([member(some), member({ drives: 1, objectsDone: 0 })]), '2 drives');
});

test('the status shows the progress of a healing member, and what it waits for', () => {
  const snapshot = runningSnapshot();
  const answers = answersOf(snapshot.cluster.status, { away: new Set(), healing: new Set([2]), nowMs: NOW_MS });
  const answer = answers.get(2);
  assert.ok(answer !== undefined);
  answers.set(2, { ...answer, heal: heal(drive(0, 'Healing', { reason: 'two others are away', hintsWaiting: 12 })) });
  const { status } = planPass({ ...snapshot, answers });
  assert.equal(status.healing, '1 drive, 12 objects left');
  const { reason, message, healing } = status.members?.[2] ?? {};
  assert.deepEqual(healing, { drives: 1, objectsDone: 0, objectsLeft: 12 });
  assert.deepEqual([reason, message], ['DrivesHealing', 'drive 0 (set 0) is Healing: two others are away']);
});
