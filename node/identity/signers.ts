/**
 * Signer records: one for each access key and each role, with the principal, secret key and permissions that the data plane needs to
 * authenticate and authorize a request. `native/http` (state/signers.rs) reads them.
 *
 *     as-of 17               which change of the identities this follows from
 *     access-mark 12         since which change only its rate limit has changed; absent: the same as `as-of`
 *     user alice             or `role trainer`
 *     id AIDA2Q7...          what never changes, so that sessions of a role end with it
 *     path /staff/           with the name, this makes the ARN
 *     legacy-name alice      the name in bucket policies without bindings (people.ts), if it is not the current one; may be empty
 *     tag team               a tag key; the value follows
 *     is vision
 *     requests-per-second 9  its rate limit, if it has one; also `bytes-per-second`
 *     ended AIDA7K3...       only of a role: a deleted user, whose sessions have ended
 *     secret wJalrXUtn...    only of a key
 *     until 1798027200       when it expires, in seconds since 1970
 *     allow                  the statements of all of the principal's policies
 *     action s3:getobject
 *     resource arn:aws:s3:::models/*
 *
 * A record with only `as-of` grants no permissions: that of an inactive key, or of a deleted role.
 */
import { encodeHeader } from '../policy/statement.ts';
import { type Line, verbatimLines } from '../text/lines.ts';
import { BYTES_KEYWORD, effectiveLimit, REQUESTS_KEYWORD, rateLimitLines } from '../text/rate-limit.ts';
import { findById, findNamed, type Holder, type Identities, ownerOfKey, type Policy, type Role, type User } from './identities.ts';
import { managedPolicies } from './managed-policies.ts';

/** The content of a record: its encoded header, then the encoded statements of each policy. */
export type Signer = readonly string[];

export const KEY = 'key.';
const ROLE = 'role.';
const MARK = 'access-mark';
const OUTSIDE_ACCESS = ['as-of', MARK, REQUESTS_KEYWORD, BYTES_KEYWORD];

/** The names of the records of a user or a role. */
export function recordsOf(entity: User | Role | undefined): readonly string[] {
  if (entity === undefined) return [];
  return 'keys' in entity ? entity.keys.map(({ id }) => KEY + id) : [ROLE + entity.name];
}

/** What the record of this name has to contain. Undefined: the key or role does not exist. */
export function signerOf(identities: Identities, name: string): Signer | undefined {
  if (!isKey(name)) {
    const role = findNamed(identities.roles, name.slice(ROLE.length));
    if (role === undefined || ROLE + role.name !== name) return undefined;
    const ended = Object.keys(role.deletedUsers ?? {}).map((id) => ['ended', id] as const);
    return [encodeHeader([['role', role.name], ...linesAbout(role), ...ended]), ...statementsOf(identities, role)];
  }
  const user = ownerOfKey(identities, name.slice(KEY.length));
  const key = user?.keys.find(({ id }) => KEY + id === name);
  if (user === undefined || key === undefined) return undefined;
  if (!key.isActive) return [];
  const until = key.expiresMs === undefined ? [] : [['until', String(key.expiresMs / 1000)] as const];
  const holders = [user, ...user.groups.flatMap((id) => findById(identities.groups, id) ?? [])];
  return [
    encodeHeader([['user', user.name], ...linesAbout(user), ['secret', key.secret], ...until]),
    ...holders.flatMap((one) => statementsOf(identities, one)),
  ];
}

function linesAbout({ id, path, tags, legacyName, rateLimits }: User | Role): readonly Line[] {
  return [
    ['id', id],
    ['path', path],
    ...(legacyName === undefined ? [] : [['legacy-name', legacyName.slice(legacyName.lastIndexOf('/') + 1)] as const]),
    ...tags.flatMap(
      ({ key, value }) =>
        [
          ['tag', key],
          ['is', value],
        ] as const,
    ),
    ...rateLimitLines(effectiveLimit(rateLimits)),
  ];
}

function statementsOf(identities: Identities, { inline, attached }: Holder): readonly string[] {
  const policies = [...inline, ...attached.map((id) => defaultVersion(policyById(identities, id)))];
  return policies.map((policy) => policy?.statements ?? '');
}

/** A customer managed or AWS managed policy. */
export function policyById({ policies }: Identities, id: string): Policy | undefined {
  return findById(policies, id) ?? managedPolicies.find((policy) => policy.id === id);
}

export function defaultVersion(policy: Policy | undefined): Policy['versions'][number] | undefined {
  return policy?.versions.find(({ number }) => number === policy.current);
}

/** `replaced` is the stored record. Its access mark is kept unless more than the rate limit changes, so that running requests continue. */
export function signerText(change: number, signer: Signer | undefined, replaced = ''): string {
  const content = signer?.join('') ?? '';
  const keepsMark = content !== '' && accessOf(content) === accessOf(replaced);
  const mark = verbatimLines.value(replaced, MARK) ?? changeOfSigner(replaced);
  return `as-of ${change}\n${keepsMark ? `${MARK} ${mark}\n` : ''}${content}`;
}

/** The lines of a record by which requests are authenticated and authorized. */
function accessOf(text: string): string {
  const lines = text.split('\n');
  return lines.filter((line) => !OUTSIDE_ACCESS.some((keyword) => line.startsWith(`${keyword} `))).join('\n');
}

/** The change from which a stored record was derived. */
export function changeOfSigner(text: string): number {
  return Number(/^as-of (\d+)/.exec(text)?.[1] ?? 0);
}

/** Access key ids are never reused; the name of a role can be. */
export function isKey(name: string): boolean {
  return name.startsWith(KEY);
}
