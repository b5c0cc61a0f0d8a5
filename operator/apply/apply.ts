/**
 * Executes the actions of a pass on the API server, in order. It decides nothing.
 *
 * A child is written only if its desired-hash annotation differs. An orphan is adopted (desired/ownership.ts). Any other
 * object of the same name is never modified.
 */
import type { KubernetesObject, V1PodDisruptionBudget } from '@kubernetes/client-node';
import { messageOf } from '../../node/text/message-of.ts';
import { DESIRED_HASH, FINALIZER } from '../api/annotations.ts';
import { KIND } from '../api/cluster.ts';
import { hashOf } from '../desired/hash.ts';
import { isControlledBy, isOrphanOf, isOwnSecret } from '../desired/ownership.ts';
import type { KubeClient } from '../kube/client.ts';
import {
  ApiError,
  isConflict,
  isForbidden,
  isNotAdmitted,
  isNotFound,
  isRefused,
  isTooManyRequests,
  isTransient,
  lacksPermission,
  unless,
} from '../kube/errors.ts';
import { applyObject, createObject, deleteObject, evictPod, getObject, mergeObject } from '../kube/patch.ts';
import { type Resource, resourceOf, resources } from '../kube/resources.ts';
import { encodeData } from '../kube/secret-data.ts';
import type { Action, PlannedEvent } from '../plan/actions.ts';
import type { ObservedCluster } from '../plan/snapshot.ts';
import { adoptOrphan } from './adopt.ts';
import { fulfil } from './sign-certificate.ts';

/** The object of a delete or patch may already be deleted, or recreated under the same name. */
const GONE = [isNotFound, isConflict];

export type ApplyContext = {
  readonly client: KubeClient;
  readonly cluster: ObservedCluster;
  /** The cached object; undefined if there is none. */
  readonly lookup: (kind: string, name: string) => KubernetesObject | undefined;
  /** Write all children, to correct drift. */
  readonly isFullPass: boolean;
  /** Records a failure that does not abort the pass. */
  readonly warn: (event: PlannedEvent, isTransient: boolean) => void;
};

/** An object with the name of a child has another owner. */
export class ChildNotOurs extends Error {
  constructor(object: KubernetesObject) {
    super(
      `${object.kind} ${object.metadata?.namespace}/${object.metadata?.name} exists and is not owned by this resource: rename or delete it`,
    );
    this.name = 'ChildNotOurs';
  }
}

/** An object with the name of a child belongs to a deleted resource of the same name. The garbage collector will remove it. */
export class ChildLeaving extends Error {
  constructor(object: KubernetesObject) {
    super(`${object.kind} ${object.metadata?.name} of a previous resource of this name is not deleted yet`);
    this.name = 'ChildLeaving';
  }
}

/** Returns the resourceVersion that the resource has afterwards. Throws at the first action that fails. */
export async function applyActions(actions: readonly Action[], context: ApplyContext): Promise<string> {
  let { resourceVersion } = context.cluster;
  for (const action of actions)
    resourceVersion = (await applyAction(action, { ...context, cluster: { ...context.cluster, resourceVersion } })) ?? resourceVersion;
  return resourceVersion;
}

/** Why admission refuses some of these pods, under the keys of the pods. */
export async function findRefusals(
  client: KubeClient,
  pods: ReadonlyMap<string, KubernetesObject> = new Map(),
): Promise<Map<string, string>> {
  const answers = await Promise.all([...pods].map(async ([key, pod]) => ({ key, why: await whyRefused(client, pod) })));
  return new Map(answers.flatMap(({ key, why }) => (why === undefined ? [] : [[key, why]])));
}

/** A Role of an earlier chart does not allow the operator to ask. */
async function whyRefused(client: KubeClient, pod: KubernetesObject): Promise<string | undefined> {
  try {
    await createObject(client, pod, { isDryRun: true });
    return undefined;
  } catch (error) {
    if (isNotAdmitted(error)) return error.detail;
    if (lacksPermission(error) && error.status === 403) return undefined;
    throw error;
  }
}

