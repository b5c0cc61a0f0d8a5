/** Runs an IAM or STS operation from either port: identifies and authorizes the caller, and stores the change. */

import { wallMs } from '../engine/clock.ts';
import { EngineError } from '../engine/errors.ts';
import type { ControlRequest } from '../engine/requests.ts';
import { findNamed, type Identities, nobody, ownerOfKey } from '../identity/identities.ts';
import type { IdentityStore } from '../identity/identity-store.ts';
import type { KeyUses, LastUse } from '../identity/key-uses.ts';
import type { Revocations } from '../identity/revocations.ts';
import { issueTemporaryCredentials, type Session } from '../identity/session-token.ts';
import { IdentitiesFullError } from '../identity/store/capacity.ts';
import { type TokenProblem, WebTokenError, type WebTokens } from '../identity/web-tokens.ts';
import { makeAccessKeys, randomLetters } from '../names/access-keys.ts';
import type { XmlContent } from '../xml/writer.ts';
import { authorize } from './authorization.ts';
import { IamError, type IamErrorCode } from './errors.ts';
import { policyOfArn } from './find.ts';
import type { Caller, Context, Operation, Outcome } from './operation.ts';
import type { Form } from './parameters.ts';
import { changeOrRevoke } from './revocation.ts';

export type IamService = {
  readonly identities: IdentityStore;
  readonly revocations: Revocations;
  readonly uses: Pick<KeyUses, 'read'>;
  /** The account ID in ARNs. */
  readonly account: string;
  /** Reads tokens of OpenID providers. */
  readonly webTokens: Pick<WebTokens, 'read'>;
  /** Signs temporary credentials. It may be rotated. */
  readonly ownerSecretKey: () => string;
};

/** The caller, as authenticated by the data plane. */
export type Sender = Pick<ControlRequest, 'principal' | 'accessKey' | 'session' | 'terms'> & Pick<Context, 'sourceUser'>;

/** The result of an operation. Throws what `toIamError` converts; anything else is an internal fault. */
export async function run(
  operation: Operation,
  form: Form,
  { sender, service }: { readonly sender: Sender; readonly service: IamService },
): Promise<XmlContent | undefined> {
  refuseUnknownParameters(operation, form);
  const work = operation.read(form);
  const nowMs = wallMs();
  const isUsuallyRead = /^(Get|List|Assume)/.test(operation.name);
  const about = (identities: Identities): string | undefined => entityOf(operation, form, { identities, account: service.account, sender });
  // The root user must be able to sign in while the identities have no quorum, to see why.
  const needsNone = operation.name === 'GetCallerIdentity' && sender.principal === 'root';
  const present = needsNone ? nobody : await service.identities.read(/^(Get|List)/.test(operation.name) ? about : undefined);
  const caller = operation.subject === 'bearer' ? await bearerOf(form, { present, service, nowMs }) : callerOf(sender);
  const uses = operation.showsUse ? await usesOf(form.get('AccessKeyId') ?? about(present), service) : new Map<string, LastUse>();
  const common = {
    uses,
    account: service.account,
    caller,
    accessKey: sender.accessKey,
    isSession: sender.session !== undefined,
    sourceUser: sender.sourceUser,
    terms: sender.terms,
    nowMs,
    fresh: { letters: randomLetters(17), ...makeAccessKeys() },
    makeKeys: (session: Session) => issueTemporaryCredentials(session, service.ownerSecretKey()),
  };
  const attempt = (identities: Identities): Outcome => {
    const context: Context = { ...common, identities };
    authorize(operation, form, context);
    return work(context);
  };
  if (operation.showsKeys) return attempt(await service.revocations.appliedTo(present)).result;
  if (isUsuallyRead) {
    const { identities = present, result } = attempt(present);
    // A user's first session of a role is recorded before its credentials are issued.
    if (identities === present) return result;
  }
  // Unauthorized calls do not queue up with the changes.
  authorize(operation, form, { ...common, identities: present });
  const outcome = await changeOrRevoke(operation, form, {
    revocations: service.revocations,
    change: () => service.identities.change((known) => ({ identities: known, ...attempt(known) }), about),
    dryRun: () => attempt(present),
  });
  return outcome.result;
}

