/** One reconcile pass for a bucket or user: reads the resource, finds its cluster, and delegates to the reconciler of its kind. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { AwsError } from '../../node/client/aws-client.ts';
import { check, describeProblem } from '../../node/config/check.ts';
import { ApiError, isForbidden, isNotFound, isRefused, unless } from '../kube/errors.ts';
import { getObject, mergeObject } from '../kube/patch.ts';
import type { WorkResult } from '../kube/queue.ts';
import type { Resource } from '../kube/resources.ts';
import type { Caches } from '../observe/caches.ts';
import { type Finding, no } from '../plan/conditions.ts';
import { type ClusterLookup, findCluster } from './find-cluster.ts';
import { type ReportContext, type Reported, reportOutcome, type TenantStatus } from './report-outcome.ts';
import { NoAnswer } from './storage-client.ts';
import type { Outcome, Removal, Tenant, TenantKind } from './tenant.ts';

type TenantSpec = { readonly clusterRef: { readonly name: string; readonly namespace?: string | undefined } };
type Place = { readonly namespace: string; readonly name: string };

export type PassContext = ReportContext & { readonly caches: Caches; readonly onError: (what: string, error: unknown) => void };

/** The retry delay of a deletion that waits, and of an incomplete pass in a namespace that the cluster does not allow. */
const RETRY_MS = 5_000;
/** Longer, because each attempt to write a Secret can create an access key. */
const REFUSED_RETRY_MS = 30_000;

export type PassOf<Spec, Status> = {
  readonly resource: Resource;
  readonly schema: object;
  readonly kind: TenantKind<Spec, Status>;
};

type Seen<Spec, Status> = Reported<Status> & {
  readonly tenant: Tenant<Spec, Status>;
  readonly isDeleted: boolean;
  /** What is wrong with the spec; empty if nothing is. */
  readonly problems: string;
};

export async function runPass<Spec extends TenantSpec, Status extends TenantStatus>(
  of: PassOf<Spec, Status>,
  place: Place,
  context: PassContext,
): Promise<WorkResult> {
  const seen = await readTenant(of, place, context);
  if (seen === undefined || (seen.isDeleted && !seen.tenant.finalizers.includes(of.kind.finalizer))) return { kind: 'done' };
  const outcome = await decide(of, seen, context);
  return outcome === 'gone' ? { kind: 'done' } : await reportOutcome(seen, outcome, context);
}

/** `gone`: the resource was deleted, and no finalizer retains it. */
async function decide<Spec extends TenantSpec, Status extends TenantStatus>(
  of: PassOf<Spec, Status>,
  seen: Seen<Spec, Status>,
  context: PassContext,
): Promise<Outcome<Status> | 'gone'> {
  const { tenant, problems, isDeleted, status } = seen;
  if (problems !== '' && !isDeleted) return unchanged(status, no('ResourceInvalid', problems), true);
  const lookup = await findCluster({ namespace: tenant.namespace, clusterRef: tenant.spec.clusterRef }, context);
  if (lookup.closed === undefined)
    return await work(of, { ...seen, lookup }, context).catch((error: unknown) => ({
      ...unchanged<Status>(status, ...explain(error)),
      ...(error instanceof ApiError && { requeueAfterMs: REFUSED_RETRY_MS }),
    }));
  // Whatever happens, the namespace reads the same status.
  const closed = unchanged(status, lookup.closed, true);
  try {
    if (lookup.kind === 'found') await of.kind.close?.(tenant, lookup.cluster);
    if (!isDeleted) return closed;
    if ((await work(of, { ...seen, lookup }, context)) === 'gone') return 'gone';
  } catch (error) {
    context.onError(`${of.resource.plural}/${tenant.namespace}/${tenant.name}`, error);
  }
  return { ...closed, requeueAfterMs: RETRY_MS };
}

