/**
 * Reconciles an OpenLakeUser: an IAM user with the permissions in the spec, and a Secret with their access key.
 *
 * The user can access only buckets of their own namespace. Arbitrary policies could grant anything, so they are allowed only in the
 * cluster's namespace, whose users have the root credentials anyway.
 */

import { parseResponse } from '../../../node/client/aws-client.ts';
import type { BucketSpec } from '../../api/bucket.ts';
import { GROUP } from '../../api/cluster.ts';
import type { UserSpec, UserStatus } from '../../api/user.ts';
import type { KubeClient } from '../../kube/client.ts';
import { type Finding, no, yes } from '../../plan/conditions.ts';
import { bucketNameOf } from '../bucket/bucket.ts';
import { findOwner } from '../bucket/bucket-owner.ts';
import type { FoundCluster } from '../find-cluster.ts';
import { policyText } from '../policy-text.ts';
import type { StorageClient } from '../storage-client.ts';
import type { Outcome, Tenant, TenantEvent, TenantKind } from '../tenant.ts';
import type { BucketAccess } from './access-policy.ts';
import { DENY_ALL, grantsOf, listAll, listPolicies, lockOut, removePolicy, unlessMissing, withholdingGrants } from './grants.ts';
import { changeGrants, DENIED_EVERYTHING, denialsOf } from './hold-denials.ts';
import { type KeyPair, readKeysSecret, type SecretPlace, writeKeysSecret } from './keys-secret.ts';
import { type KeysPlan, planKeys } from './plan-keys.ts';
import { type DeniedUser, hasUnboundDenial, type NamingBucket } from './unbound-denials.ts';
import { userNameOf } from './user-name.ts';
import { createUser, findUser } from './user-owner.ts';

type User = Tenant<UserSpec, UserStatus>;

export type UserContext = {
  readonly client: KubeClient;
  readonly nowMs: () => number;
  /** The bucket resource of this name in the namespace. One that is being deleted counts, as it may wait for users to empty the bucket. */
  readonly findBucket: (namespace: string, name: string) => { readonly name: string; readonly spec: BucketSpec } | undefined;
  /** Reconciles and returns the buckets that `isMeant` selects. */
  readonly applyBuckets: (isMeant: (bucket: NamingBucket) => boolean | Promise<boolean>) => Promise<readonly NamingBucket[]>;
};

export function userKind(context: UserContext): TenantKind<UserSpec, UserStatus> {
  return {
    finalizer: `${GROUP}/user`,
    needsCleanup: () => true,
    apply: (user, cluster) => applyUser(user, { ...context, cluster }),
    close: async (user, { storage }) => {
      const userName = userNameOf(user);
      if ((await findUser(storage, userName))?.namespace === user.namespace) await lockOut(storage, userName);
    },
    revokeKeys: async (user, storage, { isDeleted }) => {
      const [userName, { oldKey }] = [userNameOf(user), user.status];
      const ended = oldKey !== undefined && Date.parse(oldKey.until) <= context.nowMs() ? oldKey.accessKeyId : undefined;
      if ((!isDeleted && ended === undefined) || (await findUser(storage, userName))?.namespace !== user.namespace) return [];
      const revoked = await deleteKeys(storage, userName, (key) => isDeleted || key === ended);
      return revoked.map((key) => ({ type: 'Normal', reason: 'KeysEnded', message: `revoked the access key ${key}` }));
    },
    remove: async (user, { storage }) => {
      const userName = userNameOf(user);
      if ((await findUser(storage, userName))?.namespace === user.namespace) await removeUser(storage, userName);
      return { waitsFor: undefined, events: [] };
    },
    abandon: (user) => {
      const message = `the cluster no longer exists; if its drives are adopted, 'openlake user ${userNameOf(user)} --delete' deletes the user and their access keys`;
      return user.status.accessKeyId === undefined ? [] : [{ type: 'Warning', reason: 'UserLeft', message }];
    },
  };
}

type Context = UserContext & { readonly cluster: FoundCluster };

