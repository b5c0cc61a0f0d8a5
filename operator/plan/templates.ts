/** The pod templates that the DaemonSets have on the API server. A new one that needs no restart keeps the revision of the old one. */
import type { OpenLakeCluster } from '../api/cluster.ts';
import { imageOf } from '../desired/image.ts';
import { daemonSetName } from '../desired/names.ts';
import type { LastTemplate } from '../desired/revision.ts';
import type { Snapshot } from './snapshot.ts';

/**
 * By pool. Operator 0.1.0 did not record restart fields, so its template is known to match the resource only if the resource has not
 * changed since that operator observed it.
 */
export function lastTemplates(resource: OpenLakeCluster, { cluster, children }: Snapshot): ReadonlyMap<string, LastTemplate> {
  const isUntouched = cluster.generation === cluster.status.observedGeneration;
  return new Map(
    resource.spec.pools.flatMap(({ name }): [string, LastTemplate][] => {
      const child = children.find((candidate) => candidate.kind === 'DaemonSet' && candidate.name === daemonSetName(resource, name));
      if (child?.revision === undefined) return [];
      const { revision, restartFields: fields, image, restartedAt, ignoredRestart } = child;
      const last = { revision, fields, restartedAt, ignoredRestart };
      return fields !== undefined || (isUntouched && image === imageOf(resource.spec)) ? [[name, last]] : [];
    }),
  );
}
