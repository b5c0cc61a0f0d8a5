/**
 * Finds the cluster that a bucket or user references.
 *
 * Credentials and addresses come from the nodes' applied configuration (the Secret NAME-config), so they match the running nodes.
 */
import type { V1Secret } from '@kubernetes/client-node';
import type { Problem } from '../../node/config/check.ts';
import { isTooOld, OLDEST_RELEASE } from '../../node/text/release.ts';
import { specAsWritten } from '../api/applied-nulls.ts';
import { type OpenLakeCluster, SpecSchema } from '../api/cluster.ts';
import { splitUnknown, within } from '../api/unknown-fields.ts';
import { hashOf } from '../desired/hash.ts';
import { configSecretName } from '../desired/names.ts';
import { decodeData } from '../kube/secret-data.ts';
import { readAppliedSecrets } from '../observe/applied-config.ts';
import { adminTlsOf } from '../observe/pinned-connection.ts';
import { type Finding, no } from '../plan/conditions.ts';
import { storedSpecInEffect } from '../plan/resource/choose-spec.ts';
import { conditionOf } from './members.ts';
import type { PassContext } from './pass.ts';
import { createStorageClient, type StorageClient } from './storage-client.ts';

/** `accessKey` is that of `storage`. `caBundle` is that of the S3 certificate, if it came with one. */
export type Connection = { readonly storage: StorageClient; readonly accessKey: string; readonly caBundle: string | undefined };

export type FoundCluster = {
  /** Undefined if there is no such cluster, which may change. */
  readonly cluster?: OpenLakeCluster;
  /** Why it cannot be used, if so. */
  readonly finding?: Finding;
  /** Also present while erasure sets are down, or the nodes are too old. The only change is then the revocation of a key. */
  readonly connection?: Connection | undefined;
};

/** `key` is `namespace/name`. */
export function findCluster(key: string, { caches, nowMs }: Pick<PassContext, 'caches' | 'nowMs'>): FoundCluster {
  const [home = '', name = ''] = key.split('/');
  const inside = caches.namespaces.get(home);
  const stored = inside?.clusters.get(name) as OpenLakeCluster | undefined;
  const cluster = stored && withSpecInEffect(stored);
  const unmanaged = `this operator manages no OpenLakeCluster in the namespace ${home}: set spec.clusterRef.namespace in a new resource`;
  if (cluster === undefined) return { finding: no('ClusterNotFound', inside ? `there is no OpenLakeCluster ${key}` : unmanaged) };
  const connection = connect(cluster, inside?.secrets.get(configSecretName(cluster)), nowMs);
  const release = cluster.status?.version?.current;
  // Old nodes misread some requests, but a revocation of a key must not wait for their upgrade.
  if (isTooOld(release))
    return {
      cluster,
      connection,
      finding: no('NodesTooOld', `OpenLakeCluster ${key} has release ${release}: expected ${OLDEST_RELEASE} or newer`),
    };
  const ready = conditionOf(cluster.status, 'Ready');
  // A full cluster still revokes keys and deletes buckets.
  if (connection !== undefined && (ready?.status === 'True' || ready?.reason === 'SetsFull')) return { cluster, connection };
  const finding = no('ClusterNotReady', `OpenLakeCluster ${key} is not ready${ready === undefined ? '' : `: ${ready.message}`}`);
  const isOutage = ready?.reason === 'SetsUnavailable' || ready?.reason === 'SetsUnknown';
  return { cluster, finding, connection: isOutage ? connection : undefined };
}

/** Each version of a cluster is validated only once. */
const inEffect = new WeakMap<OpenLakeCluster, OpenLakeCluster>();

/** A misspelled `allowedNamespaces` would otherwise lock out every team, and a misspelled `rateLimits` lift every limit. */
function withSpecInEffect(stored: OpenLakeCluster): OpenLakeCluster {
  return inEffect.getOrInsertComputed(stored, () => {
    const spec = storedSpecInEffect({ ...stored.metadata, spec: stored.spec, status: stored.status }) as OpenLakeCluster['spec'];
    return spec === stored.spec ? stored : { ...stored, spec };
  });
}

