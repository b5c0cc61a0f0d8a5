/**
 * Finds the cluster that a bucket or user references.
 *
 * Credentials and addresses come from the nodes' applied configuration (the Secret NAME-config), so they match the running nodes.
 */
import type { V1Secret } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { Condition } from '../api/status.ts';
import { configSecretName } from '../desired/names.ts';
import { decodeData } from '../kube/secret-data.ts';
import { readAppliedSecrets } from '../observe/applied-config.ts';
import type { Caches } from '../observe/caches.ts';
import { adminTlsOf } from '../observe/pinned-connection.ts';
import { type Finding, no } from '../plan/conditions.ts';
import { createStorageClient, type StorageClient } from './storage-client.ts';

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
  /** Why its nodes may not have this remote yet, while the cluster waits for a Secret. */
  readonly explainLateRemote?: (name: string) => string | undefined;
};

export type ClusterLookup = {
  /** Undefined if there is no such cluster, which may change. */
  readonly resource?: OpenLakeCluster;
  /** Why it cannot be used, if so. */
  readonly finding?: Finding;
  /** Also present while erasure sets are down. The nodes then accept no change but the revocation of a key. */
  readonly access?: { readonly storage: StorageClient; readonly accessKey: string } | undefined;
  /** Present if it is ready. */
  readonly clusterFor?: (namespace: string) => FoundCluster;
};

/** `key` is `namespace/name`. */
export function reachCluster(key: string, from: { readonly caches: Caches; readonly nowMs: () => number }): ClusterLookup {
  const [home = '', name = ''] = key.split('/');
  const inside = from.caches.namespaces.get(home);
  const resource = inside?.clusters.get(name) as OpenLakeCluster | undefined;
  if (resource === undefined) {
    const why =
      inside === undefined
        ? `this operator manages no OpenLakeCluster in the namespace ${home}: set spec.clusterRef.namespace in a new resource`
        : `there is no OpenLakeCluster ${key}`;
    return { finding: no('ClusterNotFound', why) };
  }
  const applied = readApplied(resource, inside?.secrets.get(configSecretName(resource)));
  const access = reachStorage(resource, { applied, nowMs: from.nowMs });
  const ready = resource.status?.conditions?.find(({ type }) => type === 'Ready');
  // A full cluster still revokes keys and deletes buckets.
  if (access === undefined || (ready?.status !== 'True' && ready?.reason !== 'SetsFull')) {
    const why = `OpenLakeCluster ${key} is not ready${ready === undefined ? '' : `: ${ready.message}`}`;
    return { resource, finding: no('ClusterNotReady', why), access: isOutage(ready) ? access : undefined };
  }
  // A resource from before these fields has none.
  const { allowedNamespaces, service } = resource.spec as Partial<OpenLakeCluster['spec']>;
  const clusterFor = (namespace: string): FoundCluster => ({
    storage: access.storage,
    isHome: home === namespace,
    endpoint: resource.status?.endpoints?.s3 ?? '',
    region: resource.spec.region,
    caBundle: applied?.s3Tls?.caBundle,
    accessLogBucket: service?.accessLogBucket?.split('/')[0],
    deniesComplianceLock: home !== namespace && allowedNamespaces?.complianceLock === 'Deny',
    isApplyingConfig: isApplyingConfig(resource),
    explainLateRemote: (remote) => explainLateRemote(resource, remote),
  });
  return { resource, access, clusterFor };
}

function isOutage(ready: Condition | undefined): boolean {
  return ready?.reason === 'SetsUnavailable' || ready?.reason === 'SetsUnknown';
}

function isApplyingConfig({ metadata, status }: OpenLakeCluster): boolean {
  const { observedGeneration = metadata.generation, conditions = [] } = status ?? {};
  return observedGeneration !== metadata.generation || conditions.some(({ reason }) => reason === 'ConfigPending');
}

/** The cluster stalls if the Secret is malformed or overdue, and its buckets then do too. */
function explainLateRemote({ spec, status }: OpenLakeCluster, remote: string): string | undefined {
  const [valid, stalled] = ['RemotesValid', 'Stalled'].map((wanted) => status?.conditions?.find(({ type }) => type === wanted));
  const isWaiting = stalled?.status !== 'True' || (status?.waitingForSecret !== undefined && stalled.reason !== valid?.reason);
  const isDeclared = (spec as Partial<OpenLakeCluster['spec']>).remotes?.some(({ name }) => name === remote) === true;
  return valid?.status === 'False' && isWaiting && isDeclared ? `the cluster waits for a Secret: ${valid.message}` : undefined;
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
): ClusterLookup['access'] {
  const [keys] = applied?.credentials ?? [];
  if (keys === undefined) return undefined;
  // Those that serve first.
  const members = (status?.members ?? []).toSorted((left, right) => Number(right.state === 'Serving') - Number(left.state === 'Serving'));
  const storage = createStorageClient({
    nodes: members.map(({ address }) => address),
    port: spec.network.s3Port,
    signer: { ...keys, region: spec.region },
    tls: adminTlsOf(applied?.s3Tls),
    nowMs,
  });
  return { storage, accessKey: keys.accessKey };
}
