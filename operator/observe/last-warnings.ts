/**
 * Causes that Kubernetes reports in Events only, not in an object's status: why a DaemonSet gets no pod (an admission policy, a quota), or
 * why a pod's volumes are missing.
 *
 * Events are many and short-lived, so they are not watched, but listed when something is missing.
 */
import type { CoreV1Event, KubernetesListObject } from '@kubernetes/client-node';
import type { KubeClient } from '../kube/client.ts';
import { isForbidden } from '../kube/errors.ts';
import { resourcePath, resources } from '../kube/resources.ts';
import type { ObservedPod } from '../plan/snapshot.ts';

const PAGE = 500;
/** The status limits messages to 512 characters. */
const MAX_LENGTH = 400;

type EventQuery = { readonly namespace: string; readonly kind: 'DaemonSet' | 'Pod' };

/** The last Event of each object whose last Event is a warning, by uid. Empty if the operator may not read Events. */
export async function lastWarnings(client: KubeClient, { namespace, kind }: EventQuery): Promise<ReadonlyMap<string, string>> {
  const last = new Map<string, CoreV1Event>();
  let next: string | undefined;
  try {
    do {
      const query = { fieldSelector: `involvedObject.kind=${kind}`, limit: PAGE, continue: next };
      const page = (await client.request({
        method: 'GET',
        path: resourcePath(resources.events, { namespace }),
        query,
      })) as KubernetesListObject<CoreV1Event>;
      for (const event of page.items) {
        const uid = event.involvedObject.uid ?? '';
        const before = last.get(uid);
        if (before === undefined || isLater(event, before)) last.set(uid, event);
      }
      // The library's type has another name for it, as `continue` is a reserved word.
      next = (page.metadata as { readonly continue?: string } | undefined)?.continue;
    } while (next !== undefined && next !== '');
  } catch (error) {
    if (isForbidden(error)) return new Map();
    throw error;
  }
  return new Map(
    [...last]
      .filter(([, { type }]) => type === 'Warning')
      .map(([uid, { reason, message }]) => [uid, `${reason}: ${message}`.slice(0, MAX_LENGTH)]),
  );
}

/** Adds the warning to each pod whose container does not start for an unknown reason. */
export async function explainPods(client: KubeClient, namespace: string, pods: readonly ObservedPod[]): Promise<readonly ObservedPod[]> {
  if (!pods.some(isUnexplained)) return pods;
  const warnings = await lastWarnings(client, { namespace, kind: 'Pod' });
  return pods.map((pod) => {
    const warning = isUnexplained(pod) ? warnings.get(pod.uid) : undefined;
    return warning === undefined ? pod : { ...pod, trouble: warning };
  });
}

function isUnexplained({ running, trouble, deletedAtMs }: ObservedPod): boolean {
  return !running && deletedAtMs === undefined && (trouble === '' || trouble === 'ContainerCreating');
}

/** Of two Events with the same timestamp, the warning takes precedence. */
function isLater(event: CoreV1Event, before: CoreV1Event): boolean {
  const [at, then] = [timeOf(event), timeOf(before)];
  return at > then || (at === then && event.type === 'Warning');
}

/** In seconds. Each Event source sets a different one of these fields, most without fractions. */
function timeOf({ series, lastTimestamp, eventTime, metadata }: CoreV1Event): number {
  const time = series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp;
  return time === undefined ? 0 : Math.floor(new Date(time as Date | string).getTime() / 1000);
}