/** Undefined while the nodes have no keys. */
function connect({ metadata, spec, status }: OpenLakeCluster, secret: V1Secret | undefined, nowMs: () => number): Connection | undefined {
  const isItsOwn = secret?.metadata?.ownerReferences?.some(({ uid }) => uid === metadata.uid) === true;
  if (!isItsOwn) return undefined;
  const { credentials = [], s3Tls } = readAppliedSecrets(decodeData(secret?.data)) ?? {};
  const [keys] = credentials;
  if (keys === undefined) return undefined;
  // Those that serve first.
  const members = (status?.members ?? []).toSorted((left, right) => Number(right.state === 'Serving') - Number(left.state === 'Serving'));
  const nodes = members.map(({ address }) => address);
  const signer = { ...keys, region: spec.region };
  const storage = createStorageClient({ nodes, port: spec.network.s3Port, signer, tls: adminTlsOf(s3Tls), nowMs });
  return { storage, accessKey: keys.accessKey, caBundle: s3Tls?.caBundle };
}

/** A hash of the cluster's properties that affect buckets and users. */
export function digestOf({ cluster, connection }: FoundCluster): string {
  const { metadata, spec, status } = cluster ?? {};
  const ready = conditionOf(status, 'Ready');
  const settings = [spec?.allowedNamespaces, spec?.rateLimits, spec?.network.s3Port, spec?.tls, isTooOld(status?.version?.current)];
  return hashOf([metadata?.uid, settings, ready?.status, ready?.reason, status?.endpoints, status?.config?.hash, connection?.caBundle]);
}

/** A resource from before some fields has none of them. */
export const specOf = (cluster: OpenLakeCluster | undefined): Partial<OpenLakeCluster['spec']> => cluster?.spec ?? {};

/** A pass asks for each bucket, so each version of a cluster is searched only once. */
const unknownFields = new WeakMap<OpenLakeCluster, readonly Problem[]>();

/** The unknown fields and the refused nulls in a field of the spec. */
export function unknownFieldsOf(cluster: OpenLakeCluster | undefined, field: 'allowedNamespaces' | 'rateLimits'): readonly Problem[] {
  if (cluster === undefined) return [];
  const unknown = unknownFields.get(cluster) ?? splitUnknown(SpecSchema, specAsWritten(SpecSchema, cluster), 'spec').unknown;
  unknownFields.set(cluster, unknown);
  return within(unknown, `spec.${field}`);
}

/** Without those fields. */
export function allowedNamespacesOf(cluster: OpenLakeCluster): Partial<OpenLakeCluster['spec']['allowedNamespaces']> {
  const { known } = splitUnknown(SpecSchema.properties.allowedNamespaces, specOf(cluster).allowedNamespaces, 'spec.allowedNamespaces');
  return known ?? {};
}

/** Whether its nodes are about to get a newer configuration. */
export function isApplyingConfig({ metadata, status }: OpenLakeCluster): boolean {
  const { observedGeneration = metadata.generation, conditions = [] } = status ?? {};
  return observedGeneration !== metadata.generation || conditions.some(({ reason }) => reason === 'ConfigPending');
}

/** Why the nodes may not have this remote yet. The cluster stalls if its Secret is malformed or overdue, and its buckets then do too. */
export function explainLateRemote(cluster: OpenLakeCluster, remote: string | undefined): string | undefined {
  const valid = conditionOf(cluster.status, 'RemotesValid');
  const stalled = conditionOf(cluster.status, 'Stalled');
  const isWaiting = stalled?.status !== 'True' || (cluster.status?.waitingForSecret !== undefined && stalled.reason !== valid?.reason);
  const isDeclared = specOf(cluster).remotes?.some(({ name }) => name === remote) === true;
  return valid?.status === 'False' && isWaiting && isDeclared ? `the cluster waits for a Secret: ${valid.message}` : undefined;
}