/** Applies the resource, or removes what it created. */
async function work<Spec extends TenantSpec, Status extends TenantStatus>(
  of: PassOf<Spec, Status>,
  { tenant, isDeleted, status, lookup }: Seen<Spec, Status> & { readonly lookup: ClusterLookup },
  context: PassContext,
): Promise<Outcome<Status> | 'gone'> {
  const { namespace, spec } = tenant;
  if (lookup.kind === 'unusable' && lookup.forRevocations !== undefined)
    return {
      ...unchanged(status, lookup.finding),
      events: (await of.kind.revokeKeys?.(tenant, lookup.forRevocations, { isDeleted })) ?? [],
    };
  if (lookup.kind === 'unusable' && !(isDeleted && lookup.isGone)) return unchanged(status, lookup.finding);
  if (!isDeleted && lookup.kind === 'found') {
    // Before anything is made that would have to be removed.
    await setFinalizer(of, tenant, { isWanted: of.kind.needsCleanup(spec), context });
    return await of.kind.apply(tenant, lookup.cluster);
  }
  const removed: Removal =
    lookup.kind === 'found' && of.kind.needsCleanup(spec)
      ? await of.kind.remove(tenant, lookup.cluster)
      : { waitsFor: undefined, events: lookup.kind === 'found' ? [] : of.kind.abandon(tenant) };
  if (removed.waitsFor !== undefined) return { ...unchanged(status, removed.waitsFor, removed.isStalled), requeueAfterMs: RETRY_MS };
  await setFinalizer(of, tenant, { isWanted: false, context });
  const about = { apiVersion: of.resource.apiVersion, kind: of.resource.kind, metadata: { namespace, name: tenant.name, uid: tenant.uid } };
  for (const event of removed.events) context.record(about, event);
  return 'gone';
}

async function readTenant<Spec extends TenantSpec, Status extends TenantStatus>(
  of: PassOf<Spec, Status>,
  place: Place,
  { client }: PassContext,
): Promise<Seen<Spec, Status> | undefined> {
  type Raw = KubernetesObject & { readonly spec?: unknown; readonly status?: Status };
  const raw: Raw | undefined = await unless([isNotFound], getObject(client, of.resource, place));
  if (raw === undefined) return undefined;
  const { metadata } = raw;
  const { apiVersion, kind } = of.resource;
  const { value, problems } = check(of.schema, { apiVersion, kind, metadata: { name: place.name }, spec: raw.spec });
  const { spec } = value as { readonly spec: Spec };
  const uid = metadata?.uid ?? '';
  const status = raw.status ?? ({} as Status);
  const { resourceVersion = '', finalizers = [] } = metadata ?? {};
  return {
    tenant: { ...place, uid, resourceVersion, finalizers, spec, status },
    about: { apiVersion, kind, metadata: { ...place, uid } },
    generation: metadata?.generation ?? 0,
    status,
    isDeleted: metadata?.deletionTimestamp !== undefined,
    problems: problems.map(describeProblem).join('; '),
  };
}

/** The outcome of a pass that left everything as it was. */
function unchanged<Status extends TenantStatus>(status: Status, ready: Finding, isStalled = false): Outcome<Status> {
  const { conditions: _conditions, observedGeneration: _generation, ...kept } = status;
  return { ready, isStalled, status: kept };
}

/** Classifies an error from the cluster, including whether it requires an administrator. Rethrows all other errors. */
function explain(error: unknown): [Finding, boolean] {
  if (error instanceof NoAnswer) return [no('StorageUnavailable', error.message), false];
  // A quota or an admission policy can refuse a user's Secret.
  if (isForbidden(error) || isRefused(error)) return [no('ChildRefused', error.message), true];
  if (!(error instanceof AwsError)) throw error;
  if (error.status === 501) return [no('NodesTooOld', `the cluster's nodes do not support this request: ${error.message}`), true];
  return error.status >= 500 ? [no('StorageUnavailable', error.message), false] : [no('RequestRefused', error.message), true];
}

async function setFinalizer<Spec, Status>(
  { resource, kind: { finalizer } }: PassOf<Spec, Status>,
  { namespace, name, finalizers, resourceVersion }: Tenant<Spec, Status>,
  { isWanted, context }: { readonly isWanted: boolean; readonly context: PassContext },
): Promise<void> {
  if (finalizers.includes(finalizer) === isWanted) return;
  const others = finalizers.filter((other) => other !== finalizer);
  const body = { metadata: { finalizers: isWanted ? [...others, finalizer] : others, resourceVersion } };
  await mergeObject(context.client, resource, { namespace, name, body });
}