async function applyUser(user: User, context: Context): Promise<Outcome<UserStatus>> {
  const { cluster } = context;
  const { storage } = cluster;
  const userName = userNameOf(user);
  const seen = await findUser(storage, userName);
  if (seen !== undefined && seen.namespace !== user.namespace) {
    const message = `user ${userName} already exists and was not created by a resource in the namespace ${user.namespace}`;
    return { ready: no('NameTaken', message), isStalled: true, status: {} };
  }
  const arn = seen?.arn ?? (await createUser(storage, { name: userName, namespace: user.namespace }));
  // An Allow is bound to the ID of a user, so it covers a recreated one only once it is written again.
  if (seen === undefined || user.status.accessKeyId === undefined)
    await context.applyBuckets(({ spec }) => policyText(spec.policy).includes(arn));
  const permissions = await applyPermissions(user, arn, context);
  const keys = await applyKeys(user, context);
  const ready = keys.problem ?? permissions ?? yes('InForce', keys.note);
  return {
    ready,
    isStalled: ready.reason !== 'InForce' && ready.reason !== 'BucketsMissing',
    status: { userName, arn, ...keys.status },
    events: keys.events,
    requeueAfterMs: keys.requeueAfterMs,
  };
}

/** Grants the permissions in the spec, as far as the namespace may. Returns what could not be granted. */
async function applyPermissions(user: User, arn: string, context: Context): Promise<Finding | undefined> {
  const { storage, isHome } = context.cluster;
  const { buckets, policies = [] } = user.spec;
  const documents = policies.map(policyText);
  // A tenant's policies are rejected, but `spec.buckets` must not apply without the Deny that limits it.
  const substitutes = documents.flatMap(denialsOf).length > 0 ? [DENY_ALL] : [];
  const own = isHome ? documents : substitutes;
  const withheld = await withheldBuckets(user, arn, context);
  // To omit the grant is not enough: `spec.policies` and the bucket's previous policy can allow access too.
  const denials = withholdingGrants(withheld.map(bucketNameOf));
  let owned = await ownedBuckets(user, context, buckets);
  let granted: readonly OwnedBucket[];
  let refused: readonly string[];
  // Moving a bucket changes its namespace, and then revokes the grants. This write can land after that revocation, so check again.
  do {
    granted = owned;
    refused = await changeGrants(storage, { name: userNameOf(user), grants: [...denials, ...grantsOf(granted, own)] });
    const entries = granted.map(({ entry }) => entry);
    owned = await ownedBuckets(user, context, entries);
  } while (owned.length < granted.length);
  if (refused.length > 0) return no('PolicyRefused', refused.join('; '));
  if (!isHome && policies.length > 0) {
    const message = 'spec.policies: expected none, because they are allowed only in the namespace of the cluster';
    return no('PolicyRefused', substitutes.length > 0 ? `${message}; ${DENIED_EVERYTHING}` : message);
  }
  if (withheld.length > 0) {
    const names = namesOf(withheld);
    return no(
      'BucketsMissing',
      `no access to the bucket until its Deny for the user is in effect: see the status of OpenLakeBucket ${names}`,
    );
  }
  const missing = buckets.filter((wanted) => !granted.some(({ entry }) => entry === wanted)).map(({ name }) => name);
  if (missing.length === 0) return undefined;
  return no('BucketsMissing', `spec.buckets: this namespace has no ready OpenLakeBucket named ${missing.join(', ')}`);
}

/** The buckets whose Deny for the user is not in effect. A bucket or a grant can arrive after the user has keys. */
async function withheldBuckets(user: User, arn: string, context: Context): Promise<readonly NamingBucket[]> {
  const isUnbound = async (bucket: NamingBucket): Promise<boolean> =>
    isTrusted(bucket, user) && (await hasUnboundDenial(context.cluster.storage, bucket, { arn, ...grantOf(user, bucket, context) }));
  const withheld: NamingBucket[] = [];
  // The bucket's own pass may only be later in the queue.
  for (const bucket of await context.applyBuckets(isUnbound)) if (await isUnbound(bucket)) withheld.push(bucket);
  return withheld;
}

