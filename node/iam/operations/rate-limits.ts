/** An extension of IAM: the rate limits of users and roles. Each source has its own limit, and the lowest of each rate is enforced. */
import { rateLimitFields } from '../../client/rate-limits.ts';
import { withEntity } from '../../identity/identities.ts';
import * as rates from '../../text/rate-limit.ts';
import { rateLimitsContent } from '../contents.ts';
import { IamError } from '../errors.ts';
import { findHolder, holderWords } from '../find.ts';
import { type Context, type Operation, type Outcome, operation } from '../operation.ts';
import { holderName, oneOf, type Parameter, withDefault } from '../parameters.ts';

type Kind = 'users' | 'roles';
type Change = { readonly name: string; readonly source: rates.RateLimitSource; readonly limit: rates.RateLimit | undefined };

const Source = withDefault(oneOf(...rates.RATE_LIMIT_SOURCES), 'Administrator') as Parameter<rates.RateLimitSource>;

export const rateLimits = [...operationsOn('users'), ...operationsOn('roles')];

function operationsOn(kind: Kind): readonly Operation[] {
  const { word, subject } = holderWords[kind];
  const name = holderName(word);
  return [
    operation({
      name: `Put${word}RateLimit`,
      subject,
      parameters: {
        name,
        Source,
        RequestsPerSecond: rate(rates.readRequestRate, rates.REQUEST_RATE_FORMS),
        BytesPerSecond: rate(rates.readByteRate, rates.BYTE_RATE_FORMS),
      },
      run: (input, context) => {
        const limit = { requestsPerSecond: input.RequestsPerSecond, bytesPerSecond: input.BytesPerSecond };
        if (!rates.isLimited(limit))
          throw new IamError('MissingParameter', 'The request must contain RequestsPerSecond, BytesPerSecond or both.');
        return change(kind, { name: input.name, source: input.Source, limit }, context);
      },
    }),
    operation({
      name: `Get${word}RateLimit`,
      subject,
      parameters: { name },
      run: (input, { identities }) => {
        const principal = findHolder(identities, kind, input.name);
        const effective = rateLimitFields(rates.effectiveLimit(principal.rateLimits));
        return { result: { [`${word}Name`]: principal.name, ...effective, ...rateLimitsContent(principal.rateLimits) } };
      },
    }),
    operation({
      name: `Delete${word}RateLimit`,
      subject,
      parameters: { name, Source },
      run: (input, context) => change(kind, { name: input.name, source: input.Source, limit: undefined }, context),
    }),
  ];
}

function rate(read: (text: string) => number | undefined, expected: string): Parameter<number | undefined> {
  return (form, name) => {
    const text = form.get(name);
    if (text === undefined) return undefined;
    const value = read(text);
    if (value === undefined) throw new IamError('ValidationError', `${name} is "${text.slice(0, 100)}", expected ${expected}.`);
    return value;
  };
}

function change(kind: Kind, { name, source, limit }: Change, { identities, caller }: Context): Outcome {
  const { rateLimits: known = {}, ...principal } = findHolder(identities, kind, name);
  const { subject } = holderWords[kind];
  // Policies that let users manage their own credentials often allow all of IAM on the user.
  if (caller.kind === subject && caller.name.toLowerCase() === principal.name.toLowerCase())
    throw new IamError('AccessDenied', `A ${subject} cannot change its own rate limit.`);
  if (source !== 'Administrator' && caller.kind !== 'root')
    throw new IamError('AccessDenied', `Only the root user can change the rate limit of the source ${source}.`);
  if (rates.isSameLimit(known[source], limit)) return {};
  // Without undefined members, so that the entity equals its stored form.
  const limits = Object.entries({ ...known, [source]: limit }).flatMap(([one, own]) => (own === undefined ? [] : [[one, defined(own)]]));
  return {
    identities: withEntity(identities, kind, { ...principal, ...(limits.length > 0 && { rateLimits: Object.fromEntries(limits) }) }),
  };
}

function defined(limit: rates.RateLimit): rates.RateLimit {
  return Object.fromEntries(Object.entries(limit).filter(([, value]) => value !== undefined));
}
