/** Leader election: there are never two leaders, and the next one takes over when the Lease is given up or not renewed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Lease } from '@kubernetes/client-node';
import { createClient } from '../../../operator/kube/client.ts';
import { type Leadership, microTime, startElection } from '../../../operator/kube/leader.ts';
import { eventually, WAIT_TIMEOUT_MS } from '../../support/wait.ts';
import { type FakeKube, startFakeKube } from '../fake-kube/fake-kube.ts';

/** No Lease expires and no renewal is late unless a test shortens these, so the speed of the machine decides nothing. */
const times = { durationMs: 3_600_000, deadlineMs: 1_800_000, periodMs: 50 };
/** Ends a test that waits for an hour. */
const HANG = { timeout: WAIT_TIMEOUT_MS };
const place = { collection: '/apis/coordination.k8s.io/v1/namespaces/ns/leases', name: 'operator' };

/** Ends with the test, whatever becomes of that. */
function elect(kube: FakeKube, identity: string, stack: AsyncDisposableStack, shortened: Partial<typeof times> = {}): Leadership {
  const options = { name: 'operator', namespace: 'ns', identity, onError: () => undefined, ...times, ...shortened };
  return stack.adopt(startElection(createClient(kube.config), options), (leadership) => leadership.release());
}

/** Gives each replica a few attempts. The leader makes two requests in each. */
async function severalRounds(kube: FakeKube, replicas: number): Promise<void> {
  const earlier = kube.requests.length;
  await eventually(() => kube.requests.length >= earlier + 4 * (replicas + 1));
}

const holder = (kube: FakeKube): string | undefined => (kube.store.get(place) as V1Lease | undefined)?.spec?.holderIdentity;

test('one of two leads; when it lets go the other takes over at once', HANG, async () => {
  await using kube = await startFakeKube();
  await using stack = new AsyncDisposableStack();
  const first = elect(kube, 'a', stack);
  await first.acquired;
  const second = elect(kube, 'b', stack);
  await severalRounds(kube, 2);
  assert.ok(first.isLeader() && !second.isLeader());
  assert.ok(first.renewedMsAgo() < times.deadlineMs);
  assert.equal(second.renewedMsAgo(), Number.POSITIVE_INFINITY);
  await first.release();
  await second.acquired;
  assert.ok(!first.isLeader());
  assert.equal(holder(kube), 'b');
  assert.equal((kube.store.get(place) as V1Lease).spec?.leaseTransitions, 1);
  await second.release();
});

test('a holder that vanished is followed after the duration, by the clock of who waits', async () => {
  await using kube = await startFakeKube();
  await using stack = new AsyncDisposableStack();
  // Its time is in the future by another clock. Only whether the Lease changes matters.
  const renewTime = '2099-01-01T00:00:00.000000Z';
  kube.store.put(place, {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name: 'operator' },
    spec: { holderIdentity: 'gone', renewTime },
  });
  const startedMs = performance.now();
  const next = elect(kube, 'b', stack, { durationMs: 500 });
  await next.acquired;
  assert.ok(performance.now() - startedMs >= 500);
  await next.release();
});

test('a holder that cannot renew has lost before another can take it', HANG, async () => {
  await using kube = await startFakeKube();
  await using stack = new AsyncDisposableStack();
  const first = elect(kube, 'a', stack, { deadlineMs: 500 });
  await first.acquired;
  kube.fail('/leases/operator', { status: 500, reason: 'InternalError', times: 1_000_000 });
  await first.lost;
  assert.equal(first.isLeader(), false);
});

test('of many that try at once one gets it', async () => {
  await using kube = await startFakeKube();
  await using stack = new AsyncDisposableStack();
  const all = ['a', 'b', 'c', 'd', 'e'].map((identity) => elect(kube, identity, stack));
  await Promise.race(all.map((leadership) => leadership.acquired));
  await severalRounds(kube, all.length);
  assert.deepEqual(all.filter((leadership) => leadership.isLeader()).length, 1);
  await Promise.all(all.map((leadership) => leadership.release()));
});

test('a Lease that another replica acquired is lost', async () => {
  await using kube = await startFakeKube();
  await using stack = new AsyncDisposableStack();
  const first = elect(kube, 'a', stack);
  await first.acquired;
  const lease = kube.store.get(place) as V1Lease;
  kube.store.put(place, { ...lease, spec: { ...lease.spec, holderIdentity: 'thief' } });
  await eventually(() => !first.isLeader());
  await first.lost;
});

test('times have six digits of a second', () => {
  assert.equal(microTime(Date.UTC(2026, 0, 2, 3, 4, 5, 678)), '2026-01-02T03:04:05.678000Z');
});
