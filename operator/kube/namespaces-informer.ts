/** An informer for all namespaces. If the operator may not list them all, it watches the given ones instead. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type { KubeClient } from './client.ts';
import { ApiError } from './errors.ts';
import { type Informer, type InformerOptions, startInformer } from './informer.ts';

export function watchEverywhere<T extends KubernetesObject>(
  client: KubeClient,
  options: InformerOptions<T> & { readonly otherwise: readonly string[] },
): Pick<Informer<T>, 'synced' | 'list' | 'stop'> {
  const { promise: synced, resolve } = Promise.withResolvers<unknown>();
  const onError = (error: unknown): void => {
    if (!(error instanceof ApiError && error.status === 403) || everywhere.hasSynced()) return options.onError(error);
    void everywhere.stop();
    informers = options.otherwise.map((namespace) => startInformer(client, { ...options, namespace }));
    resolve(Promise.all(informers.map((informer) => informer.synced)));
  };
  const everywhere = startInformer(client, { ...options, onError });
  let informers = [everywhere];
  void everywhere.synced.then(resolve);
  return {
    synced: synced.then(() => undefined),
    list: () => informers.flatMap((informer) => informer.list()),
    stop: async () => void (await Promise.all(informers.map((informer) => informer.stop()))),
  };
}
