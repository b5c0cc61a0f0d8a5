/**
 * Writes the status of a resource, if it changed.
 *
 * The write is rejected if the resource changed since the pass read it, so only one of two concurrent operators succeeds.
 */
import { GROUP, KIND, VERSION } from '../api/cluster.ts';
import type { ClusterStatus } from '../api/status.ts';
import { hashOf } from '../desired/hash.ts';
import type { KubeClient } from '../kube/client.ts';
import { applyStatus } from '../kube/patch.ts';
import type { ObservedCluster } from '../plan/snapshot.ts';

/** Returns whether it was written. */
export async function writeStatus(
  client: KubeClient,
  write: { readonly cluster: ObservedCluster; readonly resourceVersion: string; readonly status: ClusterStatus },
): Promise<boolean> {
  const { cluster, status, resourceVersion } = write;
  if (hashOf(status) === hashOf(cluster.status)) return false;
  const metadata = { name: cluster.name, namespace: cluster.namespace, resourceVersion };
  await applyStatus(client, { apiVersion: `${GROUP}/${VERSION}`, kind: KIND, metadata, status });
  return true;
}
