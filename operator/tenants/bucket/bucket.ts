/**
 * Reconciles an OpenLakeBucket: creates the bucket and applies the settings in the spec.
 *
 * A bucket is owned by a namespace. An existing bucket without an owner can be adopted only from the cluster's namespace, whose users have
 * the root credentials anyway.
 */

import { AwsError } from '../../../node/client/aws-client.ts';
import { describeProblem } from '../../../node/config/check.ts';
import { APPLIED_SETTINGS, ON_BEHALF_OF } from '../../../node/names/namespace-protocol.ts';
import type { BucketSpec, BucketStatus } from '../../api/bucket.ts';
import { checkCache } from '../../api/bucket-rules.ts';
import { GROUP } from '../../api/cluster.ts';
import { type Finding, no, yes } from '../../plan/conditions.ts';
import type { FoundCluster } from '../find-cluster.ts';
import { liftsDenial, policyText } from '../policy-text.ts';
import type { StorageClient } from '../storage-client.ts';
import type { Outcome, Tenant, TenantEvent, TenantKind } from '../tenant.ts';
import { revokeBucket } from '../user/revoke-bucket.ts';
import { type AppliedSettings, applySettings, type Hold, UNBOUND_MARK, unboundMarkOf } from './apply-settings.ts';
import { adoptBucket, type BucketOwner, createBucket, findOwner } from './bucket-owner.ts';
import { isCacheBucket } from './cache.ts';
import { holdUnderLink } from './hold-settings.ts';
import { applyLink, type LinkPass, releaseLink } from './link.ts';
import { recordManaged, releaseManaged } from './managed-settings.ts';
import { completeSpec, describeRetained, findRetained, removalWarning } from './omitted-settings.ts';
import { restrictSettings } from './restrict-settings.ts';

type Bucket = Tenant<BucketSpec, BucketStatus>;

/** The pass that holds a setting back may also have changed the link that was in its way. */
const HELD_MS = 5_000;

export function bucketNameOf(bucket: { readonly name: string; readonly spec: Pick<BucketSpec, 'bucketName'> }): string {
  return bucket.spec.bucketName ?? bucket.name;
}

export type BucketContext = {
  /** The name of another resource in the namespace that manages the same bucket: the oldest that is not being deleted. */
  readonly findRival: (bucket: Bucket) => string | undefined;
  /** Reconciles the users whose resources have changed. */
  readonly revokeGrants?: () => Promise<void>;
  /** Whether its policy names a user who has a resource, but has yet to be created. */
  readonly awaitsUser?: (bucket: Bucket) => boolean;
  readonly record?: (bucket: Bucket, event: TenantEvent) => void;
  readonly nowMs: () => number;
};

export function bucketKind(context: BucketContext): TenantKind<BucketSpec, BucketStatus> {
  const { findRival, nowMs } = context;
  const tokens = new Map<string, string>();
  const passOf = (bucket: Bucket, cluster: FoundCluster): LinkPass => ({
    bucket,
    name: bucketNameOf(bucket),
    storage: storageFor(bucket, cluster),
    nowMs: nowMs(),
    tokens,
    warnOfRemoval: (field, what) => context.record?.(bucket, removalWarning(field, what)),
  });
  return {
    finalizer: `${GROUP}/bucket`,
    needsCleanup: ({ deletionPolicy }) => deletionPolicy === 'Delete',
    apply: async (bucket, cluster) => {
      const rival = findRival(bucket);
      if (rival === undefined) return await applyBucket(passOf(bucket, cluster), cluster, context);
      const message = `bucket ${bucketNameOf(bucket)} is already managed by OpenLakeBucket ${rival}`;
      return { ready: no('NameTaken', message), isStalled: true, status: recordOf(bucket) };
    },
    close: (bucket, cluster) => releaseManaged(passOf(bucket, cluster)),
    remove: async (bucket, cluster) => {
      const pass = passOf(bucket, cluster);
      const { name, storage } = pass;
      const owner = await findOwner(storage, name);
      const isOurs = owner.kind === 'present' && owner.namespace === bucket.namespace && findRival(bucket) === undefined;
      if (!isOurs) return { waitsFor: undefined, events: [] };
      await releaseManaged(pass);
      try {
        await storage.s3({ method: 'DELETE', path: `/${name}` });
      } catch (error) {
        // To wait would keep the namespace from being deleted.
        if (error instanceof AwsError && error.code === 'AccessDenied' && !cluster.isHome)
          return {
            waitsFor: undefined,
            events: [{ type: 'Warning', reason: 'BucketRetained', message: `bucket ${name} is retained: ${error.message}` }],
          };
        if (!(error instanceof AwsError) || !['BucketNotEmpty', 'InvalidBucketState'].includes(error.code)) throw error;
        const linked = await releaseLink(pass);
        if (linked !== undefined) return linked;
        const message =
          `bucket ${name} is not empty: delete its objects, noncurrent versions and incomplete multipart uploads, ` +
          'or set spec.deletionPolicy to Retain to keep the bucket';
        return { waitsFor: no('BucketNotEmpty', message), isStalled: true, events: [] };
      }
      return { waitsFor: undefined, events: [{ type: 'Normal', reason: 'BucketDeleted', message: `deleted the empty bucket ${name}` }] };
    },
    abandon: () => [],
  };
}

