/**
 * Makes kubelets refresh the configuration of their storage pods immediately.
 *
 * A kubelet updates a Secret volume at its next pod sync: every 60 to 90 s, or as soon as the Pod object changes. An annotation on the pod
 * therefore identifies the configuration in the Secret. Changing it restarts nothing.
 */
import { CONFIG_NEWS } from '../../api/annotations.ts';
import { hashOf } from '../../desired/hash.ts';
import type { Action } from '../actions.ts';
import { isLost } from '../health/machine.ts';
import type { ObservedMember } from '../health/members.ts';
import { type NewestConfig, usesNewest } from '../health/newest-config.ts';

/** A kubelet may see the changed pod before the changed Secret. So the annotation changes a second time after this time. */
const AGAIN_MS = 10_000;
const AGAIN = 'again';
const HASH_LENGTH = 16;

/** One action for each running pod whose node has not loaded the latest configuration, and whose kubelet may not have synced it. */
export function notifyKubelets(
  members: readonly ObservedMember[],
  from: { readonly nowMs: number; readonly newest: NewestConfig },
): Action[] {
  return members.flatMap((observed): Action[] => {
    const { member, pod, answer } = observed;
    const { configHashes, laterConfig } = from.newest;
    if (pod === undefined || pod.deletedAtMs !== undefined || isLost(observed)) return [];
    if (answer?.config === undefined || usesNewest(member, answer.config, from.newest)) return [];
    const name = hashOf([configHashes.get(member.nodeName), laterConfig.hash]).slice(0, HASH_LENGTH);
    const news = nextNews(pod.configNews, { name, nowMs: from.nowMs });
    return news === undefined ? [] : [{ kind: 'annotate-pod', name: pod.name, annotations: { [CONFIG_NEWS]: news } }];
  });
}

/**
 * The new annotation: the configuration with the time when it was announced first, then with `again`. Undefined if there is nothing to
 * announce.
 */
function nextNews(last: string, now: { readonly name: string; readonly nowMs: number }): string | undefined {
  const [name, since = ''] = last.split(' ');
  if (name !== now.name) return `${now.name} ${new Date(now.nowMs).toISOString()}`;
  return now.nowMs - Date.parse(since) >= AGAIN_MS ? `${now.name} ${AGAIN}` : undefined;
}
