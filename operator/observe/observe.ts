/**
 * Takes the snapshot of one resource, from which a pass is planned.
 *
 * The resource itself is read from the API server, because a pass acts on the status that the previous one wrote. Most other objects come
 * from the informer caches (caches.ts), and members are queried through their admin API.
 */
import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import { hashOfLaterKeys, LATER_FILE } from '../../node/config/later-keys.ts';
import { CLUSTER_ID_LABEL, MASTER_KEY_LABEL } from '../api/annotations.ts';
import { GROUP } from '../api/cluster.ts';
import { type RemoteSpec, secretsOfRemotes } from '../api/remotes.ts';
import type { ClusterStatus, MemberStatus } from '../api/status.ts';
import { configSecretName, consoleName, identitySecretName, rootSecretName, storageName } from '../desired/names.ts';
import { isChildOf, isControlledBy, isOrphanOf } from '../desired/ownership.ts';
import { isReadable } from '../desired/peer-tls.ts';
import { REQUEST_LABEL } from '../desired/s3-certificate.ts';
import { peerCaName, peerSecretName, s3CaName, s3CertificateName, s3SecretName } from '../desired/tls-mode.ts';
import type { KubeClient } from '../kube/client.ts';
import { isForbidden, isNotFound, unless } from '../kube/errors.ts';
import { getObject } from '../kube/patch.ts';
import { type Resource, resourcePath, resources } from '../kube/resources.ts';
import { decodeData } from '../kube/secret-data.ts';
import { storedSpecInEffect } from '../plan/resource/choose-spec.ts';
import {
  hasPods,
  type ObservedAnswer,
  type ObservedChild,
  type ObservedCluster,
  type ObservedNode,
  type ObservedPod,
  type ObservedSecret,
  type OtherCluster,
  type Snapshot,
} from '../plan/snapshot.ts';
import { fetchAnswers } from './admin-client.ts';
import { readAppliedClusterId, readAppliedHashes, readAppliedSecrets } from './applied-config.ts';
import type { Caches, NamespaceCaches } from './caches.ts';
import { observeChild } from './children.ts';
import { generateMasterKey, generateSecrets } from './generate-secrets.ts';
import { explainPods, lastWarnings } from './last-warnings.ts';
import { observeNode } from './nodes.ts';
import { type AdminTls, adminTlsOf } from './pinned-connection.ts';
import { observePlatform } from './platform.ts';
import { observePod } from './pods.ts';

export type ObserveOptions = {
  readonly client: KubeClient;
  readonly caches: Caches;
  readonly nowMs: () => number;
  readonly leaseAgeMs: () => number;
  /** The PriorityClass that the operator's chart creates for storage pods. */
  readonly priorityClass: string | undefined;
};

/** A healthy node responds sooner, and a failed one must not delay the pass for long. */
const ANSWER_TIMEOUT_MS = 2_000;

export type RawCluster = KubernetesObject & { readonly spec?: unknown; readonly status?: ClusterStatus };

