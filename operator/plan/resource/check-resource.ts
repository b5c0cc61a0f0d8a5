/**
 * The first step of a pass: validates the resource and checks that it can be applied now.
 *
 * The API server validated it on admission, but with the rules of the release that was installed then.
 */
import { describeProblem } from '../../../node/config/check.ts';
import { GROUP, KIND, type OpenLakeCluster, VERSION } from '../../api/cluster.ts';
import { validateCluster } from '../../api/validate.ts';
import { no, yes } from '../conditions.ts';
import { livingPods } from '../deletion.ts';
import { BUSY_MS, type Draft } from '../draft.ts';
import { isUsable } from '../health/sets.ts';
import { checkPools } from '../members/check-members.ts';

/** The resource with defaults; undefined if it must wait or be corrected. */
export function checkResource(draft: Draft): OpenLakeCluster | undefined {
  const { cluster, applied } = draft.snapshot;
  const validation = validateCluster({
    apiVersion: `${GROUP}/${VERSION}`,
    kind: KIND,
    metadata: { name: cluster.name, namespace: cluster.namespace, uid: cluster.uid },
    spec: cluster.spec,
  });
  if (validation.kind === 'invalid') {
    draft.findings.SpecValid = no('Invalid', validation.problems.map(describeProblem).join('; '));
    return undefined;
  }
  // Two generations of pods would contend for the same drives.
  const earlier = cluster.status.members === undefined && applied === undefined ? livingPods(draft.snapshot) : [];
  if (earlier.length > 0) {
    const names = earlier.map((pod) => pod.name).join(', ');
    draft.findings.Reconciling = yes('Progressing', `waiting for the pods of a previous resource of this name to terminate: ${names}`);
    draft.requeueAfterMs = BUSY_MS;
    return undefined;
  }
  draft.status.spec = validation.cluster.spec;
  const missing = checkPools(validation.cluster, cluster.status.layout);
  if (missing === undefined) return validation.cluster;
  draft.findings.SpecValid = missing;
  return undefined;
}

/** Puts a new cluster into service without members that never start, if it has write quorum and the progress deadline has passed. */
export function stopWaitingForMembers(draft: Draft, { spec }: OpenLakeCluster): void {
  const { bootstrapped, members, sets, nowMs } = draft.status;
  // Drives that come later join as replaced ones do.
  if (bootstrapped || spec.pools.some((pool) => !pool.drives.adoptBlank)) return;
  const readySinceMs = members.flatMap(({ pod }) => pod?.readySinceMs ?? []);
  const deadlineMs = spec.update.progressDeadlineSeconds * 1000;
  draft.status.bootstrapped = isUsable(sets, { nowMs, deadlineMs, readySinceMs });
}
