/** The operator's work on buckets and users, between an API server in memory and a real storage node. */
import { ListObjectsV2Command, type S3Client, S3ServiceException } from '@aws-sdk/client-s3';
import { SHARED_FILE } from '../../../node/config/file.ts';
import { renderNodeConfig } from '../../../node/config/render.ts';
import type { Reason } from '../../../operator/api/reasons.ts';
import type { UserStatus } from '../../../operator/api/user.ts';
import { createClient } from '../../../operator/kube/client.ts';
import { startCaches } from '../../../operator/observe/caches.ts';
import { applyStep } from '../../../operator/tenants/access/requests.ts';
import { createStorageClient, type StorageClient } from '../../../operator/tenants/storage-client.ts';
import { startTenants, type Tenants } from '../../../operator/tenants/tenants.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { eventually } from '../../support/wait.ts';
import { type FakeKube, startFakeKube } from '../fake-kube/fake-kube.ts';
import type { Place } from '../fake-kube/store.ts';

/** The namespace of the cluster. */
export const HOME = 'home';

export type Resource = Place & { readonly kind: string; readonly namespace: string };
type Ready = { readonly reason: string; readonly message: string };

const resourceOf =
  (kind: string) =>
  (namespace: string, name: string): Resource => ({
    collection: `/apis/openlake.dev/v1alpha2/namespaces/${namespace}/${kind.toLowerCase()}s`,
    kind,
    namespace,
    name,
  });
export const bucket: (namespace: string, name: string) => Resource = resourceOf('OpenLakeBucket');
export const user: (namespace: string, name: string) => Resource = resourceOf('OpenLakeUser');

/** Further fields of `allowedNamespaces`, and why the cluster is not ready. */
type ClusterChange = {
  readonly complianceLock?: string;
  readonly selector?: object;
  readonly notReady?: string;
  readonly reason?: Reason;
  readonly remotes?: readonly object[];
  readonly rateLimits?: readonly object[];
  /** Besides Ready. */
  readonly conditions?: readonly object[];
};

export type RunningTenants = AsyncDisposable & {
  readonly kube: FakeKube;
  /** With the owner's keys. */
  readonly storage: StorageClient;
  /** Sets `allowedNamespaces.from` of the cluster, which is `All` at first. */
  readonly allow: (from: 'All' | 'Same' | 'Selector', more?: ClusterChange) => void;
  /** Of the S3 port. */
  readonly port: number;
  readonly region: string;
  /** Each Event so far, as `reason: message`. */
  readonly events: readonly string[];
  /** Moves the operator's clock. Nodes accept its requests for up to 15 minutes. */
  readonly advance: (ms: number) => void;
  readonly restart: (meanwhile: () => Promise<void> | void) => Promise<void>;
  /** Creates or changes a resource, and waits until one of its conditions has this reason. */
  readonly apply: (resource: Resource, spec: object, reason?: string) => Promise<UserStatus>;
  readonly waitFor: (resource: Resource, reason: string) => Promise<UserStatus>;
  /** A client with the keys in the Secret of a user. */
  readonly clientOf: (resource: Resource) => S3Client;
};

