/**
 * Checks the requests and limits of pods. The schema admits any short string, so that stored resources stay updatable. The API server
 * answers a pod template with an invalid one with status 500, as if it had failed itself.
 */
import type { Problem } from '../../../node/config/check.ts';
import type { ClusterSpec } from '../../api/cluster.ts';
import { isQuantity } from '../../api/quantity.ts';

const EXPECTED = 'a Kubernetes quantity such as 500m, 16Gi or 16G, without "B"';

export function checkQuantities({ pod, disruption }: ClusterSpec): readonly Problem[] {
  const places = [
    ['spec.pod.resources', pod.resources],
    ['spec.disruption.guardPod.resources', disruption.guard ? disruption.guardPod?.resources : undefined],
  ] as const;
  return places.flatMap(([place, resources = {}]) =>
    Object.entries(resources).flatMap(([kind, quantities]) =>
      Object.entries(quantities)
        .filter(([, value]) => !isQuantity(value))
        .map(([name, value]) => ({ path: `${place}.${kind}.${name}`, value, expected: EXPECTED })),
    ),
  );
}
