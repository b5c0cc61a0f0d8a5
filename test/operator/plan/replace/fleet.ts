/** A simulated cluster for tests of node replacement: real passes, with machines that fail and return, and drives that are backfilled. */
import type { ClusterStatus, MemberStatus } from '../../../../operator/api/status.ts';
import { continueObservation, type Observation } from '../../../../operator/main/observation.ts';
import type { Pass, PlannedEvent } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedNode, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { answersOf, carryOut, configHashes, revisionsOf, runningSnapshot, samplePod } from '../../sample-snapshot.ts';
import { condition, message, withSpec } from '../pass-views.ts';

type Shape = { readonly members: number; readonly spares: number; readonly setSize: number; readonly parity: number };

export const DELAY_SECONDS = 600;
const PASS_SECONDS = 50;

export class Fleet {
  snapshot: Snapshot;
  last: Pass;
  /** Names of the machines that have no power. */
  readonly off: Set<string> = new Set();
  /** IDs of the members whose drives lack shards. A replacement adds its member. */
  readonly healing: Set<number> = new Set();
  readonly events: PlannedEvent[] = [];
  version = '0.6.0';
  #observation: Observation | undefined;

  constructor({ members, spares, setSize, parity }: Shape) {
    this.snapshot = runningSnapshot(({ pool }) => {
      Object.assign(pool, { nodes: { count: members, gpu: 'Ignore', rdma: 'Ignore' }, erasure: { setSize, parity } });
    }, members + spares);
    this.last = planPass(this.snapshot);
  }

  get status(): ClusterStatus {
    return this.snapshot.cluster.status;
  }

  /** The status, reason and message of MembershipStable. */
  get membership(): string {
    return `${condition(this.status, 'MembershipStable')}: ${message(this.status, 'MembershipStable')}`;
  }

  member(id: number): MemberStatus {
    const member = this.status.members?.find((candidate) => candidate.id === id);
    if (member === undefined) throw new Error(`there is no member ${id}`);
    return member;
  }

  /** The IDs of the members that have moved. */
  moved(): number[] {
    return (this.status.members ?? []).flatMap(({ id, incarnation }) => (incarnation === undefined ? [] : [id]));
  }

  editSpec(change: Parameters<typeof withSpec>[1]): void {
    this.snapshot = withSpec(this.snapshot, change);
  }

  request(...members: readonly object[]): void {
    this.editSpec((spec) => Object.assign(spec, { replacement: { ...(spec['replacement'] as object | undefined), members } }));
  }

  automate(settings: object = {}): void {
    this.editSpec((spec) => Object.assign(spec, { replacement: { automatic: { afterSeconds: DELAY_SECONDS, ...settings } } }));
  }

  editNode(name: string, change: Partial<ObservedNode>): void {
    this.snapshot = { ...this.snapshot, nodes: this.snapshot.nodes.map((node) => (node.name === name ? { ...node, ...change } : node)) };
  }

  restartOperator(): void {
    this.#observation = undefined;
  }

  /** One pass, `seconds` after the previous one. `distort` changes what the operator observes. */
  pass(seconds = 1, distort: (snapshot: Snapshot) => Snapshot = (snapshot) => snapshot): Pass {
    const nowMs = this.snapshot.nowMs + seconds * 1000;
    const before = this.status.members ?? [];
    this.#observation = continueObservation(this.#observation, nowMs);
    this.last = planPass(distort({ ...this.#observe(nowMs), observedSinceMs: this.#observation.sinceMs }));
    this.snapshot = carryOut({ ...this.snapshot, nowMs }, this.last);
    this.events.push(...this.last.events);
    for (const { id, nodeName } of before) if (this.member(id).nodeName !== nodeName) this.healing.add(id);
    return this.last;
  }

  /** Passes for this long, and then enough of them to finish a replacement that is due. */
  run(seconds = 0, distort?: (snapshot: Snapshot) => Snapshot): void {
    this.pass(0, distort);
    for (let left = seconds; left > 0; left -= PASS_SECONDS) this.pass(Math.min(left, PASS_SECONDS), distort);
    for (let turn = 0; turn < 4; turn += 1) this.pass(0, distort);
  }

  #observe(nowMs: number): Snapshot {
    const members = this.status.members ?? [];
    const hashes = configHashes(this.last.actions);
    // A pod exists one pass after its configuration, and a paused operator applies none.
    const placed = members.filter(({ nodeName }) => hashes.size === 0 || hashes.has(nodeName));
    const away = new Set(members.flatMap((member) => (this.off.has(member.nodeName) || !placed.includes(member) ? [member.id] : [])));
    const answers = [...answersOf(this.status, { away, healing: this.healing, nowMs, hashes })].map(
      ([id, answer]) => [id, { ...answer, info: answer.info && { ...answer.info, version: this.version } }] as const,
    );
    const revision = revisionsOf(this.last)['p0'] ?? this.snapshot.pods[0]?.revision ?? '';
    return {
      ...this.snapshot,
      nowMs,
      nodes: this.snapshot.nodes.map((node) => (this.off.has(node.name) ? { ...node, ready: false, unfit: 'is not Ready' } : node)),
      pods: placed.map(({ id, nodeName }) => samplePod(nodeName, { revision, ready: !away.has(id) })),
      answers: new Map(answers),
    };
  }
}
