/** `kubectl rollout restart` of a pool's DaemonSet is a rolling restart like any other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { IGNORED_RESTART, RESTARTED_AT } from '../../../../operator/api/annotations.ts';
import { PodFleet } from './pod-fleet.ts';

const TIMES = ['2027-01-01T10:00:00Z', '2027-01-02T10:00:00Z'] as const;
const ROLLOUT_SECONDS = 450;

for (const crashes of [false, true]) {
  test(`each command restarts each pod once, in turn${crashes ? ', although the operator is killed' : ''}`, () => {
    const fleet = Object.assign(new PodFleet(() => undefined), { crashes });
    for (const [index, time] of TIMES.entries()) {
      fleet.restartAt(time);
      fleet.run(ROLLOUT_SECONDS);
      assert.deepEqual([fleet.restarts, fleet.down.most], [Array(4).fill(index + 1), 1]);
      assert.equal(fleet.status.rollout?.cause, RESTARTED_AT);
    }
  });
}

test('it waits for approval', () => {
  const fleet = new PodFleet(({ spec }) => Object.assign(spec, { update: { type: 'OnApproval' } }));
  fleet.restartAt(TIMES[0]);
  fleet.run(120);
  assert.deepEqual([fleet.restarts, fleet.status.rollout?.blockedReason], [[0, 0, 0, 0], 'WaitingForApproval']);
});

test('a command that an earlier operator ignored restarts nothing after the upgrade, but the next one does', () => {
  const fleet = new PodFleet(() => undefined);
  Reflect.deleteProperty(fleet.daemonSet.spec?.template.metadata?.annotations ?? {}, IGNORED_RESTART);
  for (const [index, time] of TIMES.entries()) {
    fleet.restartAt(time);
    fleet.run(ROLLOUT_SECONDS);
    assert.deepEqual(fleet.restarts, Array(4).fill(index));
  }
});

test('the same annotation in the resource restarts each pod once when it is added, changed or removed', () => {
  const fleet = new PodFleet(() => undefined);
  for (const [index, annotations] of [...TIMES.map((time) => ({ [RESTARTED_AT]: time })), {}].entries()) {
    fleet.edit({ pod: { annotations } });
    fleet.run(ROLLOUT_SECONDS);
    assert.deepEqual([fleet.restarts, fleet.status.rollout?.cause], [Array(4).fill(index + 1), 'pod.annotations']);
  }
});
