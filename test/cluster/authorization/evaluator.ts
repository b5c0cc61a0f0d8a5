/**
 * A second policy evaluator, written from the IAM User Guide ("Policy evaluation logic") for requests within one account. It shares no code
 * with the product, and knows only the operators that the generated policies use.
 */
type Values = readonly string[];

export type Statement = {
  readonly Effect: 'Allow' | 'Deny';
  readonly Principal?: { readonly AWS: Values };
  readonly NotPrincipal?: { readonly AWS: Values };
  readonly Action?: Values;
  readonly NotAction?: Values;
  readonly Resource?: Values;
  readonly NotResource?: Values;
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, Values>>>>;
};

/** The values of condition keys. */
export type Context = Readonly<Record<string, string | undefined>>;

/** The value of a key that was evaluated for CreateMultipartUpload, in the later requests of the upload (docs/operating/access.md). */
export const SETTLED = '(settled)';

/** One action on one resource. */
export type Permission = { readonly action: string; readonly resource: string; readonly context?: Context };

export type Principal = {
  readonly type: 'Account' | 'User' | 'AssumedRole' | 'Anonymous';
  /** Of the root user, the user or the role. */
  readonly arn?: string;
  readonly identityPolicy: readonly Statement[];
  readonly sessionPolicy?: readonly Statement[];
  readonly context: Context;
};

/** The root user cannot lock themselves out of these (S3 API reference, PutBucketPolicy). */
export const POLICY_ACTIONS = ['s3:GetBucketPolicy', 's3:PutBucketPolicy', 's3:DeleteBucketPolicy'];
/** Nor out of these, so that a tenant's policy cannot keep them from limiting its bucket. */
const RATE_LIMIT_ACTIONS = ['s3:GetBucketRateLimit', 's3:PutBucketRateLimit'];

export function isAllowed(principal: Principal, permission: Permission, resourcePolicy: readonly Statement[]): boolean {
  const context = { ...principal.context, ...permission.context };
  const effects = (policy: readonly Statement[]): Values =>
    policy.filter((one) => names(one, principal) && covers(one, permission) && holds(one, context)).map(({ Effect }) => Effect);
  const granted = [...effects(principal.identityPolicy), ...effects(resourcePolicy)];
  const session = principal.sessionPolicy === undefined ? ['Allow'] : effects(principal.sessionPolicy);
  if (principal.type === 'Account')
    return [...POLICY_ACTIONS, ...RATE_LIMIT_ACTIONS].includes(permission.action) || !granted.includes('Deny');
  return ![...granted, ...session].includes('Deny') && granted.includes('Allow') && session.includes('Allow');
}

function names({ Effect, Principal, NotPrincipal }: Statement, { type, arn = '' }: Principal): boolean {
  if (NotPrincipal !== undefined) return !NotPrincipal.AWS.includes(arn);
  // An Allow to the account only delegates to its identity policies. A Deny applies to all of its principals.
  const isAccount = (name: string): boolean => name.endsWith(':root') && Effect === 'Deny' && type !== 'Anonymous';
  return Principal?.AWS.some((name) => name === '*' || name === arn || isAccount(name)) ?? true;
}

function covers({ Action, NotAction, Resource, NotResource }: Statement, { action, resource }: Permission): boolean {
  const hasAction = (Action ?? NotAction ?? []).some((pattern) => isLike(action.toLowerCase(), pattern.toLowerCase()));
  const hasResource = (Resource ?? NotResource ?? []).some((pattern) => isLike(resource, pattern));
  return hasAction === (Action !== undefined) && hasResource === (Resource !== undefined);
}

function holds({ Effect, Condition = {} }: Statement, context: Context): boolean {
  return Object.entries(Condition).every(([operator, keys]) =>
    Object.entries(keys).every(([key, values]) => {
      const value = context[key];
      const isNegated = operator.includes('Not');
      if (value === SETTLED) return Effect === 'Allow';
      if (operator === 'Null') return values.includes(String(value === undefined));
      if (value === undefined) return isNegated || operator.endsWith('IfExists');
      return values.some((wanted) => matches(operator, value, wanted)) !== isNegated;
    }),
  );
}

function matches(operator: string, value: string, wanted: string): boolean {
  // All generated ranges are /8.
  if (operator.includes('IpAddress')) return value.split('.')[0] === wanted.split('.')[0];
  return operator.includes('Like') ? isLike(value, wanted) : value === wanted;
}

function isLike(text: string, pattern: string): boolean {
  const source = pattern
    .replace(/[.+^${}()|[\]\\]/g, '\\$&')
    .replaceAll('?', '.')
    .replaceAll('*', '.*');
  return new RegExp(`^${source}$`, 'su').test(text);
}
