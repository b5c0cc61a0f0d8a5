/**
 * Whether somebody may take a role. The role's trust policy must say so. If it names himself, that is enough; if it names the account, a policy
 * of his own has to allow it, too. Whatever denies it, wins.
 */
import { isAllowed } from '../engine/access.ts';
import { arnOf, rootArn } from '../identity/arns.ts';
import type { Role } from '../identity/identities.ts';
import { claimValues } from '../identity/web-tokens.ts';
import { PolicyError } from '../policy/policy-error.ts';
import { encodeStatements } from '../policy/statement.ts';
import { isProviderKey, readTrustPolicy, type TrustedName, type TrustStatement } from '../policy/trust-policy.ts';
import { callerArn } from './authorization.ts';
import type { Context } from './operation.ts';

type Fact = readonly [key: string, value: string];
type Wish = {
  readonly role: Role;
  /** Like `sts:AssumeRole`. */
  readonly action: string;
  /** What else conditions can ask for: the request's own parameters. */
  readonly facts: readonly Fact[];
};

export function mayTake(context: Context, { role, action, facts }: Wish): boolean {
  const { account, caller, terms } = context;
  const statements = statementsOf(role);
  if (terms === undefined || statements === undefined) return false;
  const himself = namesOf(context);
  const accountItself = caller.kind === 'bearer' ? [] : [account, rootArn(account)];
  const naming = (names: readonly string[]): readonly TrustStatement[] =>
    statements.filter((one) => one.names.some((name) => names.includes(textOf(name)) || (one.effect === 'deny' && isEveryone(name))));
  const [ofHim, ofAccount] = [naming(himself), naming(accountItself)];
  const known = [...claimFacts(context, statements), ...facts].flat();
  const permission = { action, resource: arnOf(account, 'roles', role), facts: known };
  const trustAlone = { principal: terms.principal, facts: terms.facts, resource: { policy: encodeTrust([...ofHim, ...ofAccount]) } };
  const denied = ofAccount.filter(({ effect }) => effect === 'deny');
  return isAllowed(trustAlone, permission) && isAllowed({ ...terms, resource: { policy: encodeTrust([...ofHim, ...denied]) } }, permission);
}

/** Undefined: nobody can judge by them. */
function statementsOf({ trust }: Role): readonly TrustStatement[] | undefined {
  try {
    return readTrustPolicy(trust);
  } catch (error) {
    if (error instanceof PolicyError) return undefined;
    throw error;
  }
}

/** What a trust policy can call the caller himself. */
function namesOf(context: Context): readonly string[] {
  if (context.caller.kind === 'bearer') return [`Federated ${callerArn(context)}`];
  return ['*', callerArn(context), arnWithoutSession(context)];
}

/** Of somebody who has taken a role: that of the role. */
function arnWithoutSession(context: Context): string {
  const { caller } = context;
  return callerArn({ ...context, caller: caller.kind === 'role' ? { ...caller, session: undefined } : caller });
}

/** The claims that the statements ask for. The data plane supplies all other keys. */
function claimFacts({ caller }: Context, statements: readonly TrustStatement[]): readonly Fact[] {
  if (caller.kind !== 'bearer') return [];
  const keys = new Set(statements.flatMap(({ conditions }) => conditions.map(({ key }) => key)).filter(isProviderKey));
  return [...keys].flatMap((key) => claimValues(caller.token, key).map((value) => [evaluatedKey(key), value] as const));
}

/** The evaluator ignores the case of condition keys, but `team` and `Team` are different claims. */
function evaluatedKey(key: string): string {
  return isProviderKey(key) ? `claim:${Buffer.from(key).toString('hex')}` : key;
}

function textOf({ kind, name }: TrustedName): string {
  return kind === 'AWS' ? name : `${kind} ${name}`;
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
