/**
 * Handles pods that request an RDMA device which their node cannot provide.
 *
 * Such a pod never starts: the device plugin advertises none, or jobs hold them all. After a timeout the pod is recreated without that
 * device, and keeps its others. A pool has one template, so the template omits the device until the new pod exists.
 *
 * A pod without a device keeps running when one becomes available, because a job could take it first and leave the pod unschedulable. It
 * requests the device again at its next restart.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { batchOf, type MemberStatus } from '../../api/status.ts';
import type { ResourcesByPool } from '../../desired/config.ts';
import { daemonSetName } from '../../desired/names.ts';
import { tolerationsOf, untoleratedTaint } from '../../desired/tolerations.ts';
import type { ObservedNode, ObservedPod, Snapshot } from '../snapshot.ts';

export type RdmaDevices = {
  /** The resources that pods request. */
  readonly asked: ResourcesByPool;
  /** Those that the template temporarily omits. */
  readonly leftOut: ResourcesByPool;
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
  if (resource.spec.network.rdma === 'Required') return { asked, leftOut: {}, waiting: [] };
  const tolerations = tolerationsOf(resource.spec);
  const leftOut: Record<string, readonly string[]> = {};
  const leaveOut = (pool: string, devices: readonly string[]): void => {
    if (devices.length > 0) leftOut[pool] = [...new Set([...(leftOut[pool] ?? []), ...devices])];
  };
  const waiting: string[] = [];
  for (const { id, pool, nodeName } of members) {
    const devices = asked[pool];
    const node = snapshot.nodes.find(({ name }) => name === nodeName);
    // A taint may keep out the device plugin and the storage pod alike.
    if (devices === undefined || node?.ready !== true || untoleratedTaint(node.taints ?? [], tolerations) !== undefined) continue;
    const pod = snapshot.pods.find((candidate) => candidate.nodeName === nodeName && candidate.pool === pool && !candidate.deletedAtMs);
    if (pod === undefined) {
      const isBeingMade = batchOf(snapshot.cluster.status.rollout).some((restarting) => restarting.id === id);
      if (isBeingMade) leaveOut(pool, omittedByTemplate(devices, { template: daemonSetName(resource, pool), snapshot }));
      continue;
    }
    const isLate = snapshot.nowMs - (pod.unschedulableSinceMs ?? snapshot.nowMs) >= DEVICE_TIMEOUT_MS;
    const unavailable = isLate ? unavailableDevices(devices, { pod, node }) : [];
    if (unavailable.length === 0) continue;
    leaveOut(pool, unavailable);
    waiting.push(pod.name);
  }
  return { asked, leftOut, waiting };
}

/** What the successor of a pod must omit to be scheduled; nothing if the pod does not wait for a device. */
function unavailableDevices(devices: readonly string[], from: { readonly pod: ObservedPod; readonly node: ObservedNode }): string[] {
  const { pod, node } = from;
  const insufficient = Array.from(pod.trouble.matchAll(/Insufficient ([-\w./]*\w)/g), ([, name]) => name);
  const isRequested = (device: string): boolean => pod.devices?.includes(device) === true;
  const isLacking = (device: string): boolean => !node.resources.includes(device) || insufficient.includes(device);
  if (!devices.some((device) => isRequested(device) && isLacking(device))) return [];
  // Devices that this pod already omits stay omitted. Otherwise two that are unavailable could take turns forever.
  return devices.filter((device) => isLacking(device) || !isRequested(device));
}

/** The devices that the template on the API server omits. */
function omittedByTemplate(devices: readonly string[], from: { readonly template: string; readonly snapshot: Snapshot }): string[] {
  const child = from.snapshot.children.find(({ kind, name }) => kind === 'DaemonSet' && name === from.template);
  return devices.filter((device) => child?.devices?.includes(device) === false);
}