/** The snapshot of `namespace/name`; undefined if there is no such resource. */
export async function observe(key: string, options: ObserveOptions): Promise<Snapshot | undefined> {
  const [namespace = '', name = ''] = key.split('/');
  const caches = options.caches.namespaces.get(namespace);
  if (caches === undefined) return undefined;
  const raw: RawCluster | undefined = await unless([isNotFound], getObject(options.client, resources.clusters, { namespace, name }));
  if (raw === undefined) return undefined;
  const cluster = observeCluster(raw);
  const podsIn = (informer: NamespaceCaches['pods']): ObservedPod[] =>
    informer.list().flatMap((pod) => (pod.metadata?.labels?.['app.kubernetes.io/instance'] === name ? [observePod(pod)] : []));
  const pods = await explainPods(options.client, namespace, podsIn(caches.pods));
  const secrets = observeSecrets(caches, cluster);
  const children = observeChildren(caches, cluster, await readUncached(options.client, { cluster, caches }));
  // Before a cluster takes a node, it must know exactly which nodes other clusters chose (plan/members/claims.ts).
  const { members = [], pools = [], observedGeneration } = cluster.status;
  const mayGrow = observedGeneration !== cluster.generation || pools.some(({ state }) => state === 'Pending');
  const isTaking = !hasPods(children) || mayGrow || members.some(({ claimedNode }) => claimedNode !== undefined);
  const others = observeOthers(isTaking ? await listClusters(options) : knownClusters(options.caches), cluster);
  const files = await observeConfigFiles(options.client, cluster);
  const applied = files === undefined ? undefined : readAppliedSecrets(files);
  const tls = adminTlsOf(applied?.s3Tls) ?? (applied === undefined ? pinSecret(cluster, secrets) : undefined);
  const answers = await askMembers(cluster, { pods, secrets, nowMs: options.nowMs, tls });
  return {
    nowMs: options.nowMs(),
    leaseAgeMs: options.leaseAgeMs(),
    cluster,
    nodes: options.caches.nodes.list().map((node) => markTaken(observeNode(node), others)),
    pods,
    guards: podsIn(caches.guards),
    secrets,
    children,
    isRequestOrphaned: await isRequestOrphaned(options.client, cluster, secrets),
    refusals: await observeRefusals(options.client, { cluster, pods, caches }),
    answers,
    others,
    platform: await observePlatform(options.client, options.priorityClass),
    applied,
    appliedClusterId: files === undefined ? undefined : readAppliedClusterId(files),
    appliedHashes: files === undefined ? undefined : readAppliedHashes(files),
    appliedLaterHash: hashOfLaterKeys(files?.[LATER_FILE]),
    generated: { ...generateSecrets(), masterKey: generateMasterKey() },
  };
}

function observeCluster(raw: RawCluster): ObservedCluster {
  const { metadata, spec, status } = raw;
  return {
    name: metadata?.name ?? '',
    namespace: metadata?.namespace ?? '',
    uid: metadata?.uid ?? '',
    generation: metadata?.generation ?? 0,
    resourceVersion: metadata?.resourceVersion ?? '',
    annotations: metadata?.annotations ?? {},
    finalizers: metadata?.finalizers ?? [],
    deleting: metadata?.deletionTimestamp !== undefined,
    spec,
    status: status ?? { observedGeneration: -1 },
  };
}

/** The part of a spec that names Secrets. It was not validated yet. */
type WrittenSpec = {
  readonly adopt?: string;
  readonly remotes?: readonly Partial<RemoteSpec>[];
  readonly console?: { readonly oidc?: { readonly clientSecretRef?: { readonly name?: string } } };
  readonly encryption?: {
    readonly kms?: { readonly tokenSecretRef?: { readonly name?: string }; readonly caSecretRef?: { readonly name?: string } };
  };
  readonly credentials?: { readonly root?: readonly { readonly secretRef?: { readonly name?: string } }[] };
  readonly tls?: {
    readonly peer?: { readonly secretRef?: { readonly name?: string }; readonly caSecretRef?: { readonly name?: string } };
    readonly s3?: { readonly secretRef?: { readonly name?: string } };
  };
};

/** The Secrets that the resource references, those that the operator generates, and the identity of a cluster to adopt. */
function observeSecrets(caches: NamespaceCaches, cluster: ObservedCluster): ObservedSecret[] {
  const spec = storedSpecInEffect(cluster) as WrittenSpec | undefined;
  const generated = [identitySecretName, rootSecretName, s3SecretName, s3CaName, peerSecretName, peerCaName].map((name) => name(cluster));
  const names = new Set([...generated, ...secretsOfRemotes(spec?.remotes)]);
  const { secretRef, caSecretRef } = spec?.tls?.peer ?? {};
  const roots = (spec?.credentials?.root ?? []).map((entry) => entry.secretRef);
  const { tokenSecretRef, caSecretRef: kmsCaSecretRef } = spec?.encryption?.kms ?? {};
  const clientSecretRef = spec?.console?.oidc?.clientSecretRef;
  for (const reference of [...roots, secretRef, caSecretRef, spec?.tls?.s3?.secretRef, tokenSecretRef, kmsCaSecretRef, clientSecretRef])
    if (reference?.name !== undefined) names.add(reference.name);
  const isWanted = ({ metadata }: V1Secret): boolean =>
    names.has(metadata?.name ?? '') ||
    metadata?.labels?.[MASTER_KEY_LABEL] !== undefined ||
    (spec?.adopt !== undefined && metadata?.labels?.[CLUSTER_ID_LABEL] === spec.adopt);
  return caches.secrets
    .list()
    .filter(isWanted)
    .map(({ metadata, data }) => ({
      name: metadata?.name ?? '',
      resourceVersion: metadata?.resourceVersion,
      labels: metadata?.labels ?? {},
      data: decodeData(data),
    }));
}