async function applyAction(action: Action, context: ApplyContext): Promise<string | undefined> {
  const { client, cluster } = context;
  const { namespace } = cluster;
  switch (action.kind) {
    case 'remove-finalizer':
      return await removeFinalizer(context);
    case 'create':
      await createObject(client, encodeSecret(action.object));
      return undefined;
    case 'apply':
      await applyChild(action, context);
      return undefined;
    case 'adopt':
      await claim(action.object, context);
      return undefined;
    case 'try-apply':
      await tryApply(action, context);
      return undefined;
    case 'store-certificate':
      await storeCertificate(action, context);
      return undefined;
    case 'delete-child': {
      const resource = childResource(action.childKind);
      await unless(GONE, deleteObject(client, resource, { namespace, name: action.name, uid: action.uid, propagation: 'Background' }));
      return undefined;
    }
    case 'annotate-pod':
      await notifyKubelet(action, context);
      return undefined;
    case 'evict-guard':
      await evictGuard(action, context);
      return undefined;
    case 'delete-pod':
      await unless(GONE, deleteObject(client, resources.pods, { namespace, name: action.name, uid: action.uid }));
      return undefined;
    default:
      throw new Error(`unknown action ${JSON.stringify(action satisfies never)}`);
  }
}

async function removeFinalizer(context: ApplyContext): Promise<string | undefined> {
  const { name, namespace, resourceVersion, finalizers } = context.cluster;
  const body = { metadata: { finalizers: finalizers.filter((finalizer) => finalizer !== FINALIZER), resourceVersion } };
  const written = await mergeObject(context.client, resources.clusters, { namespace, name, body });
  return written.metadata?.resourceVersion;
}

async function applyChild(action: Extract<Action, { kind: 'apply' }>, context: ApplyContext): Promise<void> {
  const object = withHash(encodeSecret(action.object));
  const known = action.owned ? await claim(object, context) : await findOwnSecret(object, context);
  const hash = object.metadata?.annotations?.[DESIRED_HASH];
  if (!context.isFullPass && known?.metadata?.annotations?.[DESIRED_HASH] === hash && budgetOf(known) === budgetOf(object)) return;
  await applyObject(context.client, object);
}

/** The child as it is stored; undefined if there is none, or if it was adopted just now. Throws if the name belongs to another object. */
async function claim(object: KubernetesObject, context: ApplyContext): Promise<KubernetesObject | undefined> {
  const { client, cluster } = context;
  const cached = context.lookup(object.kind ?? '', object.metadata?.name ?? '');
  const known = cached === undefined || isOrphanOf(cached, cluster) ? await find(object, client) : cached;
  if (known === undefined || isControlledBy(known, cluster)) return known;
  if (!isOrphanOf(known, cluster)) {
    const isLeft = known.metadata?.ownerReferences?.some((owner) => owner.kind === KIND && owner.name === cluster.name) === true;
    throw isLeft ? new ChildLeaving(object) : new ChildNotOurs(object);
  }
  // If the resource was deleted with `--cascade=orphan` during this pass, adopting would hand the object to the garbage collector.
  const current = await unless([isNotFound], getObject(client, resources.clusters, { namespace: cluster.namespace, name: cluster.name }));
  if (current?.metadata?.resourceVersion !== cluster.resourceVersion) {
    const action = `adopt ${object.kind} ${object.metadata?.name}`;
    throw new ApiError({ status: 409, reason: 'Conflict', message: 'the resource has changed during the pass', action });
  }
  if (known.metadata?.deletionTimestamp !== undefined) throw new ChildLeaving(object);
  await adoptOrphan(client, known, object);
  return undefined;
}

