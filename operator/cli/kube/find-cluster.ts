/** The cluster that a command means: the one with a name, or the only one in the namespace. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { describeProblem } from '../../../node/config/check.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { ClusterStatus } from '../../api/status.ts';
import { validateCluster } from '../../api/validate.ts';
import { LocalError } from '../../local/local-error.ts';
import type { Access } from './access.ts';
import { asResource } from './plan.ts';
import { readClusters } from './status.ts';

/** Throws LocalError unless there is exactly one, and it is valid. `stored` has all of its metadata. */
export async function findCluster(
  access: Access,
  name: string | undefined,
): Promise<{ cluster: OpenLakeCluster; status: ClusterStatus | undefined; stored: KubernetesObject }> {
  const { namespace } = access;
  const clusters = await readClusters(access, name);
  const names = clusters.map(({ metadata }) => metadata?.name ?? '');
  const [raw] = clusters;
  if (raw === undefined) throw new LocalError(`There is no OpenLakeCluster in namespace ${namespace}: expected -n NAMESPACE`);
  if (names.length > 1) throw new LocalError(`Namespace ${namespace} has several clusters: expected one of ${names.join(', ')}`);
  const validation = validateCluster(asResource(raw, { name: names[0] ?? '', namespace }));
  if (validation.kind === 'invalid')
    throw new LocalError(`Cluster ${namespace}/${names[0]} is invalid: ${validation.problems.map(describeProblem).join('; ')}`);
  return { cluster: validation.cluster, status: raw.status, stored: raw };
}
