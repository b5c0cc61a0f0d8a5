/** Pagination of IAM lists. */
import type { Entity } from '../identity/identities.ts';
import type { XmlContent, XmlValue } from '../xml/writer.ts';
import { invalidValue } from './errors.ts';
import { numberFrom, optional, type Parameter } from './parameters.ts';

export type PageQuery = { readonly Marker: string | undefined; readonly MaxItems: number };

const marker: Parameter<string | undefined> = optional((value, field) => {
  if (!/^[ -\u00ff]{1,320}$/.test(value)) throw invalidValue(field, 'Member must satisfy regular expression pattern: [\\u0020-\\u00FF]+');
});

export const pageParameters = { Marker: marker, MaxItems: numberFrom(1, 1000, 100) } as const;

type Page<One> = { readonly page: readonly One[]; readonly members: XmlContent; readonly end: XmlContent };
type Presentation<One> = {
  readonly nameOf: (one: One) => string;
  readonly show: (one: One) => XmlValue;
  readonly isWanted?: (one: One) => boolean;
};

const compare = (left: string, right: string): number => (left < right ? -1 : Number(left > right));

/** IAM orders names ignoring case. Only the names of inline policies can differ by case alone. */
function compareNames(left: string, right: string): number {
  return compare(left.toLowerCase(), right.toLowerCase()) || compare(left, right);
}

/**
 * One page of a list of any length. `list` yields members in the order of their names, beginning no later than the name `from`; it is read only
 * as far as the page reaches. A page begins after the last name of the previous one, whether or not that still exists.
 */
export function pageFrom<One>(
  list: (from: string) => Iterable<One>,
  { Marker = '', MaxItems }: PageQuery,
  { nameOf, show, isWanted = () => true }: Presentation<One>,
): Page<One> {
  const after = Buffer.from(Marker, 'base64url').toString();
  const found = firstOf(list(after), MaxItems + 1, (one) => compareNames(nameOf(one), after) > 0 && isWanted(one));
  const page = found.slice(0, MaxItems);
  const last = page.at(-1);
  const isTruncated = found.length > page.length && last !== undefined;
  return {
    page,
    members: { member: page.map(show) },
    end: { IsTruncated: isTruncated, Marker: isTruncated ? Buffer.from(nameOf(last)).toString('base64url') : undefined },
  };
}

/** One page of a short list in any order. */
export function pageOf<One>(members: readonly One[], query: PageQuery, presentation: Presentation<One>): Page<One> {
  return pageFrom(() => sortedByName(members, presentation.nameOf), query, presentation);
}

/** The first `count` wanted members of a lazy list. */
export function firstOf<One>(list: Iterable<One>, count: number, isWanted: (one: One) => boolean): readonly One[] {
  const found: One[] = [];
  for (const one of list) if (isWanted(one) && found.push(one) === count) break;
  return found;
}

export function sortedByName<One>(members: readonly One[], nameOf: (one: One) => string): readonly One[] {
  return members.toSorted((left, right) => compareNames(nameOf(left), nameOf(right)));
}

type OfKind<K extends Section, One> = { readonly kind: K; readonly one: One };

const KIND_WORDS = { awsPolicies: 'AWSPolicy', groups: 'Group', policies: 'Policy', roles: 'Role', users: 'User' } as const;
type Section = keyof typeof KIND_WORDS;

/** The name of a member of a `chained` list. */
export function chainedName({ kind, one }: OfKind<Section, Entity>): string {
  return `${KIND_WORDS[kind]} ${one.name}`;
}

/** One list for `pageFrom` out of those of several kinds. */
export function chained<K extends Section, One extends Entity>(
  kinds: readonly K[],
  list: (kind: K, from: string) => Iterable<One>,
): (after: string) => Iterable<OfKind<K, One>> {
  return function* (after) {
    const [word = '', name = ''] = after.split(' ');
    for (const kind of kinds.toSorted().filter((one) => KIND_WORDS[one] >= word)) {
      for (const one of list(kind, KIND_WORDS[kind] === word ? name : '')) yield { kind, one };
    }
  };
}
