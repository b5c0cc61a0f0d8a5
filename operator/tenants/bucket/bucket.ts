/**
 * Reconciles an OpenLakeBucket: creates the bucket and applies the settings in the spec.
 *
 * A bucket is owned by a namespace. An existing bucket without an owner can be adopted only from the cluster's namespace, whose users have
 * the root credentials anyway.
 */

import { AwsError } from '../../../node/client/aws-client.ts';
import { describeProblem } from '../../../node/config/check.ts';
import { type BucketSpec, type BucketStatus, MAX_PENDING_PRINCIPALS } from '../../api/bucket.ts';
import { checkCache } from '../../api/bucket-rules.ts';
import { type Finding, no, yes } from '../../plan/conditions.ts';
import type { FoundCluster } from '../find-cluster.ts';
import type { Outcome, Removal, Tenant, TenantEvent } from '../tenant.ts';
import { revokeBucket } from '../user/revoke-bucket.ts';
import { type AppliedSettings, applySettings, readIfAllowed } from './apply-settings.ts';
import { adoptBucket, type BucketOwner, createBucket, findOwner, onBehalfOf } from './bucket-owner.ts';
import { isCacheBucket } from './cache.ts';
import { COMPLIANCE_DENIED, isNewComplianceLock } from './compliance-lock.ts';
import { holdUnderLink } from './hold-settings.ts';
import { applyLink, type LinkOutcome, type LinkPass, releaseLink } from './link.ts';
import { recordManaged, releaseManaged } from './managed-settings.ts';
import { completeSpec, describeRetained, findRetained, removalWarning } from './omitted-settings.ts';
import { PARAMETERS, wantedSettings } from './wanted-settings.ts';

type Bucket = Tenant<BucketSpec, BucketStatus>;

/** The pass that holds a setting back may also have changed the link that was in its way. */
const HELD_MS = 5_000;

export function bucketNameOf(bucket: { readonly name: string; readonly spec: Pick<BucketSpec, 'bucketName'> }): string {
  return bucket.spec.bucketName ?? bucket.name;
}

export type BucketContext = {
  /** The name of another resource in the namespace that manages the same bucket: the oldest that is not being deleted. */
  readonly findRival: (bucket: Bucket) => string | undefined;
  readonly record?: (bucket: Bucket, event: TenantEvent) => void;
  readonly nowMs: () => number;
  /** For `LinkPass`. */
  readonly tokens?: Map<string, string>;
};

export type PlannedPolicy = AppliedSettings & {
  readonly isWritten: boolean;
  /** The principals that do not exist yet. */
  readonly expected: readonly string[];
  /** For a rejected policy, of which some statements were written. */
  readonly partialMark?: string | undefined;
};

/** A bucket that has its settings, apart from the policy and a new link. */
export type BegunBucket = {
  readonly isClaimed: boolean;
  /** Without `planned`, it writes the policy like any other setting. */
  readonly finish: (planned?: () => PlannedPolicy) => Promise<Outcome<BucketStatus>>;
};

/** All calls may throw AwsError and NoAnswer. */
type BucketKind = {
  readonly begin: (bucket: Bucket, cluster: FoundCluster) => Promise<BegunBucket>;
  /** For a cluster without OpenLakeUsers, which needs no access plan. */
  readonly apply: (bucket: Bucket, cluster: FoundCluster) => Promise<Outcome<BucketStatus>>;
  /** Its namespace is no longer enabled. */
  readonly close: (bucket: Bucket, cluster: FoundCluster) => Promise<void>;
  readonly remove: (bucket: Bucket, cluster: FoundCluster) => Promise<Removal>;
};

export function bucketKind(context: BucketContext): BucketKind {
  const { findRival, nowMs, tokens = new Map<string, string>() } = context;
  const passOf = (bucket: Bucket, cluster: FoundCluster): LinkPass => ({
    bucket,
    name: bucketNameOf(bucket),
    storage: onBehalfOf(cluster.storage, { ...bucket, isHome: cluster.isHome, applied: Object.keys(bucket.status.settings ?? {}) }),
    nowMs: nowMs(),
    tokens,
    warnOfRemoval: (field, what) => context.record?.(bucket, removalWarning(field, what)),
  });
  const begin: BucketKind['begin'] = async (bucket, cluster) => {
    const rival = findRival(bucket);
    if (rival === undefined) return await beginBucket(passOf(bucket, cluster), cluster);
    return unclaimed(no('NameTaken', `bucket ${bucketNameOf(bucket)} is already managed by OpenLakeBucket ${rival}`), recordOf(bucket));
  };
  return {
    begin,
    apply: async (bucket, cluster) => (await begin(bucket, cluster)).finish(),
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
  };
}

