/** An informer for all namespaces. Until the operator may list them all, it watches the given ones instead. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type { KubeClient } from './client.ts';
import { ApiError } from './errors.ts';
import { type Informer, type InformerOptions, startInformer } from './informer.ts';

type NamespacesInformer<T> = Pick<Informer<T>, 'synced' | 'list' | 'stop'> & {
  /** Whether `list` has all objects of the namespace. */
  readonly covers: (namespace: string) => boolean;
  /** Resolves once it covers all namespaces, which may be never. */
  readonly complete: Promise<void>;
};

export function watchEverywhere<T extends KubernetesObject>(
  client: KubeClient,
  options: InformerOptions<T> & { readonly otherwise: readonly string[] },
): NamespacesInformer<T> {
  const { promise: synced, resolve } = Promise.withResolvers<void>();
  let fallback: ReadonlyMap<string, Informer<T>> | undefined;
  const listed = (): readonly Informer<T>[] => [...(fallback?.values() ?? [])];
  const onError = (error: unknown): void => {
    if (!(error instanceof ApiError && error.status === 403) || everywhere.hasSynced()) return options.onError(error);
    // An installation with its own RBAC may refuse every retry.
    if (fallback !== undefined) return;
    fallback = new Map([...new Set(options.otherwise)].map((namespace) => [namespace, startInformer(client, { ...options, namespace })]));
    void Promise.all(listed().map((informer) => informer.synced)).then(() => resolve());
    const scope = `${options.resource.plural} are watched only in ${options.otherwise.join(', ')} until all can be listed`;
    options.onError(new Error(`${scope}: ${error.message}`));
  };
  const everywhere = startInformer(client, { ...options, onError });
  void everywhere.synced.then(() => {
    resolve();
    for (const informer of listed()) void informer.stop();
  });
  return {
    synced,
    complete: everywhere.synced,
    covers: (namespace) => everywhere.hasSynced() || fallback?.get(namespace)?.hasSynced() === true,
    list: () => (everywhere.hasSynced() ? everywhere.list() : listed().flatMap((informer) => informer.list())),
    stop: async () => {
      await Promise.all([everywhere, ...listed()].map((informer) => informer.stop()));
    },
  };
}
