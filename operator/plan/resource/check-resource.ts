/**
 * The first step of a pass: validates the resource and checks that it can be applied now.
 *
 * The API server validated it on admission, but with the rules of the release that was installed then.
 */
import { describeProblem, type Problem } from '../../../node/config/check.ts';
import { specAsWritten } from '../../api/applied-nulls.ts';
import { GROUP, KIND, type OpenLakeCluster, SpecSchema, VERSION } from '../../api/cluster.ts';
import { describeUnknown, splitUnknown, within } from '../../api/unknown-fields.ts';
import { validateCluster } from '../../api/validate.ts';
import { identitySecretName } from '../../desired/names.ts';
import { no, yes } from '../conditions.ts';
import { livingPods } from '../deletion.ts';
import { BUSY_MS, type Draft } from '../draft.ts';
import { isUsable } from '../health/sets.ts';
import { checkPools } from '../members/check-members.ts';
import { hasRecordedMembers } from '../secrets/identity.ts';
import type { Snapshot } from '../snapshot.ts';
import { checkQuantities } from './check-quantities.ts';

/** The resource with defaults; undefined if it must wait or be corrected. */
export function checkResource(draft: Draft): OpenLakeCluster | undefined {
  const { cluster } = draft.snapshot;
  const written = specAsWritten(SpecSchema, { spec: cluster.spec, metadata: cluster });
  const { known, unknown } = splitUnknown(SpecSchema, written, 'spec');
  const validation = validateCluster({
    apiVersion: `${GROUP}/${VERSION}`,
    kind: KIND,
    metadata: { name: cluster.name, namespace: cluster.namespace, uid: cluster.uid },
    spec: known,
  });
  const problems = validation.kind === 'invalid' ? validation.problems : checkQuantities(validation.cluster.spec);
  if (validation.kind === 'invalid' || problems.length > 0) {
    draft.findings.SpecValid = no('Invalid', problems.map(describeProblem).join('; '));
    return undefined;
  }
  const resource = withoutRefusedRules(validation.cluster, unknown);
  const refusal = describeUnknown(unknown);
  if (refusal !== undefined) draft.findings.SpecValid = no('UnknownField', refusal);
  draft.status.spec = resource.spec;
  const earlier = cluster.status.members === undefined ? whyEarlierPodsMustEnd(draft.snapshot, resource) : undefined;
  if (earlier !== undefined) {
    draft.findings.Reconciling = yes('Progressing', earlier);
    draft.requeueAfterMs = BUSY_MS;
    return undefined;
  }
  const missing = checkPools(resource, cluster.status.layout);
  if (missing === undefined) return resource;
  draft.findings.SpecValid = missing;
  return undefined;
}

/** An `allow` rule with an unknown field allows nothing, because that field may be meant to narrow it. */
function withoutRefusedRules(cluster: OpenLakeCluster, unknown: readonly Problem[]): OpenLakeCluster {
  const remotes = cluster.spec.remotes?.map((remote, index) => {
    const allow = remote.allow?.filter((_rule, at) => within(unknown, `spec.remotes[${index}].allow[${at}]`).length === 0);
    return allow === undefined ? remote : { ...remote, allow };
  });
  return remotes === undefined ? cluster : { ...cluster, spec: { ...cluster.spec, remotes } };
}

/**
 * Two generations of pods would contend for the same drives. Those of orphans go on as the pods of this resource, if it is known which
 * members they are: nodes that serve cannot report the layout of their drives. planIdentity then requires `spec.adopt`.
 */
function whyEarlierPodsMustEnd(snapshot: Snapshot, { spec }: OpenLakeCluster): string | undefined {
  const orphans = snapshot.children.filter(({ isOrphan }) => isOrphan);
  if (orphans.length > 0 ? hasRecordedMembers(snapshot) : snapshot.applied !== undefined) return undefined;
  const pods = livingPods(snapshot).map(({ name }) => name);
  const daemonSets = orphans.filter(({ kind }) => kind === 'DaemonSet').map(({ name }) => name);
  if (daemonSets.length > 0 && (pods.length > 0 || spec.adopt !== undefined))
    return (
      `DaemonSet ${daemonSets.join(', ')} of a previous resource of this name cannot be adopted without its Secret ` +
      `${identitySecretName(snapshot.cluster)}: restore the Secret, or delete the DaemonSet, which stops its nodes`
    );
  return pods.length === 0 ? undefined : `waiting for the pods of a previous resource of this name to terminate: ${pods.join(', ')}`;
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
