/** A simulated cluster for tests of pools: real passes, with nodes that load their rendered configurations and report moves. */
import assert from 'node:assert/strict';
import { hashOfLaterKeys, LATER_FILE } from '../../../../node/config/later-keys.ts';
import { layoutOf } from '../../../../node/config/layout-record.ts';
import { parseNodeConfig } from '../../../../node/config/load.ts';
import { compareConfigs } from '../../../../node/config/reload.ts';
import type { NodeConfig } from '../../../../node/config/schema.ts';
import { appendLaterKeys } from '../../../../node/config/toml.ts';
import type { NodeReport, SetProgress } from '../../../../node/layout/progress.ts';
import { whyNotSuccessor } from '../../../../node/layout/succession.ts';
import type { ClusterStatus } from '../../../../operator/api/status.ts';
import type { Pass, PlannedEvent } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../../operator/plan/snapshot.ts';
import { wholeConfigs } from '../../sample-cluster.ts';
import { answersOf, carryOut, configHashes, revisionsOf, runningSnapshot, samplePod } from '../../sample-snapshot.ts';
import { condition, withSpec } from '../pass-views.ts';

const DRIVE_BYTES = 1e12;

export class GrowingFleet {
  snapshot: Snapshot = runningSnapshot(undefined, 12);
  last: Pass = planPass(this.snapshot);
  /** What the nodes run, by their names. */
  configs: ReadonlyMap<string, NodeConfig> = new Map();
  readonly events: PlannedEvent[] = [];
  /** IDs of the members that do not answer. */
  readonly away: Set<number> = new Set();
  /** What every set reports. */
  progress: Partial<SetProgress> = { complete: false };
  /** How full the drives of the first pool are. */
  usedShare = 0.1;
  /** Of the used space, what compaction does not free, and what holds keys and metadata. */
  liveShare = 1;
  recordShare = 0;
  #laterHash = '';

  constructor() {
    this.#load();
  }

  get status(): ClusterStatus {
    return this.snapshot.cluster.status;
  }

  /** Such as `p0 Active, p1 Joining`. */
  get states(): string {
    return (this.status.pools ?? []).map(({ name, state }) => `${name} ${state}`).join(', ');
  }

  /** Sets the pools of the spec, each as its differences from the first one. Undefined removes a field. */
  setPools(...changes: readonly object[]): void {
    const [pool] = (runningSnapshot().cluster.spec as { readonly pools: readonly object[] }).pools;
    this.snapshot = withSpec(this.snapshot, (spec) =>
      Object.assign(spec, { pools: JSON.parse(JSON.stringify(changes.map((change) => ({ ...pool, ...change })))) }),
    );
  }

  /**
   * Enough passes for every step that is due. Each checks that no pod restarts, that only a recorded epoch is rendered, and that a new one
   * does not count as applied.
   */
  run(): void {
    for (let turn = 0; turn < 14; turn += 1) {
      const recordedEpoch = this.status.layout?.epoch;
      this.last = planPass(this.observe());
      this.snapshot = carryOut(this.snapshot, this.last);
      this.events.push(...this.last.events);
      this.#load();
      assert.ok(this.last.actions.every(({ kind }) => kind !== 'delete-pod') && this.status.rollout === undefined);
      assert.ok([...this.configs.values()].every(({ layout }) => layout.epoch === recordedEpoch));
      if (this.status.layout?.epoch !== recordedEpoch) assert.match(condition(this.status, 'ConfigApplied'), /^False/);
    }
  }

  #load(): void {
    const applied = this.last.actions.flatMap((action) => (action.kind === 'apply' ? [action.object] : []));
    const secret = applied.find(({ metadata }) => metadata?.name === 'sample-config') as { stringData: Record<string, string> } | undefined;
    if (secret === undefined) return;
    const { [LATER_FILE]: later, ...files } = secret.stringData;
    this.#laterHash = hashOfLaterKeys(later);
    const configs = [...wholeConfigs(files)].map(([name, text]) => {
      const result = parseNodeConfig(later === undefined ? text : appendLaterKeys(text, later));
      assert.ok(result.kind === 'ok', JSON.stringify(result));
      assert.equal(whyNotSuccessor(layoutOf(this.configs.get(name) ?? result.config), layoutOf(result.config)), undefined);
      const { restart, refused } = compareConfigs(this.configs.get(name) ?? result.config, result.config);
      assert.deepEqual([...restart, ...refused], [], `${name} applies it without a restart`);
      return [name, result.config] as const;
    });
    this.configs = new Map(configs);
  }

  /** The snapshot with the pods and answers that follow from the last pass. */
  observe(): Snapshot {
    const members = this.status.members ?? [];
    const placed = members.filter(({ nodeName }) => this.configs.has(nodeName));
    const away = new Set([...this.away, ...members.filter((member) => !placed.includes(member)).map(({ id }) => id)]);
    const answers = answersOf(this.status, { away, nowMs: this.snapshot.nowMs, hashes: configHashes(this.last.actions) });
    const revisions = revisionsOf(this.last);
    const reportOf = (id: number): NodeReport | undefined => {
      const config = [...this.configs.values()].find(({ node }) => node.id === id);
      return config && this.#reportOf(config);
    };
    const known = (name: string): string | undefined => this.snapshot.pods.find((pod) => pod.nodeName === name)?.revision;
    const pods = placed.map(({ id, nodeName, pool }) =>
      samplePod(nodeName, { pool, revision: known(nodeName) ?? revisions[pool] ?? '', ready: !away.has(id) }),
    );
    this.snapshot = { ...this.snapshot, pods };
    const later = { hash: this.#laterHash, ignored: [] };
    const complete = [...answers].map(
      ([id, answer]) => [id, { ...answer, config: answer.config && { ...answer.config, later }, rebalance: reportOf(id) }] as const,
    );
    return { ...this.snapshot, answers: new Map(complete) };
  }

  #reportOf({ node, layout, sets }: NodeConfig): NodeReport {
    const own = sets.flatMap((set) => set.slots.flatMap((slot, index) => (slot.node === node.id ? [{ set, slot: index }] : [])));
    const { placement_epoch: placementEpoch } = layout;
    const idle = { sequence: 1, complete: true, needsPurge: false, message: '', stuck: [] };
    const bytes = { movedBytes: 1234, plannedBytes: 5678, bytesPerSecond: 10 };
    return {
      node: node.id,
      epoch: layout.epoch,
      clusterVersion: 7,
      sets: placementEpoch === undefined ? [] : own.map(({ set }) => ({ id: set.id, placementEpoch, ...idle, ...bytes, ...this.progress })),
      drives: own.map(({ set, slot }) => {
        const usedBytes = set.pool === 'p0' ? this.usedShare * DRIVE_BYTES : 0;
        const parts = { liveBytes: usedBytes * this.liveShare, recordBytes: usedBytes * this.recordShare };
        return { setId: set.id, slot, serving: true, fullyRedundant: true, capacityBytes: DRIVE_BYTES, usedBytes, ...parts };
      }),
    };
  }
}
