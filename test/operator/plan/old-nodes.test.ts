/** A cluster with nodes that are too old is left alone until their pods are gone, and one with supported nodes is managed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isTooOld } from '../../../node/text/release.ts';
import type { Pass } from '../../../operator/plan/actions.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../operator/plan/snapshot.ts';
import { carryOut, NOW_MS, runningSnapshot } from '../sample-snapshot.ts';
import { condition, kinds, message, withFields } from './pass-views.ts';

const OLD = '0.5.0';
const HELD = 'True UpgradeRequired';

/** By member ID. A member without a release does not answer. */
function reporting(snapshot: Snapshot, ...releases: readonly (string | undefined)[]): Snapshot {
  const answers = [...snapshot.answers].flatMap(([id, answer]) => {
    const version = releases[id];
    return version === undefined ? [] : [[id, { ...answer, info: answer.info && { ...answer.info, version } }] as const];
  });
  return { ...snapshot, answers: new Map(answers) };
}

const after = (snapshot: Snapshot): Snapshot => carryOut(snapshot, planPass(snapshot));
const stalled = ({ status }: Pass): string => condition(status, 'Stalled');
const warnings = ({ events }: Pass): string[] => events.filter(({ type }) => type === 'Warning').map(({ reason }) => reason);
const running = runningSnapshot();
/** The resource asks for a new release, and the nodes run an old one. */
const old = withFields(reporting(running, OLD, OLD, OLD, OLD), { version: '0.7.0' });
const held = after(old);

test('releases are compared by their numbers', () => {
  const versions = ['0.1.0', '0.5.12', '0.5.0-rc.1', '0.6.0', '0.6.0-rc.1', '0.10.0', '1.0.0', 'nightly', undefined];
  assert.deepEqual(versions.filter(isTooOld), ['0.1.0', '0.5.12', '0.5.0-rc.1']);
});

test('old nodes get no action, and one Warning that names them and both ways to upgrade', () => {
  const pass = planPass(old);
  assert.deepEqual([pass.actions, stalled(pass), condition(pass.status, 'Ready')], [[], HELD, 'True Serving']);
  assert.match(
    message(pass.status, 'Stalled'),
    /^release 0\.5\.0 runs on node-0, .*node-3; .*operator of 0\.6\.0.*kubectl -n ns delete daemonset/,
  );
  assert.deepEqual([warnings(pass), warnings(planPass(held))], [['UpgradeRequired'], []]);
  const { members, layout, config, rollout } = old.cluster.status;
  assert.deepEqual([pass.status.members, pass.status.layout, pass.status.config, pass.status.rollout], [members, layout, config, rollout]);
});

test('one old node suffices, also after it has stopped answering', () => {
  const pods = running.pods.map((pod, id) => (id === 3 ? { ...pod, revision: 'earlier' } : pod));
  const mixed = after(reporting({ ...running, pods }, '0.6.0', '0.6.0', '0.6.0', OLD));
  const silent = after(reporting(mixed, '0.6.0', '0.6.0', '0.6.0'));
  assert.deepEqual([planPass(mixed).actions, planPass(silent).actions], [[], []]);
  assert.match(message(planPass(silent).status, 'Stalled'), /runs on node-3;/);
  assert.notEqual(stalled(planPass({ ...silent, pods: pods.slice(0, 3) })), HELD);
});

test('a pod that has never answered counts by its tag, unless the cluster is new, or its nodes are newer than their tags', () => {
  const pods = running.pods.map((pod, id) => (id === 3 ? { ...pod, revision: 'earlier', image: `node:${OLD}`, running: false } : pod));
  const mixed = reporting({ ...running, pods }, '0.6.0', '0.6.0', '0.6.0');
  assert.deepEqual([planPass(mixed).actions, stalled(planPass(after(mixed)))], [[], HELD]);
  for (const change of [{ bootstrapped: false }, { version: { target: '0.0.1', current: '0.6.0' } }]) {
    const cluster = { ...mixed.cluster, status: { ...mixed.cluster.status, ...change } };
    assert.notEqual(stalled(planPass({ ...mixed, cluster })), HELD, JSON.stringify(change));
  }
});

test('old pods count while they are down or terminating, and while the spec is invalid', () => {
  for (const change of [{}, { running: false }, { deletedAtMs: NOW_MS }]) {
    const silent = { ...reporting(held), pods: held.pods.slice(3).map((pod) => ({ ...pod, ...change })) };
    const { cluster } = after(withFields(silent, { region: 7 }));
    const pass = planPass(after({ ...silent, cluster: { ...cluster, spec: silent.cluster.spec } }));
    assert.deepEqual([pass.actions, stalled(pass)], [[], HELD], JSON.stringify(change));
  }
});

test('after a complete stop the new release starts on the same members, and its silent pods do not pass for old', () => {
  const stopped = { ...reporting(held), pods: [] };
  const pass = planPass(stopped);
  assert.ok(kinds(pass).includes('apply DaemonSet sample-p0'));
  assert.deepEqual([pass.status.layout, pass.status.version], [old.cluster.status.layout, { target: '0.7.0' }]);
  const pods = held.pods.map((pod) => ({ ...pod, revision: 'new', ready: false }));
  // The first is an operator that was killed before it wrote the status.
  for (const before of [stopped, after(stopped)]) assert.notEqual(stalled(planPass(after({ ...before, pods }))), HELD);
});

test('a stopped cluster is not started with its old release again', () => {
  const pass = planPass(after(withFields({ ...reporting(held), pods: [] }, { version: OLD })));
  assert.deepEqual([pass.actions, stalled(pass)], [[], HELD]);
  assert.match(message(pass.status, 'Stalled'), /are stopped, and spec\.version is 0\.5\.0: expected 0\.6\.0 or newer/);
});

const tagged = (tag: string): Snapshot => ({
  ...running,
  children: [{ kind: 'DaemonSet', name: 'sample-p0', uid: 'd', image: `registry.invalid:5000/node:${tag}` }],
});

test('supported nodes are managed whatever their tag, but are not rolled back to an old release', () => {
  assert.ok(kinds(planPass(withFields(tagged('0.0.1'), { version: '0.0.1' }))).includes('apply DaemonSet sample-p0'));
  const pass = planPass(withFields(tagged('0.6.0'), { version: OLD }));
  assert.deepEqual([pass.actions, stalled(pass)], [[], HELD]);
});
