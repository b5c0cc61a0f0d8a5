/** Finds the pods to which a Service routes a client, as kube-proxy on the client's node does. */
import type { V1Pod, V1Service } from '@kubernetes/client-node';

/**
 * The ready pods of a Service, as `address:port`. With internalTrafficPolicy Local, only those on the client's node. With PreferSameNode,
 * those first. A client on a node without storage has no `nodeName`.
 */
export function endpointsFor(
  { spec }: V1Service,
  from: { readonly pods: readonly V1Pod[]; readonly port: string | number; readonly nodeName: string | undefined },
): readonly string[] {
  const ready = from.pods.filter(isReady);
  const own = ready.filter((pod) => pod.spec?.nodeName === from.nodeName);
  const isPreferred = spec?.trafficDistribution === 'PreferSameNode' && own.length > 0;
  const chosen = spec?.internalTrafficPolicy === 'Local' || isPreferred ? own : ready;
  return chosen.map((pod) => `${pod.status?.podIP}:${portOf(pod, from.port)}`);
}

/** The number of a port that a Service names. */
export function portOf({ spec }: V1Pod, port: string | number): number | undefined {
  if (typeof port === 'number') return port;
  return spec?.containers.flatMap(({ ports }) => ports ?? []).find(({ name }) => name === port)?.containerPort;
}

/** Whether the pod is ready and was not deleted. */
export function isReady({ metadata, status }: V1Pod): boolean {
  return (
    metadata?.deletionTimestamp === undefined &&
    (status?.conditions ?? []).some(({ type, status: value }) => type === 'Ready' && value === 'True')
  );
}
