/** What the steps of a pass over the buckets and users of a cluster share. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type { KubeClient } from '../kube/client.ts';
import type { Caches } from '../observe/caches.ts';
import type { PlannedEvent } from '../plan/actions.ts';
import type { Bucket, Member, User } from './members.ts';

export type PassContext = {
  readonly client: KubeClient;
  readonly caches: Caches;
  readonly nowMs: () => number;
  readonly record: (about: KubernetesObject, event: PlannedEvent) => void;
  readonly onError: (what: string, error: unknown) => void;
  /** Those of all clusters. */
  readonly allUsers: () => readonly User[];
};

export type ClusterPass = PassContext & {
  readonly clusterKey: string;
  readonly members: readonly Member[];
  /** By the key of a resource, the one that manages its bucket. */
  readonly managers: ReadonlyMap<string, Bucket>;
  readonly isClosed: (namespace: string) => Promise<boolean>;
};
