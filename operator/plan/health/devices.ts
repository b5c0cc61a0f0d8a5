/**
 * Handles pods that request an RDMA device which their node cannot provide.
 *
 * Such a pod never starts: the device plugin advertises none, or jobs hold them all. After a timeout the pod is recreated without the
 * device. A pool has one template, so the template omits the device until the new pod exists.
 *
 * A pod without a device keeps running when one becomes available, because a job could take it first and leave the pod unschedulable. It
 * requests the device again at its next restart.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { MemberStatus } from '../../api/status.ts';
import { daemonSetName } from '../../desired/names.ts';
import { tolerationsOf, untoleratedTaint } from '../../desired/tolerations.ts';
import type { Snapshot } from '../snapshot.ts';

export type RdmaDevices = {
  /** The device plugin resource by pool. Pools that are not listed request none. */
  readonly asked: Readonly<Record<string, string>>;
  /** Pools whose template temporarily omits it. */
  readonly leftOut: readonly string[];
  /** Names of pods that timed out waiting for a device and are recreated. */
  readonly waiting: readonly string[];
};

/** After a reboot, pods are scheduled before device plugins have advertised their devices. */
const DEVICE_TIMEOUT_MS = 180_000;

/** What new pods request, and which pods timed out. If RDMA is required, nodes do not start without a device. */
export function planDevices(
  asked: RdmaDevices['asked'],
  from: { readonly resource: OpenLakeCluster; readonly members: readonly MemberStatus[]; readonly snapshot: Snapshot },
): RdmaDevices {
  const { resource, members, snapshot } = from;
  if (resource.spec.network.rdma === 'Required') return { asked, leftOut: [], waiting: [] };
  const tolerations = tolerationsOf(resource.spec);
  const leftOut = new Set<string>();
  const waiting: string[] = [];
  for (const { id, pool, nodeName } of members) {
    const device = asked[pool];
    const node = snapshot.nodes.find(({ name }) => name === nodeName);
    // A taint may keep out the device plugin and the storage pod alike.
    if (device === undefined || node?.ready !== true || untoleratedTaint(node.taints ?? [], tolerations) !== undefined) continue;
    const pod = snapshot.pods.find((candidate) => candidate.nodeName === nodeName && candidate.pool === pool && !candidate.deletedAtMs);
    if (pod === undefined) {
      const isBeingMade = snapshot.cluster.status.rollout?.current === id;
      if (isBeingMade && isLeftOut(device, { template: daemonSetName(resource, pool), snapshot })) leftOut.add(pool);
      continue;
    }
    const isLacking = !node.resources.includes(device) || pod.trouble.includes(`Insufficient ${device}`);
    const isLate = snapshot.nowMs - (pod.unschedulableSinceMs ?? snapshot.nowMs) >= DEVICE_TIMEOUT_MS;
    if (pod.devices?.includes(device) !== true || !isLacking || !isLate) continue;
    leftOut.add(pool);
    waiting.push(pod.name);
  }
  return { asked, leftOut: [...leftOut], waiting };
}

/** Whether the template on the API server leaves the device out. */
function isLeftOut(device: string, from: { readonly template: string; readonly snapshot: Snapshot }): boolean {
  const child = from.snapshot.children.find(({ kind, name }) => kind === 'DaemonSet' && name === from.template);
  return child?.devices?.includes(device) === false;
}
