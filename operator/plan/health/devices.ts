/**
 * Handles pods that request an RDMA device which their node cannot provide.
 *
 * Such a pod never starts: the device plugin advertises none, or jobs hold them all. After a timeout the pod is recreated without that
 * device, and keeps its others. A pool has one template, so the template omits the device until the new pod exists.
 *
 * When the device appears, the pod restarts once more (device-returns.ts). If a job takes the device first, that pod times out in turn.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { batchOf, type MemberStatus, type RdmaReturn } from '../../api/status.ts';
import type { ResourcesByPool } from '../../desired/config.ts';
import { daemonSetName } from '../../desired/names.ts';
import { tolerationsOf, untoleratedTaint } from '../../desired/tolerations.ts';
import type { ObservedNode, ObservedPod, Snapshot } from '../snapshot.ts';
import { isReturnReady, omittedOnReturn, type ReturnInput, recordReturn } from './device-returns.ts';
import { gatherMembers, type ObservedMember } from './members.ts';

export type RdmaDevices = {
  /** The resources that pods request. */
  readonly asked: ResourcesByPool;
  /** Those that the template temporarily omits. */
  readonly leftOut: ResourcesByPool;
  /** Names of pods that timed out waiting for a device and are recreated. */
  readonly waiting: readonly string[];
  /** The members that restart because a device has appeared, by ID. `isAlone`: the template omits another device for it. */
  readonly returning: ReadonlyMap<number, { readonly isAlone: boolean }>;
  /** For the status. */
  readonly returns: readonly RdmaReturn[];
};

/** After a reboot, pods are scheduled before device plugins have advertised their devices. */
const DEVICE_TIMEOUT_MS = 180_000;

type Context = { readonly resource: OpenLakeCluster; readonly members: readonly MemberStatus[]; readonly snapshot: Snapshot };

/** What one member needs. */
type Need = {
  readonly observed: ObservedMember;
  /** What its new pod must omit, if its pod has timed out. */
  readonly unavailable: readonly string[];
  /** What the template omitted for its new pod, which does not exist yet. */
  readonly stillOmitted: readonly string[];
  readonly record: RdmaReturn | undefined;
  /** Its restart for a device that has appeared, and what the new pod omits. */
  readonly returning?: { readonly step: 'Ready' | 'Chosen' | 'Deleted'; readonly omitted: readonly string[] };
};

/** What new pods request, and which pods are recreated. If RDMA is required, nodes do not start without a device. */
export function planDevices(asked: RdmaDevices['asked'], from: Context): RdmaDevices {
  if (from.resource.spec.network.rdma === 'Off') return { asked, leftOut: {}, waiting: [], returning: new Map(), returns: [] };
  const needs = gatherMembers(from.members, from.snapshot).map((observed) => needOf(observed, asked[observed.member.pool] ?? [], from));
  const pools = Array.from(
    Map.groupBy(needs, ({ observed }) => observed.member.pool),
    ([pool, ofPool]) => ({ pool, ...shareTemplate(ofPool) }),
  );
  return {
    asked,
    leftOut: Object.fromEntries(pools.filter(({ omitted }) => omitted.length > 0).map(({ pool, omitted }) => [pool, omitted])),
    waiting: pools.flatMap(({ waiting }) => waiting.flatMap(({ observed }) => observed.pod?.name ?? [])),
    returning: new Map(
      pools
        .flatMap(({ returning }) => returning)
        .map(({ observed, returning }) => [observed.member.id, { isAlone: (returning?.omitted.length ?? 0) > 0 }]),
    ),
    returns: needs.flatMap(({ record }) => record ?? []),
  };
}

/** Pods that lose a device and pods that gain one take turns with their pool's template, or a pod's only restart would be in vain. */
function shareTemplate(needs: readonly Need[]): { readonly omitted: string[]; readonly waiting: Need[]; readonly returning: Need[] } {
  const isAwaited = needs.some(({ returning }) => returning?.step === 'Deleted');
  const waiting = isAwaited ? [] : needs.filter(({ unavailable }) => unavailable.length > 0);
  const lost = [...waiting.flatMap(({ unavailable }) => unavailable), ...needs.flatMap(({ stillOmitted }) => stillOmitted)];
  const restarting = needs.filter(({ returning }) => returning !== undefined && returning.step !== 'Deleted');
  const skipped = needs.flatMap(({ returning }) => (returning === undefined || returning.step === 'Ready' ? [] : returning.omitted));
  return { omitted: [...new Set([...lost, ...skipped])], waiting, returning: lost.length > 0 ? [] : restarting };
}

function needOf(observed: ObservedMember, devices: readonly string[], { resource, snapshot }: Context): Need {
  const { member, node } = observed;
  const { spec } = resource;
  const { rdmaReturns = [] } = snapshot.cluster.status;
  const pod = observed.pod?.deletedAtMs === undefined ? observed.pod : undefined;
  // A taint may keep out the device plugin and the storage pod alike.
  const takesPods = node?.ready === true && untoleratedTaint(node.taints ?? [], tolerationsOf(spec)) === undefined;
  const mayOmit = takesPods && spec.network.rdma !== 'Required';
  const isLate = snapshot.nowMs - (pod?.unschedulableSinceMs ?? snapshot.nowMs) >= DEVICE_TIMEOUT_MS;
  const unavailable = mayOmit && isLate && pod !== undefined ? unavailableDevices(devices, { pod, node }) : [];
  const input: ReturnInput = {
    nowMs: snapshot.nowMs,
    asked: devices,
    timedOut: unavailable.filter((device) => pod?.devices?.includes(device) === true),
    isPrivileged: spec.pools.find(({ name }) => name === member.pool)?.drives.devices !== undefined,
    recorded: rdmaReturns.find(({ nodeName }) => nodeName === member.nodeName),
  };
  const record = recordReturn(observed, input);
  const need: Need = { observed, unavailable, stillOmitted: [], record };
  const batch = batchOf(snapshot.cluster.status.rollout);
  const isInBatch = batch.some(({ id }) => id === member.id);
  const isAlone = isInBatch && batch.length === 1;
  const omitted = mayOmit && record !== undefined ? omittedOnReturn(observed, input, record) : [];
  if (isReturnReady(observed, input, record)) return { ...need, returning: { step: isAlone ? 'Chosen' : 'Ready', omitted } };
  if (pod !== undefined || !isInBatch || !mayOmit) return need;
  if (isAwaitedReturn(need, snapshot.nowMs)) return { ...need, returning: { step: 'Deleted', omitted: isAlone ? omitted : [] } };
  return { ...need, stillOmitted: omittedByTemplate(devices, { template: daemonSetName(resource, member.pool), snapshot }) };
}

/** Whether a pod was deleted for a device that has appeared. One that never ends must not keep the others waiting. */
function isAwaitedReturn({ observed, record }: Need, nowMs: number): boolean {
  return record?.due !== undefined && nowMs - (observed.pod?.deletedAtMs ?? nowMs) < DEVICE_TIMEOUT_MS;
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
