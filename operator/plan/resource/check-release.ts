/**
 * The step that leaves a cluster alone while it has nodes that are too old for this operator, and for a rolling upgrade to its release.
 *
 * An image tag says nothing certain, because any image can have any tag. So the release of a pod is, in this order:
 *
 * 1. the one that its node reports;
 * 2. that of another pod with the same revision, and so with the same image;
 * 3. an old `status.version.current`, if the status lists its revision. The field stays old for as long as the cluster is left alone;
 * 4. the tag of its image, in a cluster that has been in service, unless its nodes are known to be newer than their tags.
 *
 * A pod of which none is known does not count, so that a new cluster whose pods cannot start can be corrected.
 */
import { isSupported, isTooOld, OLDEST_RELEASE } from '../../../node/text/release.ts';
import type { ClusterSpec } from '../../api/cluster.ts';
import { type Finding, yes } from '../conditions.ts';
import { livingPods } from '../deletion.ts';
import { listNodes } from '../health/member-names.ts';
import type { ObservedPod, Snapshot } from '../snapshot.ts';

export type OldNodes = {
  readonly release: string;
  /** Empty if their pods are gone, but `spec.version` would start them again. */
  readonly nodeNames: readonly string[];
};

type Place = { readonly name: string; readonly namespace: string };

/** For an image with a digest, a text that names no release. */
const tagOf = ({ image }: Pick<ObservedPod, 'image'>): string | undefined => image?.split(':').at(-1);

/** Undefined if the cluster has none. */
export function findOldNodes(snapshot: Snapshot, spec: Pick<ClusterSpec, 'version'> | undefined): OldNodes | undefined {
  const reports = reportsOf(snapshot);
  const { members = [], version, bootstrapped = false } = snapshot.cluster.status;
  const trustsTags = bootstrapped && !(isSupported(version?.current) && isTooOld(version?.target));
  const releaseOf = (pod: ObservedPod): string | undefined => {
    const alike = reports.filter(({ revision }) => revision === pod.revision);
    const report = alike.find(({ nodeName }) => nodeName === pod.nodeName) ?? alike[0];
    if (report !== undefined) return report.release;
    if (isTooOld(version?.current) && members.some(({ revision }) => revision === pod.revision)) return version?.current;
    return trustsTags ? tagOf(pod) : undefined;
  };
  const pods = livingPods(snapshot).map((pod) => ({ nodeName: pod.nodeName, release: releaseOf(pod) }));
  const old = [...reports, ...pods].filter(({ release }) => isTooOld(release));
  const release = old[0]?.release;
  if (release !== undefined) return { release, nodeNames: [...new Set(old.map(({ nodeName }) => nodeName))] };
  // An invalid spec starts nothing, but its correction may.
  const wouldReturn = reports.length === 0 && isTooOld(version?.current) && (spec === undefined || isTooOld(spec.version));
  return wouldReturn && version?.current !== undefined ? { release: version.current, nodeNames: [] } : undefined;
}

type Report = { readonly nodeName: string; readonly revision: string | undefined; readonly release: string };

function reportsOf({ cluster, answers, pods }: Snapshot): Report[] {
  return (cluster.status.members ?? []).flatMap(({ id, nodeName }) => {
    const release = answers.get(id)?.info?.version;
    const revision = pods.find((pod) => pod.nodeName === nodeName && pod.running)?.revision;
    return release === undefined ? [] : [{ nodeName, revision, release }];
  });
}

/** Why the operator must change nothing; undefined if it may. */
export function checkRelease(snapshot: Snapshot, spec: ClusterSpec, old: OldNodes | undefined): Finding | undefined {
  const expectation = `spec.version is ${spec.version}: expected ${OLDEST_RELEASE} or newer`;
  if (old === undefined) return isRollback(snapshot, spec) ? yes('UpgradeRequired', `${expectation}, as the pods have`) : undefined;
  if (old.nodeNames.length === 0)
    return yes('UpgradeRequired', `the nodes of release ${old.release} are stopped, and ${expectation}, which then starts on their drives`);
  return yes('UpgradeRequired', `release ${old.release} runs on ${listNodes(old.nodeNames)}; ${describeUpgrade(snapshot.cluster)}`);
}

/** A tag that the pods have already proves nothing, but a change from a supported tag to an old one does. */
function isRollback({ children }: Snapshot, { version, image }: ClusterSpec): boolean {
  return image.digest === undefined && isTooOld(version) && children.map(tagOf).some(isSupported);
}

/** The two ways to upgrade old nodes. */
export function describeUpgrade({ name, namespace }: Place): string {
  return (
    `this operator changes nothing while a pod is older than ${OLDEST_RELEASE}. Either upgrade to ${OLDEST_RELEASE} first, with the ` +
    `operator of ${OLDEST_RELEASE}, or set the new spec.version and stop all pods, which interrupts S3 and keeps the data: ` +
    `kubectl -n ${namespace} delete daemonset -l app.kubernetes.io/instance=${name},openlake.dev/pool`
  );
}
