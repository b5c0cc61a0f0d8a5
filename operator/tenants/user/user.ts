/** What is left of an OpenLakeUser after the access plan: the Secret with their access key, and the status. */
import { AwsError } from '../../../node/client/aws-client.ts';
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import { describeLimits } from '../../../node/text/rate-limit.ts';
import { describeUnknown } from '../../api/unknown-fields.ts';
import type { UserStatus } from '../../api/user.ts';
import { type Finding, no, yes } from '../../plan/conditions.ts';
import { outlivesResource } from '../access/end-access.ts';
import type { StoredUser } from '../access/state.ts';
import type { UserVerdict } from '../access/verdict.ts';
import type { AppliedLimits } from '../limits/rate-limits.ts';
import { keyOf, type Member, type Outcome, type User } from '../members.ts';
import type { ClusterPass } from '../pass.ts';
import { applyKeys, type KeysPass } from './apply-keys.ts';

type UserPass = KeysPass & { readonly limits: AppliedLimits };

/** For a deleted resource whose cluster was deleted too. */
export function abandonUser({ about, storedName, status }: Member, { record }: ClusterPass): undefined {
  const message = `the cluster no longer exists; if its drives are adopted, 'openlake user ${storedName} --delete' deletes the user and their access keys`;
  if ('accessKeyId' in status) record(about, { type: 'Warning', reason: 'UserLeft', message });
}

/** Undefined once a deletion is complete. */
export async function concludeUser(user: User, pass: UserPass): Promise<Outcome<UserStatus> | undefined> {
  const { plan, stored } = pass;
  const userName = user.storedName;
  const own = stored.users.get(userName);
  const verdict = plan.users.get(userName);
  const failure = stored.failures.get(`user/${userName}`);
  if (user.isDeleted) {
    if (own?.namespace !== user.namespace) return undefined;
    if (failure === undefined && retain(user, own, pass)) return undefined;
  }
  if (own !== undefined && own.namespace !== user.namespace) return nameTaken(user);
  if (own === undefined || verdict === undefined || user.isDeleted || failure !== undefined)
    throw failure ?? new AwsError({ status: 503, code: 'ServiceUnavailable', message: `the change of user ${userName} is not complete` });
  return await concludeExisting(user, { own, verdict }, pass);
}

function nameTaken({ storedName, namespace }: User): Outcome<UserStatus> {
  const message = `user ${storedName} already exists and was not created by a resource in the namespace ${namespace}`;
  return { ready: no('NameTaken', `${message}: rename the resource, or delete that user`), isStalled: true, status: {} };
}

type Existing = { readonly own: StoredUser; readonly verdict: UserVerdict };

async function concludeExisting(user: User, { own, verdict }: Existing, pass: UserPass): Promise<Outcome<UserStatus>> {
  const hasAccess = !own.policies.has(LOCKOUT_POLICY) && own.keys.some(({ isActive }) => isActive);
  const waitsForKeys = !verdict.mayHaveKeys && !hasAccess;
  const keys: Outcome<UserStatus> = waitsForKeys ? { ready: yes('InForce'), status: user.status } : await applyKeys(user, own, pass);
  const shortfall = findShortfall(user, { ...verdict, isWaiting: verdict.isWaiting || waitsForKeys }, pass);
  const unlimited = pass.limits.findings.get(user.key);
  const ready = keys.ready.status === true ? (shortfall ?? unlimited ?? withLimits(keys.ready, own)) : keys.ready;
  const isStalled = !['InForce', 'BucketsMissing', 'StorageUnavailable'].includes(ready.reason);
  const keptAllows = verdict.kept?.length ? [...verdict.kept] : undefined;
  const status = { ...keys.status, userName: user.storedName, arn: own.arn, keptAllows };
  return { ...keys, ready, isStalled, status };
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
  const { unknown = [] } = user;
  const stillAllowed = kept.map(({ policy, statement }) => `${policy} keeps ${statement}`).join(', ');
  const note = kept.length === 0 ? [] : [`until that is corrected, status.keptAllows stay in effect: ${stillAllowed}`];
  if (problems.length > 0) return no('PolicyRefused', [...problems, ...note].join('; '));
  const unknownFields = describeUnknown(unknown);
  if (unknownFields !== undefined) return no('FieldRefused', unknownFields);
  const missing = missingBuckets(user, pass);
  const causes = [
    missing.length > 0 && `spec.buckets: this namespace has no ready OpenLakeBucket named ${missing.join(', ')}`,
    held.length > 0 && `no new access to ${held.join(', ')} until its OpenLakeBucket is applied in full: see that resource's status`,
    isWaiting && 'a change of access waits for the policy of a bucket, which could not be written yet',
  ].filter((cause) => cause !== false);
  return causes.length === 0 ? undefined : no('BucketsMissing', causes.join('; '));
}

/** The entries of `spec.buckets` for which the user's namespace owns no bucket. */
function missingBuckets({ namespace, spec }: User, { managers, stored }: UserPass): readonly string[] {
  const isOwned = (name: string): boolean => {
    const resource = managers.get(keyOf('bucket', { namespace, name }));
    return stored.buckets.get(resource?.storedName ?? '')?.namespace === namespace;
  };
  return spec.buckets.map(({ name }) => name).filter((name) => !isOwned(name));
}