/** Another tenant must not be able to change a user's permissions or status. */
function isTrusted(bucket: NamingBucket, user: User): boolean {
  return [user.namespace, user.spec.clusterRef.namespace].includes(bucket.namespace) && clusterOf(bucket) === clusterOf(user);
}

function grantOf({ namespace, spec }: User, bucket: NamingBucket, { cluster }: Context): Omit<DeniedUser, 'arn'> {
  const isOwn = bucket.namespace === namespace;
  const levels = spec.buckets.filter(({ name }) => isOwn && name === bucket.name).map(({ access }) => access);
  return { levels, mayHaveGrant: levels.length > 0 || (isOwn && cluster.isHome && (spec.policies ?? []).length > 0) };
}

function clusterOf({ namespace, spec: { clusterRef } }: NamingBucket | User): string {
  return `${clusterRef.namespace ?? namespace}/${clusterRef.name}`;
}

function namesOf(buckets: readonly NamingBucket[]): string {
  return buckets.map(({ namespace, name }) => `${namespace}/${name}`).join(', ');
}

/** `entry` is from `spec.buckets`, and names the resource instead of the bucket. */
type OwnedBucket = BucketAccess & { readonly entry: BucketAccess };

/** The buckets among `entries` that the user's namespace owns. */
async function ownedBuckets(
  user: User,
  { cluster, findBucket }: Context,
  entries: readonly BucketAccess[],
): Promise<readonly OwnedBucket[]> {
  const owned: OwnedBucket[] = [];
  for (const entry of entries) {
    const bucket = findBucket(user.namespace, entry.name);
    if (bucket === undefined || clusterOf({ ...bucket, namespace: user.namespace }) !== clusterOf(user)) continue;
    const name = bucketNameOf(bucket);
    // The resource's status is not trusted: the cluster must confirm that the namespace owns the bucket.
    const owner = await findOwner(cluster.storage, name);
    if (owner.kind === 'present' && owner.namespace === user.namespace) owned.push({ name, access: entry.access, entry });
  }
  return owned;
}

type KeysResult = {
  readonly problem?: Finding;
  readonly note: string;
  readonly status: Pick<UserStatus, 'secretName' | 'accessKeyId' | 'oldKey'>;
  readonly events: readonly TenantEvent[];
  readonly requeueAfterMs?: number | undefined;
};

