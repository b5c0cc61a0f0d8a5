/** Polls for deleted and edited Secrets of users in tenant namespaces, where the operator has no permission to watch Secrets. */
import type { KubeClient } from '../../kube/client.ts';
import { isForbidden, isNotFound } from '../../kube/errors.ts';
import { getObject } from '../../kube/patch.ts';
import { createQueue, type WorkQueue } from '../../kube/queue.ts';
import { resources } from '../../kube/resources.ts';

/** The polling interval of each Secret, subject to a rate limit of five requests per second. */
const PERIOD_MS = 10_000;
const SHORTEST_PAUSE_MS = 200;
const KEY = 'secrets';

type Place = { readonly namespace: string; readonly name: string };

export function pollSecrets(
  client: KubeClient,
  { list, onChange }: { readonly list: () => readonly Place[]; readonly onChange: (secret: Place) => void },
): Pick<WorkQueue, 'stop'> {
  let round: readonly Place[] = [];
  let position = 0;
  let versions = new Map<string, string | undefined>();
  let previous = versions;
  const work = async (): Promise<{ readonly kind: 'done'; readonly requeueAfterMs: number }> => {
    if (position >= round.length) [round, position, previous, versions] = [list(), 0, versions, new Map()];
    const secret = round[position];
    position += 1;
    if (secret !== undefined) {
      const key = `${secret.namespace}/${secret.name}`;
      const found = await getObject(client, resources.secrets, secret).catch((error: unknown) => {
        // Without the permission, the user's pass finds that the namespace is no longer enabled.
        if (!isNotFound(error) && !isForbidden(error)) throw error;
      });
      const version = found?.metadata?.resourceVersion;
      versions.set(key, version);
      if (version === undefined || (previous.has(key) && previous.get(key) !== version)) onChange(secret);
    }
    return { kind: 'done', requeueAfterMs: Math.max(SHORTEST_PAUSE_MS, PERIOD_MS / (round.length || 10)) };
  };
  const queue = createQueue({ work, workers: 1, firstRetryMs: SHORTEST_PAUSE_MS, longestRetryMs: PERIOD_MS });
  queue.add(KEY);
  return queue;
}
