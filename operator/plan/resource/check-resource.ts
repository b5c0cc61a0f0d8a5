/**
 * The first step of a pass: validates the resource and checks that it can be applied now.
 *
 * The API server validated it on admission, but with the rules of the release that was installed then.
 */
import type { Problem } from '../../../node/config/check.ts';
import { headerProblems } from '../../../node/config/remote-headers.ts';
import { canonicalJson } from '../../../node/text/json.ts';
import type { ClusterSpec, OpenLakeCluster } from '../../api/cluster.ts';
import { MAX_SPEC_LENGTH } from '../../api/status.ts';
import { describeUnknown, within } from '../../api/unknown-fields.ts';
import { identitySecretName } from '../../desired/names.ts';
import { no, yes } from '../conditions.ts';
import { livingPods } from '../deletion.ts';
import { BUSY_MS, type Draft } from '../draft.ts';
import { isUsable } from '../health/sets.ts';
import { checkPools } from '../members/check-members.ts';
import { hasRecordedMembers } from '../secrets/identity.ts';
import type { Snapshot } from '../snapshot.ts';
import { chooseSpec } from './choose-spec.ts';

/** The resource in effect, with defaults; undefined if it must wait or be corrected. */
export function checkResource(draft: Draft): OpenLakeCluster | undefined {
  const { cluster, pods, children } = draft.snapshot;
  const { inEffect, finding, isRefused } = chooseSpec(cluster);
  const refusal = describeUnknown(inEffect?.unknown ?? []);
  if (refusal !== undefined) draft.findings.SpecValid = no('UnknownField', refusal);
  if (finding !== undefined) draft.findings.SpecValid = finding;
  if (inEffect === undefined) return undefined;
  // Pods that exist are still looked after, but not restarted.
  const isStarted = pods.length > 0 || children.some(({ kind }) => kind === 'DaemonSet');
  if (inEffect.conflicts.length > 0 && !isStarted) return undefined;
  draft.conflicts = inEffect.conflicts;
  if (!isRefused) draft.status.lastValidSpec = recordOf(inEffect.written, inEffect.resource.spec);
  const resource = withoutRefusedRules(inEffect.resource, inEffect.unknown);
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

/** Undefined if the status cannot have it. The value of a refused header may be a key. */
function recordOf(written: unknown, { remotes = [] }: ClusterSpec): string | undefined {
  const text = canonicalJson(written);
  return text.length <= MAX_SPEC_LENGTH && remotes.every(({ headers }) => headerProblems(headers).length === 0) ? text : undefined;
}

/** A pool that only a refused spec has is Pending, or the API server would not let anybody remove it again. */
export function listRefusedPools({ snapshot, status }: Draft): void {
  const { spec, layout, pools } = status;
  if (spec === undefined || layout === undefined || pools === undefined) return;
  const known = new Set([...spec.pools, ...layout.pools, ...pools].map(({ name }) => name));
  const refused = (snapshot.cluster.spec as ClusterSpec).pools.filter(({ name }) => !known.has(name));
  status.pools = [...pools, ...refused.map(({ name }) => ({ name, state: 'Pending', message: 'see SpecValid' }) as const)];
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