/**
 * The configuration of the nodes, as files by name; undefined if this resource has none. Not cached, because TLS changes resume from it.
 */
async function observeConfigFiles(client: KubeClient, cluster: ObservedCluster): Promise<Readonly<Record<string, string>> | undefined> {
  const place = { namespace: cluster.namespace, name: configSecretName({ metadata: cluster }) };
  const secret: V1Secret | undefined = await unless([isNotFound], getObject(client, resources.secrets, place));
  if (secret === undefined || !(isControlledBy(secret, cluster) || isOrphanOf(secret, cluster))) return undefined;
  const files = decodeData(secret.data);
  // The keys in an orphan are only for the cluster that they belong to.
  const clusterId = (cluster.spec as WrittenSpec | undefined)?.adopt ?? cluster.status.clusterId;
  return isControlledBy(secret, cluster) || (clusterId !== undefined && readAppliedClusterId(files) === clusterId) ? files : undefined;
}

/** While the configuration is lost, nodes that require TLS must still not get the admin token in plaintext. */
function pinSecret(cluster: ObservedCluster, secrets: readonly ObservedSecret[]): AdminTls | undefined {
  if (cluster.status.endpoints?.admin?.startsWith('https:') !== true) return undefined;
  const wanted = (storedSpecInEffect(cluster) as WrittenSpec | undefined)?.tls?.s3?.secretRef?.name ?? s3SecretName(cluster);
  const chain = secrets.find(({ name }) => name === wanted)?.data['tls.crt'] ?? '';
  return { certificates: [chain].filter(isReadable), isRequired: true };
}

/** The Certificate is applied after the other objects of its request, so it is the last one to be adopted. */
async function isRequestOrphaned(client: KubeClient, cluster: ObservedCluster, secrets: readonly ObservedSecret[]): Promise<boolean> {
  if (!secrets.some(({ name, labels }) => name === s3SecretName(cluster) && labels[REQUEST_LABEL] !== undefined)) return false;
  const place = { namespace: cluster.namespace, name: s3CertificateName(cluster) };
  // A pass must not depend on cert-manager.
  const certificate = await getObject(client, resources.certificates, place).catch(() => undefined);
  return certificate !== undefined && isOrphanOf(certificate, cluster);
}

/** The console's Ingress and the storage network's EndpointSlice. An informer would never sync if the operator's Role lacks their kind. */
async function readUncached(
  client: KubeClient,
  { cluster, caches }: { readonly cluster: ObservedCluster; readonly caches: NamespaceCaches },
): Promise<KubernetesObject[]> {
  const read = (resource: Resource, name: string): Promise<KubernetesObject | undefined> =>
    unless([isNotFound, isForbidden], getObject(client, resource, { namespace: cluster.namespace, name }));
  const ingress = await read(resources.ingresses, consoleName(cluster));
  // The slice is created after its Service, and deleted before it.
  const hasService = caches.services.list().some(({ metadata }) => metadata?.name === storageName(cluster));
  const slice = hasService ? await read(resources.endpointSlices, storageName(cluster)) : undefined;
  return [ingress, slice].filter((object) => object !== undefined);
}

function observeChildren(caches: NamespaceCaches, cluster: ObservedCluster, uncached: readonly KubernetesObject[]): ObservedChild[] {
  const { daemonSets, deployments, disruptionBudgets, services, serviceAccounts, secrets } = caches;
  const objects: readonly KubernetesObject[] = [daemonSets, deployments, disruptionBudgets, services, serviceAccounts, secrets].flatMap(
    (informer): readonly KubernetesObject[] => informer.list(),
  );
  return [...objects, ...uncached].filter((object) => isChildOf(object, cluster)).map((child) => observeChild(child, cluster));
}

