/** State, reason and message of members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { DriveView, InfoView } from '../../../../node/admin/schemas.ts';
import { describeMember } from '../../../../operator/plan/health/members.ts';
import type { ObservedNode, ObservedPod } from '../../../../operator/plan/snapshot.ts';
import { sampleNodes, samplePod } from '../../sample-snapshot.ts';

const member = { id: 0, pool: 'p0', nodeName: 'node-0', address: '10.0.0.1', zone: 'z' };

function describe(warnings: readonly (readonly string[] | undefined)[], more: Partial<InfoView> = {}): ReturnType<typeof describeMember> {
  const drives = warnings.map((texts, index): DriveView => {
    const drive = {
      index,
      path: `/mnt/d${index}`,
      state: 'Healthy',
      reason: '',
      setId: 0,
      slot: index,
      capacityBytes: 1,
      usedBytes: 0,
    } as const;
    return { ...drive, durabilityClass: 'fua', ...(texts === undefined ? {} : { warnings: [...texts] }) };
  });
  const info = {
    node: { id: 0, name: 'node-0' },
    version: '0.6.0',
    engine: { kind: 'uring', reason: '' },
    rdma: { loaded: false, reason: '', devices: [], declined: [], frames: [] },
    cores: 1,
    uptimeSeconds: 1,
    ready: true,
    drives,
    cluster: { id: '', name: '', bootstrapped: true },
    ...more,
  };
  const answer = { info, config: undefined, view: undefined, error: undefined };
  return describeMember({ member, pod: samplePod('node-0'), node: undefined, answer, drives: 1, serving: 1, healing: [] });
}

test('a member whose drives share a disk serves, and reports that once', () => {
  const shared = '/mnt/d0 and /mnt/d1 lie on one disk (sda): they fail together';
  const { state, reason, message } = describe([[shared], [shared, '/mnt/d1 lies on the thin pool vg-pool-tpool']]);
  assert.deepEqual([state, reason, message], ['Serving', 'DrivesAtRisk', `${shared}; /mnt/d1 lies on the thin pool vg-pool-tpool`]);
});

test('a member whose budget is too small serves, and names the value to set', () => {
  const { state, reason, message = '' } = describe([[]], { memoryShortage: { neededBytes: 16 * 2 ** 30, purpose: 'its peers' } });
  assert.deepEqual([state, reason], ['Serving', 'MemoryTooSmall']);
  assert.equal(message, 'spec.io.memory is too small for its peers: set it to 16Gi, which restarts the pods');
});

test('a member without warnings has no reason to give', () => {
  const { state, reason, message } = describe([[], undefined]);
  assert.deepEqual([state, reason, message], ['Serving', undefined, undefined]);
});

const [ready] = sampleNodes(1) as [ObservedNode];
const refused = { info: undefined, config: undefined, view: undefined, error: 'connect ECONNREFUSED 10.0.0.1:9002' };

/** A member that does not answer. */
function silent(pod: ObservedPod | undefined, more: { readonly node?: ObservedNode; readonly refusal?: string } = {}): unknown[] {
  const observed = {
    member,
    pod,
    node: more.node ?? ready,
    refusal: more.refusal,
    answer: refused,
    drives: 0,
    serving: undefined,
    healing: [],
  };
  const { state, reason, message } = describeMember(observed);
  return [state, reason, message];
}

test('a pod that is not admitted is explained', () => {
  const refusal = 'FailedCreate: Error creating: pods "lake-p0-" is forbidden: violates PodSecurity "baseline:latest"';
  assert.deepEqual(silent(undefined, { refusal }), ['Joining', 'NoPod', `there is no pod on node node-0 yet: ${refusal}`]);
  assert.deepEqual(silent(undefined), ['Joining', 'NoPod', 'there is no pod on node node-0 yet']);
});

test('in a crash loop the last words come first, also while the container is up for a moment', () => {
  const terminationMessage = 'Cannot use /etc/openlake/node-0.toml: 1 problem';
  const looping = samplePod('node-0', { ready: false, readySinceMs: undefined, terminationMessage });
  assert.deepEqual(silent(looping), [
    'Starting',
    'NoAnswer',
    `last terminated with: ${terminationMessage}; after the restart: ${refused.error}`,
  ]);
  // For a pod that is ready, an old termination message explains nothing.
  assert.deepEqual(silent(samplePod('node-0', { terminationMessage })), ['Unreachable', 'NoAnswer', refused.error]);
});

test('a node that is not Ready is called that, whatever its pod looks like', () => {
  const node = { ...ready, ready: false };
  const expected = ['Unreachable', 'NodeNotReady', 'node node-0 is not ready'];
  for (const pod of [undefined, samplePod('node-0'), samplePod('node-0', { deletedAtMs: 1 }), samplePod('node-0', { phase: 'Failed' })])
    assert.deepEqual(silent(pod, { node }), expected);
});
