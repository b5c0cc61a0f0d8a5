/**
 * Finds the cluster that a bucket or user references, and whether it allows their namespace.
 *
 * Credentials and addresses come from the nodes' applied configuration (the Secret NAME-config), so they match the running nodes.
 */
import type { V1Secret } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { Condition } from '../api/status.ts';
import { configSecretName } from '../desired/names.ts';
import type { KubeClient } from '../kube/client.ts';
import { isNotFound, unless } from '../kube/errors.ts';
import { getObject } from '../kube/patch.ts';
import { resources } from '../kube/resources.ts';
import { decodeData } from '../kube/secret-data.ts';
import { readAppliedSecrets } from '../observe/applied-config.ts';
import type { Caches } from '../observe/caches.ts';
import { adminTlsOf } from '../observe/pinned-connection.ts';
import { type Finding, no } from '../plan/conditions.ts';
import { describeMismatch } from '../plan/match-labels.ts';
import { createStorageClient, type StorageClient } from './storage-client.ts';

/** The namespace of a bucket or user, and the cluster that it references. */
export type ClusterLookupKey = {
  readonly namespace: string;
  readonly clusterRef: { readonly name: string; readonly namespace?: string | undefined };
};

export type FoundCluster = {
  readonly storage: StorageClient;
  /** Whether the resource is in the cluster's namespace, whose users have the root credentials. */
  readonly isHome: boolean;
  readonly endpoint: string;
  readonly region: string;
  /** The CA bundle of the S3 certificate, if it came with one. */
  readonly caBundle: string | undefined;
  /** The bucket that gets the cluster's access log. */
  readonly accessLogBucket?: string | undefined;
  /** Whether the namespace is kept from locking objects in COMPLIANCE mode. */
  readonly deniesComplianceLock?: boolean;
  /** Whether its nodes are about to get a newer configuration. */
  readonly isApplyingConfig?: boolean;
};

export type ClusterLookup =
  | { readonly kind: 'found'; readonly cluster: FoundCluster }
  | {
      readonly kind: 'unusable';
      readonly finding: Finding;
      /** There is no such resource, which may change. */
      readonly isGone: boolean;
      /** Present while erasure sets are down. The nodes then accept no change but the revocation of a key. */
      readonly forRevocations?: StorageClient | undefined;
    };

type Sources = { readonly client: KubeClient; readonly caches: Caches; readonly nowMs: () => number };

/** `closed`: set if the cluster exists and does not allow the namespace. It is then all that the namespace may learn about the cluster. */
export async function findCluster(
  reference: ClusterLookupKey,
  from: Sources,
): Promise<ClusterLookup & { readonly closed: Finding | undefined }> {
  const { namespace, clusterRef } = reference;
  const home = clusterRef.namespace ?? namespace;
  const cluster = from.caches.namespaces.get(home)?.clusters.get(clusterRef.name) as OpenLakeCluster | undefined;
  const isOpen = cluster === undefined || (await isAllowed(cluster, namespace, from.client));
  const why = `spec.allowedNamespaces of OpenLakeCluster ${home}/${clusterRef.name} does not allow the namespace ${namespace}`;
  return { ...reachCluster(reference, from), closed: isOpen ? undefined : no('NamespaceNotAllowed', why) };
}

/** The cluster, whether or not it allows the namespace. */
export function reachCluster({ namespace, clusterRef }: ClusterLookupKey, from: Omit<Sources, 'client'>): ClusterLookup {
  const home = clusterRef.namespace ?? namespace;
  const name = `${home}/${clusterRef.name}`;
  const inside = from.caches.namespaces.get(home);
  const cluster = inside?.clusters.get(clusterRef.name) as OpenLakeCluster | undefined;
  if (cluster === undefined) {
    const why =
      inside === undefined
        ? `this operator manages no OpenLakeCluster in the namespace ${home}: set spec.clusterRef.namespace in a new resource`
        : `there is no OpenLakeCluster ${name}`;
    return { kind: 'unusable', finding: no('ClusterNotFound', why), isGone: true };
  }
  const applied = readApplied(cluster, inside?.secrets.get(configSecretName(cluster)));
  const storage = reachStorage(cluster, { applied, nowMs: from.nowMs });
  const ready = cluster.status?.conditions?.find(({ type }) => type === 'Ready');
  // A full cluster still revokes keys and deletes buckets.
  if (storage === undefined || (ready?.status !== 'True' && ready?.reason !== 'SetsFull')) {
    const why = `OpenLakeCluster ${name} is not ready${ready === undefined ? '' : `: ${ready.message}`}`;
    return { kind: 'unusable', finding: no('ClusterNotReady', why), isGone: false, forRevocations: isOutage(ready) ? storage : undefined };
  }
  const isHome = home === namespace;
  // A resource from before these fields has none.
  const { allowedNamespaces, service } = cluster.spec as Partial<OpenLakeCluster['spec']>;
  return {
    kind: 'found',
    cluster: {
      storage,
      isHome,
      endpoint: cluster.status?.endpoints?.s3 ?? '',
      region: cluster.spec.region,
      caBundle: applied?.s3Tls?.caBundle,
      accessLogBucket: service?.accessLogBucket?.split('/')[0],
      deniesComplianceLock: !isHome && allowedNamespaces?.complianceLock === 'Deny',
      isApplyingConfig: isApplyingConfig(cluster),
    },
  };
}

function isOutage(ready: Condition | undefined): boolean {
  return ready?.reason === 'SetsUnavailable' || ready?.reason === 'SetsUnknown';
}

function isApplyingConfig({ metadata, status }: OpenLakeCluster): boolean {
  const { observedGeneration = metadata.generation, conditions = [] } = status ?? {};
  return observedGeneration !== metadata.generation || conditions.some(({ reason }) => reason === 'ConfigPending');
}

type Applied = ReturnType<typeof readAppliedSecrets>;

function readApplied({ metadata }: OpenLakeCluster, secret: V1Secret | undefined): Applied {
  const isItsOwn = secret?.metadata?.ownerReferences?.some(({ uid }) => uid === metadata.uid) === true;
  return isItsOwn ? readAppliedSecrets(decodeData(secret?.data)) : undefined;
}

/** A client for the S3 port; undefined while the nodes have no keys. */
function reachStorage(
  { spec, status }: OpenLakeCluster,
  { applied, nowMs }: { readonly applied: Applied; readonly nowMs: () => number },
): StorageClient | undefined {
  const [keys] = applied?.credentials ?? [];
  if (keys === undefined) return undefined;
  // Those that serve first.
  const members = (status?.members ?? []).toSorted((left, right) => Number(right.state === 'Serving') - Number(left.state === 'Serving'));
  return createStorageClient({
    nodes: members.map(({ address }) => address),
    port: spec.network.s3Port,
    signer: { ...keys, region: spec.region },
    tls: adminTlsOf(applied?.s3Tls),
    nowMs,
  });
}

/** Whether the cluster is open to the namespace. */
export async function isAllowed({ spec, metadata }: OpenLakeCluster, namespace: string, client: KubeClient): Promise<boolean> {
  // A resource from before this field has none.
  const { from = 'Same', selector } = (spec as Partial<OpenLakeCluster['spec']>).allowedNamespaces ?? {};
  if (namespace === metadata.namespace || from === 'All') return true;
  // Without a selector nothing is selected, or a forgotten line would open the cluster to all.
  if (from === 'Same' || selector === undefined) return false;
  const found = await unless([isNotFound], getObject(client, resources.namespaces, { namespace: undefined, name: namespace }));
  return found !== undefined && describeMismatch(found.metadata?.labels ?? {}, selector) === undefined;
}
