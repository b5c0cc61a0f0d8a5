/** The minimal write quorum, from the resource or a host's file to the data plane and the drives, and what keeps it from changing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { viewSets } from '../../../node/admin/sets.ts';
import { adoptingResource } from '../../../node/cli/recovery-report.ts';
import { describeProblem } from '../../../node/config/check.ts';
import { SHARED_FILE } from '../../../node/config/file.ts';
import { type HostRecord, withLayout } from '../../../node/config/host/record.ts';
import { fixedSettings, hostSettings } from '../../../node/config/host/settings.ts';
import { decodeLayoutRecord, encodeLayoutRecord, layoutOf, layoutRecordOf } from '../../../node/config/layout-record.ts';
import { recoverLayout } from '../../../node/config/layout-recovery.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { engineConfig } from '../../../node/engine/engine-config.ts';
import { assessSet, type SetFacts } from '../../../node/layout/health.ts';
import { withHash } from '../../../node/layout/moves.ts';
import { whyNotStopped } from '../../../node/layout/safety.ts';
import { factsByOwners } from '../../../node/layout/slot-reports.ts';
import { whyNotSuccessor } from '../../../node/layout/succession.ts';
import { validateCluster } from '../../../operator/api/validate.ts';
import { decodeLayout, desiredLayout } from '../../../operator/desired/layout.ts';
import { sharingGroups } from '../../../operator/desired/sharing.ts';
import { planCluster } from '../../../operator/plan/members/plan-cluster.ts';
import { hostText } from '../../node/config/host-text.ts';
import { sampleCandidates, sampleCluster, samplePlanInput, wholeConfigs } from '../sample-cluster.ts';

const DEFAULT = { setSize: 16, parity: 4 };
const MINIMAL = { ...DEFAULT, writeQuorum: 'Minimal' };

function planOf(erasure: object, { count = 16, names = ['d0'] } = {}) {
  const drives = { directories: { parent: '/mnt', names } };
  const cluster = sampleCluster((document) =>
    Object.assign(document.pool, { erasure, drives, nodes: { count, gpu: 'Ignore', rdma: 'Ignore' } }),
  );
  const plan = planCluster(samplePlanInput(cluster, sampleCandidates(count, 2)));
  assert.ok(plan.kind === 'apply');
  const [text = ''] = wholeConfigs(plan.children.config.stringData).values();
  return { ...plan, cluster, text, config: configOf(text) };
}

function configOf(text: string): NodeConfig {
  const result = parseNodeConfig(text);
  assert.ok(result.kind === 'ok', problemsOf(text));
  return result.config;
}

function problemsOf(text: string, record?: HostRecord): string {
  const result = parseNodeConfig(text, record);
  return result.kind === 'ok' ? '' : result.problems.map(describeProblem).join('; ');
}

const [usual, minimal] = [planOf(DEFAULT), planOf(MINIMAL)];

/** The first set, with these nodes down. */
function factsOf({ layout }: typeof minimal, down: readonly number[]): SetFacts {
  const [set] = decodeLayout(layout).sets;
  assert.ok(set !== undefined);
  const slots = set.slots.map(({ node, drive }, slot) => {
    return { slot, nodeId: node, drive, state: down.includes(node) ? 'Unreachable' : 'Serving', redundancy: 'Redundant' };
  });
  const reports = slots.map(({ nodeId }) => ({ nodeId, slots }));
  return factsByOwners(set, reports);
}

test('the write quorum reaches the status, the admin API and the data plane, in the file that older nodes read and refuse', () => {
  const { layout, config, warnings, children } = minimal;
  assert.deepEqual([layout.pools[0]?.writeQuorum, layout.pools[0]?.writesLose.nodes], [13, 3]);
  assert.deepEqual(warnings, ['pool p0: with a write quorum of 13, a new object may survive the loss of only 1 drive until it is healed']);
  assert.match(children.config.stringData[SHARED_FILE] ?? '', /^write_quorum = 13$/m);
  assert.equal(engineConfig(config).layout.sets[0]?.writeQuorum, 13);
  assert.equal(viewSets(config, { drives: [], peers: [] })[0]?.writeQuorum, 13);
});

test('without an effect, the field changes neither layout nor configuration', () => {
  assert.doesNotMatch(usual.text, /write_quorum/);
  assert.equal(planOf({ ...DEFAULT, writeQuorum: 'Default' }).text, usual.text);
  const narrow = planOf({ ...MINIMAL, parity: 3 });
  assert.equal(narrow.text, planOf({ ...DEFAULT, parity: 3 }).text);
  assert.deepEqual(narrow.warnings, ['pool p0: erasure.writeQuorum has no effect: the default of 13+3 is already the smallest']);
});

