/** The pod templates that the DaemonSets have on the API server. A new one that needs no restart keeps the revision of the old one. */
import type { OpenLakeCluster } from '../api/cluster.ts';
import { daemonSetName } from '../desired/names.ts';
import type { LastTemplate } from '../desired/revision.ts';
import type { Snapshot } from './snapshot.ts';

/** By pool. */
export function lastTemplates(resource: OpenLakeCluster, { children }: Snapshot): ReadonlyMap<string, LastTemplate> {
  return new Map(
    resource.spec.pools.flatMap(({ name }): [string, LastTemplate][] => {
      const child = children.find((candidate) => candidate.kind === 'DaemonSet' && candidate.name === daemonSetName(resource, name));
      if (child?.revision === undefined || child.restartFields === undefined) return [];
      const { revision, restartFields: fields, restartedAt, ignoredRestart } = child;
      return [[name, { revision, fields, restartedAt, ignoredRestart }]];
    }),
  );
}
