/** Carries out an operation of IAM or STS, by whichever port it came: finds who asks, judges that, and stores what has changed. */
import { makeAccessKeys, randomLetters } from '../config/access-keys.ts';
import { wallMs } from '../engine/clock.ts';
import { EngineError } from '../engine/errors.ts';
import type { ControlRequest } from '../engine/requests.ts';
import type { Identities } from '../identity/identities.ts';
import { IdentitiesFullError, type IdentityStore } from '../identity/identity-store.ts';
import type { KeyUses, LastUse } from '../identity/key-uses.ts';
import { makeTemporaryKeys, type Session } from '../identity/session-token.ts';
import { type TokenProblem, WebTokenError, type WebTokens } from '../identity/web-tokens.ts';
import type { XmlContent } from '../s3/xml.ts';
import { authorize } from './authorization.ts';
import { refuseDuringUpgrade } from './documents.ts';
import { IamError, type IamErrorCode } from './errors.ts';
import type { Caller, Context, Operation, Outcome } from './operation.ts';
import type { Form } from './parameters.ts';

export type IamService = {
  readonly identities: IdentityStore;
  readonly uses: Pick<KeyUses, 'read'>;
  /** The cluster's number in ARNs. */
  readonly account: string;
  /** Reads tokens of OpenID providers. */
  readonly webTokens: Pick<WebTokens, 'read'>;
  /** By which temporary keys are signed. It may change. */
  readonly ownerSecretKey: () => string;
  readonly clusterVersion: () => Promise<number>;
};

/** Who asks, as the data plane has found out. */
export type Sender = Pick<ControlRequest, 'principal' | 'accessKey' | 'session' | 'terms'>;

/** The result of an operation. Throws what `toIamError` knows; anything else is a fault of ours. */
export async function carryOut(
  operation: Operation,
  form: Form,
  { sender, service }: { readonly sender: Sender; readonly service: IamService },
): Promise<XmlContent | undefined> {
  refuseUnknownParameters(operation, form);
  const work = operation.read(form);
  await refuseDuringUpgrade(operation, form, service.clusterVersion);
  const nowMs = wallMs();
  const present = await service.identities.read();
  const caller = operation.subject === 'bearer' ? await bearerOf(form, { present, service, nowMs }) : callerOf(sender);
  const uses = operation.showsUse ? await service.uses.read() : new Map<string, LastUse>();
  const common = {
    uses,
    account: service.account,
    caller,
    accessKey: sender.accessKey,
    isSession: sender.session !== undefined,
    terms: sender.terms,
    nowMs,
    fresh: { letters: randomLetters(17), ...makeAccessKeys() },
    makeKeys: (session: Session) => makeTemporaryKeys(session, service.ownerSecretKey()),
  };
  const attempt = (identities: Identities): Outcome => {
    const context: Context = { ...common, identities };
    authorize(operation, form, context);
    return work(context);
  };
  const { identities, result } = attempt(present);
  if (identities === undefined) return result;
  // Others may have changed them meanwhile.
  const outcome = await service.identities.change((known) => ({ identities: known, ...attempt(known) }));
  return outcome.result;
}

/** If they were ignored, a user might have more rights than he was meant to have. */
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

/** What STS calls the problems of tokens, and what it says. */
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

function callerOf({ principal, session }: Sender): Caller {
  if (principal === 'root') return { kind: 'root' };
  const [, kind, name = ''] = /^(user|role) (.+)$/.exec(principal) ?? [];
  if (kind === undefined) throw new IamError('MissingAuthenticationToken', 'Request is missing Authentication Token');
  return kind === 'user' ? { kind, name } : { kind: 'role', name, session: session || undefined };
}

/** Undefined for a fault of ours. */
export function toIamError(error: unknown): IamError | undefined {
  if (error instanceof IamError) return error;
  if (error instanceof IdentitiesFullError) return new IamError('LimitExceeded', error.message);
  if (!(error instanceof EngineError)) return undefined;
  const isConflict = error.code === 'ConditionalRequestConflict';
  return new IamError(isConflict ? 'ConcurrentModification' : 'ServiceUnavailable', error.message);
}
