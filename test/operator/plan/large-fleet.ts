/** A simulated cluster of nodes with 8 drives each: nodes fail, are cordoned or heal, and pods restart and are evicted. */
import type { LayoutStatus, MemberStatus, RolloutStatus } from '../../../operator/api/status.ts';
import { desiredChildren } from '../../../operator/desired/desired.ts';
import type { Guard } from '../../../operator/desired/guard.ts';
import { desiredLayout } from '../../../operator/desired/layout.ts';
import { gatherMembers, type ObservedMember } from '../../../operator/plan/health/members.ts';
import { mergeSetViews } from '../../../operator/plan/health/sets.ts';
import { planRollout, type RolloutPlan } from '../../../operator/plan/restart/rollout.ts';
import type { ObservedNode, ObservedPod } from '../../../operator/plan/snapshot.ts';
import { sampleCluster, sampleSecrets } from '../sample-cluster.ts';
import { answersOf, freshSnapshot, sampleNodes, samplePod } from '../sample-snapshot.ts';

export const NODES = 64;
const DRIVES = 8;

export class LargeFleet {
  readonly #cluster: ReturnType<typeof sampleCluster>;
  readonly layout: LayoutStatus;
  readonly guards: readonly Guard[];
  readonly #members: readonly MemberStatus[];
  readonly #nodes: ObservedNode[];
  readonly #pods: ObservedPod[];
  /** Members whose drives lack something. */
  readonly healing: Set<number> = new Set();
  #recorded: RolloutStatus | undefined;
  #nowMs = Date.UTC(2026, 0, 1);

  constructor(coding: { readonly setSize: number; readonly parity: number }, update: object = {}, count: number = NODES) {
    this.#nodes = sampleNodes(count);
    this.#cluster = sampleCluster(({ pool, spec }) => {
      Object.assign(spec, { update });
      const names = Array.from({ length: DRIVES }, (_, index) => `d${index}`);
      Object.assign(pool, { nodes: { count, gpu: 'Ignore', rdma: 'Ignore' }, erasure: coding });
      Object.assign(pool, { drives: { directories: { parent: '/mnt', names } } });
    });
    this.#members = this.#nodes.map(({ name, address }, id) => ({ id, pool: 'p0', nodeName: name, address, zone: '' }));
    const layout = desiredLayout({ pools: this.#cluster.spec.pools, members: this.#members });
    if (layout.kind === 'impossible') throw new Error(layout.message);
    this.layout = layout.layout;
    const clusterId = 'c'.repeat(32);
    this.guards = desiredChildren({
      cluster: this.#cluster,
      clusterId,
      bootstrapped: true,
      members: this.#members,
      layout: this.layout,
      secrets: sampleSecrets,
    }).guards;
    this.#pods = this.#nodes.map(({ name }) => samplePod(name, { revision: 'old' }));
  }

  /** Switches a machine off. Its pod stays on the API server, and is not ready. */
  kill(id: number): void {
    this.#changeNode(id, { ready: false });
    this.#changePod(id, { ready: false, readySinceMs: undefined });
    this.healing.add(id);
  }

  cordon(id: number, cordoned: boolean): void {
    this.#changeNode(id, { cordoned });
  }

  isCordoned(id: number): boolean {
    return this.#nodes[id]?.cordoned === true;
  }

  pass(seconds: number): void {
    this.#nowMs += seconds * 1000;
  }

  /** Starts pods that ended, with the newest revision, except on lost machines. */
  comeUp(): void {
    for (const [id, pod] of this.#pods.entries()) {
      if (!pod.ready && this.#nodes[id]?.ready === true) this.#changePod(id, { ready: true, readySinceMs: this.#nowMs });
    }
  }

  heal(): void {
    for (const id of this.healing) if (this.#pods[id]?.ready === true) this.healing.delete(id);
  }

  /** Members whose slots do not count as available. */
  away(): Set<number> {
    const gone = this.#members.filter(({ id }) => this.#nodes[id]?.cordoned === true || this.#pods[id]?.ready !== true);
    return new Set([...gone.map(({ id }) => id), ...this.healing]);
  }

  /** Members that share a set with this one, and the member itself. */
  neighbours(id: number): Set<number> {
    const sets = this.layout.sets.map(({ slots }) => slots.map((slot) => Number(slot.split('/')[0])));
    return new Set(sets.filter((members) => members.includes(id)).flat());
  }

  updated(): number[] {
    return this.#members.flatMap(({ id }) => (this.#pods[id]?.revision === 'new' ? [id] : []));
  }

  /** Runs passes until several in a row restart nothing. Returns the batches. */
  settle(): number[][] {
    const batches: number[][] = [];
    for (let idle = 0; idle < 5; idle += 1) {
      const batch = this.rollOut();
      if (batch.length > 0) {
        batches.push(batch);
        idle = 0;
      }
      this.comeUp();
      this.heal();
      this.pass(61);
    }
    return batches;
  }

  /** Runs one pass. Returns the members whose pods it deletes. */
  rollOut(): number[] {
    const plan = this.#plan();
    this.#recorded = plan.rollout;
    return plan.restarts.map(({ memberId }) => {
      this.#changePod(memberId, { ready: false, readySinceMs: undefined, revision: 'new' });
      this.healing.add(memberId);
      return memberId;
    });
  }

  /** Whether the API server would allow the eviction of the guard beside a member. */
  mayDrain(id: number): boolean {
    const name = this.#nodes[id]?.name ?? '';
    const away = this.away();
    for (const { deployment, budget } of this.guards) {
      const terms =
        deployment.spec?.template.spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
      const names = terms.map((term) => term.matchFields?.[0]?.values?.[0] ?? '');
      if (!names.includes(name)) continue;
      const healthy = names.filter((candidate) => !away.has(Number(candidate.slice(5)))).length;
      const desired = (deployment.spec?.replicas ?? 0) - Number(budget.spec?.maxUnavailable);
      return away.has(id) ? healthy >= desired && desired > 0 : healthy > desired;
    }
    throw new Error(`there is no guard beside member ${id}`);
  }

  #plan(): RolloutPlan {
    const silent = new Set(this.#members.flatMap(({ id }) => (this.#pods[id]?.ready === true ? [] : [id])));
    const status = { observedGeneration: 1, members: [...this.#members], layout: this.layout };
    const answers = answersOf(status, { away: silent, healing: this.healing, nowMs: this.#nowMs });
    const snapshot = { ...freshSnapshot(), nowMs: this.#nowMs, nodes: this.#nodes, pods: this.#pods, answers };
    const members: readonly ObservedMember[] = gatherMembers(this.#members, snapshot);
    const views = [...answers.values()].flatMap(({ view }) => (view === undefined ? [] : [view]));
    return planRollout({
      nowMs: this.#nowMs,
      leaseAgeMs: 0,
      paused: false,
      deleting: false,
      update: this.#cluster.spec.update,
      approval: undefined,
      layout: this.layout,
      sets: mergeSetViews(this.layout, { views, nowMs: this.#nowMs, nodes: members.length }),
      members,
      templates: { p0: { revision: 'new', restartFields: '' } },
      configHashes: new Map(),
      growing: new Set(),
      recorded: this.#recorded,
    });
  }

  #changeNode(id: number, change: Partial<ObservedNode>): void {
    const node = this.#nodes[id];
    if (node !== undefined) this.#nodes[id] = { ...node, ...change };
  }

  #changePod(id: number, change: Partial<ObservedPod>): void {
    const pod = this.#pods[id];
    if (pod !== undefined) this.#pods[id] = { ...pod, ...change };
  }
}
