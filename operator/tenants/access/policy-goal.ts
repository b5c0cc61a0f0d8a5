/** The document that one inline policy of a user is to have. Pure. */
import * as json from '../../../node/policy/json-statements.ts';
import { type Freeze, frozenBucketsIn, limitStatement } from './freeze.ts';
import { keptAllows } from './kept-allows.ts';
import { isValidStatement, OWN_POLICY_PREFIX, type WantedPolicy } from './wanted-policies.ts';

type Statements = readonly json.JsonStatement[];

/** All inline policies of a user, because statements can move between them. */
export type UserPolicies = {
  /** Whether the user is in the namespace of the cluster, where `spec.policies` are allowed. */
  readonly isHome: boolean;
  /** The stored documents by name, apart from the lockout. */
  readonly present: ReadonlyMap<string, string>;
  /** The documents of the spec by name. That of a stored policy which the spec lacks is empty. */
  readonly written: ReadonlyMap<string, string>;
  readonly invalid: readonly WantedPolicy[];
  /** The statements of the spec's valid policies. */
  readonly validStatements: Statements;
};

/** `held`: the frozen buckets on which it grants less than the spec. */
export type PolicyGoal = { readonly document: string; readonly held: readonly string[] };

export function policyGoal(name: string, policies: UserPolicies, freeze: Freeze): PolicyGoal {
  const isInvalid = policies.invalid.some((policy) => policy.name === name);
  return isInvalid ? goalOfInvalid(name, policies, freeze) : goalOfValid(name, policies, freeze);
}

function goalOfValid(name: string, policies: UserPolicies, freeze: Freeze): PolicyGoal {
  const text = policies.written.get(name) ?? '';
  const written = json.userStatementsOf(text);
  const limited = written.map((statement) => limitStatement(statement, freeze));
  const goal = [...limited.flatMap(({ statements }) => statements), ...keptDenials(name, policies, freeze)];
  const isAsWritten = goal.length === written.length && json.except(goal, written).length === 0;
  return { document: isAsWritten ? text : json.documentOf(goal), held: limited.flatMap(({ held }) => held) };
}

/** A valid Deny applies, and a valid Allow as far as the user has it already. */
function goalOfInvalid(name: string, policies: UserPolicies, freeze: Freeze): PolicyGoal {
  const text = policies.written.get(name) ?? '';
  const valid = json.userStatementsOf(text).filter(isValidStatement);
  const usable = policies.isHome ? valid : valid.filter((statement) => !json.isAllow(statement));
  const limited = usable.map((statement) => limitStatement(statement, { ...freeze, isTotal: true }));
  const allows = policies.isHome ? allowsInPlaceOf({ name, text }, policies) : [];
  const goal = [...allows, ...limited.flatMap(({ statements }) => statements), ...keptDenials(name, policies, freeze)];
  return { document: json.documentOf(goal), held: limited.flatMap(({ held }) => held) };
}

function allowsInPlaceOf(policy: Pick<WantedPolicy, 'name' | 'text'>, { present, invalid, validStatements }: UserPolicies): Statements {
  const stored = [...present].map(([name, text]) => ({ name, text })).filter(({ name }) => name.startsWith(OWN_POLICY_PREFIX));
  return keptAllows(policy, { invalid, stored, valid: validStatements });
}

/** The removal of a Deny lets access grow, so it waits as a new Allow does. It may also have moved into an invalid policy. */
function keptDenials(name: string, { isHome, present, invalid, validStatements }: UserPolicies, freeze: Freeze): Statements {
  const denials = json.userStatementsOf(present.get(name) ?? '').filter((statement) => !json.isAllow(statement));
  const keepsAll = freeze.isTotal || (isHome && invalid.length > 0);
  const kept = keepsAll ? denials : denials.filter((denial) => frozenBucketsIn(denial, freeze).length > 0);
  return json.except(kept, validStatements);
}
