/**
 * Decides which running pods restart to get RDMA back: once for each appearance of a device.
 *
 * An appearance is a resource that a Node advertises and its pod does not request, or a node's report of devices that are newer than its
 * process. It is recorded in the status as `due` before the pod is deleted, and is `spent` once there is another pod, whatever that pod got.
 * A resource can appear again once it was gone for longer than a restart of its plugin, and devices with another ID.
 */
import { formatTimestamp } from '../../../node/text/time.ts';
import type { RdmaReturn } from '../../api/status.ts';
import { isDriverLoading } from './machine.ts';
import type { ObservedMember } from './members.ts';

export type ReturnInput = {
  readonly nowMs: number;
  /** The resources that the pods of its pool request. */
  readonly asked: readonly string[];
  /** Those that its pod has timed out waiting for. */
  readonly timedOut: readonly string[];
  /** A privileged pod can open devices that it does not request. */
  readonly isPrivileged: boolean;
  readonly recorded: RdmaReturn | undefined;
};

/** Marks the ID of a node's report. No name of a resource has a colon. */
const REPORT = 'devices:';

/**
 * The kubelet advertises no device while their plugin is disconnected, whatever jobs hold. It waits this long for the plugin before it
 * drops the resource.
 */
const PLUGIN_GRACE_MS = 300_000;

const isReport = (appearance: string): boolean => appearance.startsWith(REPORT);

/** What the status records for a member; undefined if there is nothing to remember. */
export function recordReturn(observed: ObservedMember, input: ReturnInput): RdmaReturn | undefined {
  const { member, pod, node } = observed;
  const { podUid, due: dueBefore = [], spent: spentBefore = [], absentSince = formatTimestamp(input.nowMs) } = input.recorded ?? {};
  const isLive = pod !== undefined && pod.deletedAtMs === undefined;
  const isReplaced = isLive && pod.uid !== podUid;
  const isAdvertised = (name: string): boolean => input.asked.includes(name) && node?.resources.includes(name) === true;
  const isHeld = (name: string): boolean => isLive && pod.running && pod.devices?.includes(name) === true;

  // After a reboot the pod is down too, and the jobs have ended.
  const mayBePluginRestart = isLive && pod.running && input.nowMs - Date.parse(absentSince) < PLUGIN_GRACE_MS;
  const absent = mayBePluginRestart ? spentBefore.filter((name) => input.asked.includes(name) && !isAdvertised(name)) : [];

  // If a pod timed out although the resource is advertised, jobs hold it.
  const tried = [...new Set([...spentBefore, ...(isReplaced ? dueBefore : []), ...input.timedOut])];
  const lacking = tried.filter((name) => (isAdvertised(name) || absent.includes(name)) && !isHeld(name));
  const spent = [...lacking, ...tried.filter(isReport).slice(-1)];
  const isSilent = !isLive || (!isReplaced && observed.answer?.info === undefined);
  const seen = [...(isSilent ? dueBefore.filter((name) => isReport(name) || isAdvertised(name)) : []), ...appearances(observed, input)];
  const due = [...new Set(seen)].filter((name) => !spent.includes(name));
  if (due.length + spent.length === 0) return undefined;
  return {
    nodeName: member.nodeName,
    ...(due.length > 0 && { due, ...(isLive && { podUid: pod.uid }) }),
    ...(spent.length > 0 && { spent }),
    ...(absent.length > 0 && { absentSince }),
  };
}

function appearances({ pod, node, answer }: ObservedMember, { asked, isPrivileged }: ReturnInput): string[] {
  if (pod?.running !== true || pod.deletedAtMs !== undefined) return [];
  const { newDevices, devices = [] } = answer?.info?.rdma ?? {};
  const reported = newDevices === undefined ? [] : [`${REPORT}${newDevices.id}`.slice(0, 64)];
  // The device plugin starts after the driver. A privileged pod that has restarted for the driver gains nothing from the plugin.
  const hasNics = answer?.info === undefined || devices.some(({ provider }) => provider.startsWith('verbs'));
  if (isPrivileged && hasNics) return reported;
  return [...asked.filter((name) => node?.resources.includes(name) === true && pod.devices?.includes(name) === false), ...reported];
}

/** Whether the pod may restart now, as far as its devices are concerned. */
export function isReturnReady({ pod, node }: ObservedMember, { asked, recorded }: ReturnInput, record: RdmaReturn | undefined): boolean {
  if (pod === undefined || pod.deletedAtMs !== undefined || node === undefined || isDriverLoading(node)) return false;
  // Only what was read back from the status, or an operator that is killed after the deletion would forget it.
  const isRecorded = recorded?.podUid === pod.uid && record?.due?.some((name) => recorded.due?.includes(name)) === true;
  // While the device plugin restarts, the new pod would lose what this one has.
  return isRecorded && asked.every((name) => pod.devices?.includes(name) !== true || node.resources.includes(name));
}

/** The resources that the new pod of such a restart omits, because it would be down while it waits for them. */
export function omittedOnReturn({ node }: ObservedMember, { asked }: ReturnInput, { spent = [] }: RdmaReturn): string[] {
  return asked.filter((name) => node?.resources.includes(name) !== true || spent.includes(name));
}
