/** The STS operations that issue temporary credentials: for a role that trusts the caller, or with the caller's own permissions. */
import { sessionArn } from '../../identity/arns.ts';
import { findById, type Role } from '../../identity/identities.ts';
import { withAssumedRole } from '../../identity/role-sessions.ts';
import type { Session } from '../../identity/session-token.ts';
import { formatTimestamp } from '../../text/time.ts';
import { callerArn, callerId } from '../authorization.ts';
import { readPolicy } from '../documents.ts';
import { IamError } from '../errors.ts';
import { findPolicy } from '../find.ts';
import { type Context, operation } from '../operation.ts';
import { arn, document, externalId, listOf, numberFrom, optional, required, sessionName, webToken } from '../parameters.ts';
import { mayAssume, roleOfArn } from '../trust.ts';

const HOUR = 3600;
const QUARTER = 900;
/** Of a policy for one session. */
const MAX_CHARACTERS = 2048;
/** Clients send the token with each request, whose head has 16 KiB. */
const MAX_TOKEN_BYTES = 8192;

const common = {
  RoleArn: required(arn),
  RoleSessionName: required(sessionName),
  DurationSeconds: numberFrom(QUARTER, 12 * HOUR, HOUR),
  Policy: optional(document),
  PolicyArns: listOf(arn, { most: 10, end: '.arn' }),
} as const;

type SessionRequest = {
  readonly RoleSessionName: string;
  readonly DurationSeconds: number;
  readonly Policy: string | undefined;
  readonly PolicyArns: readonly string[];
  readonly source?: Session['source'];
};

export const sessions = [
  operation({
    name: 'AssumeRole',
    subject: 'anything',
    parameters: { ...common, ExternalId: optional(externalId) },
    run: (input, context) => {
      const { caller, identities } = context;
      if (caller.kind === 'root') throw new IamError('AccessDenied', 'Roles may not be assumed by root accounts.');
      const role = roleOfArn(context, input.RoleArn);
      const action = 'sts:AssumeRole';
      const contextEntries = [
        ['sts:RoleSessionName', input.RoleSessionName],
        ...(input.ExternalId === undefined ? [] : [['sts:ExternalId', input.ExternalId] as const]),
      ] as const;
      const source = context.sourceUser ?? (caller.kind === 'user' ? callerId(context) : undefined);
      const user = findById(identities.users, source);
      // The user may have been deleted since the request was authenticated.
      const isDeleted = source !== undefined && user === undefined;
      if (role === undefined || isDeleted || !mayAssume(context, { role, action, contextEntries })) {
        const message = `User: ${callerArn(context)} is not authorized to perform: ${action} on resource: ${input.RoleArn}`;
        throw new IamError('AccessDenied', message);
      }
      if (caller.kind === 'role' && input.DurationSeconds > HOUR) {
        throw tooLong('the 1 hour session limit for roles assumed by role chaining.');
      }
      const result = session(role, { ...input, source }, context);
      return { identities: user === undefined ? identities : withAssumedRole(identities, user, role), result };
    },
  }),
  operation({
    name: 'AssumeRoleWithWebIdentity',
    subject: 'bearer',
    parameters: { ...common, WebIdentityToken: required(webToken) },
    run: (input, context) => {
      const { caller } = context;
      const role = roleOfArn(context, input.RoleArn);
      const action = 'sts:AssumeRoleWithWebIdentity';
      if (caller.kind !== 'bearer' || role === undefined) throw new IamError('AccessDenied', `Not authorized to perform ${action}`);
      const { provider, subject, audience } = caller.token;
      if (!mayAssume(context, { role, action, contextEntries: [['sts:RoleSessionName', input.RoleSessionName]] })) {
        const detail = `The trust policy of ${role.name} does not allow the subject ${subject} of ${provider.name} with the audience ${audience}.`;
        throw new IamError('AccessDenied', `Not authorized to perform ${action}`, detail);
      }
      const Provider = `https://${provider.name}`;
      return { result: { SubjectFromWebIdentityToken: subject, Audience: audience, ...session(role, input, context), Provider } };
    },
  }),
  operation({
    name: 'GetSessionToken',
    subject: 'anything',
    parameters: { DurationSeconds: numberFrom(QUARTER, 36 * HOUR, 12 * HOUR) },
    run: ({ DurationSeconds }, context) => {
      const { caller, accessKey, isSession } = context;
      if (isSession) throw new IamError('AccessDenied', 'Cannot call GetSessionToken with session credentials');
      const isOwner = caller.kind === 'root';
      // AWS caps the sessions of the root user at one hour.
      const seconds = isOwner ? Math.min(DurationSeconds, HOUR) : DurationSeconds;
      return { result: { Credentials: credentials(context, { record: isOwner ? 'root' : `key.${accessKey}`, seconds }) } };
    },
  }),
];

function tooLong(limit: string): IamError {
  return new IamError('ValidationError', `The requested DurationSeconds exceeds ${limit}`);
}

/** The result of AssumeRole and AssumeRoleWithWebIdentity. */
function session(role: Role, { RoleSessionName: name, DurationSeconds, Policy, PolicyArns, source }: SessionRequest, context: Context) {
  if (DurationSeconds > role.sessionSeconds) throw tooLong('the MaxSessionDuration set for this role.');
  const limits = limitsOf(Policy, PolicyArns, context);
  const keys = credentials(context, { record: `role.${role.name}`, id: role.id, seconds: DurationSeconds, name, source, limits });
  const size = Math.ceil((100 * keys.SessionToken.length) / MAX_TOKEN_BYTES);
  if (size > 100) {
    throw new IamError('PackedPolicyTooLarge', `Packed policy consumes ${size}% of allotted space, please use smaller policy.`);
  }
  return {
    AssumedRoleUser: { AssumedRoleId: `${role.id}:${name}`, Arn: sessionArn(context.account, role.name, name) },
    Credentials: keys,
    PackedPolicySize: limits === undefined ? undefined : size,
  };
}

/** The statements of the session policies, which only limit the session's permissions. */
function limitsOf(policy: string | undefined, arns: readonly string[], context: Context): string | undefined {
  if (policy === undefined && arns.length === 0) return undefined;
  if (policy !== undefined && policy.length > MAX_CHARACTERS) {
    throw new IamError('ValidationError', `The session policy has ${policy.length} characters, expected at most ${MAX_CHARACTERS}.`);
  }
  const named = arns.map((one) => {
    const { versions, current } = findPolicy(context, one);
    return versions.find(({ number }) => number === current)?.statements ?? '';
  });
  return [policy === undefined ? '' : readPolicy(policy).statements, ...named].join('');
}

function credentials({ nowMs, makeKeys }: Context, { seconds, ...claims }: Omit<Session, 'untilSeconds'> & { readonly seconds: number }) {
  const untilSeconds = Math.floor(nowMs / 1000) + seconds;
  const { accessKey, secretKey, token } = makeKeys({ ...claims, untilSeconds });
  return { AccessKeyId: accessKey, SecretAccessKey: secretKey, SessionToken: token, Expiration: formatTimestamp(untilSeconds * 1000) };
}
