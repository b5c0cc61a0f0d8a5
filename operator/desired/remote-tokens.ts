/** The ServiceAccount tokens with which nodes assume the roles of remotes: one for each audience. */
import type { ClusterSpec } from '../api/cluster.ts';
import { hashOf } from './hash.ts';

/** Sorted, so that another order of the remotes restarts no pod. */
export function tokenAudiences({ remotes = [] }: Pick<ClusterSpec, 'remotes'>): string[] {
  const audiences = remotes.flatMap(({ credentials: { webIdentity } }) =>
    webIdentity === undefined || webIdentity.tokenFile !== undefined ? [] : [webIdentity.audience],
  );
  return [...new Set(audiences)].toSorted();
}

/** In the folder of the ServiceAccount. A pod that has not restarted yet lacks the file, and so never sends a token for another audience. */
export function tokenFileOf(audience: string): string {
  return `remote-token-${hashOf(audience).slice(0, 12)}`;
}
