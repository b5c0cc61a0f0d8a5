/**
 * The operations on access keys. Without a user name, they apply to the caller's own keys.
 *
 * AWS's access keys never expire. Here they can, through the parameter and element `Expiration`, which AWS's tools neither send nor show.
 */

import { type AccessKey, type Identities, ownerOfKey, type User, withEntity } from '../../identity/identities.ts';
import { formatTimestamp, readTime } from '../../text/time.ts';
import { IamError, limitExceeded } from '../errors.ts';
import { findKey, userOrCaller } from '../find.ts';
import { type Context, operation } from '../operation.ts';
import { pageOf, pageParameters } from '../pages.ts';
import { accessKeyId, anyName, demanded, oneOf, type Parameter, unlessAbsent } from '../parameters.ts';
import { QUOTAS } from '../quotas.ts';

const MAX_KEYS = QUOTAS.AccessKeysPerUserQuota;

const owner = { UserName: unlessAbsent(anyName) } as const;
const key = { ...owner, AccessKeyId: demanded(accessKeyId) } as const;

const NEVER = 'never';

/** Milliseconds since 1970, truncated to seconds; Infinity for never. */
const expiration: Parameter<number | undefined> = (form, name) => {
  const text = form.get(name);
  if (text === undefined) return undefined;
  if (text === NEVER) return Number.POSITIVE_INFINITY;
  const timeMs = readTime(text);
  if (timeMs !== undefined) return timeMs;
  throw new IamError('ValidationError', `${name} is "${text}", expected a time like 2027-01-31T12:00:00Z, or ${NEVER}.`);
};

/** A time in the past is rejected as a mistake; to end a key now, deactivate it. */
function withExpiration(accessKey: AccessKey, expiresMs: number | undefined, nowMs: number): AccessKey {
  if (expiresMs === undefined) return accessKey;
  if (expiresMs > nowMs) return { ...accessKey, expiresMs: Number.isFinite(expiresMs) ? expiresMs : undefined };
  throw new IamError('ValidationError', `Expiration is ${formatTimestamp(expiresMs)}, expected a time after ${formatTimestamp(nowMs)}.`);
}

const hasExpired = ({ expiresMs = Number.POSITIVE_INFINITY }: AccessKey, nowMs: number): boolean => expiresMs <= nowMs;

/** An expired key is reported as inactive, so that tools that ignore `Expiration` still show the correct state. */
export function keyContent(user: User, accessKey: AccessKey, nowMs: number): Record<string, string> {
  const { id, isActive, createdMs, expiresMs } = accessKey;
  return {
    UserName: user.name,
    AccessKeyId: id,
    Status: isActive && !hasExpired(accessKey, nowMs) ? 'Active' : 'Inactive',
    CreateDate: formatTimestamp(createdMs),
    ...(expiresMs === undefined ? {} : { Expiration: formatTimestamp(expiresMs) }),
  };
}

function withKeys(identities: Identities, user: User, keys: readonly AccessKey[]): Identities {
  return withEntity(identities, 'users', { ...user, keys });
}

function keyOwner(context: Context, name: string | undefined): User {
  if (name !== undefined || context.caller.kind !== 'root') return userOrCaller(context, name);
  const where =
    "The root user's access keys are not managed by IAM: they are in the cluster's configuration (on Kubernetes, in its credentials Secret).";
  throw new IamError('ValidationError', `Must specify userName when calling with non-User credentials. ${where}`);
}

export const accessKeys = [
  operation({
    name: 'CreateAccessKey',
    subject: 'user',
    parameters: { ...owner, Expiration: expiration },
    run: ({ UserName, Expiration }, context) => {
      const { identities, nowMs, fresh } = context;
      const user = keyOwner(context, UserName);
      if (user.keys.length >= MAX_KEYS) throw limitExceeded('AccessKeysPerUser', MAX_KEYS);
      const made = withExpiration({ id: fresh.accessKey, secret: fresh.secretKey, isActive: true, createdMs: nowMs }, Expiration, nowMs);
      const result = { AccessKey: { ...keyContent(user, made, nowMs), SecretAccessKey: made.secret } };
      return { identities: withKeys(identities, user, [...user.keys, made]), result };
    },
  }),
  operation({
    name: 'ListAccessKeys',
    showsKeys: true,
    subject: 'user',
    parameters: { ...owner, ...pageParameters },
    run: ({ UserName, ...page }, context) => {
      const user = keyOwner(context, UserName);
      const { members, end } = pageOf(user.keys, page, { nameOf: ({ id }) => id, show: (one) => keyContent(user, one, context.nowMs) });
      return { result: { AccessKeyMetadata: members, ...end } };
    },
  }),
  operation({
    name: 'UpdateAccessKey',
    subject: 'user',
    parameters: { ...key, Status: demanded(oneOf('Active', 'Inactive')), Expiration: expiration },
    run: ({ UserName, AccessKeyId, Status, Expiration }, context) => {
      const user = keyOwner(context, UserName);
      const changed = withExpiration({ ...findKey(user, AccessKeyId), isActive: Status === 'Active' }, Expiration, context.nowMs);
      if (changed.isActive && hasExpired(changed, context.nowMs)) {
        const message = `The access key ${AccessKeyId} expired at ${formatTimestamp(changed.expiresMs ?? 0)}. To be active, it needs a later Expiration.`;
        throw new IamError('InvalidInput', message);
      }
      const keys = user.keys.map((one) => (one.id === AccessKeyId ? changed : one));
      return { identities: withKeys(context.identities, user, keys) };
    },
  }),
  operation({
    name: 'DeleteAccessKey',
    subject: 'user',
    parameters: key,
    run: ({ UserName, AccessKeyId }, context) => {
      const user = keyOwner(context, UserName);
      const gone = findKey(user, AccessKeyId);
      const keys = user.keys.filter((one) => one !== gone);
      return { identities: withKeys(context.identities, user, keys) };
    },
  }),
  operation({
    name: 'GetAccessKeyLastUsed',
    subject: 'owner of a key',
    showsUse: true,
    parameters: { AccessKeyId: demanded(accessKeyId) },
    run: ({ AccessKeyId }, { identities, uses }) => {
      const user = ownerOfKey(identities, AccessKeyId);
      findKey(user, AccessKeyId);
      const { atSeconds, service = 'N/A', region = 'N/A' } = uses.get(AccessKeyId) ?? {};
      const date = atSeconds === undefined ? {} : { LastUsedDate: formatTimestamp(atSeconds * 1000) };
      return { result: { UserName: user?.name, AccessKeyLastUsed: { ...date, ServiceName: service, Region: region } } };
    },
  }),
];
