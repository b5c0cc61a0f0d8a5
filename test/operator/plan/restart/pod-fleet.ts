/** Four members with a stand-in for the DaemonSet controller, the scheduler and the kubelets. The operator keeps nothing between passes. */
import assert from 'node:assert/strict';
import type { V1DaemonSet, V1Pod } from '@kubernetes/client-node';
import type { RdmaView } from '../../../../node/admin/schemas.ts';
import { RESTARTED_AT } from '../../../../operator/api/annotations.ts';
import type { ClusterStatus } from '../../../../operator/api/status.ts';
import { observeChild } from '../../../../operator/observe/children.ts';
import { devicesOf, observePod } from '../../../../operator/observe/pods.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedAnswer, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { answersOf, configHashes, runningSnapshot } from '../../sample-snapshot.ts';
import { withFields } from '../pass-views.ts';

export type Machine = {
  readonly name: string;
  advertised: readonly string[];
  heldByJobs: readonly string[];
  labels: Record<string, string>;
  /** What its node reports until its pod is replaced. */
  rdma: Partial<RdmaView>;
  /** Why the kubelet does not start a pod; undefined if it does. */
  refuse: (pod: V1Pod) => string | undefined;
  /** Changes a new pod, as an admission webhook does. */
  admit: (pod: V1Pod) => void;
  pod: V1Pod | undefined;
  restarts: number;
};

const STEP_MS = 5_000;
const GRACE_MS = 15_000;

export class PodFleet {
  readonly machines: readonly Machine[];
  daemonSet: V1DaemonSet = {};
  /** The most members that were down together, and the member-seconds of downtime. */
  readonly down = { most: 0, seconds: 0 };
  /** The operator is killed after it has deleted a pod, and before it has written the status. */
  crashes = false;
  /** What the API server stores of a status. */
  stores = (status: ClusterStatus): ClusterStatus => status;
  #snapshot: Snapshot;
  #hashes = new Map<string, string>();
  #created = 0;
  /** What other field managers have added to the template. */
  #foreign: Record<string, string> = {};

  constructor(change: Parameters<typeof runningSnapshot>[0], advertised: readonly string[] = []) {
    this.#snapshot = runningSnapshot(change);
    const idle = { heldByJobs: [], rdma: {}, refuse: () => undefined, admit: () => undefined, pod: undefined, restarts: 0 };
    this.machines = this.#snapshot.nodes.map(({ name }) => ({ ...idle, name, advertised, labels: {} }));
    this.#pass(this.#snapshot);
    this.run(60);
    assert.equal(this.status.membersReady, '4/4');
  }

  get status(): ClusterStatus {
    return this.#snapshot.cluster.status;
  }

  get restarts(): number[] {
    return this.machines.map(({ restarts }) => restarts);
  }

  machine(index: number): Machine {
    const machine = this.machines[index];
    if (machine === undefined) throw new Error(`there is no machine ${index}`);
    return machine;
  }

  edit(fields: object): void {
    this.#snapshot = withFields(this.#snapshot, fields);
  }

  annotate(annotations: Readonly<Record<string, string>>): void {
    this.#snapshot = { ...this.#snapshot, cluster: { ...this.#snapshot.cluster, annotations } };
  }

  /** As `kubectl rollout restart` does. */
  restartAt(time: string): void {
    this.#foreign = { [RESTARTED_AT]: time };
    Object.assign(this.daemonSet.spec?.template.metadata?.annotations ?? {}, this.#foreign);
  }

  run(seconds: number): void {
    for (let elapsedMs = 0; elapsedMs < seconds * 1000; elapsedMs += STEP_MS) {
      this.#snapshot = { ...this.#snapshot, nowMs: this.#snapshot.nowMs + STEP_MS };
      for (const machine of this.machines) this.#runPod(machine);
      this.#pass(this.#observe());
    }
  }

  #apply(daemonSet: V1DaemonSet): void {
    this.daemonSet = structuredClone(daemonSet);
    const metadata = this.daemonSet.spec?.template.metadata ?? {};
    metadata.annotations = { ...this.#foreign, ...metadata.annotations };
  }

  #runPod(machine: Machine): void {
    const now = new Date(this.#snapshot.nowMs);
    if ((machine.pod?.metadata?.deletionTimestamp ?? now) < now) machine.pod = undefined;
    const pod = machine.pod ?? this.#createPod(machine);
    if (pod.status?.phase === 'Running') return;
    const lacking = devicesOf(pod.spec).filter((name) => !machine.advertised.includes(name) || machine.heldByJobs.includes(name));
    const reason = machine.refuse(pod);
    const container = { name: 'node', image: '', imageID: '', ready: false, restartCount: 0 };
    if (lacking.length > 0) {
      const message = lacking.map((name) => `1 Insufficient ${name}`).join(', ');
      pod.status = { phase: 'Pending', conditions: [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message }] };
    } else if (reason !== undefined) {
      pod.status = { phase: 'Pending', containerStatuses: [{ ...container, state: { waiting: { reason } } }] };
    } else {
      const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: now }];
      pod.status = { phase: 'Running', conditions, containerStatuses: [{ ...container, state: { running: {} } }] };
    }
  }

  #createPod(machine: Machine): V1Pod {
    const { metadata, spec } = structuredClone(this.daemonSet.spec?.template ?? {});
    const name = `pod-${this.#created++}`;
    machine.pod = {
      metadata: { ...metadata, name, uid: name, creationTimestamp: new Date(this.#snapshot.nowMs) },
      spec: { containers: [], ...spec, nodeName: machine.name },
    };
    machine.rdma = {};
    machine.admit(machine.pod);
    return machine.pod;
  }

  #observe(): Snapshot {
    const { nowMs, nodes, cluster } = this.#snapshot;
    const pods = this.machines.map(({ pod }) => observePod(pod ?? {}));
    const away = new Set(pods.flatMap(({ ready }, id) => (ready ? [] : [id])));
    this.down.most = Math.max(this.down.most, away.size);
    this.down.seconds += (away.size * STEP_MS) / 1000;
    const withRdma = (id: number, { info, ...answer }: ObservedAnswer): ObservedAnswer => ({
      ...answer,
      info: info?.rdma && { ...info, rdma: { ...info.rdma, ...this.machine(id).rdma } },
    });
    const answers = answersOf(this.status, { away, nowMs, hashes: this.#hashes });
    return {
      ...this.#snapshot,
      pods,
      nodes: nodes.map((node, id) => ({ ...node, resources: this.machine(id).advertised, labels: this.machine(id).labels })),
      children: [observeChild(this.daemonSet, cluster)],
      answers: new Map(Array.from(answers, ([id, answer]) => [id, withRdma(id, answer)])),
    };
  }

  #pass(snapshot: Snapshot): void {
    const { actions, status } = planPass(snapshot);
    this.#hashes = configHashes(actions);
    for (const action of actions) {
      if (action.kind === 'apply' && action.object.kind === 'DaemonSet') this.#apply(action.object as V1DaemonSet);
      const machine = this.machines.find(({ pod }) => action.kind === 'delete-pod' && pod?.metadata?.uid === action.uid);
      if (machine?.pod?.metadata === undefined) continue;
      machine.pod.metadata.deletionTimestamp = new Date(snapshot.nowMs + GRACE_MS);
      machine.restarts += 1;
    }
    if (this.crashes && actions.some(({ kind }) => kind === 'delete-pod')) return;
    this.#snapshot = { ...this.#snapshot, cluster: { ...this.#snapshot.cluster, status: this.stores(status) } };
  }
}