async function findOwnSecret(object: KubernetesObject, { client, lookup }: ApplyContext): Promise<KubernetesObject | undefined> {
  const known = lookup(object.kind ?? '', object.metadata?.name ?? '') ?? (await find(object, client));
  if (known !== undefined && !isOwnSecret(known.metadata ?? {})) throw new ChildNotOurs(object);
  return known;
}

/** An edit keeps the hash. Other drift can wait for the next full pass, but a raised budget lets drains stop too many nodes. */
function budgetOf(object: KubernetesObject | undefined): unknown {
  return (object as V1PodDisruptionBudget | undefined)?.spec?.maxUnavailable;
}

async function tryApply({ objects, reason }: Extract<Action, { kind: 'try-apply' }>, context: ApplyContext): Promise<void> {
  try {
    for (const object of objects) await applyChild({ kind: 'apply', object, owned: true }, context);
  } catch (error) {
    context.warn({ type: 'Warning', reason, message: messageOf(error) }, isTransient(error) || error instanceof ChildLeaving);
  }
}

/** A conflict means that the snapshot was outdated, so no key is ever overwritten unseen. */
async function storeCertificate(
  { metadata, replaces, order }: Extract<Action, { kind: 'store-certificate' }>,
  { client, warn }: ApplyContext,
): Promise<void> {
  try {
    const data = encodeData(await fulfil(order));
    const created = { apiVersion: 'v1', kind: 'Secret', metadata, type: 'kubernetes.io/tls', data };
    const change = { ...metadata, body: { metadata: { resourceVersion: replaces, labels: metadata.labels }, data } };
    await unless(GONE, replaces === undefined ? createObject(client, created) : mergeObject(client, resources.secrets, change));
  } catch (error) {
    warn({ type: 'Warning', reason: 'CertificateNotRequested', message: messageOf(error) }, isTransient(error));
  }
}

async function find(object: KubernetesObject, client: KubeClient): Promise<KubernetesObject | undefined> {
  const place = { namespace: object.metadata?.namespace, name: object.metadata?.name ?? '' };
  return await unless([isNotFound], getObject(client, resourceOf(object), place));
}

function withHash(object: KubernetesObject): KubernetesObject {
  const annotations = { ...object.metadata?.annotations, [DESIRED_HASH]: hashOf(object).slice(0, 32) };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

/** Applying `stringData` would retain removed keys, so a Secret is sent with base64 `data`, as the server stores it. */
function encodeSecret(object: KubernetesObject): KubernetesObject {
  const { stringData, ...rest } = object as KubernetesObject & { stringData?: Readonly<Record<string, string>> };
  if (stringData === undefined) return object;
  return { ...rest, data: encodeData(stringData) } as KubernetesObject;
}

function childResource(kind: string): Resource {
  const found = Object.values(resources).find((resource) => resource.kind === kind);
  if (found === undefined) throw new Error(`Cannot delete a ${kind}: the operator does not know this kind`);
  return found;
}

/** If RBAC or an admission policy refuses the patch, kubelets pick up the changed Secret at their next periodic sync. */
async function notifyKubelet(
  { name, annotations }: Extract<Action, { kind: 'annotate-pod' }>,
  { client, cluster }: ApplyContext,
): Promise<void> {
  const change = { namespace: cluster.namespace, name, body: { metadata: { annotations } } };
  await unless([...GONE, isForbidden, isRefused], mergeObject(client, resources.pods, change));
}

/** If a drain has taken the budget, it goes first. If RBAC or admission refuses, the member moves once the platform evicts the guard. */
async function evictGuard({ name, uid }: Extract<Action, { kind: 'evict-guard' }>, { client, cluster, warn }: ApplyContext): Promise<void> {
  try {
    await unless([...GONE, isTooManyRequests], evictPod(client, { namespace: cluster.namespace, name, uid }));
  } catch (error) {
    warn({ type: 'Warning', reason: 'NodeMarkedForRemoval', message: messageOf(error) }, false);
  }
}