/** What the resource has applied. A pass that changes nothing keeps it, or a later spec could not end those settings or the link. */
function recordOf({ status: { settings = {}, remote } }: Bucket): BucketStatus {
  return { settings, ...(remote && { remote }) };
}

function unclaimed(ready: Finding, status: BucketStatus): BegunBucket {
  return { isClaimed: false, finish: async () => ({ ready, isStalled: true, status }) };
}

async function beginBucket(pass: LinkPass, cluster: FoundCluster): Promise<BegunBucket> {
  const { storage, endpoint } = cluster;
  const { bucket, name } = pass;
  const owner = await findOwner(storage, name);
  // Other settings can be corrected after the creation, but the limits of a cache are part of it.
  const problems = owner.kind === 'absent' ? checkCache(bucket.spec) : [];
  if (problems.length > 0) return unclaimed(no('SettingRefused', problems.map(describeProblem).join('; ')), { endpoint });
  const conflict = await claimBucket(bucket, owner, cluster);
  if (conflict !== undefined) return unclaimed(no('NameTaken', conflict), { endpoint, ...recordOf(bucket) });

  const spec = await completeSpec(storage, { name, spec: bucket.spec });
  const isLockDenied =
    cluster.deniesComplianceLock === true &&
    spec.objectLock !== undefined &&
    isNewComplianceLock(spec.objectLock, (await readIfAllowed(storage, name, PARAMETERS.objectLock)) ?? '');
  const denied = isLockDenied ? [{ field: 'objectLock', message: COMPLIANCE_DENIED }] : [];
  const write = (isMeant: (field: string) => boolean): Promise<AppliedSettings> => {
    const wanted = wantedSettings(spec).filter(({ field }) => isMeant(field));
    const marks = bucket.status.settings ?? {};
    return applySettings(pass.storage, { name, wanted, marks, onForeignRemoval: pass.warnOfRemoval }, holdUnderLink(pass));
  };
  // An unlink comes first, as the link may exclude versioning. A new link comes last, so that nothing is fetched before encryption is on.
  const unlinked = bucket.spec.remote === undefined ? await applyLink(pass, false) : undefined;
  const first = await write((field) => field !== 'policy' && !(field === 'objectLock' && isLockDenied));
  const finish: BegunBucket['finish'] = async (planned) => {
    const policy = planned?.() ?? { ...(await write((field) => field === 'policy')), isWritten: true, expected: [] };
    // The previous policy may have denied them.
    const again = policy.isWritten ? await write((field) => first.refused.some((one) => one.field === field)) : undefined;
    const parts = [first, again ?? [], policy].flat();
    const applied = {
      ...policy,
      marks: Object.fromEntries(parts.flatMap(({ marks }) => Object.entries(marks))),
      restored: parts.flatMap(({ restored }) => restored),
      held: parts.flatMap(({ held }) => held),
      refused: [...denied, ...(again ?? first).refused, ...policy.refused],
    };
    return await finishBucket(pass, cluster, { applied, unlinked, isCreated: owner.kind === 'absent' });
  };
  return { isClaimed: true, finish };
}

type Progress = { readonly applied: PlannedPolicy; readonly unlinked: LinkOutcome | undefined; readonly isCreated: boolean };