/** What the resource has applied. A pass that changes nothing keeps it, or a later spec could not end those settings or the link. */
function recordOf({ status: { settings = {}, remote } }: Bucket): BucketStatus {
  return { settings, ...(remote && { remote }) };
}

async function applyBucket(
  pass: LinkPass,
  cluster: FoundCluster,
  { revokeGrants, awaitsUser }: BucketContext,
): Promise<Outcome<BucketStatus>> {
  const { storage, endpoint } = cluster;
  const { bucket, name, storage: asNamespace } = pass;
  const { settings = {} } = bucket.status;
  const owner = await findOwner(storage, name);
  // Other settings can be corrected after the creation, but the limits of a cache are part of it.
  const problems = owner.kind === 'absent' ? checkCache(bucket.spec) : [];
  if (problems.length > 0)
    return { ready: no('SettingRefused', problems.map(describeProblem).join('; ')), isStalled: true, status: { endpoint } };
  const conflict = await claimBucket(bucket, owner, cluster);
  if (conflict !== undefined) return { ready: no('NameTaken', conflict), isStalled: true, status: { endpoint, ...recordOf(bucket) } };

  const spec = await completeSpec(storage, { name, spec: bucket.spec });
  const { wanted, denied, repair } = await restrictSettings(storage, { name, spec }, cluster.deniesComplianceLock === true);
  // An unlink comes first, as the link may exclude versioning. A new link comes last, so that nothing is fetched before encryption is on.
  const unlinked = bucket.spec.remote === undefined ? await applyLink(pass, false) : undefined;
  // First, as a new policy that is refused leaves the old one in place.
  const repaired = await applySettings(asNamespace, { name, wanted: repair, marks: {} });
  const underLink = holdUnderLink(pass);
  const hold: Hold = async (setting, found) => {
    // A commit can remove a grant together with the Deny that limited it.
    if (setting.field === 'policy' && liftsDenial(found, setting.document)) await revokeGrants?.();
    return await underLink(setting, found);
  };
  const { marks, restored, held, ...applied } = await applySettings(
    asNamespace,
    { name, wanted, marks: settings, onForeignRemoval: pass.warnOfRemoval },
    hold,
  );
  // A namespace omits a setting in order to leave it to an administrator.
  const enforced = applied.refused.filter(({ field, isRestricted }) => !(field in bucket.spec) && isRestricted === true);
  const rejected = applied.refused.filter((refusal) => !enforced.includes(refusal));
  // Object Lock implies versioning.
  const excused = enforced.flatMap(({ field }) => (field === 'objectLock' ? [field, 'versioning'] : [field]));
  const omitted = await findRetained(storage, { name, spec: bucket.spec, marks: settings });
  const retained = omitted.filter((field) => !excused.includes(field));
  const outdated = [...retained, ...[...denied, ...rejected, ...held].map(({ field }) => field)];
  const hasUnwantedRules = ('lifecycle' in settings || bucket.spec.lifecycle === undefined) && outdated.includes('lifecycle');
  const link = unlinked ?? (await applyLink(pass, hasUnwantedRules));
  const restricted = applied.refused.filter(({ isRestricted }) => isRestricted === true).map(({ field }) => field);
  await recordManaged(pass, [...Object.keys(marks), ...restricted, ...(link.isEnforced === true ? ['remote'] : [])], cluster.isHome);
  // What an administrator's own policy grants is their decision.
  const unrepaired = 'policy' in marks ? [] : repaired.refused.filter(({ isRestricted }) => isRestricted !== true);
  const refused = [...denied, ...rejected, ...unrepaired];
  const unapplied = [...refused, ...held];
  // The status keeps recording that the resource applied a setting, even while a change of it is rejected or held back.
  const kept = Object.entries(settings).filter(([field]) => retained.includes(field) || unapplied.some((one) => one.field === field));
  const unbound = marks['policy'] === UNBOUND_MARK ? { policy: unboundMarkOf(policyText(bucket.spec.policy)) } : {};
  // The pass that creates the user applies the policy again.
  const lasting = refused.filter(({ field }) => field !== 'policy' || awaitsUser?.(bucket) !== true);
  const isOnlyHeld = held.length > 0 && link.waitsFor === undefined;
  const ready = readiness(name, { refused, held, enforced, retained, waitsFor: link.waitsFor });
  return {
    ready: link.stalledBy === undefined ? ready : { ...ready, message: `${ready.message}; ${link.stalledBy.message}` },
    stalledFor: ready.status === true ? (link.stalledBy?.reason ?? 'SettingRetained') : undefined,
    // Nodes refuse a link until they have loaded its remote, which the same commit may have added.
    isStalled: lasting.length + retained.length > 0 || (link.isStalled === true && cluster.isApplyingConfig !== true),
    requeueAfterMs: isOnlyHeld ? HELD_MS : link.requeueAfterMs,
    status: {
      bucketName: name,
      endpoint,
      settings: { ...Object.fromEntries(kept), ...marks, ...unbound },
      ...(link.status && { remote: link.status }),
    },
    events: [
      ...(owner.kind === 'absent' ? [{ type: 'Normal', reason: 'BucketCreated', message: `created the bucket ${name}` } as const] : []),
      ...link.events,
      ...restored.map(
        (field) =>
          ({
            type: 'Normal',
            reason: 'SettingRestored',
            message: `spec.${field} was changed outside this resource and has been restored`,
          }) as const,
      ),
    ],
  };
}