test('it cannot be changed in the resource, in a configuration, or by a later layout', () => {
  for (const [before, after] of [
    [usual, minimal],
    [minimal, usual],
  ] as const) {
    const result = validateCluster(after.cluster, before.cluster);
    assert.match(result.kind === 'invalid' ? result.problems.map(describeProblem).join() : '', /erasure is immutable/);
    const [current, next] = [layoutOf(before.config), layoutOf(after.config)];
    assert.match(whyNotSuccessor(current, next) ?? '', /^layout\.hash/);
    assert.match(whyNotSuccessor(current, withHash({ ...next, epoch: 2 })) ?? '', /^set 0 holds objects: expected it unchanged/);
  }
  assert.match(problemsOf(minimal.text.replace('write_quorum = 13\n', '')), /^layout\.hash/);
  for (const value of [12, 14]) {
    const problems = problemsOf(minimal.text.replace('write_quorum = 13', `write_quorum = ${value}`));
    assert.match(
      problems,
      new RegExp(`^sets\\[0\\]\\.write_quorum = ${value}: expected at least 13 and less than 14, the default of 12\\+4`),
    );
  }
});

test('drives store it in a format of its own, and a resource without the field adopts it', () => {
  const { config, members } = minimal;
  const record = decodeLayoutRecord(encodeLayoutRecord(layoutRecordOf(config)));
  assert.deepEqual([record.format, layoutRecordOf(usual.config).format], [3, 1]);
  const slot = config.sets[0]?.slots.findIndex(({ node }) => node === config.node.id) ?? 0;
  const drives = [{ path: '/mnt/d0', place: { cluster: config.cluster.id, set: 0, slot }, problem: '' }];
  const result = recoverLayout(config.cluster.id, [{ name: 'node-0', drives, record }]);
  assert.ok(result.kind === 'recovered');
  const { spec } = adoptingResource(result.recovery, '1.0.0') as { spec: { pools: { erasure: unknown }[] } };
  assert.deepEqual(spec.pools[0]?.erasure, MINIMAL);
  const adopted = desiredLayout({ pools: usual.cluster.spec.pools, members }, minimal.layout);
  assert.deepEqual(adopted.kind === 'ok' && adopted.layout, minimal.layout);
  // Drives without a record were written with the default.
  const guessed = desiredLayout({ pools: minimal.cluster.spec.pools, members, isAdopting: true });
  assert.deepEqual(guessed.kind === 'ok' && guessed.layout, usual.layout);
});

test('a set stays writable with one more node down, but restarts and drains do not use that', () => {
  assert.deepEqual([assessSet(factsOf(usual, [1, 2, 3])).state, assessSet(factsOf(minimal, [1, 2, 3])).state], ['ReadOnly', 'Degraded']);
  assert.equal(assessSet(factsOf(minimal, [1, 2, 3, 4])).state, 'ReadOnly');
  const restart = { node: 0, name: 'it', keep: 'Writable' } as const;
  assert.equal(whyNotStopped([factsOf(minimal, [1])], restart), undefined);
  assert.match(
    whyNotStopped([factsOf(minimal, [1, 2])], restart)?.message ?? '',
    /13 of 16 slots remain and 14 are required for a planned stop/,
  );
  assert.equal(sharingGroups(minimal.layout, 'Writable')[0]?.spareNodes, 2);
  // Three slots of a set on one node: only the minimal write quorum lets it stop.
  const six = { count: 6, names: ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'] };
  assert.equal(whyNotStopped([factsOf(planOf(MINIMAL, six), [])], restart), undefined);
  assert.equal(whyNotStopped([factsOf(planOf(DEFAULT, six), [])], restart)?.reason, 'LayoutCannotSpareNode');
});

test('hosts choose it for a pool, and cannot change it once they have formed a cluster', () => {
  const top = { set_drive_count: '8', default_parity_count: '4' };
  const [plain, chosen] = [hostText({ top }), hostText({ top: { ...top, write_quorum: '"minimal"' } })];
  assert.deepEqual([configOf(plain).sets[0]?.write_quorum, configOf(chosen).sets[0]?.write_quorum], [undefined, 5]);
  const own = hostText({ top, tables: '[[pools]]\nname = "hosts"\nwrite_quorum = "minimal"\n' });
  assert.equal(configOf(own).layout.hash, configOf(chosen).layout.hash);
  const recordOf = (text: string): HostRecord => {
    const config = configOf(text);
    return { cluster: config.cluster.id, whole: true, served: true, settings: fixedSettings(hostSettings(config)) };
  };
  assert.equal(problemsOf(chosen, recordOf(chosen)), '');
  assert.equal(problemsOf(plain, recordOf(chosen)), 'write_quorum = "default": expected minimal, with which the cluster was formed');
  assert.equal(problemsOf(chosen, recordOf(plain)), 'write_quorum = "minimal": expected default, with which the cluster was formed');
  const later = withLayout(recordOf(chosen), withHash({ ...layoutOf(configOf(chosen)), epoch: 2 }), configOf(chosen).nodes);
  assert.equal(problemsOf(chosen, later), '');
  assert.match(problemsOf(plain, later), /^pool hosts has 4\+4 on nodes .*: expected 4\+4 \(write quorum 5\) on nodes/);
});