async function finishBucket(
  pass: LinkPass,
  cluster: FoundCluster,
  { applied, unlinked, isCreated }: Progress,
): Promise<Outcome<BucketStatus>> {
  const { storage, endpoint } = cluster;
  const { bucket, name } = pass;
  const { settings = {} } = bucket.status;
  const { marks, restored, held, expected, partialMark } = applied;
  // A namespace omits a setting in order to leave it to an administrator.
  const enforced = applied.refused.filter(({ field, isRestricted }) => !(field in bucket.spec) && isRestricted === true);
  const refused = applied.refused.filter((refusal) => !enforced.includes(refusal));
  // Object Lock implies versioning.
  const excused = enforced.flatMap(({ field }) => (field === 'objectLock' ? [field, 'versioning'] : [field]));
  const omitted = await findRetained(storage, { name, spec: bucket.spec, marks: settings });
  const retained = omitted.filter((field) => !excused.includes(field));
  const outdated = [...retained, ...[...refused, ...held].map(({ field }) => field)];
  const hasUnwantedRules = ('lifecycle' in settings || bucket.spec.lifecycle === undefined) && outdated.includes('lifecycle');
  const link = unlinked ?? (await applyLink(pass, hasUnwantedRules));
  const restricted = applied.refused.filter(({ isRestricted }) => isRestricted === true).map(({ field }) => field);
  await recordManaged(pass, [...Object.keys(marks), ...restricted, ...(link.isEnforced === true ? ['remote'] : [])], cluster.isHome);
  const unapplied = [...refused, ...held];
  // The status keeps recording that the resource applied a setting, even while a change of it is rejected or held back.
  const kept = Object.entries(settings).filter(([field]) => retained.includes(field) || unapplied.some((one) => one.field === field));
  const isOnlyHeld = held.length > 0 && link.waitsFor === undefined;
  const ready = readiness(name, { refused, held, enforced, retained, expected, waitsFor: link.waitsFor });
  const { cause, isStalled } = assessLink(link, bucket, cluster);
  const pending = expected.slice(0, MAX_PENDING_PRINCIPALS);
  return {
    ready: cause === undefined ? ready : { ...ready, message: `${ready.message}; ${cause}` },
    stalledFor: ready.status === true ? (link.stalledBy?.reason ?? 'SettingRetained') : undefined,
    isStalled: refused.length + retained.length > 0 || isStalled,
    requeueAfterMs: isOnlyHeld ? HELD_MS : link.requeueAfterMs,
    status: {
      bucketName: name,
      endpoint,
      settings: { ...Object.fromEntries(kept), ...marks, ...(partialMark !== undefined && { policy: partialMark }) },
      ...(pending.length > 0 && { pendingPrincipals: pending }),
      ...(link.status && { remote: link.status }),
    },
    events: [
      ...(isCreated ? [{ type: 'Normal', reason: 'BucketCreated', message: `created the bucket ${name}` } as const] : []),
      ...link.events,
      ...pendingWarnings(bucket, pending),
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

/** Nodes refuse a link until they have loaded its remote, which the same commit may have added, and whose Secret may come later. */
function assessLink(link: LinkOutcome, { spec }: Bucket, cluster: FoundCluster): { cause: string | undefined; isStalled: boolean } {
  const lacksRemote = link.waitsFor?.reason === 'SettingRefused' || link.waitsFor?.reason === 'LinkSuspended';
  const late = lacksRemote ? cluster.explainLateRemote?.(spec.remote?.name ?? '') : undefined;
  if (late !== undefined) return { cause: late, isStalled: false };
  return { cause: link.stalledBy?.message, isStalled: link.isStalled === true && cluster.isApplyingConfig !== true };
}

/** A misspelled name lifts a Deny or ends an Allow, and leaves the bucket ready. */
function pendingWarnings({ status }: Bucket, pending: readonly string[]): readonly TenantEvent[] {
  const added = pending.filter((arn) => status.pendingPrincipals?.includes(arn) !== true);
  const message = `spec.policy names users who do not exist: ${added.join(', ')}. Create their OpenLakeUsers, or correct the names`;
  return added.length === 0 ? [] : [{ type: 'Warning', reason: 'PrincipalNotFound', message }];
}

type Shortfalls = Readonly<Record<'refused' | 'held' | 'enforced', AppliedSettings['refused']>> & {
  readonly retained: readonly string[];
  readonly expected: readonly string[];
  readonly waitsFor: Finding | undefined;
};

function readiness(name: string, { refused, held, enforced, retained, expected, waitsFor }: Shortfalls): Finding {
  const pending = expected.length === 0 ? [] : [`spec.policy names users who do not exist yet: ${expected.join(', ')}`];
  const message = [
    ...[...refused, ...held].map((one) => `spec.${one.field}: ${one.message}`),
    ...(waitsFor ? [waitsFor.message] : []),
    ...describeRetained(retained),
    ...pending,
  ].join('; ');
  const reason = refused.length > 0 ? 'SettingRefused' : (waitsFor?.reason ?? (held.length > 0 ? 'SettingHeld' : undefined));
  if (reason !== undefined) return no(reason, message);
  // All that the spec says is applied, and programs wait for that.
  if (retained.length > 0) return yes('InForce', message);
  const exceptions = enforced.length === 0 ? '' : `, apart from an administrator's ${enforced.map(({ field }) => field).join(', ')}`;
  return yes('InForce', [`bucket ${name} matches the spec${exceptions}`, ...pending].join('; '));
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
