/** A slow member in the resource's status, in rollouts and in replacements. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SlowMember } from '../../../../node/text/slow-member.ts';
import { describeCluster } from '../../../../operator/cli/kube/describe-cluster.ts';
import { slowLines } from '../../../../operator/cli/status.ts';
import type { ObservedAnswer, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { sampleSlowMember } from '../../../node/sample-slow-member.ts';
import { condition } from '../pass-views.ts';
import { DELAY_SECONDS, Fleet } from '../replace/fleet.ts';

const fourNodes = (): Fleet => new Fleet({ members: 4, spares: 1, setSize: 4, parity: 2 });
const SILENT: ObservedAnswer = { info: undefined, config: undefined, view: undefined, error: 'did not respond within 2000 ms' };

/** The other nodes list the member and hold hints for it. Unless only a drive is slow, its own admin port times out. */
function reporting(slow: SlowMember): (snapshot: Snapshot) => Snapshot {
  const change = (id: number, answer: ObservedAnswer): ObservedAnswer =>
    id === slow.node && slow.cause !== 'Drive'
      ? SILENT
      : { ...answer, view: answer.view && { ...answer.view, slowMembers: [slow], hintsHeld: 70 } };
  return (snapshot) => ({ ...snapshot, answers: new Map([...snapshot.answers].map(([id, answer]) => [id, change(id, answer)])) });
}

test('the status names a slow member with its cause and evidence, and the cluster is Degraded but Ready', () => {
  for (const [cause, part, remedy] of [
    ['Node', 'the node', 'CPUs'],
    ['Link', 'the network link', 'switch port'],
    ['Drive', 'drive 0', 'SMART'],
  ] as const) {
    const fleet = fourNodes();
    const { status, events } = fleet.pass(0, reporting(sampleSlowMember(0, cause)));
    const { state, reason, message = '' } = fleet.member(0);
    assert.deepEqual([state, reason, status.membersReady], ['Serving', `Slow${cause}`, '4/4']);
    const evidence = 'a probe took 640 ms where other drives took 2 ms, measured by node-1 and node-2';
    assert.ok(message.startsWith(`${part} has been slow since 2025-12-31T23:58:45Z (${evidence}): `) && message.includes(remedy), message);
    assert.deepEqual([condition(status, 'Ready'), condition(status, 'Degraded')], ['True Serving', 'True SetsDegraded']);
    assert.match(events.find(({ type }) => type === 'Warning')?.message ?? '', /\(node 0, drive 0\) is slow/);
    assert.ok(describeCluster({ status }, []).includes(`member 0: Slow${cause}: ${message}`));
    assert.deepEqual([fleet.pass().status.phase, fleet.member(0).reason], ['Ready', undefined]);
  }
});

test('further probes do not change the status', () => {
  const fleet = fourNodes();
  fleet.run(0, reporting(sampleSlowMember(0, 'Drive')));
  const before = fleet.status;
  fleet.pass(5, reporting(sampleSlowMember(0, 'Drive', { probeMs: 910, seconds: 82, witnesses: [2, 3] })));
  assert.deepEqual(fleet.status, before);
});

test('a cordon keeps its reason, and does not hide the slowness', () => {
  const fleet = fourNodes();
  fleet.editNode('node-0', { cordoned: true });
  fleet.pass(0, reporting(sampleSlowMember(0, 'Drive')));
  assert.equal(fleet.member(0).reason, 'NodeCordoned');
  assert.match(fleet.member(0).message ?? '', /; drive 0 has been slow since/);
});

/** With a slow member 0. */
function rollOut(outdated: readonly string[]): { readonly deleted: string[]; readonly status: string } {
  const fleet = fourNodes();
  const distort = (snapshot: Snapshot): Snapshot => {
    const pods = snapshot.pods.map((pod) => (outdated.includes(pod.nodeName) ? { ...pod, revision: 'old' } : pod));
    return reporting(sampleSlowMember(0, 'Node'))({ ...snapshot, pods });
  };
  const actions = [1, 2, 3].flatMap(() => fleet.pass(1, distort).actions);
  const deleted = new Set(actions.flatMap((action) => (action.kind === 'delete-pod' ? [action.uid] : [])));
  return { deleted: [...deleted], status: JSON.stringify(fleet.status.rollout) };
}

test('a rollout restarts the slow member, and its neighbors wait', () => {
  assert.deepEqual(rollOut(['node-0', 'node-1', 'node-2', 'node-3']).deleted, ['uid-node-0']);
  const { deleted, status } = rollOut(['node-1', 'node-2', 'node-3']);
  assert.deepEqual(deleted, []);
  assert.match(status, /member 0 \(slow\)/);
});

test('a slow member is replaced on request, but never automatically, even if its Node is not Ready', () => {
  const slow = reporting(sampleSlowMember(0, 'Node'));
  const automatic = fourNodes();
  automatic.automate();
  automatic.editNode('node-0', { ready: false });
  automatic.run(2 * DELAY_SECONDS, slow);
  assert.deepEqual(automatic.moved(), []);
  for (const [id, moved] of [
    [0, [0]],
    [3, []],
  ] as const) {
    const fleet = fourNodes();
    fleet.request({ id, incarnation: 1, nodeName: 'node-4' });
    fleet.run(0, slow);
    assert.deepEqual(fleet.moved(), moved, fleet.membership);
  }
});

test('the status of a local cluster has a line for each slow member', () => {
  const nodes = [0, 1, 2].map((id) => ({ id, name: `p0-${id}` }));
  const [line = ''] = slowLines({ nodes, slowMembers: [sampleSlowMember(0, 'Drive')] });
  assert.match(line, /^p0-0: drive 0 has been slow for 1m15s \(a probe took 640 ms .* by p0-1 and p0-2\): check dmesg/);
});