export async function runTenants(namespaces: readonly string[], remotes?: NodeProcess['config']['remotes']): Promise<RunningTenants> {
  await using started = new AsyncDisposableStack();
  const folder = started.use(temporaryFolder());
  const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  const [root] = config?.credentials ?? [];
  if (config === undefined || root === undefined) throw new Error('the sample has no node with keys');
  const node = started.use(new NodeProcess(folder.path, { ...config, ...(remotes && { remotes }) }));
  await node.ready();
  const kube = started.use(await startFakeKube());
  const allow = (from: string, more: ClusterChange = {}): void => putCluster(kube, node, { from, ...more });
  allow('All');
  const events: string[] = [];
  let aheadMs = 0;
  const start = (): Promise<() => Promise<void>> => startWork(kube, namespaces, { events, nowMs: () => Date.now() + aheadMs });
  let stop = await start();
  started.defer(() => stop());

  const waitFor = async (resource: Resource, reason: string): Promise<UserStatus> => {
    const status = (): UserStatus => kube.store.get(resource)?.status ?? {};
    const ready = (): Ready | undefined => status().conditions?.find(({ type }) => type === 'Ready');
    await eventually(
      () =>
        status().conditions?.some((one) => one.reason === reason) === true &&
        status().observedGeneration === kube.store.get(resource)?.metadata?.generation,
      () => `${resource.name} to be ${reason}: it is ${ready()?.reason}, ${ready()?.message}`,
    );
    return status();
  };
  const signer = { accessKey: root.access_key, secretKey: root.secret_key, region: config.cluster.region };
  const running = started.move();
  return {
    kube,
    storage: createStorageClient({ nodes: ['127.0.0.1'], port: portOf(node), signer, tls: undefined, nowMs: Date.now }),
    allow,
    port: portOf(node),
    region: signer.region,
    events,
    advance: (ms) => {
      aheadMs += ms;
    },
    restart: async (meanwhile) => {
      await stop();
      await meanwhile();
      stop = await start();
    },
    apply: (resource, spec, reason = 'InForce') => {
      const { kind, namespace, name } = resource;
      const fresh = { apiVersion: 'openlake.dev/v1alpha2', kind, metadata: { namespace, name } };
      const clusterRef = { name: 'lake', namespace: HOME };
      kube.store.put(resource, { ...(kube.store.get(resource) ?? fresh), spec: { clusterRef, ...spec } });
      return waitFor(resource, reason);
    },
    waitFor,
    clientOf: ({ namespace, name }) => {
      const data = kube.store.get({ collection: `/api/v1/namespaces/${namespace}/secrets`, name })?.data as Record<string, string>;
      const read = (key: string): string => Buffer.from(data[key] ?? '', 'base64').toString();
      const client = node.client([{ access_key: read('AWS_ACCESS_KEY_ID'), secret_key: read('AWS_SECRET_ACCESS_KEY') }]);
      running.defer(() => client.destroy());
      return client;
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

/** Whether the client may list the bucket. Any other refusal than AccessDenied is an error. */
export async function mayList(client: S3Client, name: string): Promise<boolean> {
  try {
    await client.send(new ListObjectsV2Command({ Bucket: name }));
    return true;
  } catch (error) {
    if (error instanceof S3ServiceException && error.name === 'AccessDenied') return false;
    throw error;
  }
}

/** As the operator creates one. */
export async function createUser(
  storage: StorageClient,
  { name, namespace }: Readonly<Record<'name' | 'namespace', string>>,
): Promise<void> {
  await applyStep(storage, { holder: `user/${name}`, name, namespace, phase: 'deny', kind: 'createUser' });
}

function portOf({ config }: NodeProcess): number {
  return Number(config.listen.s3.split(':')[1]);
}

/** The resource of a cluster in service, and the configuration of its node. */
function putCluster(
  { store }: FakeKube,
  node: NodeProcess,
  { notReady, reason, remotes, rateLimits, conditions = [], ...allowedNamespaces }: ClusterChange & { readonly from: string },
): void {
  const ready = { type: 'Ready', status: notReady === undefined ? 'True' : 'False', reason, message: notReady ?? '' };
  const place = { collection: `/apis/openlake.dev/v1alpha1/namespaces/${HOME}/openlakeclusters`, name: 'lake' };
  // An apply keeps the annotations of others.
  const { annotations = {} } = store.get(place)?.metadata ?? {};
  const { metadata } = store.put(place, {
    metadata: { namespace: HOME, name: 'lake', annotations },
    spec: {
      region: node.config.cluster.region,
      network: { s3Port: portOf(node) },
      allowedNamespaces,
      remotes,
      rateLimits,
      service: { accessLogBucket: 'audit/all/' },
    },
    status: { members: [{ address: '127.0.0.1', state: 'Serving' }], conditions: [ready, ...conditions] },
  });
  const owner = { apiVersion: 'openlake.dev/v1alpha1', kind: 'OpenLakeCluster', name: 'lake', uid: metadata?.uid ?? '' };
  store.put(
    { collection: `/api/v1/namespaces/${HOME}/secrets`, name: 'lake-config' },
    {
      metadata: { namespace: HOME, name: 'lake-config', ownerReferences: [owner] },
      data: { [SHARED_FILE]: Buffer.from(renderNodeConfig(node.config)).toString('base64') },
    },
  );
}

/** For errors: a pass that failed is tried again, and tests wait for its outcome. */
const ignore = (): void => undefined;

/** Returns what ends it. */
async function startWork(
  kube: FakeKube,
  tenantNamespaces: readonly string[],
  { events, nowMs }: { readonly events: string[]; readonly nowMs: () => number },
): Promise<() => Promise<void>> {
  const namespaces = [HOME];
  const client = createClient(kube.config);
  const caches = startCaches(client, { namespaces, onKey: (key) => tenants.noteCluster(key), onError: ignore });
  const options = { client, caches, namespaces, tenantNamespaces, nowMs, isLeader: () => true, onError: ignore };
  const tenants: Tenants = startTenants({ ...options, record: (_about, { reason, message }) => events.push(`${reason}: ${message}`) });
  await caches.synced;
  tenants.start();
  return async () => {
    await tenants.stop();
    await caches.stop();
  };
}