type Shortfalls = Readonly<Record<'refused' | 'held' | 'enforced', AppliedSettings['refused']>> & {
  readonly retained: readonly string[];
  readonly waitsFor: Finding | undefined;
};

function readiness(name: string, { refused, held, enforced, retained, waitsFor }: Shortfalls): Finding {
  const message = [
    ...[...refused, ...held].map((one) => `spec.${one.field}: ${one.message}`),
    ...(waitsFor ? [waitsFor.message] : []),
    ...describeRetained(retained),
  ].join('; ');
  const reason = refused.length > 0 ? 'SettingRefused' : (waitsFor?.reason ?? (held.length > 0 ? 'SettingHeld' : undefined));
  if (reason !== undefined) return no(reason, message);
  // All that the spec says is applied, and programs wait for that.
  if (retained.length > 0) return yes('InForce', message);
  const exceptions = enforced.length === 0 ? '' : `, apart from an administrator's ${enforced.map(({ field }) => field).join(', ')}`;
  return yes('InForce', `bucket ${name} matches the spec${exceptions}`);
}

/** Creates or adopts the bucket for the namespace, unless it owns it already. Returns why that is impossible, if it is. */
async function claimBucket(
  bucket: Bucket,
  owner: BucketOwner,
  { storage, isHome, accessLogBucket }: FoundCluster,
): Promise<string | undefined> {
  const place = { name: bucketNameOf(bucket), namespace: bucket.namespace };
  const { name, namespace } = place;
  const { cache } = bucket.spec;
  const advice = 'set spec.bucketName to another name in a new resource';
  if (owner.kind === 'absent') {
    if (name === accessLogBucket && !isHome) return `the name ${name} is reserved by the cluster: ${advice}`;
    // Users with permissions on an earlier bucket of this name must not gain access to the new one.
    await revokeBucket(storage, place);
    if (await createBucket(storage, place, cache)) return undefined;
  } else if (owner.namespace === namespace || (owner.namespace === undefined && isHome)) {
    const isCache = await isCacheBucket(storage, name);
    // A denied read must not let a cache pass for durable. Creating a bucket of the namespace again compares the kinds too.
    if (isCache === undefined && cache === undefined && !(owner.namespace !== undefined && (await createBucket(storage, place, cache))))
      return `bucket ${name} already exists and may be a cache bucket, which its policy hides: allow s3:GetBucketCacheConfiguration, or ${advice}`;
    if (isCache === (cache === undefined))
      return `bucket ${name} already exists and is ${isCache ? 'a' : 'not a'} cache bucket, which cannot be changed: ${advice}`;
    if (owner.namespace === undefined) await adoptBucket(storage, place);
    return undefined;
  }
  const command = `openlake bucket ${name} --namespace ${namespace}`;
  return `bucket ${name} already exists and does not belong to the namespace ${namespace}: ${advice}, or ask an administrator to run '${command}'`;
}

/**
 * Requests for other namespaces name the namespace that they act for, and nodes reject those that would lift an administrator's restriction
 * (node/s3/namespace/protected-settings.ts). All changes of settings are marked as the operator's, or nodes would refuse them as drift.
 */
function storageFor({ namespace, status }: Bucket, { storage, isHome }: FoundCluster): StorageClient {
  const applied = Object.keys(status.settings ?? {})
    .map((field) => (field === 'objectLock' ? 'object-lock' : field))
    .filter((setting) => /^[-a-z]+$/.test(setting));
  const parameters = [...(isHome ? [] : [`${ON_BEHALF_OF}=${namespace}`]), `${APPLIED_SETTINGS}=${applied.join('.')}`];
  const s3: StorageClient['s3'] = ({ query, ...request }) =>
    storage.s3(isHome && query === undefined ? request : { ...request, query: [query ?? [], parameters].flat().join('&') });
  return { ...storage, s3 };
}
