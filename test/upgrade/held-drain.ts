/** Keeps a storage node down through an image that cannot be pulled, and checks that no other node can be drained meanwhile. */
import assert from 'node:assert/strict';
import type { V1Pod } from '@kubernetes/client-node';
import type { KubeCluster } from '../kube/kube-cluster.ts';
import type { RunningPod } from '../kube/kubelet/pod-runner.ts';
import { waitForValue, waitUntil } from '../support/wait.ts';

const APPLICATION = 'app.kubernetes.io/name';

/** Affects only storage pods: a guard without its image would hold drains whatever its probe says. */
export class RegistryOutage {
  #pullsLeft = Number.POSITIVE_INFINITY;
  readonly #pulled = new Set<string | undefined>();
  #stalledNode: string | undefined;

  readonly isMissing = ({ metadata, spec }: V1Pod): boolean => {
    if (metadata?.labels?.[APPLICATION] !== 'openlake' || this.#pulled.has(metadata.uid)) return false;
    if (this.#pullsLeft === 0) {
      this.#stalledNode = spec?.nodeName;
      return true;
    }
    this.#pullsLeft -= 1;
    this.#pulled.add(metadata.uid);
    return false;
  };

  beginAfter(pulls: number): void {
    this.#pullsLeft = pulls;
  }

  /** The node whose pod waits for its image. */
  get stalledNode(): string | undefined {
    return this.#stalledNode;
  }

  end(): void {
    this.#pullsLeft = Number.POSITIVE_INFINITY;
    this.#stalledNode = undefined;
  }
}

const guardsOf = ({ runner }: KubeCluster): readonly RunningPod[] =>
  runner.pods().filter(({ labels }) => labels[APPLICATION] === 'openlake-guard');

/** A drain that waits for a guard goes on once that pod is deleted, whatever its budget says. */
export function guardUids(cluster: KubeCluster): ReadonlySet<string> {
  return new Set(guardsOf(cluster).map(({ uid }) => uid));
}

/** By node, the status of the eviction that `kubectl drain` would ask for, in a dry run. */
async function askEvictions(cluster: KubeCluster): Promise<readonly (readonly [node: string, status: number])[]> {
  const answers = guardsOf(cluster).map(async ({ namespace, name, nodeName }) => {
    const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name }, deleteOptions: { dryRun: ['All'] } };
    const { status } = await cluster.plane.admin.request('POST', `/api/v1/namespaces/${namespace}/pods/${name}/eviction`, { body });
    return [nodeName, status] as const;
  });
  return await Promise.all(answers);
}

/** Waits until a node is down, and each of the others has a guard that cannot be evicted. */
export async function awaitHeldDrains(cluster: KubeCluster, outage: RegistryOutage): Promise<void> {
  await waitUntil('a storage pod to wait for its image', () => outage.stalledNode);
  await waitForValue(
    `drains to wait for ${outage.stalledNode}`,
    async () => (await askEvictions(cluster)).filter(([node]) => node !== outage.stalledNode),
    (answers) => answers.length === cluster.nodes.length - 1 && answers.every(([, status]) => status === 429),
  );
}

/** Waits until all guards have the present template and are ready, which shows that the nodes answer its probe. */
export async function awaitAllowedDrains(cluster: KubeCluster): Promise<void> {
  const rollout = ['rollout', 'status', 'deployment/minimal-guard', '--namespace', cluster.namespace, '--watch=false'];
  await waitForValue(
    'the guards to be replaced',
    () => cluster.plane.kubectlMust(...rollout),
    (output) => output.includes('successfully rolled out'),
  );
  const answers = await waitForValue(
    'drains to be allowed',
    () => askEvictions(cluster),
    (all) => all.every(([, status]) => status === 201),
  );
  assert.equal(answers.length, cluster.nodes.length);
}
