/**
 * Whether a caller may assume a role. The trust policy must allow it. If it names the caller, that is enough; if it names the account, the
 * caller's identity policies must allow it too. An explicit deny in either wins.
 */
import { isAllowed } from '../engine/access.ts';
import type { AccessTerms } from '../engine/addon.ts';
import { arnOf, rootArn } from '../identity/arns.ts';
import { findNamed, type Role } from '../identity/identities.ts';
import { boundId } from '../identity/people.ts';
import { claimValues } from '../identity/web-tokens.ts';
import { PolicyError } from '../policy/policy-error.ts';
import { encodeStatements } from '../policy/statement.ts';
import { isProviderKey, readTrustPolicy, type TrustedName, type TrustStatement } from '../policy/trust-policy.ts';
import { callerArn, callerId, resourceTagContext } from './authorization.ts';
import type { Context } from './operation.ts';

type Requester = Pick<Context, 'identities' | 'account' | 'caller' | 'terms'>;
type ContextEntry = readonly [key: string, value: string];
type AssumeRequest = {
  readonly role: Role;
  /** Like `sts:AssumeRole`. */
  readonly action: string;
  /** What else conditions can ask for: the request's own parameters. */
  readonly contextEntries: readonly ContextEntry[];
};

/** The role that an AssumeRole request names. */
export function roleOfArn({ identities, account }: Pick<Context, 'identities' | 'account'>, roleArn: string): Role | undefined {
  const [, owner, path = '', name = ''] = /^arn:aws:iam::(\d+):role(\/(?:.*\/)?)([^/]+)$/.exec(roleArn) ?? [];
  const role = findNamed(identities.roles, name);
  return owner === account && role?.path === path ? role : undefined;
}

export function mayAssume(context: Requester, { role, action, contextEntries }: AssumeRequest): boolean {
  const { account, caller } = context;
  const terms = caller.kind === 'bearer' && context.terms !== undefined ? withoutSigner(context.terms) : context.terms;
  const statements = statementsOf(role);
  if (terms === undefined || statements === undefined) return false;
  const isAccount = ({ kind, name }: TrustedName): boolean =>
    caller.kind !== 'bearer' && kind === 'AWS' && [account, rootArn(account)].includes(name);
  const ofAccount = statements.filter(({ names }) => names.some(isAccount));
  const ofCaller = statements.filter(({ effect, names }) =>
    names.some((name) => isCaller(context, role, name) || (effect === 'deny' && isEveryone(name))),
  );
  const known = [...[...claimContext(context, statements), ...contextEntries].flat(), ...resourceTagContext(role.tags)];
  const permission = { action, resource: arnOf(account, 'roles', role), contextEntries: known };
  const trustAlone = {
    principal: terms.principal,
    contextEntries: terms.contextEntries,
    resource: { policy: encodeTrust([...ofCaller, ...ofAccount]) },
  };
  const denied = ofAccount.filter(({ effect }) => effect === 'deny');
  return (
    isAllowed(trustAlone, permission) && isAllowed({ ...terms, resource: { policy: encodeTrust([...ofCaller, ...denied]) } }, permission)
  );
}

/** Undefined: this node cannot evaluate the policy. */
function statementsOf({ trust }: Role): readonly TrustStatement[] | undefined {
  try {
    return readTrustPolicy(trust);
  } catch (error) {
    if (error instanceof PolicyError) return undefined;
    throw error;
  }
}

function isCaller(context: Requester, { trustBindings = {} }: Role, principal: TrustedName): boolean {
  const { kind, name } = principal;
  if (context.caller.kind === 'bearer') return kind === 'Federated' && name === callerArn(context);
  if (kind !== 'AWS' || isEveryone(principal)) return isEveryone(principal);
  const [id, own] = [boundId(context, name, trustBindings), callerId(context)];
  // A role matches all of its sessions.
  return id !== undefined && (id === own || id === own?.split(':')[0]);
}

/** Only the token authenticates AssumeRoleWithWebIdentity. Some clients sign the request too, which must not change the decision. */
function withoutSigner({ contextEntries }: AccessTerms): AccessTerms {
  const isOfSigner = /^aws:(principal(account|arn|tag\/|type)|user(id|name))/;
  const ofRequest = contextEntries.filter((_, index) => !isOfSigner.test(contextEntries[index - (index % 2)] ?? ''));
  const anonymous = ['aws:principaltype', 'Anonymous', 'aws:principalaccount', 'anonymous', 'aws:userid', 'anonymous'];
  return { principal: 'anonymous', contextEntries: [...ofRequest, ...anonymous] };
}

/** The claims that the statements ask for. The data plane supplies all other keys. */
function claimContext({ caller }: Requester, statements: readonly TrustStatement[]): readonly ContextEntry[] {
  if (caller.kind !== 'bearer') return [];
  const keys = new Set(statements.flatMap(({ conditions }) => conditions.map(({ key }) => key)).filter(isProviderKey));
  return [...keys].flatMap((key) => claimValues(caller.token, key).map((value) => [evaluatedKey(key), value] as const));
}

/** The evaluator ignores the case of condition keys, but `team` and `Team` are different claims. */
function evaluatedKey(key: string): string {
  return isProviderKey(key) ? `claim:${Buffer.from(key).toString('hex')}` : key;
}

function isEveryone({ kind, name }: TrustedName): boolean {
  return kind === 'AWS' && name === '*';
}

function encodeTrust(statements: readonly TrustStatement[]): string {
  return encodeStatements(
    statements.map(({ effect, actions, conditions }) => {
      const renamed = conditions.map((condition) => ({ ...condition, key: evaluatedKey(condition.key) }));
      return { effect, actions, resources: { isNot: false, values: ['*'] }, conditions: renamed };
    }),
  );
}
