/** What is left of an OpenLakeUser after the access plan: the Secret with their access key, and the status. */
import { AwsError, parseResponse } from '../../../node/client/aws-client.ts';
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import { describeLimits } from '../../../node/text/rate-limit.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { describeUnknown } from '../../api/unknown-fields.ts';
import type { UserStatus } from '../../api/user.ts';
import { type Finding, no, yes } from '../../plan/conditions.ts';
import type { Converged } from '../access/converge.ts';
import { outlivesResource } from '../access/end-access.ts';
import { changeUser } from '../access/requests.ts';
import type { StoredUser } from '../access/state.ts';
import type { UserVerdict } from '../access/verdict.ts';
import type { Connection } from '../find-cluster.ts';
import type { AppliedLimits } from '../limits/rate-limits.ts';
import { keyOf, type Member, type Outcome, type User } from '../members.ts';
import type { ClusterPass } from '../pass.ts';
import { readKeysSecret, secretOf, writeKeysSecret } from './keys-secret.ts';
import { type KeysPlan, planKeys } from './plan-keys.ts';

type UserPass = ClusterPass & Converged & Connection & { readonly cluster: OpenLakeCluster; readonly limits: AppliedLimits };

/** The end of an upgrade brings no pass of its own. */
const LIMIT_RETRY_MS = 30_000;

/** For a deleted resource whose cluster was deleted too. */
export function abandonUser({ about, storedName, status }: Member, { record }: ClusterPass): undefined {
  const message = `the cluster no longer exists; if its drives are adopted, 'openlake user ${storedName} --delete' deletes the user and their access keys`;
  if ('accessKeyId' in status) record(about, { type: 'Warning', reason: 'UserLeft', message });
}

/** Undefined once a deletion is complete. */
export async function concludeUser(user: User, pass: UserPass): Promise<Outcome<UserStatus> | undefined> {
  const [{ plan, stored }, userName] = [pass, user.storedName];
  const [own, verdict, failure] = [stored.users.get(userName), plan.users.get(userName), stored.failures.get(`user/${userName}`)];
  if (user.isDeleted && (own?.namespace !== user.namespace || (failure === undefined && retain(user, own, pass)))) return undefined;
  if (own !== undefined && own.namespace !== user.namespace) {
    const message = `user ${userName} already exists and was not created by a resource in the namespace ${user.namespace}`;
    return { ready: no('NameTaken', `${message}: rename the resource, or delete that user`), isStalled: true, status: {} };
  }
  if (own === undefined || verdict === undefined || user.isDeleted || failure !== undefined)
    throw failure ?? new AwsError({ status: 503, code: 'ServiceUnavailable', message: `the change of user ${userName} is not complete` });
  const waitsForKeys = !verdict.mayHaveKeys && (own.policies.has(LOCKOUT_POLICY) || !own.keys.some(({ isActive }) => isActive));
  const keys: Outcome<UserStatus> = waitsForKeys ? { ready: yes('InForce'), status: user.status } : await applyKeys(user, own, pass);
  const shortfall = findShortfall(user, { ...verdict, isWaiting: verdict.isWaiting || waitsForKeys }, pass);
  const unlimited = pass.limits.findings.get(user.key);
  const ready = keys.ready.status === true ? (shortfall ?? unlimited ?? withLimits(keys.ready, own)) : keys.ready;
  const isStalled = !['InForce', 'BucketsMissing', 'StorageUnavailable'].includes(ready.reason);
  const retry = unlimited?.reason === 'NodesTooOld' && { requeueAfterMs: Math.min(LIMIT_RETRY_MS, keys.requeueAfterMs ?? LIMIT_RETRY_MS) };
  const keptAllows = verdict.kept?.length ? [...verdict.kept] : undefined;
  return { ...keys, ...retry, ready, isStalled, status: { ...keys.status, userName, arn: own.arn, keptAllows } };
}

/** Whether the deletion of a resource is complete although its user remains. */
function retain({ about, storedName: name }: User, own: StoredUser, { record }: UserPass): boolean {
  if (!outlivesResource(own) || own.keys.length > 0) return false;
  const message = `user ${name} is retained without access, because an administrator has set their rate limit: 'openlake user ${name} --delete' deletes them`;
  record(about, { type: 'Warning', reason: 'UserRetained', message });
  return true;
}

/** A tenant learns here that an administrator has limited its user. */
function withLimits(ready: Finding, { rateLimits = {} }: StoredUser): Finding {
  const limits = describeLimits(rateLimits);
  return limits === '' ? ready : { ...ready, message: `${ready.message}. Rate limits, of which the lowest applies: ${limits}` };
}