/** Why pools lack pods, by pool. */
async function observeRefusals(
  client: KubeClient,
  from: { readonly cluster: ObservedCluster; readonly pods: readonly ObservedPod[]; readonly caches: NamespaceCaches },
): Promise<ReadonlyMap<string, string>> {
  const { cluster, pods, caches } = from;
  const lacks = (cluster.status.members ?? []).some(({ nodeName }) => !pods.some((pod) => pod.nodeName === nodeName));
  const own = caches.daemonSets.list().filter(({ metadata }) => metadata?.ownerReferences?.some(({ uid }) => uid === cluster.uid));
  if (!lacks || own.length === 0) return new Map();
  const warnings = await lastWarnings(client, { namespace: cluster.namespace, kind: 'DaemonSet' });
  const named = own.map(({ metadata }) => [metadata?.labels?.[`${GROUP}/pool`] ?? '', warnings.get(metadata?.uid ?? '')] as const);
  return new Map(named.flatMap(([pool, warning]) => (warning === undefined ? [] : [[pool, warning]])));
}

type Holder = OtherCluster & { readonly members: readonly MemberStatus[] };

function knownClusters(caches: Caches): readonly RawCluster[] {
  return [...caches.namespaces.values()].flatMap((namespace) => namespace.clusters.list() as readonly RawCluster[]);
}

/**
 * The resources of all namespaces, as other operators choose among the same nodes. If that is forbidden, those of the watched namespaces.
 */
async function listClusters({ client, caches }: ObserveOptions): Promise<readonly RawCluster[]> {
  const list = async (namespace?: string): Promise<readonly RawCluster[]> => {
    const answer = await client.request({ method: 'GET', path: resourcePath(resources.clusters, { namespace }) });
    return (answer as { readonly items: readonly RawCluster[] }).items;
  };
  try {
    return await list();
  } catch (error) {
    if (!isForbidden(error)) throw error;
    return (await Promise.all([...caches.namespaces.keys()].map(list))).flat();
  }
}

/** All clusters except this one, with their members. */
export function observeOthers(clusters: readonly RawCluster[], cluster: Pick<ObservedCluster, 'uid'>): Holder[] {
  return clusters
    .filter((other) => other.metadata?.uid !== cluster.uid)
    .map(({ metadata, status }) => ({
      name: metadata?.name ?? '',
      namespace: metadata?.namespace ?? '',
      uid: metadata?.uid ?? '',
      clusterId: status?.clusterId,
      // The status has it from the pass that created the pods onward.
      hasPods: status?.config !== undefined,
      members: status?.members ?? [],
    }));
}

/** Marks a node that another cluster uses or has claimed: two clusters cannot share its ports and drives. */
export function markTaken(node: ObservedNode, others: readonly Holder[]): ObservedNode {
  const holder = others.find((other) => other.members.some((member) => member.nodeName === node.name || member.claimedNode === node.name));
  if (holder === undefined) return node;
  const name = `${holder.namespace}/${holder.name}`;
  return { ...node, holder: name, unfit: `is a member of cluster ${name}` };
}

/** The responses of all members whose container is running, by member ID. */
async function askMembers(
  cluster: ObservedCluster,
  from: {
    readonly pods: readonly ObservedPod[];
    readonly secrets: readonly ObservedSecret[];
    readonly nowMs: () => number;
    readonly tls: AdminTls | undefined;
  },
): Promise<ReadonlyMap<number, ObservedAnswer>> {
  const token = from.secrets.find((secret) => secret.name === identitySecretName(cluster))?.data['adminToken'];
  if (token === undefined) return new Map();
  const asked = (cluster.status.members ?? []).flatMap((member) => {
    const pod = from.pods.find((candidate) => candidate.nodeName === member.nodeName && candidate.running);
    if (pod === undefined) return [];
    const access = { adminPort: pod.adminPort, token, timeoutMs: ANSWER_TIMEOUT_MS, nowMs: from.nowMs, tls: from.tls };
    return [[member, access] as const];
  });
  return await fetchAnswers(asked);
}
