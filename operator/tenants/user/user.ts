/** What is left of an OpenLakeUser after the access plan: the Secret with their access key, and the status. */
import { AwsError, listMembers, parseResponse } from '../../../node/client/aws-client.ts';
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import type { UserSpec, UserStatus } from '../../api/user.ts';
import type { KubeClient } from '../../kube/client.ts';
import { type Finding, no, yes } from '../../plan/conditions.ts';
import type { Converged } from '../access/converge.ts';
import type { UserVerdict } from '../access/plan.ts';
import { unlessMissing } from '../access/requests.ts';
import type { FoundCluster } from '../find-cluster.ts';
import type { StorageClient } from '../storage-client.ts';
import type { Outcome, Removal, Tenant, TenantEvent } from '../tenant.ts';
import { type KeyPair, readKeysSecret, type SecretPlace, type SecretSeen, writeKeysSecret } from './keys-secret.ts';
import { type KeysPlan, planKeys } from './plan-keys.ts';
import { userNameOf } from './user-name.ts';

type User = Tenant<UserSpec, UserStatus> & { readonly isDeleted: boolean };

export type UserContext = Converged & {
  readonly client: KubeClient;
  readonly nowMs: () => number;
  readonly cluster: FoundCluster;
  /** The bucket of each OpenLakeBucket, by `namespace/name`. */
  readonly buckets: ReadonlyMap<string, string>;
  /** Whether the status of another OpenLakeUser, of any cluster, names this access key. */
  readonly isKeyOfAnother: (accessKeyId: string, uid: string) => boolean;
};

/** For a deleted resource whose cluster was deleted too. */
export function abandonUser(user: User): Removal {
  const message = `the cluster no longer exists; if its drives are adopted, 'openlake user ${userNameOf(user)} --delete' deletes the user and their access keys`;
  return { waitsFor: undefined, events: user.status.accessKeyId === undefined ? [] : [{ type: 'Warning', reason: 'UserLeft', message }] };
}

export async function concludeUser(user: User, context: UserContext): Promise<Outcome<UserStatus> | Removal> {
  const { plan, stored } = context;
  const userName = userNameOf(user);
  const [own, verdict, failure] = [stored.users.get(userName), plan.users.get(userName), stored.failures.get(`user/${userName}`)];
  if (user.isDeleted && own?.namespace !== user.namespace) return { waitsFor: undefined, events: [] };
  if (own !== undefined && own.namespace !== user.namespace) {
    const message = `user ${userName} already exists and was not created by a resource in the namespace ${user.namespace}`;
    return { ready: no('NameTaken', message), isStalled: true, status: {} };
  }
  if (own === undefined || verdict === undefined || user.isDeleted || failure !== undefined)
    throw failure ?? new AwsError({ status: 503, code: 'ServiceUnavailable', message: `the change of user ${userName} is not complete` });
  const waitsForKeys = !verdict.mayHaveKeys && (own.policies.has(LOCKOUT_POLICY) || !own.keys.some(({ isActive }) => isActive));
  const keys = waitsForKeys ? undefined : await applyKeys(user, context);
  const ready =
    keys?.problem ??
    findShortfall(user, { ...verdict, isWaiting: verdict.isWaiting || waitsForKeys }, context) ??
    yes('InForce', keys?.note);
  return {
    ready,
    isStalled: ready.reason !== 'InForce' && ready.reason !== 'BucketsMissing',
    status: { ...(keys?.status ?? user.status), userName, arn: own.arn },
    events: keys?.events ?? [],
    requeueAfterMs: keys?.requeueAfterMs,
  };
}

/** What could not be granted. */
function findShortfall(
  { namespace, spec }: User,
  { problems, held, isWaiting }: UserVerdict,
  { stored, buckets }: UserContext,
): Finding | undefined {
  if (problems.length > 0) return no('PolicyRefused', problems.join('; '));
  const missing = spec.buckets.filter(({ name }) => stored.buckets.get(buckets.get(`${namespace}/${name}`) ?? '')?.namespace !== namespace);
  const causes = [
    missing.length > 0 && `spec.buckets: this namespace has no ready OpenLakeBucket named ${missing.map(({ name }) => name).join(', ')}`,
    held.length > 0 && `no new access to ${held.join(', ')} until the bucket's policy is applied: see the status of its OpenLakeBucket`,
    isWaiting && 'a change of access waits for the policy of a bucket, which could not be written yet',
  ].filter((cause) => cause !== false);
  return causes.length === 0 ? undefined : no('BucketsMissing', causes.join('; '));
}

type KeysResult = {
  readonly problem?: Finding;
  readonly note: string;
  readonly status: Pick<UserStatus, 'secretName' | 'accessKeyId' | 'oldKey'>;
  readonly events: readonly TenantEvent[];
  readonly requeueAfterMs?: number | undefined;
};

async function applyKeys(user: User, context: UserContext): Promise<KeysResult> {
  const { client, cluster, stored, nowMs } = context;
  const { storage, endpoint, region, caBundle } = cluster;
  const { rotation = '', gracePeriodSeconds } = user.spec.keys;
  const secretName = user.spec.secretName ?? user.name;
  const place: SecretPlace = { namespace: user.namespace, name: secretName, owner: { name: user.name, uid: user.uid } };
  const { accessKeyId: last, oldKey } = user.status;
  const UserName = userNameOf(user);
  const events: TenantEvent[] = [];

  const isForeign = (id: string): boolean =>
    stored.principals.has(id) ||
    context.isKeyOfAnother(id, user.uid) ||
    [...stored.users].some(([name, { keys }]) => name !== UserName && keys.some((key) => key.id === id));
  const look = async (): Promise<{ readonly secret: SecretSeen; readonly plan: KeysPlan }> => {
    const secret = await readKeysSecret(client, place, isForeign);
    const known = await listMembers(storage.iam, 'ListAccessKeys', { UserName });
    const isActive = (id = ''): boolean => known.some((key) => key.text('AccessKeyId') === id && key.text('Status') === 'Active');
    const ids = known.flatMap((key) => key.texts('AccessKeyId'));
    const plan = planKeys({
      known: ids,
      inactive: ids.filter((id) => !isActive(id)),
      // The keys of a user who was without a resource stay inactive.
      held: secret.kind === 'ours' && (!secret.isAdopted || isActive(secret.keys?.accessKeyId)) ? secret.keys : undefined,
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
    // The current key stays, as no other can replace it. The access plan ends the previous one on time.
    const leftMs = oldKey === undefined ? 0 : Date.parse(oldKey.until) - nowMs();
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