/** What could not be granted. */
function findShortfall(user: User, { problems, kept = [], held, isWaiting }: UserVerdict, pass: UserPass): Finding | undefined {
  const { namespace, spec, unknown = [] } = user;
  const stillAllowed = kept.map(({ policy, statement }) => `${policy} keeps ${statement}`).join(', ');
  const note = kept.length === 0 ? [] : [`until that is corrected, status.keptAllows stay in effect: ${stillAllowed}`];
  if (problems.length > 0) return no('PolicyRefused', [...problems, ...note].join('; '));
  const unknownFields = describeUnknown(unknown);
  if (unknownFields !== undefined) return no('FieldRefused', unknownFields);
  const ownerOf = (name: string) => pass.stored.buckets.get(pass.managers.get(keyOf('bucket', { namespace, name }))?.storedName ?? '');
  const missing = spec.buckets.map(({ name }) => name).filter((name) => ownerOf(name)?.namespace !== namespace);
  const causes = [
    missing.length > 0 && `spec.buckets: this namespace has no ready OpenLakeBucket named ${missing.join(', ')}`,
    held.length > 0 && `no new access to ${held.join(', ')} until its OpenLakeBucket is applied in full: see that resource's status`,
    isWaiting && 'a change of access waits for the policy of a bucket, which could not be written yet',
  ].filter((cause) => cause !== false);
  return causes.length === 0 ? undefined : no('BucketsMissing', causes.join('; '));
}

/** The current key stays, as no other can replace it. The access plan ends the previous one on time. */
function secretTaken(user: User, nowMs: number): Outcome<UserStatus> {
  const { name } = secretOf(user);
  // The status goes on naming the Secret that has the key, so that a later pass knows that the key has yet to move.
  const { secretName = name, accessKeyId, oldKey } = user.status;
  const leftMs = oldKey === undefined ? 0 : Date.parse(oldKey.until) - nowMs;
  const message = `Secret ${name} exists and is not owned by this resource: delete it, or set spec.secretName to another name`;
  const status = { secretName, accessKeyId, oldKey: leftMs > 0 ? oldKey : undefined };
  return { ready: no('SecretTaken', message), status, requeueAfterMs: leftMs > 0 ? leftMs : undefined };
}

async function applyKeys(user: User, own: StoredUser, pass: UserPass): Promise<Outcome<UserStatus>> {
  const { client, storage, cluster, stored, nowMs, record } = pass;
  const { rotation = '', gracePeriodSeconds } = user.spec.keys;
  const { accessKeyId: last, oldKey } = user.status;
  const secretName = secretOf(user).name;
  const isForeign = (id: string): boolean =>
    stored.principals.has(id) ||
    pass.allUsers().some(({ uid, status }) => uid !== user.uid && [status.accessKeyId, status.oldKey?.accessKeyId].includes(id)) ||
    [...stored.users.values()].some((other) => other !== own && other.keys.some((key) => key.id === id));
  const seen = await readKeysSecret(client, user, isForeign);
  if (seen === 'taken') return secretTaken(user, nowMs());

  const old = oldKey && { accessKeyId: oldKey.accessKeyId, untilMs: Date.parse(oldKey.until) };
  const known = new Set(own.keys.map(({ id }) => id));
  const inactive = own.keys.filter(({ isActive }) => !isActive).map(({ id }) => id);
  // The keys of a user who was without a resource stay inactive.
  let held = seen?.isAdopted === true && inactive.includes(seen.keys?.accessKeyId ?? '') ? undefined : seen?.keys;
  const revokeUnwanted = async (): Promise<KeysPlan> => {
    const gracePeriodMs = gracePeriodSeconds * 1000;
    const next = planKeys({ known: [...known], inactive, held, last, old, rotation, gracePeriodMs, nowMs: nowMs() });
    // The API server may refuse a Secret of another name, so the key in use ends only after the write.
    const isMoving = next.isNewWanted && user.status.secretName !== secretName;
    for (const id of next.remove.filter((key) => !(isMoving && key === last))) {
      await changeUser(storage, 'DeleteAccessKey', { UserName: user.storedName, AccessKeyId: id });
      known.delete(id);
      const message = `revoked the previous access key ${id}`;
      if (id === old?.accessKeyId || id === last) record(user.about, { type: 'Normal', reason: 'KeysEnded', message });
    }
    return next;
  };
  const { isNewWanted, ...first } = await revokeUnwanted();
  if (isNewWanted || held === undefined) {
    const answer = parseResponse(await storage.iam('CreateAccessKey', { UserName: user.storedName }));
    held = { accessKeyId: answer.texts('AccessKeyId')[0] ?? '', secretKey: answer.texts('SecretAccessKey')[0] ?? '', rotation };
    known.add(held.accessKeyId);
  }
  const service = { endpoint: cluster.status?.endpoints?.s3 ?? '', region: cluster.spec.region, caBundle: pass.caBundle };
  await writeKeysSecret(client, user, { seen, content: { ...held, ...service } });
  const message = `Secret ${secretName} has the new access key ${held.accessKeyId}`;
  if (isNewWanted) record(user.about, { type: 'Normal', reason: 'KeysMade', message });
  const { old: ending, isWaiting } = isNewWanted ? await revokeUnwanted() : first;
  const previous = ending && { accessKeyId: ending.accessKeyId, until: new Date(ending.untilMs).toISOString() };
  const note = previous && `; the previous one is valid until ${previous.until}${isWaiting ? ', when the next rotation starts' : ''}`;
  return {
    ready: yes('InForce', `Secret ${secretName} has the access key${note ?? ''}`),
    status: { secretName, accessKeyId: held.accessKeyId, oldKey: previous },
    requeueAfterMs: ending && ending.untilMs - nowMs(),
  };
}
