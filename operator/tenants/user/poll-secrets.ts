/** Polls for deleted and edited Secrets of users in tenant namespaces, where the operator has no permission to watch Secrets. */
import { sleep } from '../../kube/back-off.ts';
import type { KubeClient } from '../../kube/client.ts';
import { isForbidden, isNotFound, unless } from '../../kube/errors.ts';
import { getObject } from '../../kube/patch.ts';
import { resources } from '../../kube/resources.ts';
import type { SecretPlace } from './keys-secret.ts';

/** The polling interval of each Secret, subject to a rate limit of five requests per second. */
const PERIOD_MS = 10_000;
const SHORTEST_PAUSE_MS = 200;
const IDLE_MS = 1_000;

type Polling = { readonly list: () => readonly SecretPlace[]; readonly onChange: (secret: SecretPlace) => void };

export async function pollSecrets(client: KubeClient, { list, onChange }: Polling, signal: AbortSignal): Promise<void> {
  let versions = new Map<string, string | undefined>();
  while (!signal.aborted) {
    const round = list();
    const previous = versions;
    versions = new Map();
    for (const secret of round) {
      const key = `${secret.namespace}/${secret.name}`;
      // Without the permission, the user's pass finds that the namespace is no longer enabled. Other failures wait for the next round.
      const found = await unless([isNotFound, isForbidden], getObject(client, resources.secrets, secret)).catch(() => 'failed' as const);
      const version = found === 'failed' ? previous.get(key) : found?.metadata?.resourceVersion;
      versions.set(key, version);
      if (found === undefined || (previous.get(key) ?? version) !== version) onChange(secret);
      await sleep(Math.max(SHORTEST_PAUSE_MS, PERIOD_MS / round.length), signal);
      if (signal.aborted) return;
    }
    if (round.length === 0) await sleep(IDLE_MS, signal);
  }
}
