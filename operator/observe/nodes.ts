/** Extracts what planning needs from a Node: its address, labels, resources and eligibility. */
import type { V1Node } from '@kubernetes/client-node';
import { GKE_OPERATION } from '../api/annotations.ts';
import type { ObservedNode } from '../plan/snapshot.ts';

const MACHINE_ANNOTATION = 'cluster.x-k8s.io/machine';

/** Resources are those with an allocatable amount above zero. */
export function observeNode(node: V1Node): ObservedNode {
  const address = node.status?.addresses?.find((candidate) => candidate.type === 'InternalIP')?.address ?? '';
  const ready = node.status?.conditions?.some((condition) => condition.type === 'Ready' && condition.status === 'True') ?? false;
  const cordoned = node.spec?.unschedulable === true;
  const { name = '', labels = {}, annotations, deletionTimestamp } = node.metadata ?? {};
  const deleting = deletionTimestamp !== undefined;
  const operation = annotations?.[GKE_OPERATION];
  const resources = Object.entries(node.status?.allocatable ?? {})
    .filter(([, amount]) => !/^0+(\.0+)?[A-Za-z]*$/.test(amount))
    .map(([resource]) => resource);
  return {
    name,
    address,
    labels,
    resources: resources.toSorted(),
    taints: (node.spec?.taints ?? []).map(({ key, value, effect }) => ({ key, value, effect })),
    ...originOf(node),
    ready,
    cordoned,
    ...(deleting && { deleting }),
    ...(operation !== undefined && { annotations: { [GKE_OPERATION]: operation } }),
    allocatable: node.status?.allocatable,
    unfit: whyUnfit({
      address,
      ready,
      cordoned,
      isLeaving: deleting,
      system: node.status?.nodeInfo?.operatingSystem ?? 'linux',
    }),
  };
}

function originOf({ spec, metadata }: V1Node): Pick<ObservedNode, 'providerId' | 'machineName'> {
  const providerId = spec?.providerID;
  const machineName = metadata?.annotations?.[MACHINE_ANNOTATION];
  return { ...(providerId !== undefined && { providerId }), ...(machineName !== undefined && { machineName }) };
}

function whyUnfit(node: {
  readonly address: string;
  readonly ready: boolean;
  readonly cordoned: boolean;
  readonly isLeaving: boolean;
  readonly system: string;
}): string | undefined {
  if (node.isLeaving) return 'is being removed';
  if (node.system !== 'linux') return `runs ${node.system}, not linux`;
  if (node.address === '') return 'has no InternalIP address';
  if (!node.ready) return 'is not Ready';
  return node.cordoned ? 'is cordoned' : undefined;
}
