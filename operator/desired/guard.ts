/**
 * Drain guards: a tiny pod on every member's node, with PodDisruptionBudgets that make a node drain wait.
 *
 * A budget cannot protect the storage pods, because drains skip DaemonSet pods. A drain must evict the guard pod, however, and the API
 * server rejects that while too few guards are ready. A guard is ready while its node's drives are fully redundant, so a second drain waits
 * until the first node is back and healed, even if no operator is running.
 *
 * A budget counts all pods that it selects, so each group of members that share erasure sets has its own Deployment and budget, and
 * failures elsewhere do not block it (docs/internals/decisions/0008).
 */
import type { V1Deployment, V1PodDisruptionBudget, V1ResourceRequirements, V1Toleration } from '@kubernetes/client-node';
import type { ClusterSpec } from '../api/cluster.ts';
import type { MemberStatus } from '../api/status.ts';
import type { DesiredInput } from './config.ts';
import { imageOf } from './image.ts';
import { childMetadata, GUARD_LABEL, guardLabels, guardName } from './names.ts';
import { priorityOf } from './priority.ts';
import { type SharingGroup, sharingGroups } from './sharing.ts';
import { tolerationsOf } from './tolerations.ts';

export type Guard = { readonly deployment: V1Deployment; readonly budget: V1PodDisruptionBudget };

/** A program that waits until it is killed. */
const WAIT = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)';

/** Autoscalers ignore DaemonSet pods, and would remove a node that has no job, together with its drives. */
const NO_SCALE_DOWN = { 'karpenter.sh/do-not-disrupt': 'true', 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'false' } as const;

/** With one of these labels, CoreWeave or Cluster API deletes a node without waiting for the pod. Guards do not inherit them. */
const NOT_AWAITED: readonly string[] = [
  'qos.coreweave.cloud/interruptable',
  'qos.coreweave.com/graceful-interruptible',
  'cluster.x-k8s.io/drain',
];

/** With both limits, which a ResourceQuota can require. */
const REQUESTS = { cpu: '1m', memory: '48Mi' } as const;
const LIMITS = { cpu: '100m', memory: '96Mi' } as const;

/** One for each group of members that share erasure sets. */
export function desiredGuards(input: DesiredInput): Guard[] {
  const { disruption } = input.cluster.spec;
  if (!disruption.guard) return [];
  const groups = sharingGroups(input.layout, disruption.keep);
  // A group keeps its name when pools come and go, because new guards would leave its nodes unprotected until they are scheduled.
  const isFirstUnnamed = groups.length === 1 || input.hasUnnamedGuard === true;
  return groups.map((group) => {
    const groupName = group.members[0] === 0 && isFirstUnnamed ? undefined : String(group.members[0]);
    return guardOf(input, group, { groupName, hasOthers: groups.length > 1 });
  });
}

function guardOf(
  input: DesiredInput,
  group: SharingGroup,
  { groupName, hasOthers }: { readonly groupName: string | undefined; readonly hasOthers: boolean },
): Guard {
  const { cluster } = input;
  const { pod } = cluster.spec;
  const given = cluster.spec.disruption.guardPod;
  // The API server refuses to evict a pod that two budgets select.
  const withoutOthers = groupName === undefined && hasOthers ? { matchExpressions: [{ key: GUARD_LABEL, operator: 'DoesNotExist' }] } : {};
  const members = input.members.filter(({ id }) => group.members.includes(id));
  const metadata = childMetadata(cluster, guardName(cluster, groupName));
  const labels = guardLabels(cluster, groupName);
  const inherited = Object.fromEntries(Object.entries(pod.labels ?? {}).filter(([key]) => !NOT_AWAITED.includes(key)));
  return {
    deployment: {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { ...metadata, labels: { ...metadata.labels, ...labels } },
      spec: {
        replicas: members.length,
        selector: { matchLabels: labels },
        // No surge, because every node already has a guard. One at a time, because a pending pod can be evicted regardless of its budget.
        strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } },
        template: {
          metadata: { labels: { ...inherited, ...given?.labels, ...labels }, annotations: { ...NO_SCALE_DOWN, ...given?.annotations } },
          spec: guardPod(input, members),
        },
      },
    },
    budget: {
      apiVersion: 'policy/v1',
      kind: 'PodDisruptionBudget',
      metadata: { ...metadata, labels: { ...metadata.labels, ...labels } },
      spec: {
        // With a budget of 0 no node could ever be drained.
        maxUnavailable: Math.max(1, Math.min(cluster.spec.disruption.maxUnavailableNodes, group.spareNodes)),
        selector: { matchLabels: labels, ...withoutOthers },
        // An unready guard may be evicted only within the budget: a failed node can be drained unless others are also unavailable.
        unhealthyPodEvictionPolicy: 'IfHealthyBudget',
      },
    },
  };
}

function guardPod(
  input: DesiredInput,
  members: readonly MemberStatus[],
): NonNullable<NonNullable<V1Deployment['spec']>['template']['spec']> {
  const { network, image } = input.cluster.spec;
  const terms = members.map(({ nodeName }) => ({ matchFields: [{ key: 'metadata.name', operator: 'In', values: [nodeName] }] }));
  return {
    automountServiceAccountToken: false,
    // So that the probe reaches the storage node. The baseline policy forbids probes that name another host.
    hostNetwork: network.host,
    terminationGracePeriodSeconds: 1,
    ...priorityOf(input),
    ...(image.pullSecrets === undefined ? {} : { imagePullSecrets: image.pullSecrets.map((name) => ({ name })) }),
    tolerations: tolerationsOf(input.cluster.spec) as V1Toleration[],
    affinity: {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } },
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          { labelSelector: { matchLabels: guardLabels(input.cluster) }, topologyKey: 'kubernetes.io/hostname' },
        ],
      },
    },
    securityContext: { runAsNonRoot: true, runAsUser: 65532, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [
      {
        name: 'guard',
        image: imageOf(input.cluster.spec),
        imagePullPolicy: image.pullPolicy,
        command: ['node', '-e', WAIT],
        resources: resourcesOf(input.cluster.spec),
        securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: ['ALL'] } },
        readinessProbe: {
          httpGet: { path: '/redundancyz', port: network.adminPort },
          periodSeconds: 2,
          failureThreshold: 2,
          timeoutSeconds: 3,
        },
      },
    ],
  };
}

/** A resource that the spec names gets no default. Kubernetes uses a limit as the request too. */
function resourcesOf({ disruption }: ClusterSpec): V1ResourceRequirements {
  const { requests = {}, limits = {} } = disruption.guardPod?.resources ?? {};
  const merge = (defaults: object, given: object): Record<string, string> => {
    const kept = Object.entries(defaults).filter(([name]) => !(name in requests || name in limits));
    return Object.fromEntries([...kept, ...Object.entries(given)].map(([name, amount]) => [name, String(amount)]));
  };
  return { requests: merge(REQUESTS, requests), limits: merge(LIMITS, limits) };
}
