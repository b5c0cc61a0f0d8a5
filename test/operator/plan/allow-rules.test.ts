/** An `allow` rule that lacks its prefix or its modes allows no more than it did. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readAppliedSecrets } from '../../../operator/observe/applied-config.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../operator/plan/snapshot.ts';
import { runningSnapshot } from '../sample-snapshot.ts';
import { condition, conditionText, filesOf, withFields } from './pass-views.ts';

const WHOLE = { namespace: 'vision', bucket: 'corp' };
const FOLDER = { ...WHOLE, prefix: 'vision/' };
const remotesWith = (allow: readonly object[]) => [{ name: 'origin', provider: 'AWS', credentials: { anonymous: true }, allow }];

/** A cluster whose nodes have these rules. */
function runningWith(allow: readonly object[]): Snapshot {
  const running = runningSnapshot();
  const applied = readAppliedSecrets(filesOf(planPass(withFields(running, { remotes: remotesWith([]) })))) ?? assert.fail('no secrets');
  return { ...running, applied: { ...applied, remotes: applied.remotes?.map((remote) => Object.assign(remote, { allow })) ?? [] } };
}

function outcomeOf(snapshot: Snapshot, allow: readonly object[], more: object = {}) {
  const pass = planPass(withFields(snapshot, { remotes: remotesWith(allow), ...more }));
  const rules = structuredClone(readAppliedSecrets(filesOf(pass))?.remotes?.[0]?.allow);
  return { rules, isRefused: condition(pass.status, 'Stalled') === 'True AllowRuleRefused', text: conditionText(pass.status, 'Stalled') };
}

const reading = (rule: object): object => ({ ...rule, modes: ['ReadOnly'] });

for (const [what, applied, written, rules, isRefused] of [
  ['a new rule without a prefix allows nothing', [], [WHOLE, FOLDER], [FOLDER], true],
  ['an empty prefix is none', [], [{ ...WHOLE, prefix: '' }], [], true],
  ['a rule that loses its prefix allows nothing', [FOLDER], [WHOLE], [], true],
  ['allKeys allows the bucket, and does not reach the nodes', [], [{ ...WHOLE, allKeys: true }], [WHOLE], false],
  ['allKeys excludes a prefix', [], [{ ...FOLDER, allKeys: true }], [], true],
  ['a rule from before allKeys stays', [WHOLE], [WHOLE], [WHOLE], false],
  ['such a rule can lose a mode', [WHOLE], [reading(WHOLE)], [reading(WHOLE)], false],
  ['such a rule gains no mode', [reading(WHOLE)], [{ ...WHOLE, modes: ['ReadOnly', 'WriteBack'] }], [reading(WHOLE)], true],
  ['such a rule covers no other namespace', [WHOLE], [{ ...WHOLE, namespace: 'speech' }], [], true],
  ['a rule that loses its modes keeps them', [reading(FOLDER)], [FOLDER], [reading(FOLDER)], true],
] as const)
  test(what, () => {
    const outcome = outcomeOf(runningWith(applied), written);
    assert.deepEqual([outcome.rules, outcome.isRefused], [rules, isRefused]);
  });

test('the status names the rule and the remedy', () => {
  assert.match(outcomeOf(runningWith([]), [WHOLE]).text, /remotes\[origin\]\.allow\[vision, corp\]\.prefix is missing: .*allKeys: true/);
});

test('a rule from before allKeys outlasts the loss of the configuration, and a restore', () => {
  const lost = { ...runningSnapshot(), applied: undefined };
  assert.deepEqual(outcomeOf(lost, [WHOLE]).rules, [WHOLE]);
  const { status } = lost.cluster;
  const starting = { ...lost, cluster: { ...lost.cluster, status: { ...status, bootstrapped: false } } };
  assert.deepEqual(outcomeOf(starting, [WHOLE], { adopt: status.clusterId }).rules, [WHOLE]);
  assert.deepEqual(outcomeOf(starting, [WHOLE]).rules, []);
  const withoutStatus = { ...starting, applied: runningWith([FOLDER]).applied };
  assert.deepEqual(outcomeOf(withoutStatus, [WHOLE], { adopt: status.clusterId }).rules, []);
});
