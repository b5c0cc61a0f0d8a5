/** Extracts what planning needs from a storage or guard pod. */
import type { V1Pod, V1PodSpec } from '@kubernetes/client-node';
import { CONFIG_NEWS, PULL_SECRETS, RESTART_FIELDS, REVISION } from '../api/annotations.ts';
import { GROUP } from '../api/cluster.ts';
import { readQuantity } from '../api/quantity.ts';
import type { Toleration } from '../desired/tolerations.ts';
import type { ObservedPod } from '../plan/snapshot.ts';

const DEFAULT_ADMIN_PORT = 9002;
/** The length of the log tail that is kept. The status limits messages to 512 characters. */
const MAX_TERMINATION_MESSAGE = 300;

export function observePod(pod: V1Pod): ObservedPod {
  const { metadata, spec } = pod;
  const deletedAt = metadata?.deletionTimestamp;
  const readySinceMs = deletedAt === undefined ? readySince(pod) : undefined;
  return {
    name: metadata?.name ?? '',
    uid: metadata?.uid ?? '',
    nodeName: spec?.nodeName ?? pinnedNode(pod),
    pool: metadata?.labels?.[`${GROUP}/pool`] ?? '',
    ...marksOf(metadata?.annotations),
    image: spec?.containers[0]?.image,
    ready: readySinceMs !== undefined,
    readySinceMs,
    running: pod.status?.containerStatuses?.[0]?.state?.running !== undefined,
    deletedAtMs: deletedAt === undefined ? undefined : asMs(deletedAt),
    phase: pod.status?.phase ?? '',
    adminPort: adminPortOf(pod),
    trouble: troubleOf(pod),
    terminationMessage: terminationMessageOf(pod),
    unschedulableSinceMs: unschedulableSince(pod),
    ...demandsOf(spec),
    pullSecrets: pullSecretsOf(pod),
    createdAtMs: asMs(metadata?.creationTimestamp ?? new Date(0)),
  };
}

function demandsOf(spec: V1PodSpec | undefined): Pick<ObservedPod, 'devices' | 'usage' | 'tolerations'> {
  return {
    devices: devicesOf(spec),
    usage: usageOf(spec),
    tolerations: (spec?.tolerations ?? []) as Toleration[],
  };
}

function usageOf(spec: V1PodSpec | undefined): Record<string, number> {
  const usage: Record<string, number> = {};
  const sidecars = spec?.initContainers?.filter(({ restartPolicy }) => restartPolicy === 'Always') ?? [];
  for (const { resources } of [...(spec?.containers ?? []), ...sidecars])
    for (const kind of ['requests', 'limits'] as const)
      for (const [name, amount] of Object.entries(resources?.[kind] ?? {}))
        usage[`${kind}.${name}`] = (usage[`${kind}.${name}`] ?? 0) + readQuantity(amount);
  return usage;
}

/** The device plugin resources that the container requests. Only these have a domain prefix. */
export function devicesOf(spec: V1PodSpec | undefined): string[] {
  return Object.keys(spec?.containers[0]?.resources?.limits ?? {}).filter((name) => name.includes('/'));
}

function pullSecretsOf({ metadata, spec }: V1Pod): string[] {
  const ofTemplate = metadata?.annotations?.[PULL_SECRETS]?.split(' ') ?? [];
  return [...new Set([...ofTemplate, ...(spec?.imagePullSecrets ?? []).flatMap(({ name }) => name ?? [])])];
}

function marksOf(annotations: Readonly<Record<string, string>> = {}): Pick<ObservedPod, 'revision' | 'restartFields' | 'configNews'> {
  const { [REVISION]: revision = '', [RESTART_FIELDS]: restartFields = '', [CONFIG_NEWS]: configNews = '' } = annotations;
  return { revision, restartFields, configNews };
}

/** When it became ready; undefined while it is not. */
function readySince({ status }: V1Pod): number | undefined {
  const ready = status?.conditions?.find((condition) => condition.type === 'Ready' && condition.status === 'True');
  const since = ready?.lastTransitionTime ?? status?.startTime;
  return ready === undefined || since === undefined ? undefined : asMs(since);
}

/** Since when the pod has been unschedulable. */
function unschedulableSince({ metadata, status }: V1Pod): number | undefined {
  const condition = status?.conditions?.find(({ type, reason }) => type === 'PodScheduled' && reason === 'Unschedulable');
  const since = condition?.lastTransitionTime ?? metadata?.creationTimestamp;
  return condition?.status !== 'False' || since === undefined ? undefined : asMs(since);
}

function adminPortOf({ spec }: V1Pod): number {
  return spec?.containers[0]?.ports?.find((port) => port.name === 'admin')?.containerPort ?? DEFAULT_ADMIN_PORT;
}

/** Why its container does not run, or why it is not scheduled yet. */
function troubleOf(pod: V1Pod): string {
  const { status } = pod;
  const { state } = status?.containerStatuses?.[0] ?? {};
  const unscheduled = status?.conditions?.find((condition) => condition.type === 'PodScheduled' && condition.status === 'False');
  const { reason, message } = state?.waiting ?? state?.terminated ?? unscheduled ?? status ?? {};
  // The termination message is more useful than the kubelet's own, which only reports the backoff delay.
  return [reason, (state?.running === undefined && terminationMessageOf(pod)) || message]
    .filter((part) => part !== undefined && part !== '')
    .join(': ')
    .slice(0, 400);
}

function terminationMessageOf({ status }: V1Pod): string {
  const { message = '', reason } = status?.containerStatuses?.[0]?.lastState?.terminated ?? {};
  // A process that was killed for lack of memory leaves no message.
  return message.trim().slice(-MAX_TERMINATION_MESSAGE) || (reason === 'OOMKilled' ? reason : '');
}

/** The target node of a DaemonSet pod that is not scheduled yet, from the pod's node affinity. */
function pinnedNode(pod: V1Pod): string {
  const terms = pod.spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  return terms[0]?.matchFields?.find((field) => field.key === 'metadata.name')?.values?.[0] ?? '';
}

/** Raw API responses have timestamps as strings, although the library types them as Date. */
function asMs(time: Date | string): number {
  return new Date(time).getTime();
}
