/**
 * Finds the statements of a trust policy that admit every token of an OpenID provider. Anyone can get a token with any audience from a
 * shared provider such as GitHub, so only a claim about its holder keeps strangers out. Pure.
 */
import { PolicyError } from './policy-error.ts';
import type { Condition } from './statement.ts';
import { readTrustPolicy, type TrustStatement } from './trust-policy.ts';
import { fits } from './wildcards.ts';

const ACTION = 'sts:assumerolewithwebidentity';

/** Claims that describe the token, its client or the sign-in, and not who holds it. */
const IMPERSONAL_CLAIMS =
  'aud oaud azp appid cid client_id iss exp iat nbf jti nonce auth_time typ ver token_use scope scp acr amr email_verified'.split(' ');

/** The operators that hold only for listed values. A negation or a range also holds for strangers, and so does a boolean. */
const MATCHING = /^(ForAnyValue:|ForAllValues:)?(String(Equals|EqualsIgnoreCase|Like)|Arn(Equals|Like)|(Binary|Numeric)Equals)(IfExists)?$/;

/** How all subjects of GitHub, GitLab, HCP Terraform and Buildkite begin. The owner follows, up to a slash or a colon. */
const OWNER_OF_SUBJECT = /^(?:(?:repo|project_path|organization):)?([^/:]*)/;
const SUBJECT_STARTS = ['repo:', 'project_path:', 'organization:', 'system:serviceaccount:'];

/** Like `readTrustPolicy`, for a policy that is about to be stored. */
export function readNewTrustPolicy(text: string): readonly TrustStatement[] {
  const statements = readTrustPolicy(text);
  for (const [index, statement] of statements.entries()) {
    const [provider] = unrestrictedProviders(statement);
    if (provider === undefined) continue;
    throw new PolicyError(
      `A trust policy for the provider ${provider} needs a condition on a claim that identifies the caller, such as ${provider}:sub.`,
      `Statement ${index + 1} has no such condition, expected one with StringEquals or StringLike. These do not count: the audience, ` +
        'negations, a wildcard for every owner, and IfExists or ForAllValues unless Null requires the claim.',
    );
  }
  return statements;
}

/** The providers, without `https://`, whose every token a statement accepts. */
export function unrestrictedProviders({ effect, names, actions, conditions }: TrustStatement): readonly string[] {
  if (effect === 'deny' || actions.values.some((action) => fits(action, ACTION)) === actions.isNot) return [];
  const providers = names.filter(({ kind }) => kind === 'Federated').map(({ name }) => name.replace(/^arn:.*?:oidc-provider\//, ''));
  const binding = conditions.filter((condition) => MATCHING.test(condition.operator) && needsClaim(condition, conditions));
  return providers.filter((provider) => !binding.some((condition) => identifiesCaller(condition, provider)));
}

/** `IfExists` and `ForAllValues` hold for a token that lacks the claim. */
function needsClaim({ operator, key }: Condition, all: readonly Condition[]): boolean {
  const isRequired = all.some((other) => other.operator === 'Null' && other.key === key && !other.values.includes('true'));
  return isRequired || !/^ForAllValues:|IfExists$/.test(operator);
}

function identifiesCaller({ operator, key, values }: Condition, provider: string): boolean {
  const [prefix, lowerKey] = [`${provider.toLowerCase()}:`, key.toLowerCase()];
  const claim = lowerKey.slice(prefix.length);
  if (!lowerKey.startsWith(prefix) || IMPERSONAL_CLAIMS.includes(claim)) return false;
  const hasWildcards = /Like|Arn/.test(operator);
  return values.every((value) => !matchesAnyone(patternOf(value, { hasWildcards }), claim));
}

/** With `*` for all that the caller can choose, which includes variables such as `${aws:UserAgent}`, and `x` for an escaped character. */
function patternOf(value: string, { hasWildcards }: { readonly hasWildcards: boolean }): string {
  const text = value.replaceAll(/\$\{[*?$]\}/g, 'x').replaceAll(/[*?]/g, hasWildcards ? '*' : 'x');
  return text.replaceAll(/\$\{[^}]*\}/g, '*');
}

const isWild = (text: string): boolean => text.includes('*') && !/[\p{L}\p{N}]/u.test(text);

function matchesAnyone(pattern: string, claim: string): boolean {
  if (claim !== 'sub') return isWild(pattern);
  const [start = ''] = pattern.split('*');
  const hasOnlyCommonStart = SUBJECT_STARTS.some((common) => common.startsWith(start)) && isWild(pattern.slice(start.length));
  return hasOnlyCommonStart || isWild(OWNER_OF_SUBJECT.exec(pattern)?.[1] ?? '');
}