/** Matches no entity, so the call waits for no unfinished change. */
const NO_ENTITY = '';

/** The id of the entity that a call is about; undefined if it may have been deleted or renamed. Adding a user to a group is about the user. */
function entityOf(
  { name, subject }: Operation,
  form: Form,
  context: Pick<Context, 'identities' | 'account'> & { readonly sender: Sender },
): string | undefined {
  if (subject === 'provider' || subject === 'anything') return NO_ENTITY;
  const { identities, sender } = context;
  const named = (parameter: string): string => form.get(parameter) ?? '';
  const find = (): { readonly id: string } | undefined => {
    if (subject === 'policy') return policyOfArn(context, named('PolicyArn'));
    if (form.has('UserName')) return findNamed(identities.users, named('UserName'));
    // Without a name, the call is about the caller.
    if (subject === 'user' && sender.principal.startsWith('user '))
      return findNamed(identities.users, sender.principal.slice('user '.length));
    const entity = findNamed(identities.groups, named('GroupName')) ?? findNamed(identities.roles, named('RoleName'));
    return entity ?? ownerOfKey(identities, named('AccessKeyId'));
  };
  return find()?.id ?? (name.startsWith('Create') ? NO_ENTITY : undefined);
}

/** `who`: an access key, or the id of a role. */
async function usesOf(who: string | undefined, { uses }: IamService): Promise<ReadonlyMap<string, LastUse>> {
  const use = who === undefined ? undefined : await uses.read(who);
  return new Map(who === undefined || use === undefined ? [] : [[who, use]]);
}

/** Ignoring a parameter could give a user more permissions than intended. */
function refuseUnknownParameters({ name, parameters }: Operation, form: Form): void {
  const unknown = [...form.keys()].find((key) => !['Action', 'Version', ...parameters].includes(key.split('.')[0] ?? ''));
  if (unknown === undefined) return;
  throw new IamError('InvalidInput', `${name} with the parameter ${unknown} is not implemented here.`);
}

async function bearerOf(
  form: Form,
  { present, service, nowMs }: { readonly present: Identities; readonly service: IamService; readonly nowMs: number },
): Promise<Caller> {
  try {
    return { kind: 'bearer', token: await service.webTokens.read(form.get('WebIdentityToken') ?? '', present, nowMs) };
  } catch (error) {
    throw error instanceof WebTokenError ? refusalOf(error) : error;
  }
}

/** STS's error code and message for each problem with a token. */
const refusals = {
  'unknown provider': ['InvalidIdentityToken', 'No OpenIDConnect provider found in your account for '],
  expired: ['ExpiredTokenException', 'Token expired'],
  'wrong audience': ['InvalidIdentityToken', 'Incorrect token audience'],
  'provider does not answer': ['IDPCommunicationError', 'Error communicating with the identity provider'],
  invalid: ['InvalidIdentityToken', 'The web identity token that was passed could not be validated'],
} as const satisfies Record<TokenProblem, readonly [code: IamErrorCode, message: string]>;

function refusalOf({ problem, message: detail }: WebTokenError): IamError {
  const [code, message] = refusals[problem];
  return problem === 'unknown provider' ? new IamError(code, message + detail) : new IamError(code, message, detail);
}

/** Throws for an anonymous sender. */
export function callerOf({ principal, session }: Sender): Caller {
  if (principal === 'root') return { kind: 'root' };
  const [, kind, name = ''] = /^(user|role) (.+)$/.exec(principal) ?? [];
  if (kind === undefined) throw new IamError('MissingAuthenticationToken', 'Request is missing Authentication Token');
  return kind === 'user' ? { kind, name } : { kind: 'role', name, session: session || undefined };
}

/** Undefined for an internal fault. */
export function toIamError(error: unknown): IamError | undefined {
  if (error instanceof IamError) return error;
  if (error instanceof IdentitiesFullError) return new IamError('LimitExceeded', error.message);
  if (!(error instanceof EngineError)) return undefined;
  if (error.code === 'InsufficientStorage') return new IamError(error.code, error.message);
  const isConflict = error.code === 'ConditionalRequestConflict';
  return new IamError(isConflict ? 'ConcurrentModification' : 'ServiceUnavailable', error.message);
}