async function applyKeys(user: User, context: Context): Promise<KeysResult> {
  const { client, cluster, nowMs } = context;
  const { storage, endpoint, region, caBundle } = cluster;
  const { rotation = '', gracePeriodSeconds } = user.spec.keys;
  const secretName = user.spec.secretName ?? user.name;
  const place: SecretPlace = { namespace: user.namespace, name: secretName, owner: { name: user.name, uid: user.uid } };
  const { accessKeyId: last, oldKey } = user.status;
  const UserName = userNameOf(user);
  const events: TenantEvent[] = [];

  const look = async (): Promise<{ readonly secret: Awaited<ReturnType<typeof readKeysSecret>>; readonly plan: KeysPlan }> => {
    const secret = await readKeysSecret(client, place);
    const plan = planKeys({
      known: await listAll(storage, 'ListAccessKeys', 'AccessKeyId', { UserName }),
      held: secret.kind === 'ours' ? secret.keys : undefined,
      last,
      old: oldKey === undefined ? undefined : { accessKeyId: oldKey.accessKeyId, untilMs: Date.parse(oldKey.until) },
      rotation,
      gracePeriodMs: gracePeriodSeconds * 1000,
      nowMs: nowMs(),
    });
    return { secret, plan };
  };
  const remove = async (ended: readonly string[]): Promise<void> => {
    for (const AccessKeyId of ended) {
      await unlessMissing(storage.iam('DeleteAccessKey', { UserName, AccessKeyId }));
      if (AccessKeyId === oldKey?.accessKeyId || AccessKeyId === last)
        events.push({ type: 'Normal', reason: 'KeysEnded', message: `revoked the previous access key ${AccessKeyId}` });
    }
  };

  let { secret, plan } = await look();
  if (secret.kind === 'taken') {
    const message = `Secret ${secretName} exists and is not owned by this resource: delete it, or set spec.secretName to another name`;
    // The current key stays, as no other can replace it. The previous one still ends on time.
    const leftMs = oldKey === undefined ? 0 : Date.parse(oldKey.until) - nowMs();
    if (oldKey !== undefined && leftMs <= 0) await remove([oldKey.accessKeyId]);
    // The status goes on naming the Secret that has the key, so that a later pass knows that the key has yet to move.
    const status = {
      secretName: user.status.secretName ?? secretName,
      ...(last !== undefined && { accessKeyId: last }),
      ...(oldKey !== undefined && leftMs > 0 && { oldKey }),
    };
    return { problem: no('SecretTaken', message), note: '', status, events, requeueAfterMs: leftMs > 0 ? leftMs : undefined };
  }
  // The API server may refuse a Secret of another name, so the key in use ends only after the write.
  const isMoving = plan.isNewWanted && user.status.secretName !== secretName;
  await remove(plan.remove.filter((key) => !(isMoving && key === last)));
  if (plan.isNewWanted) {
    const keys = await createKeys(storage, UserName);
    await writeKeysSecret(client, place, { seen: secret, content: { ...keys, rotation, endpoint, region, caBundle } });
    events.push({ type: 'Normal', reason: 'KeysMade', message: `Secret ${secretName} has the new access key ${keys.accessKeyId}` });
    ({ secret, plan } = await look());
    await remove(plan.remove);
  } else if (secret.kind === 'ours' && secret.keys !== undefined) {
    await writeKeysSecret(client, place, { seen: secret, content: { ...secret.keys, endpoint, region, caBundle } });
  }
  const held = secret.kind === 'ours' ? secret.keys?.accessKeyId : undefined;
  const { old, isWaiting } = plan;
  const until = old === undefined ? undefined : new Date(old.untilMs).toISOString();
  const keysNote =
    old === undefined ? '' : `; the previous one is valid until ${until}${isWaiting ? ', when the next rotation starts' : ''}`;
  return {
    note: `Secret ${secretName} has the access key${keysNote}`,
    status: {
      secretName,
      ...(held === undefined ? {} : { accessKeyId: held }),
      ...(old === undefined || until === undefined ? {} : { oldKey: { accessKeyId: old.accessKeyId, until } }),
    },
    events,
    requeueAfterMs: old === undefined ? undefined : old.untilMs - nowMs(),
  };
}

async function createKeys(storage: StorageClient, UserName: string): Promise<KeyPair> {
  const answer = parseResponse(await storage.iam('CreateAccessKey', { UserName }));
  const [accessKeyId = ''] = answer.texts('AccessKeyId');
  const [secretKey = ''] = answer.texts('SecretAccessKey');
  return { accessKeyId, secretKey };
}

async function deleteKeys(storage: StorageClient, UserName: string, isDue: (key: string) => boolean): Promise<readonly string[]> {
  const due = (await listAll(storage, 'ListAccessKeys', 'AccessKeyId', { UserName })).filter(isDue);
  for (const AccessKeyId of due) await unlessMissing(storage.iam('DeleteAccessKey', { UserName, AccessKeyId }));
  return due;
}

/** Access keys are deleted first, which revokes all access. */
async function removeUser(storage: StorageClient, UserName: string): Promise<void> {
  const of = { UserName };
  await deleteKeys(storage, UserName, () => true);
  for (const GroupName of await listAll(storage, 'ListGroupsForUser', 'GroupName', of))
    await unlessMissing(storage.iam('RemoveUserFromGroup', { UserName, GroupName }));
  for (const PolicyName of await listPolicies(storage, UserName)) await removePolicy(storage, { UserName, PolicyName });
  for (const PolicyArn of await listAll(storage, 'ListAttachedUserPolicies', 'PolicyArn', of))
    await unlessMissing(storage.iam('DetachUserPolicy', { UserName, PolicyArn }));
  await unlessMissing(storage.iam('DeleteUser', of));
}
